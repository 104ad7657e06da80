// The clusters that power-failure.ts runs from this checkout.

import { join } from 'node:path'
import { milenaCommand } from '../built.ts'
import { serviceProperties } from '../dms/session.ts'
import type { Report } from '../harness.ts'
import type { Credentials } from './access.ts'
import type { Machine } from './network.ts'
import { MilenaNode, type MonitoredNode, quorumProperties } from './servers.ts'

export const PORTS = { port: 9092, controllerPort: 9093, httpPort: 9644 }

export const serviceOf = ({ address }: Machine): string => `${address}:9292`

export interface Site {
  readonly root: string
  /** Node 1 runs on the first one. */
  readonly machines: readonly Machine[]
  readonly properties: readonly string[]
  /** The nodes serve REST at `serviceOf` their machine. */
  readonly hasService?: boolean | undefined
  readonly baseProperties?: readonly string[] | undefined
  /** The nodes' variables, as NAME=VALUE. */
  readonly environment: readonly string[]
}

export interface PowerCluster {
  readonly nodes: readonly MonitoredNode[]
  readonly credentials?: Credentials
  /** Prepares a node's empty disk. */
  format?(node: MonitoredNode): Promise<void>
  /** Tells a node that its empty disk is new, and not one that has failed to mount. */
  acceptNewDisk?(node: MonitoredNode): void
  /** Further checks, before the first fault and after the last one. */
  checkBefore?(report: Report): Promise<void>
  checkAfter?(report: Report): Promise<void>
}

export function voterCluster(site: Site): PowerCluster {
  return { nodes: nodesOf(site, (machine) => voterProperties(site, machine, 'PLAINTEXT')) }
}

/** The first three nodes begin a dynamic quorum, and any other observes it. */
export function dynamicCluster(site: Site): PowerCluster {
  const servers = site.machines.slice(0, 3).map(({ address }) => `${address}:${PORTS.controllerPort}`)
  const propertiesOf = (machine: Machine) =>
    voterProperties(site, machine, 'PLAINTEXT').map((line) =>
      line.startsWith('controller.quorum.voters=') ? `controller.quorum.bootstrap.servers=${servers}` : line,
    )
  return { nodes: nodesOf(site, propertiesOf) }
}

/** Kafka's settings for a node that is both broker and controller. */
export function voterProperties({ machines }: Site, { address }: Machine, protocol: string): string[] {
  const voters = machines.map((machine) => `${machine.address}:${PORTS.controllerPort}`)
  const id = machines.findIndex((machine) => machine.address === address) + 1
  return quorumProperties(voters, id, `${address}:${PORTS.port}`, protocol)
}

/** Where a node remembers its disk. */
export const stateOf = ({ root }: Site, id: number): string => join(root, `state${id}`)

function nodesOf(site: Site, propertiesOf: (machine: Machine) => readonly string[]): MilenaNode[] {
  const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
  return site.machines.map(({ address, prefix }, index) => {
    const machine = {
      address,
      prefix: [...prefix, 'env', ...site.environment, `XDG_STATE_HOME=${stateOf(site, index + 1)}`],
    }
    const service = site.hasService ? serviceProperties(serviceOf(machine)) : []
    const properties = [...propertiesOf(machine), ...service, ...site.properties]
    return new MilenaNode({
      ...PORTS,
      milena,
      root: site.root,
      id: index + 1,
      machine,
      properties,
      baseProperties: site.baseProperties,
    })
  })
}

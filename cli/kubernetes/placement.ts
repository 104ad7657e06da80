// What a broker's pod has to ask Kubernetes for: its rack, and its address for clients outside the cluster.

import { formatAddress } from '../../host/network.ts'
import { CommandFailure } from '../failure.ts'
import type { Objects, ReadObject } from './api.ts'

export interface PlacementOptions {
  /** The Kubernetes node that runs the pod. */
  readonly node: string
  readonly rackLabel?: string
  /** The Service that leads to this pod alone. */
  readonly outsideService?: string
  /** Replaces the host that Kubernetes reports for that Service. */
  readonly outsideHost?: string
}

/** The properties `rack` and `outside`, if they are asked for. Rejects with CommandFailure while one is unknown. */
export async function findPlacement(read: ReadObject, options: PlacementOptions): Promise<Record<string, string>> {
  const { node, rackLabel, outsideService, outsideHost } = options
  const existing = async <Kind extends keyof Objects>(kind: Kind, name: string): Promise<Objects[Kind]> => {
    const found = await read(kind, name)
    if (found === null) throw new CommandFailure(`${kind}/${name} does not exist`)
    return found
  }
  const nodeHost = async () => {
    const addresses = (await existing('nodes', node)).status?.addresses ?? []
    const ofType = (wanted: string) => addresses.find(({ type }) => type === wanted)?.address
    return ofType('ExternalIP') ?? ofType('InternalIP')
  }
  const placement: Record<string, string> = {}
  if (rackLabel !== undefined) {
    // Without zones each machine is a rack, which still keeps a partition's replicas on different machines.
    placement['rack'] = (await existing('nodes', node)).metadata.labels?.[rackLabel] || node
  }
  if (outsideService !== undefined) {
    const { spec, status } = await existing('services', outsideService)
    const isNodePort = spec.type === 'NodePort'
    const [balancer] = status?.loadBalancer?.ingress ?? []
    const host = outsideHost ?? (isNodePort ? await nodeHost() : (balancer?.hostname ?? balancer?.ip))
    const port = isNodePort ? spec.ports[0]?.nodePort : spec.ports[0]?.port
    if (host === undefined || port === undefined) {
      throw new CommandFailure(`the ${spec.type} Service ${outsideService} has no address yet`)
    }
    placement['outside'] = formatAddress({ host, port })
  }
  return placement
}

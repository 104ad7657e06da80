// The faults of the campaign for an instance's restore, and the moments at which they strike.

import type { Choices } from '../cluster/campaign.ts'
import type { Service } from './service.ts'

type Fault = () => void | Promise<void>

interface Loss {
  readonly strike: Fault
  /** What the operator does long after the restore has ended. */
  readonly repair: Fault
  /** The node still has the instance's data from before the restore. */
  readonly keepsFiles: boolean
}

const runningCount = ({ brokers }: Service) => brokers.filter(({ state }) => state === 'running').length
const writerCount = (service: Service) => [...service.up].filter((id) => service.writesState(id)).length

export const MOMENTS: Choices<(service: Service) => boolean> = {
  atOnce: [1, () => true],
  firstWrites: [2, (service) => writerCount(service) > 0],
  firstRuns: [2, (service) => runningCount(service) > 0],
  secondRegisters: [3, (service) => service.hasSecondRegistration],
  secondCopies: [3, (service) => writerCount(service) > 1],
  stateIsCopied: [3, (service) => service.hasCopiedState],
  secondRuns: [3, (service) => runningCount(service) > 1],
}

/** The faults of a run, in their order. */
export const POWER: Choices<(loss: Fault, powerFailure: Fault) => Fault[]> = {
  steadyPower: [2, (loss) => [loss]],
  powerFailsBefore: [1, (loss, powerFailure) => [powerFailure, loss]],
  powerFailsAfter: [1, (loss, powerFailure) => [loss, powerFailure]],
}

export const LOSSES: Choices<(service: Service, id: number) => Loss> = {
  lostNode: [3, lostNode],
  cutOffNode: [1, cutOffNode],
  brokenDisk: [1, (service, id) => brokenDisk(service, id, () => true)],
  failingWrites: [1, (service, id) => brokenDisk(service, id, (operation) => operation === 'write')],
  lostDirectory: [1, lostDirectory],
}

/** All nodes and etcd lose power. The nodes that were lost before stay down. */
export async function powerFailure(service: Service): Promise<void> {
  const { simulation, nodes, etcd } = service
  const returning = [...service.up]
  for (const id of new Set([...returning, ...service.nodeIds])) if (nodes.node(id).host.isAlive) service.crash(id)
  etcd.kill()
  await simulation.run(simulation.random.pick([1000, 60_000]))
  etcd.start()
  await simulation.complete(Promise.all(returning.map((id) => service.launch(id))))
}

function lostNode(service: Service, id: number): Loss {
  return {
    strike: () => service.crash(id),
    repair: () => service.simulation.complete(service.launch(id)),
    keepsFiles: true,
  }
}

function cutOffNode(service: Service, id: number): Loss {
  const { simulation, nodes, etcd } = service
  const peers = [...[...service.up].filter((one) => one !== id).map((one) => `node${one}`), ...etcd.members]
  return {
    strike() {
      service.up.delete(id)
      for (const peer of peers) simulation.network.partition(`node${id}`, peer)
    },
    async repair() {
      for (const peer of peers) simulation.network.heal(`node${id}`, peer)
      if (!nodes.node(id).host.isAlive) await simulation.complete(service.launch(id))
    },
    keepsFiles: true,
  }
}

/** Only the disk of the instances breaks, so the node stays in its cluster. */
function brokenDisk(service: Service, id: number, fails: (operation: string) => boolean): Loss {
  const { disk } = service.nodes.node(id)
  return {
    strike() {
      disk.fault = (operation, path) => (fails(operation) && path.startsWith(service.path) ? 'failed' : null)
    },
    repair() {
      disk.fault = null
    },
    keepsFiles: true,
  }
}

/** The node returns with a new disk for its instances. */
function lostDirectory(service: Service, id: number): Loss {
  const node = service.nodes.node(id)
  return {
    async strike() {
      service.crash(id)
      node.disk.move(service.path, '/lost')
      await service.simulation.complete(service.launch(id))
    },
    // A broker that has served does not start without its directory.
    repair: () => node.host.disk.makeDirectory(`${service.path}/data`),
    keepsFiles: false,
  }
}

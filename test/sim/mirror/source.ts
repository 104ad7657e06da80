// The cluster from which a mirror copies, and the faults that strike it or the links to it.

import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { brokerProperties, type Choices, draw } from '../cluster/campaign.ts'
import * as faults from '../cluster/faults.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import type { World } from './world.ts'

const FAULTS: Choices<faults.Fault> = {
  outage: [6, faults.outage],
  blackout: [2, faults.blackout],
  pause: [2, faults.pause],
  partition: [5, (side) => (side.cluster.machines.length > 1 ? faults.partition(side) : faults.outage(side))],
  delay: [2, faults.delay],
  fullDisk: [3, faults.fullDisk],
  slowDisk: [2, faults.slowDisk],
  wipe: [2, faults.wipe],
}

export function createSource({ simulation }: FaultyCluster, random: SeededRandom, nodeCount: number): FaultyCluster {
  // A journal would undo the truncation of FRAGILE. The scrub of the source would only cost time.
  const own = { 'milena.journal.size': '0', 'milena.scrub.period.ms': '86400000' }
  const properties = { ...brokerProperties(random), ...replicationDefaults(nodeCount), ...own }
  return new FaultyCluster(properties, simulation.seed, { simulation, prefix: 'source' })
}

export function sourceFaults({ source, target, random, pace }: World): Choices<faults.Fault> {
  const isReplicated = source.nodeIds.length > 1
  const side = {
    cluster: source,
    random,
    pace,
    partitions: [],
    mayDestroyCopy: isReplicated,
    isWithinModel: isReplicated,
  }
  const sourceFault: faults.Fault = async () => {
    const [name, inject] = draw(FAULTS, random)
    target.note(`a fault of the source: ${name}`)
    const end = await inject(side)
    return () => {
      end?.()
      for (const id of source.nodeIds) source.beginStart(id)
    }
  }
  const separation: faults.Fault = () => {
    const chance = random.pick([0.3, 1])
    const links = source.machines.flatMap((from) => target.machines.map((to) => [from, to] as const))
    const severed = links.filter(() => random.chance(chance))
    return faults.cutAll(target, severed)
  }
  return { sourceFault: [24, sourceFault], separation: [6, separation] }
}

// Faults that strike one of a node's several disks, and leave the others sound.

import type { Medium } from '../../../host/simulated/medium.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { SEVERAL_DISKS } from './stored-logs.ts'

/** Each returns the options that the medium has while the fault lasts. */
const SICKNESSES = {
  full: ({ usedSize }: Medium) => ({ capacity: usedSize }),
  hung: (_: Medium, random: SeededRandom) => ({ hangs: random.pick(['sync', 'pool', 'all']) }),
  slow: (_: Medium, random: SeededRandom) => {
    const ms = random.pick([30, 400])
    return { syncLatencyMs: [ms / 2, ms], readLatencyMs: [0.1, ms / 10], writeLatencyMs: [0.1, ms / 10] }
  },
}

/** Returns the function that ends the fault. */
export function sickMedium({ cluster, random }: { cluster: FaultyCluster; random: SeededRandom }): () => void {
  const [id, path] = [random.pick(cluster.nodeIds), random.pick(SEVERAL_DISKS)]
  const medium = cluster.node(id).disk.mount(path)
  const [name, sicken] = random.pick(Object.entries(SICKNESSES))
  const options = sicken(medium, random)
  cluster.note(`${path} of node ${id} is ${name}: ${JSON.stringify(options)}`)
  cluster.faultyDiskIds.add(id)
  Object.assign(medium.options, options)
  return () => {
    cluster.note(`${path} of node ${id} is no longer ${name}`)
    for (const key of Object.keys(options)) delete medium.options[key]
  }
}

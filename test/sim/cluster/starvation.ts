// Machines whose CPUs are oversubscribed: a process runs for moments, and waits for the CPU in between.

import type { SimulatedNode } from '../../../host/simulated/node.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { Simulation } from '../../../host/simulated/simulation.ts'
import type { Fault } from './faults.ts'

const RUN_MS = 5
/** A long stall stands for work such as a garbage collection, at a thirtieth of the usual speed. */
const LONG_STALL_CHANCE = 0.02
const LONGEST_STALL_MS = 4000
/** A long stall at the very beginning cannot be told from a frozen process, which has to be fenced. */
const FIRST_SHORT_STALLS = 20

/** Returns the function that ends the starvation. */
export function starve(simulation: Simulation, node: SimulatedNode, random: SeededRandom): () => void {
  let isStarved = true
  let count = 0
  const stall = () => {
    if (!isStarved) return
    const isLong = count++ >= FIRST_SHORT_STALLS && random.chance(LONG_STALL_CHANCE)
    node.pause()
    simulation.schedule(isLong ? random.below(LONGEST_STALL_MS) : 20 + random.below(300), () => {
      if (!isStarved) return
      node.resume()
      simulation.schedule(RUN_MS, stall)
    })
  }
  stall()
  return () => {
    isStarved = false
    node.resume()
  }
}

/** Of one node or of all. */
export const starvation: Fault = ({ cluster, random }) => {
  const ids = random.chance(0.5) ? cluster.nodeIds : [random.pick(cluster.nodeIds)]
  cluster.note(`starve nodes ${ids}`)
  const ends = ids.map((id) => starve(cluster.simulation, cluster.node(id), random.fork()))
  return () => {
    cluster.note(`nodes ${ids} have CPU again`)
    for (const end of ends) end()
  }
}

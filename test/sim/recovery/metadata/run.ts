// The state of a run that loses metadata, and how its faults and its operator stop and start nodes.

import type { SeededRandom } from '../../../../host/simulated/random.ts'
import type { Choices } from '../../cluster/campaign.ts'
import { shuffled } from '../../cluster/faults.ts'
import type { BurstPace } from '../../cluster/pace.ts'
import { SEVERAL_DISKS } from '../../cluster/stored-logs.ts'
import type { Outage } from '../../faulty-cluster.ts'
import type { AuditedCluster } from '../audited-cluster.ts'
import type { Workload } from './workload.ts'

export interface Run {
  readonly cluster: AuditedCluster
  readonly random: SeededRandom
  readonly pace: BurstPace
  readonly workload: Workload
  /** The log directories of each node. */
  readonly directories: readonly string[]
  /** Draws one of the rows that `--only` allows, and counts it. */
  draw<T>(choices: Choices<T>): T
  count(name: string): void
}

export const FIRST_DISK = SEVERAL_DISKS[0]!
/** A start that takes longer waits for something that only an operator can bring. */
const START_MS = 8000
/** A clean stop that takes longer waits for another node. */
const STOP_MS = 1500

export async function runAtMost({ cluster }: Run, limitMs: number, isDone: () => boolean): Promise<void> {
  const { simulation } = cluster
  const endMs = simulation.nowMs + limitMs
  simulation.schedule(limitMs, () => {})
  await cluster.runUntil(() => isDone() || simulation.nowMs >= endMs)
}

export async function stop(run: Run, ids: readonly number[], outage: Outage = 'stop'): Promise<void> {
  const { cluster } = run
  const upIds = () => ids.filter((id) => cluster.stateOf(id) !== 'down')
  for (const id of upIds()) cluster.takeDown(id, outage)
  await runAtMost(run, STOP_MS, () => upIds().length === 0)
  for (const id of upIds()) cluster.takeDown(id, 'kill')
}

/** Starts those that are down, in any order. Returns whether all of them then run. */
export async function tryStart(run: Run, ids: readonly number[], limitMs = START_MS): Promise<boolean> {
  const { cluster, random } = run
  for (const id of shuffled(ids, random).filter((one) => cluster.stateOf(one) === 'down')) {
    cluster.beginStart(id)
    await cluster.simulation.run(random.pick([0, 0, 0, 50, 50, 1500]))
  }
  await runAtMost(run, limitMs, () => ids.every((id) => cluster.stateOf(id) !== 'starting'))
  return ids.every((id) => cluster.stateOf(id) === 'running')
}

/** Lets time pass, and then the clients write. */
export async function pass({ cluster, random, pace }: Run, durationMs: number): Promise<void> {
  await cluster.simulation.run(durationMs)
  await pace.burst(random.between(60, 200))
  cluster.checkDisks()
  cluster.check()
  if (cluster.problems.size > 0) throw new Error('the run ends early')
}

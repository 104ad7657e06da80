// Three brokers with one partition and a producer, some of whose disks become slow.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf } from '../../../harness/broker.ts'
import { problemsAt } from '../../../harness/problems.ts'
import { Replicated } from '../replicated.ts'

export const SOUND = [0.3, 3]
export const DEGRADED = [400, 400]

export const start = (replicas: number[], properties = {}) =>
  Replicated.with(replicas, { 'min.insync.replicas': '2' }, properties)

/** The virtual time of one write with acks=all, or null if it fails. */
export async function write(cluster: Replicated): Promise<number | null> {
  const { simulation } = cluster
  const { leaderId } = await cluster.state()
  if (leaderId < 0 || cluster.stateOf(leaderId) !== 'running') return null
  const client = await cluster.connect(leaderId)
  const startMs = simulation.nowMs
  const { errorCode } = await client.produce('t', batchOf(['x'], { timestamp: cluster.clientHost.clock.now() }))
  client.close()
  return errorCode === ErrorCode.NONE ? simulation.nowMs - startMs : null
}

/** Writes about twice a second. Resolves to the states that the partition has gone through, as `leader:isr`. */
export async function writeFor(cluster: Replicated, durationMs: number): Promise<string[]> {
  const states: string[] = []
  for (const endMs = cluster.simulation.nowMs + durationMs; cluster.simulation.nowMs < endMs;) {
    await write(cluster)
    await cluster.simulation.run(500)
    const { leaderId, isr } = await cluster.state()
    const state = `${leaderId}:${isr.toSorted().join('')}`
    if (state !== states.at(-1)) states.push(state)
  }
  return states
}

export async function medianLatency(cluster: Replicated): Promise<number> {
  const times: number[] = []
  for (let count = 0; count < 41; count++) times.push((await write(cluster)) ?? Number.POSITIVE_INFINITY)
  return times.sort((a, b) => a - b)[20]!
}

export async function slowDisksAt(cluster, id: number): Promise<string[]> {
  const problems = await cluster.simulation.complete(problemsAt(cluster, id))
  return problems.flatMap(({ name, subjectId, part }) => (name === 'disk_slow' ? `${subjectId} ${part}` : [])).sort()
}

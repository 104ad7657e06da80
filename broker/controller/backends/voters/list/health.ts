// Makes a decision that depends on which voters run, by asking them now.

import type { Description } from '../calls.ts'
import { type KnownVoters, type Poll, responsesIn } from '../known-voters.ts'
import type { Health } from './next-change.ts'

/** Waits only for the responses that can change the result, so a dead voter rarely delays it. */
export async function decideByHealth<Result>(
  known: KnownVoters,
  own: Pick<Description, 'nodeId' | 'isServing' | 'hasStartedMember'>,
  decide: (health: Health) => Result,
): Promise<Result> {
  const healthOf = (poll: Poll, hopedIds: readonly number[] = []): Health => {
    const hoped = hopedIds.map((nodeId) => ({ nodeId, isServing: true, hasStartedMember: true }))
    const running = [own, ...responsesIn(poll), ...hoped]
    return {
      runningIds: running.map(({ nodeId }) => nodeId),
      servingIds: running.flatMap(({ nodeId, isServing }) => (isServing ? nodeId : [])),
      startedIds: running.flatMap(({ nodeId, hasStartedMember }) => (hasStartedMember ? nodeId : [])),
    }
  }
  const isSettled = (poll: Poll) => {
    const awaitedIds = known.otherIds.filter((id) => !poll.statuses.has(id))
    return JSON.stringify(decide(healthOf(poll))) === JSON.stringify(decide(healthOf(poll, awaitedIds)))
  }
  const unasked: Poll = { statuses: new Map(), silent: [], namedIds: [], isComplete: false }
  return decide(healthOf(isSettled(unasked) ? unasked : await known.poll(isSettled)))
}

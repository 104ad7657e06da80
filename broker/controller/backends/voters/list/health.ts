// Makes a decision that depends on which voters run, by asking them now.

import { type KnownVoters, type Poll, responsesIn } from '../known-voters.ts'
import type { Health } from './next-change.ts'

/** Waits only for the responses that can change the result, so a dead voter rarely delays it. */
export async function decideByHealth<Result>(
  known: KnownVoters,
  own: { readonly nodeId: number; readonly isServing: boolean },
  decide: (health: Health) => Result,
): Promise<Result> {
  const healthOf = (poll: Poll, hopedIds: readonly number[] = []): Health => {
    const running = [own, ...responsesIn(poll), ...hopedIds.map((nodeId) => ({ nodeId, isServing: true }))]
    return {
      runningIds: running.map(({ nodeId }) => nodeId),
      servingIds: running.flatMap(({ nodeId, isServing }) => (isServing ? nodeId : [])),
    }
  }
  const isSettled = (poll: Poll) => {
    const awaitedIds = known.otherIds.filter((id) => !poll.statuses.has(id))
    return JSON.stringify(decide(healthOf(poll))) === JSON.stringify(decide(healthOf(poll, awaitedIds)))
  }
  const unasked: Poll = { statuses: new Map(), silent: [], namedIds: [], isComplete: false }
  return decide(healthOf(isSettled(unasked) ? unasked : await known.poll(isSettled)))
}

// What a follower's fetch says about one partition, and its form in the request.

import type { Follower } from './follower.ts'
import type { SessionRequest } from './follower-session.ts'

export interface Position {
  readonly follower: Follower
  readonly fetchOffset: number
  readonly lastFetchedEpoch: number
  readonly logStartOffset: number
}

/** Throws DiskError. */
export function positionOf(follower: Follower): Position {
  follower.verifyFetchOffset()
  const { fetchOffset, logStartOffset, lastFetchedEpoch } = follower
  return { follower, fetchOffset, logStartOffset, lastFetchedEpoch }
}

export function isAt(follower: Follower, position: Position | null): boolean {
  return position?.fetchOffset === follower.fetchOffset && position.logStartOffset === follower.logStartOffset
}

export function sessionFields(request: SessionRequest<Position>, partitionMaxBytes: number) {
  const { sessionId, sessionEpoch, listed, forgotten } = request
  const topics = byTopic(listed, (position) => ({
    partition: position.follower.index,
    currentLeaderEpoch: position.follower.leaderEpoch,
    fetchOffset: BigInt(position.fetchOffset),
    lastFetchedEpoch: position.lastFetchedEpoch,
    logStartOffset: BigInt(position.logStartOffset),
    partitionMaxBytes,
  }))
  return { sessionId, sessionEpoch, topics, forgottenTopicsData: byTopic(forgotten, ({ follower }) => follower.index) }
}

function byTopic<Entry>(positions: readonly Position[], entryOf: (position: Position) => Entry) {
  const topics = Map.groupBy(positions, ({ follower }) => follower.topicId)
  return Array.from(topics, ([topicId, ofTopic]) => ({ topicId, partitions: ofTopic.map(entryOf) }))
}

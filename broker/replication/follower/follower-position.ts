// What a follower's fetch says about one partition, and its form in the request.
//
// Every leader takes the request's fetch offset as an acknowledgement, so that field is always durable. A follower that
// has more says so in a tagged field.

import type { Follower } from './follower.ts'
import type { SessionRequest } from './follower-session.ts'

export interface Position {
  readonly follower: Follower
  readonly fetchOffset: number
  readonly acknowledgedOffset: number
  readonly lastFetchedEpoch: number
  readonly logStartOffset: number
}

/** Throws DiskError. */
export function positionOf(follower: Follower): Position {
  follower.verifyAcknowledgement()
  const { fetchOffset, acknowledgedOffset, logStartOffset, lastFetchedEpoch } = follower
  return { follower, fetchOffset, acknowledgedOffset, logStartOffset, lastFetchedEpoch }
}

export function isAt(follower: Follower, position: Position | null): boolean {
  return (
    position?.fetchOffset === follower.fetchOffset &&
    position.acknowledgedOffset === follower.acknowledgedOffset &&
    position.logStartOffset === follower.logStartOffset
  )
}

export function sessionFields(request: SessionRequest<Position>, partitionMaxBytes: number) {
  const { sessionId, sessionEpoch, listed, forgotten } = request
  const topics = byTopic(listed, (position) => ({
    partition: position.follower.index,
    currentLeaderEpoch: position.follower.leaderEpoch,
    fetchOffset: BigInt(position.acknowledgedOffset),
    receivedOffset: position.fetchOffset > position.acknowledgedOffset ? BigInt(position.fetchOffset) : -1n,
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

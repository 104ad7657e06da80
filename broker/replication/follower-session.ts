// The follower's side of an incremental fetch session (KIP-227): it remembers what the leader was told of each
// partition, so that a request names only what has changed. The leader's side is fetch/fetch-sessions.ts.

import type { RequestInputOf } from '../../protocol/apis.ts'
import type { Follower } from './follower.ts'

const NO_SESSION = 0
const OPENING_EPOCH = 0
const MAX_EPOCH = 0x7fff_ffff

type Request = RequestInputOf<'Fetch'>

/** What a fetch says about one partition. */
export interface Position {
  readonly follower: Follower
  readonly fetchOffset: number
  readonly lastFetchedEpoch: number
  readonly logStartOffset: number
}

export class FollowerSession {
  #id = NO_SESSION
  #epoch = OPENING_EPOCH
  /** By `topicId-index`, as of the last request. */
  #sent: ReadonlyMap<string, Position> = new Map()

  /** A position that is the same object as in the last request counts as unchanged. */
  nextRequest(positions: ReadonlyMap<string, Position>, partitionMaxBytes: number) {
    const known: ReadonlyMap<string, Position> = this.#epoch === OPENING_EPOCH ? new Map() : this.#sent
    const changed: Position[] = []
    const forgotten: Position[] = []
    for (const [key, position] of positions) if (known.get(key) !== position) changed.push(position)
    for (const [key, position] of known) if (!positions.has(key)) forgotten.push(position)
    this.#sent = positions
    const topics: Request['topics'] = byTopic(changed, (position) => ({
      partition: position.follower.index,
      currentLeaderEpoch: position.follower.leaderEpoch,
      fetchOffset: BigInt(position.fetchOffset),
      lastFetchedEpoch: position.lastFetchedEpoch,
      logStartOffset: BigInt(position.logStartOffset),
      partitionMaxBytes,
    }))
    const forgottenTopicsData = byTopic(forgotten, ({ follower }) => follower.index)
    return { sessionId: this.#id, sessionEpoch: this.#epoch, topics, forgottenTopicsData }
  }

  /** A leader that has no room for a session responds without one; every request is a full one then. */
  onResponse(sessionId: number): void {
    this.#id = sessionId
    if (sessionId === NO_SESSION) this.#epoch = OPENING_EPOCH
    else this.#epoch = this.#epoch === MAX_EPOCH ? 1 : this.#epoch + 1
  }

  /** The leader's state is unknown. The next request closes the session and opens a new one. */
  reset(): void {
    this.#epoch = OPENING_EPOCH
  }
}

function byTopic<Entry>(positions: readonly Position[], entryOf: (position: Position) => Entry) {
  const topics = Map.groupBy(positions, ({ follower }) => follower.topicId)
  return Array.from(topics, ([topicId, ofTopic]) => ({ topicId, partitions: ofTopic.map(entryOf) }))
}

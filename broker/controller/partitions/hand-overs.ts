// Holds back every decision that takes a partition from a running leader, until that leader confirms that its
// successor has all acknowledged records (leader/hand-over.ts). Being in the ISR does not show that for acks=1.
//
//   decide ──▶ does it move a leadership that is not confirmed? ── no, or the limit is reached ──▶ append
//     ▲                    │ yes
//     └──────────── ask the leaders
//
// Nothing is locked meanwhile. The decision is discarded, and made again from the state after the wait.

import type { Host } from '../../../host/host.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { array, int32, uuid, versions } from '../../../protocol/schema.ts'
import { FAULTS, recordedBits } from '../../metadata/broker-health.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'
import { type Decision, HAND_OVER_LIMIT_MS, type IsBehind } from '../decision.ts'

/** The response comes when no successor is behind, or after `maxWaitMs`. `behind` has indexes into `moves`. */
export const PrepareHandOver = privateCall(
  'PrepareHandOver',
  versions(0, 0, { flexible: 0 }),
  { maxWaitMs: int32(), moves: array({ topicId: uuid(), index: int32(), leaderEpoch: int32(), successorId: int32() }) },
  { behind: array(int32()) },
)

/** The decision is made again this often, so that it does not wait for a successor that has been fenced. */
const ROUND_MS = 250
const RETRY_MS = 50

interface Move {
  readonly topicId: string
  readonly index: number
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly successorId: number
}

const keyOf = ({ topicId, index, leaderEpoch, successorId }: Omit<Move, 'leaderId'>) =>
  `${topicId} ${index} ${leaderEpoch} ${successorId}`

/** The hand-overs of one request, or of one piece of scheduled work. */
export class HandOverWait {
  readonly #host: Host
  readonly #calls: PrivateCalls | null
  readonly #sinceMs: number
  /** As of the last response, so that a decision and its check agree on whether the limit is reached. */
  #elapsedMs = 0
  /** What the leaders have last responded. */
  readonly #states = new Map<string, 'confirmed' | 'behind'>()

  constructor(host: Host, calls: PrivateCalls | null) {
    this.#host = host
    this.#calls = calls
    this.#sinceMs = host.clock.monotonic()
  }

  readonly isBehind: IsBehind = (move) =>
    this.#elapsedMs >= HAND_OVER_LIMIT_MS && this.#states.get(keyOf(move)) === 'behind'

  /** Returns null if the decision may be appended now. Otherwise it has to be made again when the promise resolves. */
  before(decision: Decision<unknown>, image: MetadataImage): Promise<unknown> | null {
    const { handOverLimitMs = HAND_OVER_LIMIT_MS } = decision
    if (handOverLimitMs === 0 || this.#calls === null) return null
    const moves = movesOf(decision, image).filter((move) => this.#states.get(keyOf(move)) !== 'confirmed')
    if (moves.length === 0) return null
    const byLeader = Map.groupBy(moves, ({ leaderId }) => leaderId)
    const leftMs = Math.ceil(handOverLimitMs - this.#elapsedMs)
    if (leftMs > 0) return Promise.all(Array.from(byLeader, ([id, ofLeader]) => this.#ask(id, ofLeader, leftMs)))
    const fields = { brokerIds: [...byLeader.keys()].join(), partitions: moves.length, limitMs: handOverLimitMs }
    this.#host.logger.warn('leaderships move without a confirmed hand-over; acks=1 records may be lost', fields)
    return null
  }

  async #ask(leaderId: number, moves: Move[], leftMs: number): Promise<void> {
    const request = { maxWaitMs: Math.min(ROUND_MS, leftMs), moves }
    const response = await this.#calls!.toBroker(leaderId, PrepareHandOver, request, leftMs)
    if (response === null) await sleep(this.#host.timers, RETRY_MS)
    else {
      const behind = new Set(response.behind)
      for (const [at, move] of moves.entries()) this.#states.set(keyOf(move), behind.has(at) ? 'behind' : 'confirmed')
    }
    this.#elapsedMs = this.#host.clock.monotonic() - this.#sinceMs
  }
}

function movesOf({ records }: Decision<unknown>, image: MetadataImage): Move[] {
  return records.flatMap((record) => {
    if (record.type !== 'PartitionChangeRecord' || record.value.leader < 0) return []
    const { topicId, partitionId: index, leader: successorId } = record.value
    const partition = image.topics.byId(topicId)?.partitions[index]
    if (partition === undefined || partition.leader === successorId || !canHandOver(image, partition.leader)) return []
    return { topicId, index, leaderId: partition.leader, leaderEpoch: partition.leaderEpoch, successorId }
  })
}

/** Kafka's brokers, which report no health, do not serve the call. */
function canHandOver({ brokers }: MetadataImage, leaderId: number): boolean {
  const leader = brokers.get(leaderId)
  const faultBits = recordedBits(leader)
  return leader?.fenced === false && faultBits !== undefined && (faultBits & FAULTS.unreachable.bit) === 0
}

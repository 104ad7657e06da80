// Decides whether a follower may append batches that its leader has compacted. A gap may be a tombstone or a
// transaction marker that was removed, and the follower may hold the records that it applied to:
//
//   leader     ·  ·  ·  ·  ·  │  ·  ·  b=2  ·  c=1         a=1 and the tombstone of a are both gone
//   follower   ·  a=1  ·  ·  ·│ ◀── its end                if it went on from here, it would keep a=1 for ever
//
// A leader removes neither while one of its followers is behind (Leader.mayPurge), so a follower may cross gaps until
// it has caught up if it began with an empty log, or if the leader confirms that nothing was removed beyond the
// follower's end. Otherwise it copies the log anew. Kafka and older releases confirm nothing. No rule uses a clock.
//
// A follower has caught up when it has reached the high watermark and the leader has nothing of earlier epochs left for
// it. The high watermark alone does not show that: a new leader starts with one from a checkpoint or from its last
// fetch, which may lie below gaps, and cannot raise it while too few replicas are in sync.
//
// A follower in the ISR or the ELR has all committed records, and only those are compacted, so it meets a gap
// only in a damaged batch, which Kafka serves unchecked. Such a follower therefore never discards its log.

import { ErrorCode } from '../../protocol/error-codes.ts'
import { batchLeaderEpoch, viewOf } from '../../protocol/records/batch.ts'
import { BatchCursor } from '../../protocol/records/cursor.ts'
import { endOfGaps, NO_GAP } from '../../protocol/records/gaps.ts'
import type { Replica } from './role.ts'

/** `wait`: the decision is not made or not durable yet, and the batches have to be fetched again. */
export type GapVerdict = 'append' | 'wait' | 'copy anew'

const cursor = new BatchCursor()

export class GapGuard {
  readonly #replica: Replica
  readonly #leaderId: number
  readonly #leaderEpoch: number
  /** null: the follower has met no gap since it last caught up or was truncated. */
  #decision: { verdict: GapVerdict } | null = null
  /** The follower may cross gaps and has reached the high watermark. The next batch shows whether it has caught up. */
  #mayHaveCaughtUp = false

  constructor(replica: Replica, leaderId: number, leaderEpoch: number) {
    this.#replica = replica
    this.#leaderId = leaderId
    this.#leaderEpoch = leaderEpoch
  }

  /**
   * To be called with each response before it is appended. A log is therefore discarded only directly after the leader
   * has served a fetch, and never because the leader has failed. Throws DiskError.
   */
  judge(batches: Uint8Array): GapVerdict {
    const { log, broker } = this.#replica
    if (this.#mayHaveCaughtUp && !beginsBeforeEpoch(batches, this.#leaderEpoch)) this.#decision = null
    this.#mayHaveCaughtUp = false
    if (this.#isEmpty) this.#decision = { verdict: 'append' }
    if (!this.#hasRecords && this.#replica.gapsEpoch !== this.#leaderEpoch) this.#replica.setGapsEpoch(null)
    const gapsEnd = endOfGaps(batches, log.logEndOffset)
    if (gapsEnd === NO_GAP) return 'append'
    this.#decision ??= this.#ask()
    const { verdict } = this.#decision
    if (verdict === 'append') {
      // After a restart, the log alone would not show whose gaps it has.
      if (!this.#replica.setGapsEpoch(this.#leaderEpoch)) return 'wait'
      // This replica may lead later, and cannot tell what the gaps held.
      log.purgedOffset = Math.max(log.purgedOffset, gapsEnd)
    }
    return verdict === 'copy anew' && broker.isElectable(this.#replica) ? 'wait' : verdict
  }

  /**
   * After an unclean election, this leader may lack the records in favour of which the other one compacted. Such a log
   * is discarded without a fetch, whose offset could bring the follower into the ISR just before it is empty.
   */
  get hasGapsOfOtherLeader(): boolean {
    const { gapsEpoch, broker } = this.#replica
    if (gapsEpoch === null || gapsEpoch === this.#leaderEpoch) return false
    return this.#hasRecords && !broker.isElectable(this.#replica)
  }

  /** The follower's log ends at or above the high watermark of a response. */
  onHighWatermarkReached(): void {
    if (this.#decision?.verdict === 'append') this.#mayHaveCaughtUp = true
    else this.reset()
  }

  /** A decision does not outlast a truncation, because the leader may have removed tombstones beyond the new end. */
  reset(): void {
    this.#decision = null
    this.#mayHaveCaughtUp = false
  }

  get #hasRecords(): boolean {
    const { log } = this.#replica
    return log.logStartOffset < log.logEndOffset
  }

  /** A transaction stays open when retention deletes its records, and still needs its marker. */
  get #isEmpty(): boolean {
    return !this.#hasRecords && this.#replica.log.producers.state.firstUnstableOffset() === Number.POSITIVE_INFINITY
  }

  #ask(): { verdict: GapVerdict } {
    const { log, broker, topicId, index } = this.#replica
    const { logEndOffset } = log
    const decision: { verdict: GapVerdict } = { verdict: 'wait' }
    const request = { topicId, index, leaderEpoch: this.#leaderEpoch }
    void broker.purgedOffsetAt(this.#leaderId, request).then((response) => {
      const isIntact = response?.errorCode === ErrorCode.NONE && response.purgedOffset <= logEndOffset
      decision.verdict = isIntact ? 'append' : 'copy anew'
    })
    return decision
  }
}

/** Batches of the old message formats have no leader epoch, and no current leader writes them. */
function beginsBeforeEpoch(batches: Uint8Array, leaderEpoch: number): boolean {
  const view = viewOf(batches)
  cursor.reset(batches, view, 0, batches.length)
  return cursor.next() && (cursor.magic < 2 || batchLeaderEpoch(view, cursor.position) < leaderEpoch)
}

// Gives up the damaged records of a leader's log, at an operator's request. The log is replaced by a copy in which
// empty batches stand for them, so its offsets and its end stay as they are. Other damaged replicas repair from that.
//
// A transaction that is open where the damage begins may have lost its marker, and gets an abort marker. All new
// batches lie within the damaged offsets, so a replica that fetches only those reaches the same state.
//
// If another replica has the records of a compacted log, they are taken from it instead, although they may not fit
// together with the leader's (log-rebuild.ts).

import type { Host } from '../../../host/host.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { Pace } from '../../../storage/cleaner/pace.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { OpenTransaction } from '../../../storage/producers/producer-state.ts'
import type { Partition } from '../partition.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import { rebuildLog } from './log-rebuild.ts'

/** A marker takes 78 bytes, and a few more once it has a delete horizon. */
const MAX_MARKER_SIZE = 90
const BATCHES_PER_CHUNK = 1000

export const NO_SOURCE = -1

export interface Offsets {
  readonly offset: number
  readonly nextOffset: number
}

export interface Loss extends Offsets {
  /** Each needs one of the offsets for its marker. */
  readonly aborted: readonly OpenTransaction[]
  /** These get no marker, because the offsets are too few. So at least one of them has not ended there. */
  readonly undecided: readonly OpenTransaction[]
  /** The replica that supplies the records, or NO_SOURCE. */
  readonly sourceId: number
}

/** Resolves to null if the log has changed meanwhile. Rejects with DiskError. */
export async function findLosses(log: Log, findSource: (lost: Offsets) => Promise<number>): Promise<Loss[] | null> {
  const losses: Loss[] = []
  for (const { segment, damage } of log.damage) {
    const { offset, nextOffset, position, endPosition } = damage
    const lost = { offset: Math.max(offset, log.logStartOffset), nextOffset }
    const sourceId = await findSource(lost)
    const isOneRecord = nextOffset - offset === 1 && endPosition - position > MAX_MARKER_SIZE
    const open = isOneRecord || sourceId !== NO_SOURCE ? [] : await log.integrity.transactionsOpenAt(segment, offset)
    if (open === null) return null
    const settledOffset = losses.findLast(({ aborted }) => aborted.length > 0)?.offset ?? 0
    const unsettled = open.filter(({ lastOffset }) => lastOffset >= settledOffset)
    const hasRoom = unsettled.length <= nextOffset - lost.offset
    losses.push({ ...lost, sourceId, aborted: hasRoom ? unsettled : [], undecided: hasRoom ? [] : unsettled })
  }
  return losses
}

interface Drop {
  readonly partition: Partition
  readonly log: Log
  readonly losses: readonly Loss[]
  readonly maxBytesPerSecond: () => number
  readonly read: (sourceId: number, offsets: Offsets) => AsyncIterable<Uint8Array>
  /** Whether the losses still hold. It is asked until the swap, because a repair may restore the records. */
  readonly isCurrent: () => boolean
}

/** Resolves to whether the log is replaced. Rejects with DiskError, CleaningAborted, or the error of `read`. */
export async function dropDamage(host: Host, { copies, placement }: ReplicaManager, drop: Drop): Promise<boolean> {
  const { partition, log, losses, maxBytesPerSecond, read, isCurrent } = drop
  const { setAside } = placement.requireDirectory(log)
  const replace = async () => {
    log.roll()
    await copies.syncClosedSegments(log)
    for (const { offset, nextOffset, aborted } of losses) {
      await setAside.keep(log, aborted[0]?.firstOffset ?? offset, 'damaged', nextOffset, { mayGrow: true })
    }
    return await rebuildLog(copies, {
      partition,
      log,
      pace: new Pace(host, maxBytesPerSecond, () => log.isEnding || !isCurrent()),
      ranges: losses,
      source(_from, to) {
        const loss = losses.find(({ nextOffset }) => nextOffset === to)!
        return loss.sourceId === NO_SOURCE ? substitutes(log, loss) : read(loss.sourceId, loss)
      },
    })
  }
  return log.isCleanable && (await log.integrity.exclusively(replace)) === true
}

interface Substituted extends Offsets {
  readonly aborted: readonly Pick<OpenTransaction, 'producerId' | 'lastTimestamp'>[]
}

/** Each batch takes one offset, because a follower's log or a leader epoch may end at any of them. */
export async function* substitutes(log: Log, { offset, nextOffset, aborted }: Substituted) {
  const firstOffset = log.integrity.mayHaveGaps ? Math.max(offset, nextOffset - Math.max(1, aborted.length)) : offset
  const chunk: Uint8Array[] = []
  for (let baseOffset = firstOffset; baseOffset < nextOffset; baseOffset++) {
    const place = { baseOffset, leaderEpoch: log.epochForOffset(baseOffset) }
    const transaction = aborted[nextOffset - 1 - baseOffset]
    if (transaction === undefined) chunk.push(buildBatch({ ...place, records: [] }))
    else {
      // The present time would hold up retention, and end every search for a later time here.
      const { producerId, lastTimestamp: timestamp } = transaction
      const producerEpoch = Math.max(0, log.producers.epochOf(producerId))
      chunk.push(buildEndTransactionBatch({ ...place, producerId, producerEpoch, timestamp }, 'abort', 0))
    }
    if (chunk.length === BATCHES_PER_CHUNK || baseOffset === nextOffset - 1) yield Buffer.concat(chunk.splice(0))
  }
}

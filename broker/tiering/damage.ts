// Holds the uploads of a partition at damaged records, until a repair or `milena topics drop-damage` has replaced them.
// By themselves, the uploads skip only records that every replica is known to lack.
//
//   log      │ sound │ damaged │ sound │
//   bucket   [ extent ]         [ extent ]        a read between two extents gets CORRUPT_MESSAGE
//
// The damage may hold the marker of a transaction that is open where it begins. Nothing then proves whether that
// transaction was aborted, so the uploads wait at its first record, and skip nothing.

import type { SegmentDamage } from '../../storage/log/repair/segment-patch.ts'
import type { OpenTransaction } from '../../storage/producers/producer-state.ts'
import { type BuiltSegment, SEGMENT_SIZE } from '../../storage/remote/segment-builder.ts'
import type { Segment } from '../../storage/segment/segment.ts'
import type { Damage } from '../../storage/segment/segment-damage.ts'
import { segmentIndexFor } from '../../storage/segment/segment-search.ts'
import type { Partition } from '../replication/partition.ts'
import { messageOf, type TieringContext } from './context.ts'

/** A short milena.remote.damage.wait.ms must not make a passing fault of the disk a loss for good. */
export const MIN_PATIENCE_MS = 300_000
/** Longer than a search takes to get from the failing segment to a later one that is the cause. */
const RECHECK_MS = 3_600_000

/**
 * Since when each range has been known to have no copy, on the monotonic clock. The key is the first offset,
 * because a range at the end of the active segment grows with it.
 */
const waits = new WeakMap<Partition, Map<number, number>>()
/** When `findDamage` last read each segment, on the monotonic clock. */
const checkedAtMs = new WeakMap<Segment, number>()
/** Finding them takes a replay of up to a segment. */
const openTransactions = new WeakMap<Damage, readonly OpenTransaction[]>()

/** An upload has failed to read records from `offset` on, where only a scan can tell what is damaged now. */
export class UnreadableLog extends Error {
  override readonly name = 'UnreadableLog'
  readonly offset: number

  constructor(offset: number, cause: unknown) {
    super(messageOf(cause), { cause })
    this.offset = offset
  }
}

type Build = (baseOffset: number, limitOffset: number) => Promise<BuiltSegment | null>

/**
 * Calls `build` so that a segment ends before damage, or begins behind damage that is given up. Rejects at damage that
 * is not given up, and with UnreadableLog elsewhere. The caller discards the result if the known damage has changed.
 */
export async function buildAroundDamage(
  context: TieringContext,
  partition: Partition,
  { baseOffset, limitOffset }: { readonly baseOffset: number; readonly limitOffset: number },
  build: Build,
): Promise<BuiltSegment | null> {
  const buildSound: Build = (from, to) =>
    build(from, to).catch((error: unknown) => {
      throw new UnreadableLog(from, error)
    })
  const ranges = partition.log.damage
  const nowMs = context.host.clock.monotonic()
  const known = waits.get(partition)
  const sinceMs = (damage: Damage): number =>
    context.repairs.copiesOf(partition, damage) === 'none' ? (known?.get(damage.offset) ?? nowMs) : nowMs
  waits.set(partition, new Map(ranges.map(({ damage }) => [damage.offset, sinceMs(damage)])))
  const { segments } = partition.log
  let offset = baseOffset
  for (const found of ranges) {
    const { damage } = found
    if (damage.nextOffset <= offset) continue
    const soundEnd = await soundEndBefore(context, partition, found, offset)
    if (soundEnd === null) return null
    if (soundEnd > offset) {
      const segment = await buildSound(offset, Math.min(limitOffset, soundEnd))
      // A log that was once compacted may have no batch before the damage. Nor has a read of a replaced segment.
      if (segment !== null || limitOffset <= soundEnd || partition.log.segments !== segments) return segment
    }
    if (soundEnd < damage.offset) {
      const cause = 'they may hold the marker of an earlier transaction'
      // No read tries the damaged place, so only a scan notices a fault that has passed.
      throw new UnreadableLog(damage.offset, waitingAt(context, partition, damage, cause))
    }
    try {
      // A sector that could not be read may be readable again.
      return await build(offset, Math.min(limitOffset, damage.nextOffset))
    } catch (error) {
      if (!isGivenUp(context, partition, damage)) throw waitingAt(context, partition, damage, messageOf(error))
      offset = damage.nextOffset
    }
  }
  return await buildSound(offset, limitOffset)
}

/** Up to where the records from `offset` on are untouched by the damage. null if the log has changed meanwhile. */
async function soundEndBefore({ repairs }: TieringContext, partition: Partition, found: SegmentDamage, offset: number) {
  const { damage } = found
  if (damage.offset <= offset) return offset
  const open = openTransactions.get(damage) ?? (await repairs.transactionsOpenAt(partition, found))
  if (open === null) return null
  openTransactions.set(damage, open)
  return Math.max(offset, open.find(({ lastOffset }) => lastOffset >= offset)?.firstOffset ?? damage.offset)
}

/** The error that the operator sees in the log, the console and the doctor. */
function waitingAt({ repairs }: TieringContext, partition: Partition, damage: Damage, cause: string): Error {
  const { topic, index } = partition
  const drop = `accept the loss with milena topics drop-damage ${topic} --partition ${index}`
  const elect = `milena cluster elect --topic ${topic} --partition ${index} --leader ID`
  const advice = {
    sound: `another replica has them, but the repair fails here: if this lasts, run ${elect}`,
    doubtful: `another replica may have them: bring it back, or ${drop}`,
    none: `no replica has them: restore the file, or ${drop}`,
  }[repairs.copiesOf(partition, damage) ?? 'doubtful']
  const offsets = `${damage.offset} to ${damage.nextOffset - 1}`
  return new Error(`uploads wait at the damaged offsets ${offsets} (${cause}); ${advice}`)
}

function isGivenUp({ host, config, repairs }: TieringContext, partition: Partition, damage: Damage): boolean {
  // A repair or a new scan may have replaced the range during the read.
  if (!partition.log.damage.some((found) => found.damage === damage)) return false
  const waitedMs = host.clock.monotonic() - (waits.get(partition)?.get(damage.offset) ?? Number.POSITIVE_INFINITY)
  const limitMs = config.get('milena.remote.damage.wait.ms')
  const isOver = limitMs >= 0 && waitedMs >= Math.max(MIN_PATIENCE_MS, limitMs)
  return isOver && repairs.copiesOf(partition, damage) === 'none'
}

/**
 * Runs the scrub's check where an upload has failed. A read notes wrong bytes by itself, but not a sector or an index
 * file that cannot be read, and the scrub may be days away or turned off. The cause may be in a later segment, where a
 * transaction ends, so each call goes on where the last one has stopped. Rejects with DiskError.
 */
export async function findDamage({ host, repairs }: TieringContext, partition: Partition, offset: number) {
  const { segments } = partition.log
  let size = 0
  for (const segment of segments.slice(segmentIndexFor(segments, offset))) {
    const nowMs = host.clock.monotonic()
    if (size >= SEGMENT_SIZE) return
    if (nowMs - (checkedAtMs.get(segment) ?? Number.NEGATIVE_INFINITY) < RECHECK_MS) continue
    checkedAtMs.set(segment, nowMs)
    size += segment.size
    await repairs.check(partition, segment)
  }
}

// Takes the uploads of a partition past records that its disk has lost and that the repair cannot bring back. Otherwise
// nothing after them would be uploaded, and the disk would fill.
//
//   log      │ sound │ damaged │ sound │
//   bucket   [ extent ]         [ extent ]        a read between two extents gets CORRUPT_MESSAGE

import { type BuiltSegment, SEGMENT_SIZE } from '../../storage/remote/segment-builder.ts'
import type { Segment } from '../../storage/segment/segment.ts'
import type { Damage } from '../../storage/segment/segment-damage.ts'
import { segmentIndexFor } from '../../storage/segment/segment-search.ts'
import type { Partition } from '../replication/partition.ts'
import { messageOf, type TieringContext } from './context.ts'

/** A short upload delay is chosen to lose less, and must not make a passing fault of the disk a loss for good. */
export const MIN_PATIENCE_MS = 300_000
/** Longer than a search takes to get from the failing segment to a later one that is the cause. */
const RECHECK_MS = 3_600_000

/**
 * Since when each stretch has been known without a sound copy, on the monotonic clock. The key is the first offset,
 * because a stretch at the end of the active segment grows with it.
 */
const waits = new WeakMap<Partition, Map<number, number>>()
/** When `findDamage` last read each segment, on the monotonic clock. */
const checkedAtMs = new WeakMap<Segment, number>()

/** An upload has failed to read records from `offset` on, where no damage is known. */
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
 * Calls `build` so that a segment ends before damage, or begins behind damage that is given up. Rejects with the error
 * of `build` at damage that is not given up, and with UnreadableLog elsewhere.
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
  const stretches = partition.log.damage.map(({ damage }) => damage)
  const nowMs = context.host.clock.monotonic()
  const known = waits.get(partition)
  // The wait starts anew while a copy is served, so that one failed request to that replica does not give it up.
  const sinceMs = (damage: Damage): number =>
    context.repairs.copiesOf(partition, damage) === 'sound' ? nowMs : (known?.get(damage.offset) ?? nowMs)
  waits.set(partition, new Map(stretches.map((damage) => [damage.offset, sinceMs(damage)])))
  const { segments } = partition.log
  let offset = baseOffset
  for (const damage of stretches) {
    if (damage.nextOffset <= offset) continue
    if (damage.offset > offset) {
      const segment = await buildSound(offset, Math.min(limitOffset, damage.offset))
      // A log that was once compacted may have no batch before the damage. Nor has a read of a replaced segment.
      if (segment !== null || limitOffset <= damage.offset || partition.log.segments !== segments) return segment
    }
    try {
      // A sector that could not be read may be readable again.
      return await build(offset, Math.min(limitOffset, damage.nextOffset))
    } catch (error) {
      if (!isGivenUp(context, partition, damage)) throw error
      offset = damage.nextOffset
    }
  }
  return await buildSound(offset, limitOffset)
}

function isGivenUp({ host, config, repairs }: TieringContext, partition: Partition, damage: Damage): boolean {
  // A repair or a new scan may have replaced the stretch during the read.
  if (!partition.log.damage.some((found) => found.damage === damage)) return false
  const copies = repairs.copiesOf(partition, damage)
  if (copies === undefined || copies === 'sound') return false
  const waitedMs = host.clock.monotonic() - (waits.get(partition)?.get(damage.offset) ?? Number.POSITIVE_INFINITY)
  const delayMs = config.topicValues(config.topicConfigs(partition.topic))['milena.remote.max.delay.ms']
  if (waitedMs < Math.max(MIN_PATIENCE_MS, delayMs)) return false
  const limitMs = config.get('milena.remote.damage.wait.ms')
  return (copies === 'none' && !damage.isOpenEnded) || (limitMs >= 0 && waitedMs >= limitMs)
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

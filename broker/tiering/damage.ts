// Takes the uploads of a partition past records that its disk has lost and that no other replica has. Otherwise nothing
// after them would be uploaded, and the disk would fill.
//
//   log      │ sound │ damaged │ sound │
//   bucket   [ extent ]         [ extent ]        a read between two extents gets CORRUPT_MESSAGE, as it does on disk

import type { BuiltSegment } from '../../storage/remote/segment-builder.ts'
import type { Damage } from '../../storage/segment/segment-damage.ts'
import type { Partition } from '../replication/partition.ts'
import type { TieringContext } from './context.ts'

/** A short upload delay is chosen to lose less, and must not make a passing fault of the disk a loss for good. */
export const MIN_PATIENCE_MS = 300_000

/** When an upload first found each stretch in its log, on the monotonic clock. */
const knownSinceMs = new WeakMap<Damage, number>()

type Build = (baseOffset: number, limitOffset: number) => Promise<BuiltSegment | null>

/** Calls `build` so that a segment ends before damage, or begins behind damage that is given up. Rejects as `build`. */
export async function buildAroundDamage(
  context: TieringContext,
  partition: Partition,
  { baseOffset, limitOffset }: { readonly baseOffset: number; readonly limitOffset: number },
  build: Build,
): Promise<BuiltSegment | null> {
  let offset = baseOffset
  const stretches = partition.log.damage.map(({ damage }) => damage)
  for (const damage of stretches) knownSinceMs.set(damage, knownSinceMs.get(damage) ?? context.host.clock.monotonic())
  for (const damage of stretches) {
    if (damage.nextOffset <= offset) continue
    if (damage.offset > offset) return await build(offset, Math.min(limitOffset, damage.offset))
    try {
      // A sector that could not be read may be readable again.
      return await build(offset, Math.min(limitOffset, damage.nextOffset))
    } catch (error) {
      if (!isGivenUp(context, partition, damage)) throw error
      offset = damage.nextOffset
    }
  }
  return await build(offset, limitOffset)
}

/** A follower that has not fetched from this leader yet may have the records. A new one stops where they begin. */
function isGivenUp({ host, config }: TieringContext, { topic, leader }: Partition, damage: Damage): boolean {
  const delayMs = config.topicValues(config.topicConfigs(topic))['milena.remote.max.delay.ms']
  const patienceMs = Math.max(MIN_PATIENCE_MS, delayMs)
  if (leader === null || host.clock.monotonic() - knownSinceMs.get(damage)! < patienceMs) return false
  return leader.isr.followers.every(({ endOffset }) => endOffset >= 0 && endOffset <= damage.offset)
}

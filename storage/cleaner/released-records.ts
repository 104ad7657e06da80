// When to compact an inlet. Its start follows its oldest waiting record, so one long delay would keep all later records
// on disk. Compaction removes the released ones, and leaves the others their offsets and so their order.
//
// A record becomes removable as time passes, and not by a later append. So an inlet's dirty ratio is the share of its
// bytes that are released. It is estimated from a sample of each closed segment, which is taken once.

import { isControl } from '../../protocol/records/batch.ts'
import { storedDueTime } from '../../protocol/records/delay-headers.ts'
import { walkRecords } from '../../protocol/records/record.ts'
import type { StorageEnvironment } from '../environment.ts'
import type { Log } from '../log/log.ts'
import { inClear, whenKeysLoaded } from '../log-cipher.ts'
import type { Segment } from '../segment/segment.ts'
import { StorageFault } from '../storage-fault.ts'
import { requireSound } from './checked-cleaning.ts'
import { asFault } from './clean-log.ts'
import { cleanable, type LogToClean } from './cleanable.ts'
import { codecToSpare, underCodec } from './long-codecs.ts'
import { CleaningAborted, type Pace } from './pace.ts'
import { SegmentReader } from './segment-reader.ts'

const SAMPLES_PER_SEGMENT = 64
const READ_SIZE = 256 * 1024
/** The active segment is not compacted, so it is closed at this share of the quota. */
const MAX_ACTIVE_SHARE = 1 / 8
/** From this share of the quota on, a round is worth its cost at a lower dirty ratio. */
const NEARLY_FULL = { share: 3 / 4, dirtyRatio: 1 / 10 }

interface DelayedRecord {
  readonly due: number
  readonly offset: number
  /** The bytes of the segment that the record stands for. */
  readonly size: number
}

const samples = new WeakMap<Segment, readonly DelayedRecord[]>()

/** Throws as `cleanChecked` does. */
export async function sampleInlet(environment: StorageEnvironment, log: Log, pace: Pace): Promise<void> {
  for (const segment of segmentsOf(cleanable(log, 0))) {
    if (!samples.has(segment)) samples.set(segment, await sampleOf(environment, log, segment, pace))
  }
}

/** As `cleanable`. A segment without a sample counts as waiting. */
export function cleanableInlet(environment: StorageEnvironment, log: Log): LogToClean | null {
  const maxSize = log.config.quota?.size ?? Number.POSITIVE_INFINITY
  if (log.logStartOffset === log.logEndOffset) return null
  if (log.segments.at(-1)!.size > maxSize * MAX_ACTIVE_SHARE) log.integrity.tryRoll()
  // A restore point that is being uploaded needs the records that have been released since its cut.
  if (log.holds.some(({ files }) => files !== undefined)) return null
  const target = cleanable(log, 0)
  const segments = segmentsOf(target)
  if (target === null || sizeOf(segments) === 0 || environment.moves === null) return null
  const isReleased = environment.moves.releasedTest(log)
  const sample = segments.flatMap((segment) => samples.get(segment) ?? [])
  const cleanableSize = sizeOf(sample.filter((record) => record.offset >= log.logStartOffset && isReleased(record)))
  const ratio = cleanableSize / sizeOf(segments)
  const isOverdue = log.size >= maxSize * NEARLY_FULL.share && ratio > NEARLY_FULL.dirtyRatio
  return { ...target, cleanableSize, ratio, ...(isOverdue && { overdueMs: 0 }), isReleased }
}

const sizeOf = (parts: readonly { readonly size: number }[]): number => parts.reduce((sum, { size }) => sum + size, 0)

/** Those that a round would rewrite, and that the log's start has not passed. */
function segmentsOf(target: LogToClean | null): Segment[] {
  if (target === null) return []
  const { segments, logStartOffset } = target.log
  return segments.filter(
    ({ baseOffset }, index) => baseOffset < target.upperOffset && segments[index + 1]!.baseOffset > logStartOffset,
  )
}

/** Takes one record from each equal part of the bytes, at a random place, because delays may follow a pattern. */
async function sampleOf({ host }: StorageEnvironment, log: Log, segment: Segment, pace: Pace) {
  await whenKeysLoaded(log)
  const size = segment.size / SAMPLES_PER_SEGMENT
  const placeOf = (index: number) => index * size + host.random.below(Math.max(1, Math.floor(size)))
  const places = Array.from({ length: SAMPLES_PER_SEGMENT }, (_, index) => placeOf(index))
  const sample: DelayedRecord[] = []
  const isWanted = (end: number) => (places[sample.length] ?? end) < end
  const reader = new SegmentReader(pace, Math.min(READ_SIZE, segment.size))
  const { cursor } = reader
  let start = 0
  const takeFromChunk = async (): Promise<boolean> => {
    for (; cursor.next(); start += cursor.size) {
      // A marker is removed with its transaction, so the next record stands for it.
      if (!isWanted(start + cursor.size) || isControl(cursor.view, cursor.position)) continue
      if (pace.isOver) await pace.pause()
      const clear = inClear(log.cipher, cursor)
      const { bytes, view, position } = codecToSpare(clear) === null ? clear : await underCodec(host, clear, 'none')
      const plainSize = walkRecords(bytes, view, position, 0, () => false)
      walkRecords(bytes, view, position, 0, ({ offset, timestamp }, headers) => {
        const due = storedDueTime(headers, timestamp)
        while (isWanted(start + cursor.size * (1 - headers.left / plainSize))) sample.push({ due, offset, size })
        return true
      })
    }
    return true
  }
  await reader.read(segment, 0, takeFromChunk).catch(async (error: unknown) => {
    const fault = asFault(segment, error)
    const check = () => requireSound({ log, upperOffset: segment.baseOffset + 1 }, pace)
    // Without the check nobody would repair the damage, so the sample is taken again after the other rewrite.
    if (fault instanceof StorageFault && (await log.integrity.exclusively(check)) === null) throw new CleaningAborted()
    throw fault
  })
  return sample
}

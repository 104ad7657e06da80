// Spends a disk's operations: on fsyncs that overlap earlier ones, and on fsyncs that save the journal's second write.
//
//   one at a time   ├── 3 ms ──┤├── 3 ms ──┤       an append waits for the fsync in flight, and then for its own
//   overlapping     ├── 3 ms ──┤
//                      ├── 3 ms ──┤                it waits for little more than its own
//                         ├── 3 ms ──┤
//
// On a fast disk, overlapping saves little time and costs CPU time, so it is only done where the measured latency is
// high. Such disks also limit the operations per second. Every fsync is therefore charged to a leaky bucket, and an
// overlapping one starts only while the bucket has room.
//
// While the disk's throughput limits the broker (throughput-limit.ts), the bucket drains at a rate that follows that
// throughput. A round then waits until the bucket is empty, and may fill it again with fsyncs of segments. During the
// wait more bytes gather for each fsync. See docs/internals/decisions/journal.md.

import type { Host } from '../../../host/host.ts'
import { ThroughputLimit } from './throughput-limit.ts'

/** The most journal records in flight, and the most fsyncs in flight of one log's own files. */
export const MAX_DEPTH = 8

/** On a faster disk, MAX_SYNCS_PER_SECOND would not keep even two fsyncs in flight. */
const SLOW_FROM_MS = 1.5
/** A common network disk allows 3,000 operations per second, and an fsync takes two: the write and the flush. */
const MAX_SYNCS_PER_SECOND = 1300
/** On a very slow disk the fsyncs are spread evenly, so that MAX_DEPTH leaves room for a burst. */
const SYNCS_PER_LATENCY = 6
/** This many fsyncs may start at once after a pause: one for each request that a producer has in flight. */
const BURST_COUNT = 5
/** The fsyncs of segments may fill the bucket further. Otherwise a busy journal would leave them no room. */
const SEGMENT_BURST_COUNT = 2 * BURST_COUNT
/** The time of a larger fsync shows the disk's throughput rather than its latency. */
const SMALL_SIZE = 32 * 1024
/** The latency is the shortest of this many recent fsyncs, because some always wait behind other work. */
const SAMPLE_COUNT = 8
/**
 * The bytes of a disk's throughput that pay for one fsync. A cloud's default volume has an operation per 41 KiB, and
 * the file system's own log adds about a third to the operations.
 */
const SIZE_PER_OPERATION = 62 * 1024
/** A round may spend the operations of this time in advance, so the next one waits no longer. */
const MAX_WAIT_MS = 8
/** A round of many logs takes long, so the next one may also spend what this much of that time has left unused. */
const MAX_SAVED_MS = 25

export class SyncPacer {
  readonly #host: Pick<Host, 'clock' | 'disk'>
  readonly #throughputLimit: ThroughputLimit
  /** null until the first fsync has ended. */
  #latencyMs: number | null = null
  /** The times of the latest fsyncs, oldest first. A large one is among them only if it was the quickest. */
  readonly #samplesMs: number[] = []
  /** The monotonic time at which the bucket is empty again. */
  #emptyAtMs = 0

  constructor(host: Pick<Host, 'clock' | 'disk'>) {
    this.#host = host
    this.#throughputLimit = new ThroughputLimit(host.clock.monotonic())
  }

  get isSlow(): boolean {
    return this.#latencyMs !== null && this.#latencyMs >= SLOW_FROM_MS
  }

  /** An fsync of `size` bytes, which began at the monotonic time `startMs`, has just succeeded. */
  measure(startMs: number, size: number, of: 'record' | 'segment'): void {
    const nowMs = this.#host.clock.monotonic()
    const elapsedMs = nowMs - startMs
    const latencyMs = this.#latencyMs
    const showsThroughput = size > SMALL_SIZE && latencyMs !== null && elapsedMs >= latencyMs
    this.#throughputLimit.add(nowMs, size, showsThroughput ? elapsedMs - latencyMs : 0, of === 'segment')
    if (showsThroughput) return
    if (this.#samplesMs.push(elapsedMs) > SAMPLE_COUNT) this.#samplesMs.shift()
    this.#latencyMs = Math.min(...this.#samplesMs)
  }

  /** Call it for every fsync that is scheduled, whether it overlaps another or not. */
  charge(): void {
    const nowMs = this.#host.clock.monotonic()
    const intervalMs = this.#intervalMs
    const { isThroughputLimited } = this
    const earliestMs = nowMs - (isThroughputLimited ? MAX_SAVED_MS : 0)
    const latestMs = nowMs + (isThroughputLimited ? MAX_WAIT_MS : SEGMENT_BURST_COUNT * intervalMs)
    this.#emptyAtMs = Math.min(Math.max(this.#emptyAtMs, earliestMs), latestMs) + intervalMs
  }

  get isThroughputLimited(): boolean {
    return this.#limitBytesPerMs > 0
  }

  /** The time until a journal record may start while none is in flight. A timer cannot wait less than 1 ms. */
  get roundDelayMs(): number {
    return this.isThroughputLimited ? Math.floor(Math.min(this.#levelMs, MAX_WAIT_MS)) : 0
  }

  /** While throughput is limited: the round may start one more fsync of a segment. */
  get hasBudget(): boolean {
    return this.#levelMs < MAX_WAIT_MS
  }

  get #levelMs(): number {
    return Math.max(0, this.#emptyAtMs - this.#host.clock.monotonic())
  }

  get #limitBytesPerMs(): number {
    return this.#host.disk.limitBytesPerMs ?? this.#throughputLimit.bytesPerMs
  }

  /** The time until a journal record may overlap others. Infinity means that waiting does not help. */
  get recordDelayMs(): number {
    return this.#delayMs(BURST_COUNT)
  }

  get mayOverlapSegment(): boolean {
    return this.#delayMs(SEGMENT_BURST_COUNT) === 0
  }

  #delayMs(burstCount: number): number {
    const { clock, disk } = this.#host
    if (!this.isSlow || disk.hasSpareThreads?.() !== true) return Number.POSITIVE_INFINITY
    return Math.max(0, this.#emptyAtMs - (burstCount - 1) * this.#intervalMs - clock.monotonic())
  }

  get #intervalMs(): number {
    if (this.isThroughputLimited) return SIZE_PER_OPERATION / this.#limitBytesPerMs
    return Math.max(1000 / MAX_SYNCS_PER_SECOND, (this.#latencyMs ?? 0) / SYNCS_PER_LATENCY)
  }
}

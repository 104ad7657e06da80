// Tells from the fsyncs of a log directory whether its disk's throughput is what limits the broker. Writing bytes
// twice, to the journal and to a segment, then costs more than the operations that the journal saves.
//
// The fsyncs are judged in periods. The disk is saturated in a period if it spends half of it on transferring bytes.
// The limit counts only while the segments get more bytes than they would with the journal alone.

/** A disk that is throttled in slices of 100 ms shows its rate only over several of them. */
const PERIOD_MS = 500
/** A disk that is saturated at less than 20 MB/s is short of operations, or has only stalled. */
const MIN_BYTES_PER_MS = 20_000
/** The journal alone writes each byte twice, and some more, so the segments get this part of the disk's rate. */
const JOURNALED_FRACTION = 0.45
/** Avoiding the second write may end the saturation, so the limit is remembered for this long after it. */
const REMEMBERED_MS = 30_000
/**
 * A busy disk whose segments get less for two periods has stalled, or is too slow at their fsyncs. So the next attempt
 * follows at once, and each further one waits longer, up to this time.
 */
const MAX_BACKOFF_MS = 60_000

export class ThroughputLimit {
  /** The disk's rate when it reached its limit; 0 while it is not at its limit. */
  #limitBytesPerMs = 0
  /** In the last period, the segments got less than the journal alone would have given them. */
  #isBehind = false
  #saturatedAtMs = 0
  #backoffMs = 0
  #backoffUntilMs = 0
  #periodStartMs: number
  #periodSize = 0
  #segmentSize = 0
  /** The time of this period in which some fsync was transferring bytes, counted up to `#countedUntilMs`. */
  #transferMs = 0
  #countedUntilMs = 0

  constructor(nowMs: number) {
    this.#periodStartMs = nowMs
  }

  /** 0 while the disk is not at its limit. */
  get bytesPerMs(): number {
    return this.#limitBytesPerMs
  }

  /** An fsync of `size` bytes has just ended. Its last `transferMs` were due to its size, and not to the latency. */
  add(nowMs: number, size: number, transferMs: number, isSegment: boolean): void {
    this.#periodSize += size
    if (isSegment) this.#segmentSize += size
    if (transferMs > 0) {
      this.#transferMs += Math.min(transferMs, nowMs - this.#countedUntilMs)
      this.#countedUntilMs = nowMs
    }
    const periodMs = nowMs - this.#periodStartMs
    if (periodMs < PERIOD_MS) return
    this.#judge(nowMs, this.#periodSize / periodMs, this.#segmentSize / periodMs, 2 * this.#transferMs >= periodMs)
    this.#periodStartMs = nowMs
    this.#periodSize = 0
    this.#segmentSize = 0
    this.#transferMs = 0
  }

  #judge(nowMs: number, bytesPerMs: number, segmentBytesPerMs: number, isSaturated: boolean): void {
    if (isSaturated) this.#saturatedAtMs = nowMs
    if (this.#limitBytesPerMs === 0) {
      const isLimit = isSaturated && bytesPerMs >= MIN_BYTES_PER_MS && nowMs >= this.#backoffUntilMs
      if (isLimit) this.#limitBytesPerMs = bytesPerMs
      return
    }
    const wasBehind = this.#isBehind
    this.#isBehind = segmentBytesPerMs < JOURNALED_FRACTION * this.#limitBytesPerMs
    const isBusy = isSaturated || bytesPerMs >= MIN_BYTES_PER_MS
    if (!this.#isBehind) {
      this.#backoffMs = 0
      // The first period may have begun before the load did.
      this.#limitBytesPerMs += Math.max(0, bytesPerMs - this.#limitBytesPerMs) / 2
    } else if (isBusy && wasBehind) this.#backOff(nowMs)
    const hasEnded = (this.#isBehind && (wasBehind || !isBusy)) || nowMs - this.#saturatedAtMs >= REMEMBERED_MS
    if (hasEnded) [this.#limitBytesPerMs, this.#isBehind] = [0, false]
  }

  #backOff(nowMs: number): void {
    this.#backoffUntilMs = nowMs + this.#backoffMs
    this.#backoffMs = Math.min(4 * Math.max(this.#backoffMs, PERIOD_MS), MAX_BACKOFF_MS)
  }
}

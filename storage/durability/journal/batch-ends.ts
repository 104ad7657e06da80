// A busy log on a disk at its limit fsyncs only the whole blocks of its segment, and journals the bytes behind them.
// No block is then written twice, so each fsync is one write of the device, and the journal repeats less than a block.
//
//   blocks    │         │         │         │         │
//   batches   ═══ a ════════╪══ b ═══════╪═ c ══╪═ d ╡
//   segment   ══════════════════════════════╡              fsynced
//   journal                                 ╞═══╪════╡     the end of c, and an ordinary entry for d
//
// After a crash the segment may end within c, which a start then completes (log/recovery/batch-completion.ts).

export interface BatchEnd {
  /** The offset at which the log ended before the batch. */
  readonly offset: number
  /** The base offset of the batch's segment. */
  readonly segmentOffset: number
  /** The position of the batch in its segment. */
  readonly batchPosition: number
  /** The position of `bytes` in that segment. */
  readonly position: number
  readonly bytes: Uint8Array
}

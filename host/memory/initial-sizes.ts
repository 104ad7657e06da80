// The sizes at which growing maps and buffers begin. The simulations lower them, so that a few records make them grow.

export const INITIAL_SIZES = {
  /** For each of the 64 tables of a compaction's map of keys. */
  offsetMapSlots: 64,
  dueHeapEntries: 16,
  /** A power of two. */
  deduplicationIds: 16,
  /** A power of two. */
  persistentMapBuckets: 16,
  frameBytes: 4096,
  /** The first read of a scan over a segment. */
  scanBytes: 128 * 1024,
}

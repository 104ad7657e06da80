/**
 * The errors thrown for stored or received records. CorruptBatch (Kafka: CorruptRecordException) means that sizes,
 * checksums or compressed data are damaged; its `reason` is suitable for a log line or a response. Rule violations of a
 * produced batch are returned as values instead: BatchFault and RecordFault.
 */

export class CorruptBatch extends Error {
  override readonly name = 'CorruptBatch'
  readonly reason: string

  constructor(reason: string, options?: ErrorOptions) {
    super(reason, options)
    this.reason = reason
  }
}

/** The decompressed size exceeds, or would exceed, the limit. */
export class OversizeBatch extends CorruptBatch {}

/** The library of a codec could not be loaded, so nothing is known about the batch. The next use tries again. */
export class CodecUnavailable extends Error {
  override readonly name = 'CodecUnavailable'
  /** The process was out of file descriptors or memory, as opposed to the library being absent. */
  readonly isTemporary: boolean

  constructor(message: string, isTemporary: boolean, options?: ErrorOptions) {
    super(message, options)
    this.isTemporary = isTemporary
  }
}

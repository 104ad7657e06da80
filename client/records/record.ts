// Records as the client reads and writes them. Timestamps are bigint, because some producers write nanoseconds.

export interface RecordHeader {
  readonly key: string
  /** The bytes of a key that is not valid UTF-8, which `key` cannot hold. */
  readonly keyBytes?: Uint8Array
  readonly value: Uint8Array | null
}

export interface ConsumedRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  /** Milliseconds since the Unix epoch, or -1. */
  readonly timestamp: bigint
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

export interface OutgoingRecord {
  readonly key?: Uint8Array | null | undefined
  readonly value: Uint8Array | null
  readonly headers?: readonly RecordHeader[] | undefined
  /** The default is the time of sending. */
  readonly timestamp?: bigint | undefined
  /** By default the key decides. */
  readonly partition?: number | undefined
}

/** `ignoreBOM` keeps a byte order mark, which is part of the data. */
const utf8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** null unless the bytes are valid UTF-8. */
export function textOf(bytes: Uint8Array): string | null {
  const text = utf8.decode(bytes)
  return !text.includes('\ufffd') || Buffer.from(text).equals(bytes) ? text : null
}

export function headerOf(keyBytes: Uint8Array, value: Uint8Array | null): RecordHeader {
  const key = textOf(keyBytes)
  return key === null ? { key: utf8.decode(keyBytes), keyBytes, value } : { key, value }
}

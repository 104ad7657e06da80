// Records as the client reads and writes them. Timestamps are bigint, because some producers write nanoseconds.

import { isUtf8 } from 'node:buffer'
import type { Headers } from '../../protocol/records/headers.ts'

export interface RecordHeader {
  readonly key: string
  /** The bytes of a key that is not valid UTF-8, which `key` cannot hold. */
  readonly keyBytes?: Uint8Array
  readonly value: Uint8Array | null
}

export interface ConsumedRecord extends Headers<RecordHeader> {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
  /** Milliseconds since the Unix epoch, or -1. */
  readonly timestamp: bigint
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
}

export interface OutgoingRecord {
  readonly key?: Uint8Array | null | undefined
  readonly value: Uint8Array | null
  readonly headers?: readonly RecordHeader[] | undefined
  /** Instead of `headers`: their count and the headers, as a batch holds them. */
  readonly encodedHeaders?: Uint8Array | null | undefined
  /** The default is the time of sending. */
  readonly timestamp?: bigint | undefined
  /** By default the key decides. */
  readonly partition?: number | undefined
}

/** `ignoreBOM` keeps a byte order mark, which is part of the data. */
const utf8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** null unless the bytes are valid UTF-8. */
export function textOf(bytes: Uint8Array): string | null {
  return isUtf8(bytes) ? utf8.decode(bytes) : null
}

export function headerOf(keyBytes: Uint8Array, value: Uint8Array | null): RecordHeader {
  const key = textOf(keyBytes)
  return key === null ? { key: utf8.decode(keyBytes), keyBytes, value } : { key, value }
}

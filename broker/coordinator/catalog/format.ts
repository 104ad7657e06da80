// The records of `__milena_catalog`. One write is one batch, so it is atomic.
//
//   key       UTF-8 "KIND/KEY"
//   value     UTF-8 JSON; null removes the entry
//   headers   milena.format   the format version, in decimal
//             milena.write    a random id of the write, by which a repeated write is recognised

import { buildBatch } from '../../../protocol/records/builder.ts'
import type { LogRecord } from '../../../protocol/records/log-record.ts'
import { CATALOG_MAX_BATCH_SIZE } from '../../metadata/reserved-topic-configs.ts'
import type { Change } from './entries.ts'

export const CATALOG_FORMAT = 1
/** The limit for all records of one write. */
export const MAX_WRITE_SIZE = CATALOG_MAX_BATCH_SIZE

const FORMAT_HEADER = 'milena.format'
const WRITE_HEADER = 'milena.write'

export interface CatalogRecord {
  readonly kind: string
  readonly key: string
  /** undefined: the entry is removed. */
  readonly value: unknown
  readonly offset: number
  readonly writeId: string
}

export class UnreadableCatalog extends Error {
  override readonly name = 'UnreadableCatalog'
}

/** null if the changes are only checks. */
export function encodeWrite(changes: readonly Change[], writeId: string, timestamp: number): Uint8Array | null {
  const headers = [
    { key: FORMAT_HEADER, value: Buffer.from(String(CATALOG_FORMAT)) },
    { key: WRITE_HEADER, value: Buffer.from(writeId) },
  ]
  const records = changes
    .filter(({ action }) => action !== 'check')
    .map(({ kind, key, json }) => ({
      key: Buffer.from(`${kind}/${key}`),
      value: json === null ? null : Buffer.from(json),
      headers,
    }))
  return records.length === 0 ? null : buildBatch({ timestamp, records })
}

/** Throws UnreadableCatalog. Its message never quotes the value, which may be secret. */
export function decodeRecord({ key, value, headers, offset }: LogRecord): CatalogRecord {
  const header = (name: string) => textOf(headers.find((one) => one.key === name)?.value ?? null)
  const unreadable = (reason: string) => new UnreadableCatalog(`the catalog's record at offset ${offset} ${reason}`)
  const format = Number(header(FORMAT_HEADER))
  if (format > CATALOG_FORMAT) {
    throw unreadable(`has format ${format}, and this release reads up to format ${CATALOG_FORMAT}; upgrade this node`)
  }
  const name = textOf(key)
  const slash = name.indexOf('/')
  if (format !== CATALOG_FORMAT || slash < 1) throw unreadable('was not written by Milena')
  try {
    const parsed: unknown = value === null ? undefined : JSON.parse(textOf(value))
    const writeId = header(WRITE_HEADER)
    return { kind: name.slice(0, slash), key: name.slice(slash + 1), value: parsed, offset, writeId }
  } catch {
    throw unreadable('is not JSON')
  }
}

function textOf(bytes: Uint8Array | null): string {
  return bytes === null ? '' : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString()
}

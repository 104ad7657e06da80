// The stored format "jobs' results 1". A group's results are the records of a topic of their own. A result belongs to
// one record of the queue, whose place it has in the header dms.id (see resultIdAt). Like a dead letter, it says
// nothing of the runs after a reset, so it has the group's count of resets in the same header, unless that is 0.
//
//   value   │ version, 1 │ kind │ text in UTF-8 │
//
// The text of kind 0 is the result's JSON. That of kind 1 says why the result that the job had is not stored.

import type { RecordInput } from '../../../protocol/records/builder.ts'
import { readLastHeader } from '../../../protocol/records/headers.ts'
import { ID_HEADER, RESETS_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'
import { idAt, type Place, textOf } from '../jobs/message-id.ts'

/** Of the JSON text, in bytes. */
export const MAX_RESULT_SIZE = 256 * 1024

const VERSION = 1
const KINDS = ['json', 'error'] as const
const HEAD_SIZE = 2
const RESETS_NAME = Buffer.from(RESETS_HEADER)

export interface JobResult {
  readonly kind: (typeof KINDS)[number]
  readonly text: string
}

export function encodeResult({ kind, text }: JobResult): Uint8Array {
  const value = Buffer.allocUnsafe(HEAD_SIZE + Buffer.byteLength(text))
  value[0] = VERSION
  value[1] = KINDS.indexOf(kind)
  value.write(text, HEAD_SIZE)
  return value
}

export function decodeResult(value: Uint8Array): JobResult {
  const kind = value[0] === VERSION ? KINDS[value[1]!] : undefined
  if (kind === undefined) return { kind: 'error', text: 'The result has a format that this release cannot read.' }
  return { kind, text: Buffer.from(value.buffer, value.byteOffset, value.length).toString('utf8', HEAD_SIZE) }
}

/**
 * The job's own id would not do: records can share one, and a derived one changes when a queue is restored alone. The
 * timestamp tells apart the records that have had one offset before and after a restore.
 */
export const resultIdAt = (place: Place): string => idAt('job-results', place)

export function resultRecord(place: Place, resetCount: number, value: Uint8Array): RecordInput {
  const headers = [{ key: ID_HEADER, value: Buffer.from(resultIdAt(place)) }]
  if (resetCount > 0) headers.push({ key: RESETS_HEADER, value: Buffer.from(`${resetCount}`) })
  return { key: null, value, headers }
}

export function resetCountIn(headers: RecordReader): number {
  const count = readLastHeader(headers, RESETS_NAME)
  return count === null ? 0 : Number(textOf(count))
}

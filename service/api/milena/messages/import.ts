// Sends JSON lines to a topic. All lines of a request are checked before the first is sent.

import { type Static, Type } from 'typebox'
import type { ServicePort } from '../../../../broker/api/service-port.ts'
import { ClientError } from '../../../../client/errors.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { parseRecord } from '../../../../client/records/json-lines.ts'
import { ProduceError, Producer } from '../../../../client/records/producer.ts'
import { type OutgoingRecord, textOf } from '../../../../client/records/record.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { encodeHeaders } from '../../../../protocol/records/headers.ts'
import { invalid } from '../../../errors.ts'
import { BODY_LIMITS } from '../../../http/validation.ts'
import { recordCheckOf } from './record-check.ts'
import { firstSchemaFault } from './schema-check.ts'

const MAX_LINES = 10_000
/** The most headers that one line may have, and that an export writes. */
export const MAX_LINE_HEADERS = 10_000
const LINE_LIMITS = { maxDepth: BODY_LIMITS.maxDepth, maxHeaders: MAX_LINE_HEADERS }
const NEWLINE = 0x0a

export const ImportQuery = Type.Object({
  validate_only: Type.Optional(Type.Boolean({ default: false })),
  keep_partitions: Type.Optional(Type.Boolean({ default: true, description: 'false: the key chooses' })),
  keep_timestamps: Type.Optional(Type.Boolean({ default: true, description: 'false: the time of sending' })),
  first_line: Type.Optional(Type.Integer({ minimum: 1, default: 1, description: 'For errors in a part of a file' })),
})

/** Resolves to the number of messages. `adapt` changes each record before it is checked. */
export async function importLines(
  services: ServicePort,
  kafka: KafkaClient,
  topic: string,
  bytes: Uint8Array,
  query: Static<typeof ImportQuery>,
  adapt = (record: OutgoingRecord) => record,
): Promise<number> {
  const { keep_partitions: keepsPartitions = true, keep_timestamps: keepsTimestamps = true } = query
  const faultOf = await recordCheckOf(services, kafka, topic)
  const records: OutgoingRecord[] = []
  const lineNumbers: number[] = []
  const budget = new TimeBudget(services.host, 'bulk', 'importing messages')
  for (const [index, line] of linesOf(bytes).entries()) {
    if (budget.isOver) await budget.next()
    const lineNumber = (query.first_line ?? 1) + index
    const parsed = recordIn(line, lineNumber)
    if (parsed === null) continue
    const partition = keepsPartitions ? parsed.partition : undefined
    const record = adapt({ ...parsed, partition, timestamp: keepsTimestamps ? parsed.timestamp : undefined })
    const encodedHeaders = encodeHeaders(record.headers ?? [])
    const fault = faultOf({ ...record, encodedHeaders })
    if (fault !== null) throw invalid(`Line ${lineNumber}: ${fault}.`)
    // As objects, the headers of all lines could take 30 times the size of the body.
    records.push({ ...record, headers: undefined, encodedHeaders })
    lineNumbers.push(lineNumber)
  }
  const refused = await firstSchemaFault(services, topic, records)
  if (refused !== null) throw invalid(`Line ${lineNumbers[refused.index]}: ${refused.text}.`)
  if (!query.validate_only && records.length > 0) await sendLines(kafka, topic, records, lineNumbers)
  return records.length
}

/** A failure says which lines are stored. */
async function sendLines(kafka: KafkaClient, topic: string, records: OutgoingRecord[], lineNumbers: number[]) {
  const stored: number[] = []
  const producer = await Producer.open(kafka, topic, { onStored: (_, lineNumber) => stored.push(lineNumber) })
  try {
    for (const [index, record] of records.entries()) await producer.send(record, lineNumbers[index])
    await producer.flush()
  } catch (error) {
    if (!(error instanceof ProduceError)) throw error
    const account = `${rangesText(stored) || 'none'}${error.hasUnknownOutcome ? ', and perhaps others' : ''}`
    const message = `line ${error.tag}: ${error.message}; stored lines from ${lineNumbers[0]} on: ${account}`
    throw new ClientError(error.errorCode, message, { kind: error.kind, cause: error })
  }
}

/** Such as `1 to 4, 6`. */
function rangesText(numbers: readonly number[]): string {
  const ranges: [first: number, last: number][] = []
  for (const number of numbers.toSorted((a, b) => a - b)) {
    if (ranges.at(-1)?.[1] === number - 1) ranges.at(-1)![1] = number
    else ranges.push([number, number])
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first} to ${last}`)).join(', ')
}

function linesOf(bytes: Uint8Array): Uint8Array[] {
  const lines: Uint8Array[] = []
  for (let start = 0; start < bytes.length;) {
    if (lines.length === MAX_LINES) throw invalid(`One request has at most ${MAX_LINES} lines.`)
    const newline = bytes.indexOf(NEWLINE, start)
    const end = newline === -1 ? bytes.length : newline
    lines.push(bytes.subarray(start, end))
    start = end + 1
  }
  return lines
}

/** null for a blank line. */
function recordIn(line: Uint8Array, lineNumber: number): OutgoingRecord | null {
  // `trim` removes a carriage return and a byte order mark too.
  const text = textOf(line)?.trim()
  if (text === undefined) throw invalid(`Line ${lineNumber}: not valid UTF-8.`)
  try {
    return text === '' ? null : parseRecord(text, LINE_LIMITS)
  } catch (error) {
    throw error instanceof ClientError ? invalid(`Line ${lineNumber}: ${error.message}.`) : error
  }
}

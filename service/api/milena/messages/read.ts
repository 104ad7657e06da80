// The responses of the three routes that the console's message browser needs. Their callers authorize.

import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { type DecodedRecord, Decoder } from '../../../../client/payloads/decoder.ts'
import { encodeRecords } from '../../../../client/records/json-lines.ts'
import type { ConsumedRecord } from '../../../../client/records/record.ts'
import type { SchemaFinder } from '../../../../client/registry/schema-finder.ts'
import type { HttpResponse } from '../../../../host/http.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { contentSizeOf, headerCountOf } from '../../../../protocol/records/headers.ts'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import { encodedJson, jsonResponse } from '../../../http/json-response.ts'
import { jsonString, MAX_SHOWN_SIZE } from '../../../http/record-text.ts'
import { type ScanOptions, scan } from '../../../messages/scan.ts'
import { MAX_LINE_HEADERS } from './import.ts'
import { previewOf, wholeMessageOf } from './present.ts'
import type { Formats, ScanRequest } from './schemas.ts'

type Request = ScanRequest & Formats

interface Options extends Pick<ScanOptions<unknown>, 'accepts' | 'signal'> {
  readonly schemas?: SchemaFinder
}

const MAX_EXPORT_STEP = 10_000
/** A line is JSON inside a JSON string, where a quote takes four bytes. Larger values are exported as base64. */
const MAX_EXPORTED_TEXT_SIZE = 2 * 1024 * 1024
/** The main thread copies, searches and presents the decoded text. */
const DECODING_LIMITS = { maxSize: 2 * 1024 * 1024, maxLength: 8 * 1024 * 1024 }

function decoderOf(kafka: KafkaClient, { key_format: key, value_format: value }: Formats, { schemas }: Options) {
  if (key === undefined && value === undefined) return undefined
  const { clock } = kafka.host
  const budget = new TimeBudget(kafka.host, 'bulk', 'decoding records')
  const formats = { key, value }
  return new Decoder({ formats, schemas: schemas ?? 'there is no schema registry', clock, budget, ...DECODING_LIMITS })
}

/** As ScanResponse. */
export async function searchResponse(kafka: KafkaClient, topic: string, request: Request, options: Options) {
  const present = (record: ConsumedRecord) => encodedJson(previewOf(record))
  const decoder = decoderOf(kafka, request, options)
  return jsonResponse(200, await scan(kafka, topic, request, { ...options, present, decoder }))
}

/** As ExportResponse. The formats only serve the filter: an export has the bytes as they are stored. */
export async function exportResponse(kafka: KafkaClient, topic: string, request: Request, options: Options) {
  const wanted = { order: 'oldest' as const, limit: MAX_EXPORT_STEP, ...request }
  const decoder = Object.keys(request.filter ?? {}).length === 0 ? undefined : decoderOf(kafka, request, options)
  const reading = { ...options, present: exportedLine, decoder, isByPartition: true }
  const { messages, ...progress } = await scan(kafka, topic, wanted, reading)
  return jsonResponse(200, { lines: jsonString(Buffer.concat(messages), 'utf8'), count: messages.length, ...progress })
}

/** An export is a backup, so it fails where it would have to leave something out. */
function exportedLine({ decoded: _, ...record }: DecodedRecord): Uint8Array {
  const [size, headerCount] = [contentSizeOf(record), headerCountOf(record)]
  if (size <= MAX_SHOWN_SIZE && headerCount <= MAX_LINE_HEADERS) return encodeRecords([record], MAX_EXPORTED_TEXT_SIZE)
  const message =
    `The message at offset ${record.offset} of partition ${record.partition} has ${size} bytes and ${headerCount} ` +
    `headers; an export takes ${MAX_SHOWN_SIZE} and ${MAX_LINE_HEADERS}. Export the offsets before and after it, ` +
    'and read it with `milena consume --json` or another Kafka client.'
  throw new ApiFailure(400, DMS_ERROR.tooLarge, message)
}

/** As DecodedMessage. */
export async function messageResponse(
  kafka: KafkaClient,
  topic: string,
  { partition, offset, ...formats }: { readonly partition: string; readonly offset: string } & Formats,
  options: Options,
): Promise<HttpResponse> {
  const request = { partition: Number(partition), from_offset: offset, to_offset: offset, limit: 1 }
  const decoder = decoderOf(kafka, formats, options)
  const [message] = (await scan(kafka, topic, request, { ...options, present: wholeMessageOf, decoder })).messages
  if (message !== undefined) return jsonResponse(200, message)
  const reasons = 'it was deleted or compacted, is not committed, or has not been written'
  throw new ApiFailure(404, DMS_ERROR.unknownUrl, `Partition ${partition} has no message at ${offset}: ${reasons}.`)
}

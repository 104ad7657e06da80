// The responses of the three routes that the console's message browser needs. Their callers authorize.

import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { formatRecord } from '../../../../client/records/json-lines.ts'
import type { ConsumedRecord } from '../../../../client/records/record.ts'
import type { HttpResponse } from '../../../../host/http.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { previewOf, wholeMessageOf } from './present.ts'
import { type ScanOptions, scan } from './scan.ts'
import type { ScanRequest } from './schemas.ts'

type Options = Pick<ScanOptions<unknown>, 'accepts' | 'signal'>

const MAX_EXPORT_STEP = 10_000

/** As ScanResponse. */
export async function searchResponse(kafka: KafkaClient, topic: string, request: ScanRequest, options: Options) {
  return jsonResponse(200, await scan(kafka, topic, request, { ...options, present: previewOf }))
}

/** As ExportResponse. */
export async function exportResponse(kafka: KafkaClient, topic: string, request: ScanRequest, options: Options) {
  const wanted = { order: 'oldest' as const, limit: MAX_EXPORT_STEP, ...request }
  const present = (record: ConsumedRecord) => `${formatRecord(record)}\n`
  const { messages, ...progress } = await scan(kafka, topic, wanted, { ...options, present, isByPartition: true })
  return jsonResponse(200, { lines: messages.join(''), count: messages.length, ...progress })
}

/** As Message, with nothing truncated. */
export async function messageResponse(
  kafka: KafkaClient,
  topic: string,
  { partition, offset }: { readonly partition: string; readonly offset: string },
  options: Options,
): Promise<HttpResponse> {
  const request = { partition: Number(partition), from_offset: offset, to_offset: offset, limit: 1 }
  const [message] = (await scan(kafka, topic, request, { ...options, present: wholeMessageOf })).messages
  if (message !== undefined) return jsonResponse(200, message)
  const reasons = 'it was deleted or compacted, is not committed, or has not been written'
  throw new ApiFailure(404, DMS_ERROR.unknownUrl, `Partition ${partition} has no message at ${offset}: ${reasons}.`)
}

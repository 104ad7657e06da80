// Proves that the cluster has forwarded a record to a dead letter queue. Any producer of that queue can write the
// headers that name a source, and a move task would send its record there with the rights of the task's user.
//
//   __dlq.errors.seal = "1" │ MAC, 32 hex digits
//
// "1" is the version. The MAC covers the id of the dead letter queue, and the key, the value and the other headers.

import { createHmac, timingSafeEqual } from 'node:crypto'
import { editHeaders, encodeHeaders } from '../../../protocol/records/headers.ts'
import { lastValue, type MessageRecord } from '../message-format.ts'

/** With this prefix, the header is removed whenever the origin of a dead letter is. */
const SIGNATURE_HEADER = '__dlq.errors.seal'
const NAMES = [Buffer.from(SIGNATURE_HEADER)]
const VERSION = '1'
const MAC_LENGTH = 32

type Content = Pick<MessageRecord, 'key' | 'value'> & { readonly encodedHeaders: Uint8Array }

/** The record's headers with its signature. */
export function signedHeaders(secret: string, queueId: string, record: Content): Uint8Array {
  return editHeaders(record.encodedHeaders, NAMES, [
    { key: SIGNATURE_HEADER, value: signatureOf(secret, queueId, record) },
  ])
}

export function isSigned(secret: string, queueId: string, { key, value, headers, encodedHeaders }: MessageRecord) {
  const signature = lastValue(headers, SIGNATURE_HEADER)
  if (signature?.length !== VERSION.length + MAC_LENGTH) return false
  const content = { key, value, encodedHeaders: encodedHeaders ?? encodeHeaders(headers) }
  return timingSafeEqual(signature, signatureOf(secret, queueId, content))
}

function signatureOf(secret: string, queueId: string, { key, value, encodedHeaders }: Content): Uint8Array {
  const mac = createHmac('sha256', secret).update(`seal ${queueId} ${key?.length ?? -1} ${value?.length ?? -1} `)
  for (const bytes of [key, value, editHeaders(encodedHeaders, NAMES)]) if (bytes !== null) mac.update(bytes)
  return Buffer.from(VERSION + mac.digest('hex').slice(0, MAC_LENGTH))
}

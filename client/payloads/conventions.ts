// What well-known frameworks put into records, so that it can be shown as people want to read it. The console imports
// this file too.

import { JsonSource } from '../records/json-source.ts'

/** Connect's JsonConverter writes the schema first. */
export const beginsAsEnvelope = (text: string): boolean => /^\s*\{\s*"schema"\s*:\s*(\{|null)/.test(text)

/** The payload of Kafka Connect's JSON envelope as it is written, or null. The text may be cut within the payload. */
export function connectPayloadOf(text: string, isCut = false): string | null {
  if (!beginsAsEnvelope(text)) return null
  try {
    const [, second, third] = new JsonSource(text).eachMember()
    const isEnvelope = second?.[0] === 'payload' && third === undefined && (isCut || text.trimEnd().endsWith('}'))
    return isEnvelope ? second[1].text : null
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
}

/** The headers of dead letters and retries that Spring Kafka and Spring Cloud Stream write as big-endian integers. */
const INTEGER_HEADERS = [
  /^(kafka_(dlt-)?|x-)original-(partition|offset|timestamp)$/,
  /^retry_topic-(attempts|(backoff|original)-timestamp)$/,
  /^kafka_deliveryAttempt$/,
]

/** null for any other header. Other producers write text under the same names, and such a value is left alone. */
export function headerIntegerOf(name: string, value: Uint8Array): bigint | null {
  if (value.length > 8 || !INTEGER_HEADERS.some((pattern) => pattern.test(name))) return null
  if (value.every((byte) => byte >= 0x20 && byte < 0x7f)) return null
  const unsigned = value.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n)
  return BigInt.asIntN(8 * value.length, unsigned)
}

// The signed id: a header that makes a stored record the first with its de-duplication id. Nothing else is stored.
//
//   dms.deduplication.stamp = "1" │ fingerprint, 24 hex digits │ time of the send, 12 hex digits │ MAC, 16 hex digits
//
// "1" is the version. The MAC covers the topic's id, so a signed id counts neither if a Kafka producer has made it up
// nor in a copy in another queue. The message's id follows from the same digest, so the index need not hold it.
// Of a request's part (calls.ts), only the first record has the header, and the ids of the others count up from its id.

import { hash } from 'node:crypto'
import { readLastHeader } from '../../../protocol/records/headers.ts'
import { REQUEST_TAG_HEADER, SIGNED_ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { RecordReader } from '../../../protocol/records/varint.ts'

const VERSION = '1'
const FINGERPRINT_LENGTH = 24
const TIME_LENGTH = 12
const MAC_LENGTH = 16
const SIGNED_ID_LENGTH = VERSION.length + FINGERPRINT_LENGTH + TIME_LENGTH + MAC_LENGTH
const NAME = Buffer.from(SIGNED_ID_HEADER)
const TAG_NAME = Buffer.from(REQUEST_TAG_HEADER)
/** The last hex digits of a message's id, which count the places of a part. */
const PLACE_LENGTH = 4
const TAG_LENGTH = 7

export interface SignedId {
  /** 96 bits in hex. They depend on the secret, so nobody can choose ids that collide. */
  readonly fingerprint: string
  readonly sentAtMs: number
}

/** Who signs, and for which topic. */
export interface Signer {
  readonly secret: string
  readonly topicId: string
}

// The secret is a prefix instead of an HMAC key, which is several times faster. No digest is ever shown whole, so
// none can be extended.
const digestOf = (secret: string, text: string): string => hash('sha256', `${secret} ${text}`)

/** `parts` are the id and whatever it is scoped by. */
export const fingerprintOf = ({ secret, topicId }: Signer, parts: readonly string[]): string =>
  digestOf(secret, `fingerprint ${topicId} ${JSON.stringify(parts)}`).slice(0, FINGERPRINT_LENGTH)

/** From 1 to 2 ** 28. */
export const requestTagOf = (signer: Signer, parts: readonly string[]): number =>
  1 + Number.parseInt(fingerprintOf(signer, parts).slice(0, TAG_LENGTH), 16)

/** The value of the header, and the id of the message as a UUID. Releases up to 0.7 have stored version 4. */
export function sign({ secret, topicId }: Signer, { fingerprint, sentAtMs }: SignedId, idVersion: 4 | 7 = 7) {
  const time = sentAtMs.toString(16).padStart(TIME_LENGTH, '0')
  const signed = VERSION + fingerprint + time
  const digest = digestOf(secret, `stamp ${topicId} ${signed}`)
  const digits = (from: number, length: number) => digest.slice(from, from + length)
  const head = idVersion === 7 ? time : digest
  const tail = `${idVersion}${digits(12, 3)}-a${digits(16, 3)}-${digits(20, 12)}`
  return {
    text: signed + digits(32, MAC_LENGTH),
    messageId: `${head.slice(0, 8)}-${head.slice(8, 12)}-${tail}`,
  }
}

export function idAtPlace(firstId: string, place: number): string {
  const digits = (Number.parseInt(firstId.slice(-PLACE_LENGTH), 16) + place).toString(16)
  return firstId.slice(0, -PLACE_LENGTH) + digits.padStart(PLACE_LENGTH, '0').slice(-PLACE_LENGTH)
}

/** null unless the signer has written the text. */
export function verify(signer: Signer, text: string): SignedId | null {
  const timeStart = VERSION.length + FINGERPRINT_LENGTH
  const fingerprint = text.slice(VERSION.length, timeStart)
  const signedId = { fingerprint, sentAtMs: Number.parseInt(text.slice(timeStart, timeStart + TIME_LENGTH), 16) }
  return sign(signer, signedId).text === text ? signedId : null
}

/** The last header that could be a signed id. The reader stays at the record's header count, here and below. */
export function readSignedId(headers: RecordReader): string | null {
  const value = readLastHeader(headers, NAME)
  return value?.length === SIGNED_ID_LENGTH ? textOf(value) : null
}

/** 0 if the record has none. */
export function readRequestTag(headers: RecordReader): number {
  const value = readLastHeader(headers, TAG_NAME)
  return value === null ? 0 : Number(textOf(value)) & 0x7fff_ffff
}

const textOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')

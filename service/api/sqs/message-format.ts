// How a message of SQS is stored as a record, and how any record is read as such a message.
//
//   value     the body, in UTF-8
//   key       the message group, which is also in the header dms.key
//   headers   NAME           the value of each attribute; `dms.sqs.NAME` if the name is one of Milena's own
//             dms.id         the message's id
//             dms.priority   high or low, from the attribute milena.priority
//             dms.sqs        JSON: the version, the sender, the time of sending, the trace header, and types other than
//                            String

import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { Type } from 'typebox'
import { Compile } from 'typebox/schema'
import type { LockedRecord } from '../../../broker/delivery/sessionless/calls.ts'
import { isJson } from '../../../client/records/json-scan.ts'
import { JsonSource } from '../../../client/records/json-source.ts'
import { beginningOf, bufferOf } from '../../../client/records/text-writer.ts'
import type { Priority } from '../../../protocol/priorities.ts'
import { contentSizeOf, headerCountOf } from '../../../protocol/records/headers.ts'
import type { Header } from '../../../protocol/records/log-record.ts'
import { KEY_HEADER, PRIORITY_HEADER } from '../../../protocol/records/queue-headers.ts'
import { MAX_SHOWN_SIZE } from '../../http/record-text.ts'
import { ATTRIBUTES_HEADER, ID_HEADER, lastValue, type MessageRecord, textHeader } from '../../queues/message-format.ts'
import { MAX_MESSAGE_SIZE } from '../../queues/settings.ts'
import { sentAtMsOf } from '../../queues/transfer/source.ts'
import { type Attribute, isName, isNumber, isSqsText, isType } from './message-attributes.ts'

const DETAILS_HEADER = 'dms.sqs'
const ESCAPE_PREFIX = 'dms.sqs.'
/** Milena acts on headers with these names, so a sender of SQS must not be able to write them. */
const RESERVED = /^(dms\.|__dlq\.|milena\.)/
/** SQS's clients rely on a UUID that is unique, while a Kafka producer can choose any text as an id. */
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/
/** Ten types with their names, and a trace header. */
const MAX_DETAILS_SIZE = 32 * 1024
/** Of a record from another API, which may have more than SQS allows a sender. */
const MAX_READ_ATTRIBUTES = 100
const MAX_JSON_DEPTH = 200
/** Of the body of a record that is too large to return. */
const TRUNCATED_SIZE = 4096

/** Kafka clients can write the header too, so it is validated. */
const Details = Type.Object({
  version: Type.Literal(1),
  sender: Type.String(),
  sentAtMs: Type.Integer(),
  trace: Type.Optional(Type.String()),
  types: Type.Optional(Type.Record(Type.String(), Type.String())),
})
const detailsValidator = Compile(Details)

export interface Message {
  readonly id: string
  /** Text that SQS allows, in UTF-8. */
  readonly body: Uint8Array
  readonly attributes: readonly Attribute[]
}

export interface Sending {
  readonly sender: string
  readonly sentAtMs: number
  readonly trace: string | undefined
}

export function recordOf(
  message: Omit<Message, 'body'> & Sending & { readonly priority: Priority },
  body: string,
  group: string | undefined,
): MessageRecord {
  const { id, attributes, priority, sender, sentAtMs, trace } = message
  const headers = [textHeader(ID_HEADER, id)]
  if (group !== undefined) headers.push(textHeader(KEY_HEADER, group))
  if (priority !== 'normal') headers.push(textHeader(PRIORITY_HEADER, priority))
  for (const { name, value } of attributes)
    headers.push({ key: RESERVED.test(name) ? ESCAPE_PREFIX + name : name, value })
  const typed = attributes.filter(({ type }) => type !== 'String').map(({ name, type }) => [name, type])
  const types = typed.length === 0 ? undefined : Object.fromEntries(typed)
  headers.push(textHeader(DETAILS_HEADER, JSON.stringify({ version: 1, sender, sentAtMs, trace, types })))
  return { key: group === undefined ? null : Buffer.from(group), value: Buffer.from(body), headers }
}

/** `notices` are attributes that say how the message differs from the record. */
export function messageOf(
  queueId: string,
  record: LockedRecord,
  id: string,
): Message & { readonly notices: Attribute[] } {
  const { headers, partition, offset, timestamp } = record
  const isTooLarge = record.isTruncated || contentSizeOf(record) > MAX_SHOWN_SIZE
  const whole = record.value ?? new Uint8Array(0)
  const value = isTooLarge ? beginningOf(whole, TRUNCATED_SIZE) : whole
  const isText = isSqsBytes(value)
  // Reading the JSON of REST's attributes takes time and heap, and only a Kafka producer can make it this large.
  const lacksAttributes = isTooLarge || (lastValue(headers, ATTRIBUTES_HEADER)?.length ?? 0) > MAX_MESSAGE_SIZE
  const all = lacksAttributes || !headers.some(holdsAttribute) ? [] : attributesOf(headers)
  const attributes = all.slice(0, MAX_READ_ATTRIBUTES)
  const notices = isText ? [] : [textAttribute('milena.body.encoding', 'base64')]
  if (lacksAttributes || all.length > attributes.length || headerCountOf(record) > headers.length) {
    notices.push(textAttribute('milena.truncated', 'true'))
  }
  return {
    id: UUID.test(id) ? id : uuidOf([queueId, partition, offset, timestamp]),
    body: isText ? value : Buffer.from(bufferOf(value).toString('base64')),
    attributes,
    notices,
  }
}

export function sendingOf(record: LockedRecord): Sending {
  const { sender = 'unknown', sentAtMs = sentAtMsOf(record), trace } = detailsOf(record.headers) ?? {}
  return { sender, sentAtMs, trace }
}

const holdsAttribute = ({ key }: Header): boolean =>
  !RESERVED.test(key) || key.startsWith(ESCAPE_PREFIX) || key === ATTRIBUTES_HEADER

const isSqsBytes = (bytes: Uint8Array): boolean => isUtf8(bytes) && isSqsText(bufferOf(bytes).toString())

const textAttribute = (name: string, text: string): Attribute => ({ name, type: 'String', value: Buffer.from(text) })

/** A name-based UUID, which is the same in every delivery. */
const uuidOf = (parts: readonly unknown[]): string =>
  hash('md5', parts.join()).replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-3$3-8$4-')

function detailsOf(headers: readonly Header[]) {
  const bytes = lastValue(headers, DETAILS_HEADER)
  const text = bytes != null && bytes.length <= MAX_DETAILS_SIZE ? bufferOf(bytes).toString() : ''
  const details: unknown = isJson(text, 2) ? JSON.parse(text) : null
  return detailsValidator.Check(details) ? details : null
}

/** Leaves out what SQS has no name or no value for. Stops at one more than are returned. */
function attributesOf(headers: readonly Header[]): Attribute[] {
  const types = detailsOf(headers)?.types ?? {}
  const attributes = new Map<string, Attribute>()
  for (const [name, value, claimedType] of namedValues(headers, types)) {
    if (value.length === 0 || !isName(name)) continue
    attributes.set(name, { name, type: fittingType(claimedType, value), value })
    if (attributes.size > MAX_READ_ATTRIBUTES) break
  }
  return [...attributes.values()]
}

function* namedValues(headers: readonly Header[], types: Readonly<Record<string, string>>) {
  for (const { key, value } of headers) {
    const isEscaped = key.startsWith(ESCAPE_PREFIX)
    if (value === null || (RESERVED.test(key) && !isEscaped)) continue
    const name = isEscaped ? key.slice(ESCAPE_PREFIX.length) : key
    yield [name, value, Object.hasOwn(types, name) ? types[name]! : 'String'] as const
  }
  // The attributes of a message that was sent over REST.
  const bytes = lastValue(headers, ATTRIBUTES_HEADER)
  const json = bytes != null && isUtf8(bytes) ? bufferOf(bytes).toString() : ''
  if (json === '' || !isJson(json, MAX_JSON_DEPTH)) return
  for (const [name, { text }] of new JsonSource(json).eachMember()) {
    const isString = text.startsWith('"')
    yield [name, Buffer.from(isString ? JSON.parse(text) : text), isString ? 'String' : 'Number'] as const
  }
}

/** The claimed type, unless the value cannot have it. */
function fittingType(claimed: string, value: Uint8Array): string {
  if (isType(claimed) && claimed.startsWith('Binary')) return claimed
  if (!isSqsBytes(value)) return 'Binary'
  const fits = isType(claimed) && (!claimed.startsWith('Number') || isNumber(bufferOf(value).toString()))
  return fits ? claimed : 'String'
}

/** Grows within a message group, since a FIFO queue has one partition. AWS's numbers have 20 digits too. */
export const sequenceNumberOf = (offset: number): string => `1${String(offset).padStart(19, '0')}`

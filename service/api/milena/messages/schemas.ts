// The requests and responses that read messages.

import { type Static, Type } from 'typebox'
import { READ_FORMATS, WRITE_FORMATS } from '../../../../client/payloads/formats.ts'
import { SCHEMA_TYPES } from '../../../../schemas/schema.ts'
import { DEFAULT_PAGE_SIZE } from '../../../messages/request.ts'
import { Decimal, nullable } from '../values.ts'

const MAX_PAGE_SIZE = 200
/** A cursor takes up to 70 characters for each partition. */
export const MAX_SCAN_BODY_SIZE = 1024 * 1024
/** The last millisecond that a JavaScript Date can hold. */
const MAX_TIMESTAMP = 8.64e15

export const PartitionIndex = Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 })
export const Timestamp = Type.Integer({ minimum: 0, maximum: MAX_TIMESTAMP, description: 'Milliseconds since 1970' })

const term = (description: string) => Type.Optional(Type.String({ maxLength: 1024, description }))

const Filter = Type.Object(
  {
    text: term('Occurs in the key, the value or a header, in any letter case'),
    key: term('The whole key'),
    header_name: term('The name of a header'),
    header_value: term('The whole value of that header, or without header_name of any'),
    label: term('One of the labels'),
    json_path: term('A field that the value has, such as order.items[0].id'),
    json_value: term('What that field is: a string without its quotes, or other JSON as it was written'),
  },
  { description: 'A message has to meet all conditions' },
)
export type Filter = Static<typeof Filter>

export const ScanRequest = Type.Object({
  order: Type.Optional(Type.Enum(['newest', 'oldest'], { description: 'Which messages come first' })),
  partition: Type.Optional(PartitionIndex),
  // All four bounds are inclusive.
  from_offset: Type.Optional(Decimal),
  to_offset: Type.Optional(Decimal),
  from_time: Type.Optional(Timestamp),
  to_time: Type.Optional(Timestamp),
  after: Type.Optional(Type.String({ description: 'A tail_cursor: only the messages that have arrived since' })),
  cursor: Type.Optional(Type.String({ description: 'Continues a scan; repeat its filter' })),
  filter: Type.Optional(Filter),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_PAGE_SIZE, default: DEFAULT_PAGE_SIZE })),
})
export type ScanRequest = Static<typeof ScanRequest>

const readFormat = Type.Optional(Type.Enum([...READ_FORMATS], { description: 'Absent: not decoded' }))
export const Formats = Type.Object({ key_format: readFormat, value_format: readFormat })
export type Formats = Static<typeof Formats>

/** The filter applies to the decoded form. */
export const TopicScanRequest = Type.Object({ ...ScanRequest.properties, ...Formats.properties })

const Payload = Type.Object({
  encoding: Type.Enum(['utf8', 'base64']),
  data: Type.String(),
  size: Type.Integer({ description: 'In bytes, before truncation' }),
  truncated: Type.Boolean(),
  connect_payload: Type.Optional(
    Type.String({ description: "Of a truncated JSON envelope of Kafka Connect: its payload's beginning" }),
  ),
})
export type Payload = Static<typeof Payload>

export const Message = Type.Object({
  partition: Type.Integer(),
  offset: Decimal,
  timestamp: Type.Number({ description: 'Milliseconds since 1970; -1: none' }),
  key: nullable(Payload),
  value: nullable(Payload),
  headers: Type.Array(Type.Object({ name: Type.String(), value: nullable(Payload) })),
  labels: Type.Array(Type.String()),
  truncated: Type.Boolean({ description: 'Whether anything of the message is left out' }),
})
export type Message = Static<typeof Message>

const Decoded = Type.Union([
  Type.Object({
    format: Type.Enum([...WRITE_FORMATS]),
    text: Type.String({ description: 'JSON for the formats json and schema' }),
    truncated: Type.Boolean(),
    schema: Type.Optional(Type.Object({ id: nullable(Type.Integer()), type: Type.Enum([...SCHEMA_TYPES]) })),
  }),
  Type.Object({ error: Type.String({ description: 'Why it cannot be decoded' }) }),
])
export type Decoded = Static<typeof Decoded>

/** The additions are absent for null, and for what the format `auto` leaves as it is. */
export const DecodedMessage = Type.Object({
  ...Message.properties,
  key_decoded: Type.Optional(Decoded),
  value_decoded: Type.Optional(Decoded),
})
export type DecodedMessage = Static<typeof DecodedMessage>

export const SubjectName = Type.String({ minLength: 1, maxLength: 1024 })

export const SubjectSchema = Type.Object({
  id: Type.Integer(),
  version: Type.Integer(),
  type: Type.Enum([...SCHEMA_TYPES]),
  text: Type.String(),
  messages: Type.Array(Type.String(), { description: 'Those of a Protobuf schema, the default first' }),
})
export type SubjectSchema = Static<typeof SubjectSchema>

const progress = {
  cursor: nullable(Type.String({ description: 'null: the scan is complete' })),
  tail_cursor: nullable(Type.String({ description: 'The end of the partitions; only in the first response' })),
  scanned: Type.Integer({ description: 'The offsets that this step has passed' }),
  remaining: Type.Integer({ description: 'The offsets that are left' }),
}

export const ScanResponse = Type.Object({ messages: Type.Array(DecodedMessage), ...progress })
export type ScanResponse = Static<typeof ScanResponse>

export const ExportResponse = Type.Object({
  lines: Type.String({ description: 'One JSON line for each message' }),
  count: Type.Integer(),
  ...progress,
})

/** The members of a path that name one message. */
export const messageParams = { partition: Type.String({ pattern: '^\\d{1,9}$' }), offset: Decimal }

// Sends one message to a topic, or with a delay to its inlet.

import { type Static, Type } from 'typebox'
import type { ServicePort } from '../../../../broker/api/service-port.ts'
import { DELAY_ENABLE, inletName } from '../../../../broker/metadata/derived-topics.ts'
import type { KafkaClient } from '../../../../client/kafka-client.ts'
import { encodeBySchema, type SchemaChoice } from '../../../../client/payloads/encoder.ts'
import { type Part, schemaHeaderOf, subjectOf, WRITE_FORMATS } from '../../../../client/payloads/formats.ts'
import { encodePlain } from '../../../../client/payloads/plain.ts'
import { produceRecords } from '../../../../client/records/producer.ts'
import type { OutgoingRecord } from '../../../../client/records/record.ts'
import type { SchemaFinder } from '../../../../client/registry/schema-finder.ts'
import { RETRY_FOR_MS } from '../../../../client/retries.ts'
import { LABEL_HEADER, LABEL_PATTERN, MAX_DELAY_MS, MAX_LABELS } from '../../../../protocol/records/queue-headers.ts'
import { invalid } from '../../../errors.ts'
import { checkDelay, delayHeaderOf } from '../../../queues/delay.ts'
import { textHeader } from '../../../queues/message-format.ts'
import { delayOrTime, givenDelay } from '../../given-delay.ts'
import { isDelayEnabled } from '../topics/describe.ts'
import { Decimal } from '../values.ts'
import { recordCheckOf } from './record-check.ts'
import { PartitionIndex, SubjectName } from './schemas.ts'
import { refusalOf } from './subjects.ts'

const MAX_HEADERS = 1000

const ENCODINGS = ['utf8', 'base64', ...WRITE_FORMATS] as const

export type Content = string | null | ({ encoding: (typeof ENCODINGS)[number]; data: string } & Partial<SchemaChoice>)

/** One schema with several types, because the error of a union would name only its first alternative. */
const Content = Type.Unsafe<Content>({
  type: ['string', 'null', 'object'],
  description: 'Text, null, or data in an encoding; with the encoding schema, the data is JSON text',
  required: ['encoding', 'data'],
  properties: {
    encoding: { enum: ENCODINGS },
    data: { type: 'string' },
    subject: { ...SubjectName, description: 'By default TOPIC-key or TOPIC-value' },
    version: { type: 'integer', minimum: 1, maximum: 2 ** 31 - 1, description: 'By default the latest' },
    message: { type: 'string', maxLength: 1024, description: "By default a Protobuf schema's first" },
  },
})

export const SendRequest = Type.Object({
  value: Content,
  key: Type.Optional(Content),
  headers: Type.Optional(Type.Array(Type.Object({ name: Type.String(), value: Content }), { maxItems: MAX_HEADERS })),
  labels: Type.Optional(Type.Array(Type.String(), { description: 'Up to 3, of 1 to 64 letters, digits, _ and -' })),
  partition: Type.Optional(PartitionIndex),
  delay_ms: Type.Optional(Type.Integer({ minimum: 0, maximum: MAX_DELAY_MS })),
  delay_time: Type.Optional(delayOrTime('integer')),
})

export const SendResponse = Type.Object({
  topic: Type.String({ description: 'The inlet, for a delayed message' }),
  partition: Type.Integer(),
  offset: Type.Union([Decimal, Type.Literal('-1')]),
})

export async function send(
  services: ServicePort,
  kafka: KafkaClient,
  name: string,
  request: Static<typeof SendRequest>,
  schemas: SchemaFinder,
) {
  const delay = givenDelay(request.delay_time, request.delay_ms)
  checkDelay(services, delay)
  const delayHeader = delayHeaderOf(delay)
  const record = await recordOf(name, request, schemas).catch((error: unknown) => {
    throw refusalOf(error, 'The message cannot be sent')
  })
  const fault = (await recordCheckOf(services, kafka, name))(record)
  if (fault !== null) throw invalid(`The message cannot be sent: ${fault}.`)
  if (delayHeader !== null && !isDelayEnabled(services, name)) {
    throw invalid(`A delay needs the config ${DELAY_ENABLE}=true on the topic ${name}.`)
  }
  const topic = delayHeader !== null ? inletName(name) : name
  const headers = delayHeader !== null ? [...record.headers, delayHeader] : record.headers
  const [stored] = await produceRecords(kafka, topic, [{ ...record, headers }], { retryForMs: RETRY_FOR_MS })
  return { topic, partition: stored!.partition, offset: String(stored!.offset) }
}

async function recordOf(topic: string, request: Static<typeof SendRequest>, schemas: SchemaFinder) {
  const { key = null, value, headers = [], labels = [], partition } = request
  if (labels.length > MAX_LABELS || labels.some((label) => !LABEL_PATTERN.test(label))) {
    throw invalid(`A message has up to ${MAX_LABELS} labels, each of 1 to 64 letters, digits, _ and -.`)
  }
  let own = headers.map((header, index) => {
    if (!header.name.isWellFormed()) throw notUnicode(`name of header ${index + 1}`)
    return { key: header.name, value: bytesOf(header.value, `value of header ${index + 1}`) }
  })
  const encode = async (part: Part, content: Content) => {
    if (typeof content === 'string' || content?.encoding !== 'schema') return bytesOf(content, part)
    if (!content.data.isWellFormed()) throw notUnicode(part)
    // Readers would prefer this header to the schema id that the data begins with.
    own = own.filter((header) => header.key !== schemaHeaderOf(part))
    const { subject = subjectOf(topic, part), version, message } = content
    return await encodeBySchema(schemas, part, { subject, version, message }, content.data)
  }
  return {
    key: await encode('key', key),
    value: await encode('value', value),
    headers: [...own, ...labels.map((label) => textHeader(LABEL_HEADER, label))],
    partition,
  } satisfies OutgoingRecord
}

const notUnicode = (what: string) => invalid(`The ${what} has half of a surrogate pair, which UTF-8 cannot encode.`)

function bytesOf(content: Content, what: string): Uint8Array | null {
  if (content === null) return null
  const { encoding, data } = typeof content === 'string' ? { encoding: 'utf8' as const, data: content } : content
  if (!data.isWellFormed()) throw notUnicode(what)
  if (encoding === 'schema') throw invalid(`The ${what} cannot have a schema.`)
  if (encoding !== 'utf8' && encoding !== 'base64') return encodePlain(encoding, data, `the ${what}`)
  const bytes = Buffer.from(data, encoding)
  // Node's decoder skips what is not base64.
  const unpadded = (text: string) => text.replace(/={1,2}$/, '')
  if (encoding === 'utf8' || unpadded(bytes.toString('base64')) === unpadded(data)) return bytes
  throw invalid(`The ${what} is not valid base64.`)
}

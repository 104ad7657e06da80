// Records that expand to far more than their batch, on simulated nodes. The codec is lz4, which needs no thread pool.

import { randomBytes } from 'node:crypto'
import t from 'tap'
import { applyFormat, parseFormat } from '../../cli/records/format-string.ts'
import type { AuditEvent } from '../../client/audit/events.ts'
import { type Scan, scanAudit } from '../../client/audit/trail.ts'
import { WireClient } from '../../client/connection/wire-client.ts'
import { formatRecord, parseRecord } from '../../client/records/json-lines.ts'
import { readRecords } from '../../client/records/reader.ts'
import type { ConsumedRecord } from '../../client/records/record.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { RecordInput } from '../../protocol/records/builder.ts'
import { editHeaders, encodeHeaders, headerCountOf } from '../../protocol/records/headers.ts'
import type { Codec } from '../../protocol/records/layout.ts'
import { DEAD_LETTER_HEADERS } from '../../protocol/records/queue-headers.ts'
import { toMessage } from '../../service/api/dms/queues/present.ts'
import { MAX_SHOWN_SIZE } from '../../service/http/record-text.ts'
import { batchOf, emptyHeaders, header, MIB, produceBatch, tinyRecords } from './extreme/batches.ts'
import { bodies, QueueCluster } from './queues/queue-cluster.ts'

const FIFO = { queue_mode: 'FIFO', redrive_policy: 'enable', max_consume_count: 1 }

// Each call is made at both nodes, so that records also travel between them.
const cluster = await QueueCluster.start(2)
const { simulation } = cluster.nodes
const kafka = new WireClient(simulation.node('client').host, { bootstrap: [{ host: 'node1', port: 9092 }] })

const recordOf = (text: string | Uint8Array): RecordInput => ({ key: null, value: Buffer.from(text) })
const store = async (topic: string, records: RecordInput[], codec: Codec = 'lz4') =>
  (await cluster.complete(produceBatch(kafka, topic, batchOf(records, codec, 0)))).errorCode

function readAll(topic: string, options: Parameters<typeof readRecords>[2] = {}): Promise<ConsumedRecord[]> {
  const read = async () => {
    const records: ConsumedRecord[] = []
    for await (const record of readRecords(kafka, topic, options)) records.push(record)
    return records
  }
  return cluster.complete(read())
}

/** Fails the next message, and waits for its dead letter. */
async function fail(group: string, node = 1) {
  const received = await cluster.ok('GET', `${group}/messages?max_msgs=1`, undefined, { node })
  await cluster.ack(group, received, ['fail'])
  await simulation.run(1000)
  return received[0]
}

await t.test('headers are removed and added as bytes', async (t) => {
  const kept = [header('a', '1'), header('dms.caused', ''), { key: '', value: null }]
  const mixed = [header('dms.cause', 'x'), kept[0]!, header('__dlq.errors.topic', 't'), ...kept.slice(1)]
  const added = Array.from({ length: 70 }, () => header('z', '2'))
  const edited = editHeaders(encodeHeaders(mixed), DEAD_LETTER_HEADERS, added)
  t.strictSame([...edited], [...encodeHeaders([...kept, ...added])])
})

await t.test('a record keeps all its headers through the dead letters, and shows the first and last', async (t) => {
  const { queue, group, topic } = await cluster.createQueue(FIFO)
  const encodedHeaders = emptyHeaders(5000, [header('n'.repeat(40_000), 'long'), header('dms.tag', 'last')])
  await store(topic, [{ ...recordOf('1'), encodedHeaders }])
  const [preview] = (await cluster.ok('POST', `${queue}/messages/search`, { filter: { label: 'last' } })).messages
  t.strictSame([preview.headers.length, preview.truncated], [20, true])
  const whole = await cluster.ok('GET', `${queue}/messages/0/0`)
  t.strictSame([whole.headers.length, whole.labels, whole.truncated], [1023, ['last'], true])
  for (const node of [1, 2]) {
    const { message } = await fail(group, node)
    t.strictSame([message.body, message.tags, message.truncated], [1, ['last'], true])
    t.match((await cluster.ok('POST', `${group}/deadletters/search`, {})).messages, [{ origin: { cause: 'failed' } }])
    t.equal((await cluster.ok('POST', `${group}/deadletters/resend`, {}, { node })).resent, 1)
  }
  const records = await readAll(topic)
  // A copy also names its group and its id.
  t.strictSame(records.map(headerCountOf), [5002, 5004, 5004])
  const printed = Buffer.from(applyFormat(parseFormat('%h'), [records[0]!], false)).toString()
  t.ok(printed === `${'=NULL,'.repeat(5000)}${'n'.repeat(40_000)}=long,dms.tag=last`)
  const exported = (await cluster.ok('POST', `${queue}/messages/export`, {})).lines.split('\n')[2]
  t.ok(exported === formatRecord(records[2]!))
  t.ok(Buffer.from(encodedHeaders).equals(encodeHeaders(parseRecord(exported).headers!.slice(0, -2))))
})

await t.test('a resend leaves a letter that is too large for the queue, names it, and goes on', async (t) => {
  for (const mode of ['FIFO', 'NORMAL']) {
    const { group, topic } = await cluster.createQueue({ ...FIFO, queue_mode: mode })
    // This value fits a batch of the queue, but not with the header that a resend adds.
    for (const value of ['1', randomBytes(1_048_510), '3']) {
      t.equal(await store(topic, [recordOf(value)], 'none'), ErrorCode.NONE)
      await fail(group)
    }
    const resend = (body: object) => cluster.ok('POST', `${group}/deadletters/resend`, body)
    t.strictSame(await resend({ rate: 10 }), { resent: 2, complete: true, too_large: [1] })
    t.strictSame(await resend({ cause: 'failed' }), { resent: 0, complete: true, too_large: [1] })
    t.equal((await cluster.ok('POST', `${group}/deadletters/discard`, { all: true })).discarded, 1)
  }
})

await t.test('dead letters that are chosen by offset are locked a few at a time, and all are resent', async (t) => {
  const { group, topic } = await cluster.createQueue(FIFO)
  const offsets = [0, 1, 2, 3, 4]
  for (const offset of offsets) {
    await store(topic, [recordOf(`${offset}`.padEnd(300_000, 'x'))])
    await fail(group)
  }
  const { metadata } = cluster.nodes.services(1)
  const { name, id } = [...metadata.image.topics.values()].find((one) => one.name.endsWith(group.split('/').at(-1)!))!
  for (const node of [1, 2]) {
    const { sessionless } = cluster.nodes.services(node)
    const letters = { groupId: name, topicId: id }
    const { records, unreadCount } = await cluster.complete(sessionless.claim(letters, 0, [...offsets, 99], 60_000))
    t.strictSame([records.map(({ offset }) => offset), unreadCount], [[0, 1], 4])
    await cluster.complete(sessionless.giveBack(letters, records))
  }
  t.match(await cluster.ok('POST', `${group}/deadletters/resend`, { offsets }), { resent: 5, complete: true })
  const resent: string[] = []
  for (const _ of offsets) resent.push(String((await fail(group)).message.body)[0]!)
  t.strictSame(resent, offsets.map(String))
})

await t.test('an export names the record that it cannot write whole', async (t) => {
  const { queue, topic } = await cluster.createQueue(FIFO)
  await store(topic, [recordOf('0'), { ...recordOf('1'), encodedHeaders: emptyHeaders(10_001) }])
  const { status, body } = await cluster.call('POST', `${queue}/messages/export`, {})
  t.equal(status, 400)
  t.match(body.error_msg, /offset 1 of partition 0 has \d+ bytes and 10001 headers/)
  t.equal((await cluster.ok('POST', `${queue}/messages/export`, { to_offset: '0' })).count, 1)
})

await t.test('a queue and its inlet refuse a batch that decompresses to more than the limit', async (t) => {
  const { topic } = await cluster.createQueue(FIFO)
  const records = new Array(33).fill({ ...recordOf(Buffer.alloc(MIB / 2)), headers: [header('dms.delay.ms', '1')] })
  t.equal(await store(topic, [recordOf(Buffer.alloc(MAX_SHOWN_SIZE))]), ErrorCode.MESSAGE_TOO_LARGE)
  t.equal(await store(`${topic}.delayed`, records), ErrorCode.MESSAGE_TOO_LARGE)
})

await t.test('a group gets past many large batches that it skips', async (t) => {
  const { queue, group, topic } = await cluster.createQueue(FIFO, [{ name: 'red', tags: ['red'] }])
  for (let count = 0; count < 12; count++) await store(topic, [recordOf(Buffer.alloc(4 * MIB))])
  await cluster.ok('POST', `${queue}/messages`, { messages: [{ body: 'wanted', tags: ['red'] }] })
  t.strictSame(bodies(await cluster.receive(group, 'tag=red')), ['wanted'])
})

await t.test('delayed records of large batches are all released, in order', async (t) => {
  const { topic } = await cluster.createQueue(FIFO)
  const delayed = (text: string) => ({ ...recordOf(text), headers: [header('dms.delay.ms', '1000')] })
  const padding = { ...recordOf(Buffer.alloc(MIB - 100)), headers: [header('dms.delay.ms', '600000000')] }
  for (const text of 'abcde') await store(`${topic}.delayed`, [padding, padding, padding, delayed(text)])
  await simulation.run(5000)
  t.strictSame(
    (await readAll(topic)).map(({ value }) => Buffer.from(value!).toString()),
    [...'abcde'],
  )
})

await t.test('a large batch is read in pieces, from any offset', async (t) => {
  await cluster.admin.expect(201, 'POST', '/milena/v1/topics', {
    name: 'large',
    partition_count: 1,
    configs: [{ name: 'max.message.bytes', value: String(8 * MIB) }],
  })
  await cluster.complete(produceBatch(kafka, 'large', tinyRecords(400_000, 'lz4', 0)))
  const sizes = [3, 3 * MIB, 0, 70_000, 5]
  await store(
    'large',
    sizes.map((size) => recordOf(Buffer.alloc(size, size))),
  )
  const records = await readAll('large', { from: { offset: 399_998n } })
  t.strictSame(
    records.map(({ value }) => value?.length),
    [undefined, undefined, ...sizes],
  )
  t.strictSame(
    records.map(({ offset }) => Number(offset) - 399_998),
    [0, 1, 2, 3, 4, 5, 6],
  )
})

await t.test('a message that is too large to show is the beginning of its value, and says so', async (t) => {
  const value = Buffer.alloc(MAX_SHOWN_SIZE + 1, '1')
  const { body, truncated } = toMessage({ key: null, value, headers: [] })
  t.strictSame([body, truncated], ['1'.repeat(4096), true])
})

await t.test('a search of large audit records takes several steps, and misses none', async (t) => {
  const { audit } = cluster.nodes.services(1)
  const caller = { principal: 'User:big', clientHost: '10.0.0.1', clientPort: 1, listener: 'REST', clientId: null }
  const resources = Array.from({ length: 60 }, (_, index) => ({ type: 'topic', name: `${index}`.padEnd(1000, 'x') }))
  for (let index = 0; index < 80; index++) {
    const outcome = () => ({ outcome: 'success' as const, errors: [] })
    await cluster.complete(audit.operation(caller, { api: `big${index}`, resources }, async () => null, outcome))
  }
  await simulation.run(5000)
  const steps: string[][] = []
  for (let before: bigint | null | undefined; before !== null;) {
    const options = { matches: ({ user }: AuditEvent) => user === 'big', limit: 200, maxRecords: 20_000, before }
    const { events, next }: Scan = await cluster.complete(scanAudit(kafka, options))
    steps.push(events.map(({ operation, outcome }) => `${operation} ${outcome}`))
    before = next
  }
  t.ok(steps.length > 1, `${steps.length} steps`)
  t.strictSame(
    steps.flat(),
    Array.from({ length: 80 }, (_, index) => `big${79 - index} success`),
  )
})

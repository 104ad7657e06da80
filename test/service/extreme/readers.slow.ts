// Extreme records through every reader of a real node with a small heap. The node responds and lives, no record blocks
// a queue, and none is lost.
//
//   SEED=7 npm test -- test/service/extreme/readers.slow.ts

import t, { type Test } from 'tap'
import { readRecords } from '../../../client/records/reader.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { contentSizeOf } from '../../../protocol/records/headers.ts'
import type { Codec } from '../../../protocol/records/layout.ts'
import { DELAY_HEADER } from '../../../protocol/records/queue-headers.ts'
import { MAX_SHOWN_SIZE } from '../../../service/http/record-text.ts'
import { ORDER, ROOT_USER } from '../../clients/instances/inside/fixture.ts'
import { acknowledgements, signedAs } from '../../clients/instances/inside/signed.ts'
import { PASSWORD } from '../../clients/instances/kafka.ts'
import type { Json } from '../../clients/instances/service.ts'
import { eventually } from '../../harness/until.ts'
import { batchOf, EXTREMES, header, MIB, produceBatch, tinyRecords } from './batches.ts'
import { CappedNode } from './node.ts'

const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31))
const random = new SeededRandom(seed)
process.stderr.write(`extreme records: SEED=${seed}\n`)

/** Just within what is shown whole, and near what a batch can hold. Only gzip and zstd compress the latter enough. */
const [SHOWN, HUGE] = [MAX_SHOWN_SIZE - 64 * 1024, 120 * MIB]
const codecFor = (size: number): Codec =>
  random.pick(size > SHOWN ? ['gzip', 'zstd'] : ['gzip', 'zstd', 'lz4', 'snappy'])
const FILTERS = [{}, { text: 'absent' }, { json_path: 'a[5000000].b' }, { label: 'absent' }, { header_value: 'absent' }]

// Queues that are older than their limit on decompressed batches may hold any batch.
const node = await CappedNode.start([`milena.queues.max.decompressed.bytes=${128 * MIB}`])
t.teardown(async () => {
  process.stderr.write(node.slowest())
  await node.stop()
})
const { api } = node.service
const kafka = node.kafka(node.kafkaPort)
const instance = await api.create(ORDER)
const instancePath = `/v2/${api.projectId}/instances/${instance.instance_id}`
const instanceKafka = node.kafka(instance.port, { sasl: { mechanism: 'PLAIN', user: ROOT_USER, password: PASSWORD } })
const signed = signedAs(instance.rest_connect_address, ROOT_USER)
let lastId = 0

async function withQueue(use: (paths: { queue: string; group: string; topic: string }) => Promise<void>) {
  const definition = { name: `q${++lastId}`, queue_mode: 'FIFO', redrive_policy: 'enable', max_consume_count: 1 }
  const { id, kafka_topic: topic } = await api.ok('POST', '/queues', definition)
  const queue = `/v2/${api.projectId}/queues/${id}`
  const { groups } = await api.ok('POST', `${queue}/groups`, { groups: [{ name: 'all' }] })
  await use({ queue, group: `${queue}/groups/${groups[0].id}`, topic })
  await api.ok('DELETE', queue)
}

async function store(t: Test, client: typeof kafka, topic: string, batch: Uint8Array): Promise<void> {
  const { errorCode, errorMessage } = await produceBatch(client, topic, batch)
  t.equal(errorCode, ErrorCode.NONE, errorMessage ?? 'the batch is stored')
}

/** Search, export and one message. An export refuses what it cannot write whole. */
async function browse(t: Test, path: string, note: string): Promise<void> {
  const order = random.pick(['oldest', 'newest'])
  const responses = [
    await node.call('POST', `${path}/search`, { order, whole: true }, note),
    await node.call('POST', `${path}/search`, { order, filter: random.pick(FILTERS) }, note),
    await node.call('GET', `${path}/0/0`, undefined, note),
  ]
  t.strictSame(
    responses.map(({ status }) => status),
    [200, 200, 200],
    path,
  )
  const exported = await node.call('POST', `${path}/export`, { limit: 200 }, note)
  t.ok(exported.status === 200 || /offset 0 of partition 0/.test(exported.json().error_msg), `${path}/export`)
}

const receive = (path: string, note: string, query = 'max_msgs=1'): Promise<Json> =>
  eventually(
    `a message at ${path}`,
    async () => (await node.call('GET', `${path}?${query}`, undefined, note)).json()[0],
  )

async function throughQueue(t: Test, note: string, batch: Uint8Array, size: number): Promise<void> {
  await withQueue(async ({ queue, group, topic }) => {
    await store(t, kafka, topic, batch)
    const browsed = random.pick([`${queue}/messages`, `${group}/messages`, null])
    if (browsed !== null) await browse(t, browsed, note)
    const { handler } = await receive(`${group}/messages`, note)
    await api.ok('POST', `${group}/ack`, { message: [{ handler, status: 'fail' }] })
    await eventually(
      'the dead letter',
      async () => (await api.ok('GET', `${group}/deadletters/causes`)).causes.length > 0,
    )
    t.equal(
      (await node.call('GET', `${queue}/messages/0/0/fate`, undefined, note)).json().groups[0].state,
      'dead_letter',
    )
    if (browsed === null) await browse(t, `${group}/deadletters`, note)
    const resent = await node.call('POST', `${group}/deadletters/resend`, {}, note)
    if (size > SHOWN && resent.json().too_large !== undefined) {
      t.equal((await receive(`${group}/deadletters`, note)).origin.message_offset, 0, 'a refused letter stays')
      return
    }
    t.equal(resent.json().resent, 1, resent.bytes.toString())
    const sizeAt = async (from: 'beginning' | { last: bigint }) => {
      for await (const record of readRecords(kafka, topic, { from })) return contentSizeOf(record)
      return 0
    }
    t.ok((await sizeAt({ last: 1n })) > (await sizeAt('beginning')), 'the resent record lacks nothing')
  })
}

async function throughInstance(t: Test, note: string, batch: Uint8Array): Promise<void> {
  const topic = `topic${++lastId}`
  await api.ok('POST', `${instancePath}/topics`, { id: topic, partition: 1 })
  await store(t, instanceKafka, topic, batch)
  const partition = `${instancePath}/management/topics/${topic}/partitions/0`
  const queries = [
    `${partition}/end-message`,
    `${instancePath}/messages?topic=${topic}&${random.pick(['limit=500', 'keyword=x'])}`,
  ]
  for (const query of queries) t.equal((await node.call('GET', query, undefined, note)).status, 200, query)
  const download = await node.call('GET', `${partition}/message?message_offset=0`, undefined, note)
  t.ok(download.status === 200 || /use a Kafka client/.test(download.json().error_msg), 'a download')
  const group = `${topic}/group/g${lastId}/messages`
  const received = await node.timed(`${note} HTTP access`, () => signed('GET', `${group}?max_msgs=1&time_wait=30`))
  t.equal(received.status, 200, received.text.slice(0, 200))
  t.equal((await signed('POST', group, acknowledgements(received.body, 'success'))).body.success, 1)
}

// Each run takes one kind at the huge size, and every third through an instance.
const hugeIndex = random.below(Object.keys(EXTREMES).length)
for (const [index, [name, recordsOf]] of Object.entries(EXTREMES).entries()) {
  const size = index === hugeIndex ? HUGE : SHOWN
  const codec = codecFor(size)
  const note = `${name}, ${size} bytes, ${codec}:`
  await t.test(note, async (t) => {
    const batch = batchOf(recordsOf(size, []), codec)
    await throughQueue(t, note, batch, size)
    if ((index - hugeIndex) % 3 === 0) await throughInstance(t, note, batch)
  })
}

await t.test('millions of records in one batch, in a topic and its view', async (t) => {
  const configs = [{ name: 'max.message.bytes', value: String(64 * MIB) }]
  await api.ok('POST', '/milena/v1/topics', { name: 'tiny', partition_count: 1, configs })
  await store(t, kafka, 'tiny', tinyRecords(3_000_000, 'zstd'))
  await store(t, kafka, 'tiny', batchOf(EXTREMES['many headers']!(SHOWN, [header('dms.tag', 'red')]), 'zstd'))
  await browse(t, '/milena/v1/topics/tiny/messages', 'tiny records:')
  const view = [
    { name: 'milena.view.source', value: 'tiny' },
    { name: 'milena.view.labels', value: 'red' },
  ]
  await api.ok('POST', '/milena/v1/topics', { name: 'red', partition_count: 1, configs: view })
  const search = async () => (await api.ok('POST', '/milena/v1/topics/red/messages/search', {})).messages[0]
  t.equal((await eventually('the record in the view', search)).truncated, true)
})

await t.test('as many searches at once as a node admits', async (t) => {
  await withQueue(async ({ queue, topic }) => {
    for (const name of ['many records with many headers', 'a value of quotes']) {
      await store(t, kafka, topic, batchOf(EXTREMES[name]!(SHOWN, []), 'zstd'))
    }
    const search = (order: string) =>
      node.call('POST', `${queue}/messages/search`, {
        order,
        whole: order === 'oldest',
        limit: 200,
        filter: { text: order === 'oldest' ? '1' : '"' },
      })
    const responses = await Promise.all(Array.from({ length: 16 }, (_, at) => search(at % 2 ? 'oldest' : 'newest')))
    t.strictSame(
      responses.filter(({ status }) => status !== 200 && status !== 429),
      [],
    )
  })
})

await t.test('delayed records, and many batches that a group skips', async (t) => {
  await withQueue(async ({ queue, topic }) => {
    const delayed = (delayMs: number) => {
      const [record] = EXTREMES['many headers']!(MIB - 1024, [header(DELAY_HEADER, String(delayMs))])
      return batchOf(new Array(15).fill(record), 'zstd')
    }
    const { groups } = await api.ok('POST', `${queue}/groups`, { groups: [{ name: 'red', tags: ['red'] }] })
    await store(t, kafka, `${topic}.delayed`, delayed(600_000))
    await store(t, kafka, `${topic}.delayed`, delayed(1))
    await browse(t, `${queue}/delayed`, 'delayed:')
    const skipped = batchOf(EXTREMES['a binary value']!(SHOWN, []), 'zstd')
    for (let count = 0; count < 20; count++) await store(t, kafka, topic, skipped)
    await eventually('the release', async () => (await api.call('GET', `${queue}/messages/0/34`)).status === 200, {
      pollMs: 200,
    })
    await api.ok('POST', `${queue}/messages`, { messages: [{ body: 'wanted', tags: ['red'] }] })
    t.equal((await receive(`${queue}/groups/${groups[0].id}/messages`, 'skipping:', 'tag=red')).message.body, 'wanted')
  })
})

// The record reader and producer on a simulated cluster, the JSON form, and the command line's reading of lines.

import { Readable } from 'node:stream'
import t from 'tap'
import { kafkaTarget } from '../../cli/connection/kafka-target.ts'
import { readLines } from '../../cli/input/lines.ts'
import { duration, timeOrNull } from '../../cli/options.ts'
import { tableLines } from '../../cli/output/table.ts'
import { httpService } from '../../cli/rest/rest-client.ts'
import { isClientCommand } from '../../cli/routing.ts'
import { deleteRecords } from '../../client/admin/offsets.ts'
import { addPartitions, createTopic, deleteTopic } from '../../client/admin/topics.ts'
import { WireClient } from '../../client/connection/wire-client.ts'
import { formatRecord, parseRecord } from '../../client/records/json-lines.ts'
import { murmur2 } from '../../client/records/partitioner.ts'
import { Producer, produceRecords } from '../../client/records/producer.ts'
import { readRecords } from '../../client/records/reader.ts'
import { type ConsumedRecord, headerOf } from '../../client/records/record.ts'
import { realHost } from '../../host/real/host.ts'
import { FaultyCluster } from '../sim/faulty-cluster.ts'

const cluster = new FaultyCluster({ 'log.message.timestamp.after.max.ms': '9223372036854775807' })
await cluster.startAll([1, 2, 3])
const client = new WireClient(cluster.clientHost, { bootstrap: cluster.bootstrap })
const run = <T>(work: Promise<T>) => cluster.runUntilSettled(work)
const recordOf = (text: string, partition = 0) => ({ value: Buffer.from(text), partition })
const textOf = ({ value }: ConsumedRecord) => Buffer.from(value ?? []).toString()

t.test('each record is stored and read once and in order, though responses are lost and leaders die', async (t) => {
  const assignments = [
    [2, 3, 1],
    [3, 2, 1],
  ]
  await run(createTopic(client, { name: 'faults', assignments }))
  const sent = Array.from({ length: 120 }, (_, index) => String(index))
  const read: ConsumedRecord[] = []
  const stop = new AbortController()
  const follow = async () => {
    const options = { until: 'never', retryForMs: 60_000, signal: stop.signal } as const
    for await (const record of readRecords(client, 'faults', options)) read.push(record)
  }
  const following = t.rejects(follow(), { name: 'AbortError' })
  const producer = await run(Producer.open(client, 'faults'))
  const { network } = cluster.simulation
  for (const [index, text] of sent.entries()) {
    if (index === 20) network.cut('node2', 'client')
    if (index === 30) network.reset('node2', 'client')
    if (index === 30) network.heal('node2', 'client')
    if (index === 70) cluster.takeDown(3, 'kill')
    await producer.send(recordOf(text, index % 2))
    await cluster.simulation.run(20)
  }
  await run(producer.flush())
  await cluster.runUntil(() => read.length >= sent.length)
  stop.abort()
  await run(following)
  const stored = await run(Array.fromAsync(readRecords(client, 'faults')))
  for (const partition of [0, 1]) {
    const expected = sent.filter((_, index) => index % 2 === partition)
    for (const all of [read, stored])
      t.strictSame(all.filter((one) => one.partition === partition).map(textOf), expected)
  }
  await cluster.startAll()
})

t.test('a follower reports deleted records, finds new partitions, and ends with its topic', async (t) => {
  await run(createTopic(client, { name: 'changes', assignments: [[1]] }))
  for (const text of ['a', 'b', 'c']) await run(produceRecords(client, 'changes', [recordOf(text)]))
  const warnings: string[] = []
  const reader = readRecords(client, 'changes', { until: 'never', maxBytes: 1, onWarning: (one) => warnings.push(one) })
  const next = async () => textOf((await run(reader.next())).value)
  t.equal(await next(), 'a')
  await run(deleteRecords(client, [{ topic: 'changes', partition: 0, offset: 2n }]))
  t.equal(await next(), 'c')
  t.strictSame(warnings, ['partition 0 of topic changes: offsets 1 to 1 were deleted before they were read'])
  await run(addPartitions(client, 'changes', 2))
  await run(produceRecords(client, 'changes', [recordOf('d', 1)]))
  t.equal(await next(), 'd')
  await run(deleteTopic(client, 'changes'))
  await t.rejects(next(), { message: 'topic changes was deleted' })
})

t.test('the record that a broker refuses is singled out, and those before it are stored', async (t) => {
  await run(createTopic(client, { name: 'compact', assignments: [[1]], configs: { 'cleanup.policy': 'compact' } }))
  const records = [...'abcdefg'].map((text) => ({ ...recordOf(text), key: text === 'f' ? null : Buffer.from(text) }))
  await t.rejects(run(produceRecords(client, 'compact', records)), { tag: 5, mayBeStored: false })
  t.equal((await run(Array.fromAsync(readRecords(client, 'compact')))).map(textOf).join(''), 'abcde')
})

t.test('nanoseconds, a missing timestamp and null headers survive the broker and the JSON form', async (t) => {
  await run(createTopic(client, { name: 'exact', assignments: [[1]] }))
  const contents = '"key":"","value":null,"headers":[{"key":"h","value":null},{"key":"h","value":""}]'
  const lines = ['"1798255200000000001"', '"1798255200000000003"', '-1', '0'].map(
    (timestamp, offset) =>
      `{"milena":1,"topic":"exact","partition":0,"offset":${offset},"timestamp":${timestamp},${contents}}`,
  )
  await run(produceRecords(client, 'exact', lines.map(parseRecord), { compression: 'gzip' }))
  t.strictSame((await run(Array.fromAsync(readRecords(client, 'exact')))).map(formatRecord), lines)
})

t.test('the JSON form keeps numbers as written and header keys as bytes, and refuses what it would lose', async (t) => {
  const parsed = parseRecord('{"key":1e3,"value":{"id":12345678901234567890},"timestamp":1798255200000000001}')
  t.strictSame([String(parsed.key), String(parsed.value)], ['1e3', '{"id":12345678901234567890}'])
  t.equal(parsed.timestamp, 1798255200000000001n)
  const headers = [headerOf(Buffer.of(0xff), null)]
  const line = formatRecord({ topic: 't', partition: 0, offset: 0n, timestamp: 0n, key: null, value: null, headers })
  t.strictSame(parseRecord(line).headers, headers)
  for (const [members, message] of [
    ['"value":"a","header":[]', /no member "header"/],
    ['"value":"a!","value_encoding":"base64"', /not valid base64/],
    ['"value":{"toString":1},"value_encoding":"base64"', /not valid base64/],
    ['"value":"\\ud800"', /surrogate/],
    ['"value":"a","timestamp":1.5', /whole milliseconds/],
  ] as const) {
    t.throws(() => parseRecord(`{${members}}`), { kind: 'invalid', message })
  }
})

t.test("murmur2 gives the values of Kafka's UtilsTest", async (t) => {
  const hashes = ['21', 'foobar', 'a-little-bit-long-string', 'abc'].map((key) => murmur2(Buffer.from(key)))
  t.strictSame(hashes, [-973932308, -790332482, -985981536, 479470107])
})

t.test('lines read the same however they were saved, and however they arrive', async (t) => {
  const read = async (input: Buffer, isRaw = false) => {
    const chunks = Readable.from([...input].map((byte) => Buffer.of(byte)))
    return (await Array.fromAsync(readLines(chunks, { isRaw }))).flat().map(({ bytes }) => String(bytes))
  }
  const texts = ['a é\n😀\n', '\ufeffa é\r\n\r\n \t\n\ufeff😀', 'a é\r😀\r', 'a é\r\r\n😀\n']
  for (const text of texts) {
    const utf16 = () => Buffer.from(`\ufeff${text}`, 'utf16le')
    for (const input of [Buffer.from(text), utf16(), utf16().swap16()]) {
      t.strictSame(await read(input), ['a é', '😀'], input.toString('hex'))
    }
  }
  t.strictSame(await read(Buffer.from('\ufeffa\r\n\nb'), true), ['\ufeffa\r', '', 'b'])
  await t.rejects(read(Buffer.from('fffe6100ff', 'hex')), { message: /not valid UTF-16/ })
})

t.test('the released command lines are not taken for client commands', async (t) => {
  const released = ['serve', '--listen 0 serve', 'cluster', 'cluster --nodes 3 a=b x.properties', 'help']
  const clients = [
    '-b h:1 topics list',
    'cluster --bootstrap h:1 drain 2',
    'cluster --json',
    'audit list',
    'help topics',
  ]
  t.strictSame(
    [...released, ...clients].filter((line) => isClientCommand(line.split(' '))),
    clients,
  )
})

t.test('times and durations are parsed strictly, and tables align wide and escaped text', async (t) => {
  const times = ['2026-05-01T14:00+02:00', '@5', '2026-02-30', '2026-05-01T25:00Z', '5'].map(timeOrNull)
  t.strictSame(times, [Date.UTC(2026, 4, 1, 12), 5, null, null, null])
  t.equal(duration('1h30m'), 5_400_000)
  t.throws(() => duration('30'))
  const lines = tableLines(
    ['漢字', 'a\nb'],
    [
      ['NAME', (name) => name],
      ['N', (name) => name.length ** 3],
    ],
  )
  t.strictSame(lines, ['NAME   N', '漢字   8', 'a\\nb  27'])
})

await t.test('settings for a remote cluster never fall back to the local broker', async (t) => {
  const host = realHost({ logLevel: 'error' })
  const surroundings = { environment: {}, warn: t.fail }
  await t.rejects(kafkaTarget(host, { service: 'https://milena.example' }, surroundings), /--bootstrap/)
  t.strictSame((await kafkaTarget(host, { service: 'http://127.0.0.1:1' }, surroundings)).bootstrap, [
    { host: '127.0.0.1', port: 9092 },
  ])
  t.throws(() => httpService({ 'command-config': 'client.properties' }), /--service/)
  t.throws(() => httpService({ bootstrap: 'kafka.example:9092' }), /--service/)
})

// Client telemetry: what is read of OpenTelemetry's protobuf, and what is kept of it.

import { gzipSync, zstdCompressSync } from 'node:zlib'
import t from 'tap'
import { Matcher } from '../../../../broker/config/client-metrics/matcher.ts'
import { parsePattern, subscriptionOf } from '../../../../broker/config/client-metrics/subscription.ts'
import { ClientMetrics } from '../../../../broker/metrics/telemetry/client-metrics.ts'
import { readMetrics } from '../../../../broker/metrics/telemetry/otlp.ts'
import { MalformedMetrics } from '../../../../broker/metrics/telemetry/protobuf.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { SimulatedBroker } from '../../../harness/broker.ts'
import { seed } from '../../../host/implementations.ts'
import { get, HTTP_PORT } from '../endpoints/scraper.ts'
import { attribute, bytes, double, flag, gauge, int, pushed, sum, text } from './otlp-encoder.ts'

t.test('gauges and sums are read, with their attributes and those of the resource', async (t) => {
  const points = readMetrics(pushed(gauge('latency', 1.5), sum('count', -3n, 1), sum('total', 7n, 2)))
  t.match(points, [
    { name: 'latency', value: 1.5, kind: 'gauge', isDelta: false },
    { name: 'count', value: -3, kind: 'counter', isDelta: true },
    { name: 'total', value: 7, kind: 'counter', isDelta: false },
  ])
  t.same(
    [...(points[0]?.attributes ?? [])],
    [
      ['client_rack', 'r1'],
      ['topic', 'a'],
    ],
  )
  t.same(readMetrics(new Uint8Array(0)), [])
  t.same(readMetrics(pushed(gauge('', 1), sum('', 1n, 1))), [], 'without a name there is nothing to show')
})

const namesAndValues = (metric: Uint8Array) =>
  readMetrics(pushed(metric)).map(({ name, attributes, value }) => [name, attributes.get('le'), value].join(' '))

t.test('fields are read in any order', async (t) => {
  const data = bytes(7, flag(3, 1), flag(2, 1), bytes(1, attribute(7, 'k', 'v'), int(6, 5n)))
  const attributes = new Map([
    ['client_rack', 'r1'],
    ['k', 'v'],
  ])
  t.strictSame(readMetrics(pushed(bytes(2, data, text(1, 'late')))), [
    { name: 'late', kind: 'counter', isDelta: true, attributes, value: 5 },
  ])
})

t.test('integer attributes keep their sign and all 64 bits', async (t) => {
  for (const [varint, expected] of [
    ['ffffffffffffffffff01', '-1'],
    ['80808080808080808001', '-9223372036854775808'],
    ['ffffffffffffffff7f', '9223372036854775807'],
    ['9601', '150'],
  ]) {
    const pair = bytes(7, text(1, 'n'), bytes(2, Buffer.from(`18${varint}`, 'hex')))
    const [point] = readMetrics(pushed(bytes(2, text(1, 'g'), bytes(5, bytes(1, pair)))))
    t.equal(point?.attributes.get('n'), expected)
  }
})

t.test('a histogram becomes a count, a sum and cumulative buckets, packed or not', async (t) => {
  const counts = [1n, 2n, 3n].map((count) => int(6, count))
  const bounds = [0.5, 10].map((bound) => double(7, bound))
  const packed = (number: number, fields: Uint8Array[]) => bytes(number, ...fields.map((field) => field.subarray(1)))
  const totals = [int(4, 6n), double(5, 99.5)]
  for (const buckets of [
    [...counts, ...bounds],
    [packed(6, counts), packed(7, bounds)],
  ]) {
    const histogram = bytes(2, text(1, 'h'), bytes(9, bytes(1, ...totals, ...buckets)))
    t.strictSame(namesAndValues(histogram), [
      'h.count  6',
      'h.sum  99.5',
      'h.bucket 0.5 1',
      'h.bucket 10 3',
      'h.bucket +Inf 6',
    ])
  }
  for (const type of [10, 11]) {
    t.strictSame(namesAndValues(bytes(2, text(1, 'h'), bytes(type, bytes(1, ...totals)))), [
      'h.count  6',
      'h.sum  99.5',
    ])
  }
})

t.test('bytes cut off or altered anywhere are refused in words, or read, and nothing else', async (t) => {
  const whole = pushed(gauge('latency', 1.5), sum('count', 3n, 1))
  for (let end = 1; end < whole.length; end++) {
    t.throws(() => readMetrics(whole.subarray(0, end)), { name: 'MalformedMetrics' }, `${end}`)
  }
  const random = simulate(seed).node('random').host.random
  t.comment(`SEED=${seed}`)
  for (let round = 0; round < 20_000; round++) {
    const altered = Uint8Array.from(whole)
    altered[random.below(whole.length)] = random.below(256)
    try {
      readMetrics(altered)
    } catch (error) {
      if (!(error instanceof MalformedMetrics)) throw error
    }
  }
})

t.test('points beyond the limit of one push are refused', async (t) => {
  const points = Array.from({ length: 10_001 }, () => bytes(1, double(4, 1)))
  t.throws(() => readMetrics(pushed(bytes(2, text(1, 'many'), bytes(5, ...points)))), { name: 'TooManyPoints' })
})

const client = {
  client_instance_id: 'i',
  client_id: 'orders-1',
  client_software_name: 'apache-kafka-java',
  client_software_version: '4.4.0',
  client_source_address: '10.0.0.1',
  client_source_port: '1234',
}

t.test('differences are added up, totals replace, and a client that goes takes its series along', async (t) => {
  const metrics = new ClientMetrics()
  for (let round = 0; round < 3; round++) {
    metrics.record('i', client, readMetrics(pushed(gauge('g', round), sum('delta', 5n, 1), sum('total', 9n, 2))))
  }
  t.same(
    Array.from(metrics, ({ name, value }) => [name, value]),
    [
      ['g', 2],
      ['delta', 15],
      ['total', 9],
    ],
  )
  t.equal([...metrics][0]?.labels['client_id'], 'orders-1')
  metrics.forget('i')
  t.equal(metrics.count, 0)
})

t.test('series are bounded: those of the client that pushed longest ago go first', async (t) => {
  const metrics = new ClientMetrics()
  const points = readMetrics(pushed(...Array.from({ length: 5000 }, (_, index) => gauge(`g${index}`, 1))))
  for (let index = 0; index < 25; index++) metrics.record(`i${index}`, client, points)
  t.equal(metrics.count, 100_000)
})

t.test('names as long as a push are bounded by their length: few such clients are remembered', async (t) => {
  const metrics = new ClientMetrics()
  const points = readMetrics(pushed(gauge('g'.repeat(1_000_000), 1)))
  for (let index = 0; index < 100; index++) metrics.record(`i${index}`, client, points)
  t.equal(metrics.count, 33)
  metrics.record('small', client, readMetrics(pushed(gauge('g', 1))))
  t.equal(metrics.count, 34)
})

t.test('a long client id counts for every series, and a refused push changes nothing', async (t) => {
  const metrics = new ClientMetrics()
  const long = { ...client, client_id: 'x'.repeat(30_000) }
  metrics.record('i', long, readMetrics(pushed(gauge('g', 1))))
  const points = readMetrics(pushed(...Array.from({ length: 200 }, (_, index) => gauge(`g${index}`, 1))))
  t.throws(() => metrics.record('i', long, points), { name: 'TooManyPoints' })
  t.strictSame(
    Array.from(metrics, ({ name }) => name),
    ['g'],
  )
})

t.test('a pattern must match as a whole, all patterns must, and one that backtracks costs nothing', async (t) => {
  const matcher = new Matcher()
  const of = (match: string) => matcher.isMatch(subscriptionOf(new Map([['match', match]])), client)
  t.notOk(of('client_id=orders-1'), 'not before the engine is there')
  t.equal(matcher.load(), null)
  t.ok(of(''))
  t.ok(of('client_id=orders-.*'))
  t.notOk(of('client_id=orders'))
  t.ok(of('client_id=orders-1, client_source_port=12.*'))
  t.notOk(of('client_id=orders-1,client_source_port=9'))
  t.ok(of('client_id=(?i)ORDERS-1'))
  t.notOk(of('client_id=(?i)other'))
  t.notOk(of('client_id'), 'what cannot be read')
  for (const one of ['(?!test-).*', '(?<!test)-1', '(o)\\1.*']) t.equal(parsePattern(`client_id=${one}`), null, one)
  t.ok(parsePattern('client_id=a\\\\1(?<name>b)'), 'a backslash, and a 1')
  t.notOk(of(`client_id=${'x{0,1000}'.repeat(500)}.*`), 'what would take 50 MB')
  const long = { ...client, client_id: `${'a'.repeat(30_000)}!` }
  t.notOk(matcher.isMatch(subscriptionOf(new Map([['match', 'client_id=(a+)+']])), long))
})

// Known trap 37.
t.test('what a client pushes in any codec is taken; a bomb and what is no telemetry are not', async (t) => {
  const world = await SimulatedBroker.start(t, { 'telemetry.max.bytes': '10000' })
  const connection = await world.connect('orders-1')
  const whole = pushed(gauge('g', 1))
  const cases: [label: string, type: number, metrics: Uint8Array, errorCode: number][] = [
    ['plain', 0, whole, ErrorCode.NONE],
    ['gzip', 1, gzipSync(whole), ErrorCode.NONE],
    ['zstd', 4, zstdCompressSync(whole), ErrorCode.NONE],
    ['too large', 0, new Uint8Array(10_001), ErrorCode.TELEMETRY_TOO_LARGE],
    ['a bomb', 1, gzipSync(new Uint8Array(1_000_000)), ErrorCode.TELEMETRY_TOO_LARGE],
    ['damaged', 4, whole, ErrorCode.INVALID_RECORD],
    ['no telemetry', 0, Buffer.from('no telemetry'), ErrorCode.INVALID_RECORD],
  ]
  for (const [label, compressionType, metrics, errorCode] of cases) {
    const { clientInstanceId, subscriptionId } = await connection.request('GetTelemetrySubscriptions', 0, {
      clientInstanceId: ZERO_UUID,
    })
    const push = { clientInstanceId, subscriptionId, terminating: false, compressionType, metrics }
    t.match(await connection.request('PushTelemetry', 0, push), { errorCode }, label)
  }
  await world.stop()
})

t.test('what clients push stands among the metrics of the broker, until they go', async (t) => {
  const world = await SimulatedBroker.start(t, { 'milena.http.listeners': `http://broker:${HTTP_PORT}` })
  const connection = await world.connect('orders-1')
  const configs = [{ name: 'metrics', value: 'org.apache.kafka.producer.', configOperation: 0 }]
  const resources = [{ resourceType: 16, resourceName: 'producers', configs }]
  await connection.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  const asked = await connection.request('GetTelemetrySubscriptions', 0, { clientInstanceId: ZERO_UUID })
  t.same(asked.requestedMetrics, ['org.apache.kafka.producer.'])
  const { clientInstanceId, subscriptionId } = asked
  const metrics = pushed(gauge('org.apache.kafka.producer.connection.count', 7))
  const push = { clientInstanceId, subscriptionId, terminating: false, compressionType: 0, metrics }
  t.match(await connection.request('PushTelemetry', 0, push), { errorCode: ErrorCode.NONE })
  const shown = await get(world, '/metrics')
  const [line = ''] = /^org_apache_kafka_producer_connection_count\{.*$/m.exec(shown) ?? []
  t.match(line, /client_id="orders-1"/)
  t.match(line, /topic="a"/)
  t.match(line, / 7$/)
  connection.close()
  await world.simulation.run(100)
  t.notMatch(await get(world, '/metrics'), 'org_apache_kafka_producer')
  await world.stop()
})

t.test('a gauge that a client shows no more is gone, a counter goes on', async (t) => {
  const metrics = new ClientMetrics()
  metrics.record('i', client, readMetrics(pushed(gauge('lag-3', 5000), sum('count', 5n, 1))))
  metrics.record('i', client, readMetrics(pushed(gauge('lag-4', 7))))
  metrics.record('i', client, readMetrics(pushed(gauge('lag-4', 8), sum('count', 1n, 1))))
  t.same(Array.from(metrics, ({ name, value }) => `${name} ${value}`).sort(), ['count 6', 'lag_4 8'])
})

t.test('few bytes that would be many attributes are refused', async (t) => {
  const attributes = Array.from({ length: 50_000 }, (_, index) => attribute(1, `${index}`, ''))
  const points = Array.from({ length: 10_000 }, () => bytes(1, double(4, 1)))
  const one = bytes(2, text(1, 'many'), bytes(5, ...points))
  t.throws(() => readMetrics(bytes(1, bytes(1, ...attributes), bytes(2, one))), { name: 'TooManyPoints' })
})

// The HTTP endpoints of a simulated broker. The wire format is tested in test/host/http.test.ts.

import t, { type Test } from 'tap'
import { batchOf, SimulatedBroker } from '../../../harness/broker.ts'
import { get, HTTP_PORT, request } from './scraper.ts'

async function start(t: Test): Promise<SimulatedBroker> {
  return SimulatedBroker.start(t, { 'milena.http.listeners': `http://broker:${HTTP_PORT}` })
}

const pass = (world: SimulatedBroker) =>
  world.simulation.complete(new Promise<void>((done) => world.node.host.timers.after(100, done)))

t.test('what was produced, fetched and committed is counted under the names of Kafka', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.createTopic('orders', 2)
  const batch = batchOf(['a', 'b', 'c'])
  const batchSize = batch.length
  await client.produce('orders', batch)
  await client.fetch('orders', 0)
  await client.produce('nowhere', batchOf(['a']))
  for (;;) {
    const found = await client.request('FindCoordinator', 4, { keyType: 0, coordinatorKeys: ['readers'] })
    if (found.coordinators[0]!.errorCode === 0) break
    await pass(world)
  }
  await client.request('OffsetCommit', 8, {
    groupId: 'readers',
    memberId: '',
    topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: null }] }],
  })
  // A long poll whose client goes is not in flight for ever.
  const other = await world.connect()
  void other.send('Fetch', 11, {
    maxWaitMs: 60_000,
    minBytes: 1,
    maxBytes: 1000,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset: 3n, partitionMaxBytes: 1000 }] }],
    forgottenTopicsData: [],
    rackId: '',
  })
  await pass(world)
  t.match(await get(world, '/metrics'), /\nmilena_requests_in_flight 1\n/)
  other.close()
  await pass(world)
  const text = await get(world, '/metrics?all')
  t.match(text, /^HTTP\/1\.1 200 OK\r\nContent-Type: text\/plain; version=0\.0\.4/)
  const body = text.slice(text.indexOf('\r\n\r\n') + 4)
  for (const line of [
    'kafka_server_brokertopicmetrics_messagesin_total{topic="orders"} 3',
    `kafka_server_brokertopicmetrics_bytesin_total{topic="orders"} ${batchSize}`,
    `kafka_server_brokertopicmetrics_bytesout_total{topic="orders"} ${batchSize}`,
    'kafka_network_requestmetrics_requests_total{request="Produce",version="9"} 2',
    'kafka_network_requestmetrics_errors_total{request="Produce",error="NONE"} 1',
    'kafka_network_requestmetrics_errors_total{request="Produce",error="UNKNOWN_TOPIC_OR_PARTITION"} 1',
    'kafka_network_requestmetrics_totaltimems_count{request="Produce"} 2',
    'kafka_network_requestmetrics_requests_total{request="FetchConsumer",version="11"} 2',
    '# TYPE kafka_network_requestmetrics_totaltimems gauge',
    'kafka_server_brokertopicmetrics_failedproducerequests_total 0',
    'milena_requests_in_flight 0',
    'kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT"} 1',
    'kafka_log_log_logendoffset{topic="orders",partition="0"} 3',
    `kafka_log_log_size{topic="orders",partition="0"} ${batchSize}`,
    'kafka_controller_kafkacontroller_activebrokercount 1',
    'kafka_controller_kafkacontroller_offlinepartitionscount 0',
    'kafka_consumergroup_current_offset{consumergroup="readers",type="classic",topic="orders",partition="0"} 1',
    'kafka_consumergroup_lag{consumergroup="readers",type="classic",topic="orders",partition="0"} 2',
    'kafka_consumergroup_lag_sum{consumergroup="readers",type="classic",topic="orders"} 2',
    'kafka_server_group_coordinator_metrics_group_count{protocol="classic"} 1',
    'kafka_brokers 1',
    'kafka_topic_partitions{topic="orders"} 2',
    'kafka_topic_partition_current_offset{topic="orders",partition="0"} 3',
    'kafka_topic_partition_oldest_offset{topic="orders",partition="0"} 0',
  ])
    t.ok(body.includes(`\n${line}\n`), line)
  t.match(body, /\nkafka_network_requestmetrics_totaltimems{request="FetchConsumer",quantile="0.50"} [\d.]+\n/)
  for (const line of body.trimEnd().split('\n')) {
    if (!/^# (HELP|TYPE) \w+ .+$|^\w+(\{(\w+="([^"\\]|\\.)*",?)+\})? ([-+.\de]+|NaN|[-+]Inf)$/.test(line)) t.fail(line)
  }
  const names = [...body.matchAll(/^# TYPE (\w+)/gm)].map(([, name]) => name)
  t.equal(new Set(names).size, names.length, 'each family stands once')
  await world.stop()
})

t.test('a topic that is deleted leaves its traffic in that of all', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.createTopic('gone')
  await client.produce('gone', batchOf(['a', 'b']))
  await client.request('DeleteTopics', 5, { topicNames: ['gone'], timeoutMs: 1000 })
  const text = await get(world, '/metrics')
  t.match(text, /\nkafka_server_brokertopicmetrics_messagesin_total 2\n/)
  t.notMatch(text, 'topic="gone"')
  await world.stop()
})

t.test('the broker says that it is alive, and that it is ready', async (t) => {
  const world = await start(t)
  t.match(await get(world, '/healthz'), /^HTTP\/1\.1 200 OK\r\n[\s\S]*\r\n\r\nok\n$/)
  t.match(await get(world, '/readyz'), /^HTTP\/1\.1 200 OK\r\n[\s\S]*\r\n\r\nready\n$/)
  await world.stop()
})

t.test('a broker that is fenced is alive and not ready, until it serves again', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.request('UnregisterBroker', 0, { brokerId: 1 })
  t.match(await get(world, '/readyz'), /^HTTP\/1\.1 503 Service Unavailable\r\n[\s\S]*\r\n\r\nfenced\n$/)
  t.match(await get(world, '/healthz'), /^HTTP\/1\.1 200 /)
  await world.simulation.run(15_000)
  t.match(await get(world, '/readyz'), /^HTTP\/1\.1 200 /)
  await world.stop()
})

t.test('a broker whose last log directory has failed is not ready', async (t) => {
  const world = await start(t)
  const client = await world.connect()
  await client.createTopic('q')
  world.node.disk.fault = (_operation, path) => (path.startsWith('/data') ? 'failed' : null)
  await client.produce('q', batchOf(['a']))
  await world.simulation.run(20_000)
  t.match(await get(world, '/readyz'), /^HTTP\/1\.1 503 [\s\S]*\r\n\r\n[\s\S]*no log directory is online\n/)
  t.match(await get(world, '/healthz'), /^HTTP\/1\.1 200 /)
})

t.test('other paths and methods are refused', async (t) => {
  const world = await start(t)
  t.equal((await request(world, 'GET', '/')).status, 404)
  t.match(await request(world, 'POST', '/metrics'), { status: 405, headers: { Allow: 'GET, HEAD' } })
  t.equal((await request(world, 'HEAD', '/healthz')).status, 200)
  await world.stop()
})

t.test('families can be excluded from a scrape', async (t) => {
  const world = await start(t)
  const names = async (path: string) =>
    [...(await get(world, path)).matchAll(/^# TYPE (\w+)/gm)].map(([, name]) => name)
  const all = await names('/metrics')
  t.ok(all.includes('kafka_brokers') && all.includes('milena_info'))
  t.strictSame(
    await names('/metrics?exclude[]=kafka_brokers&exclude%5B%5D=milena_info'),
    all.filter((name) => name !== 'kafka_brokers' && name !== 'milena_info'),
  )
  await world.stop()
})

t.test('a listener that is none is the operator’s mistake', async (t) => {
  await t.rejects(SimulatedBroker.start(t, { 'milena.http.listeners': 'broker:9644' }), /is not http:\/\/HOST:PORT/)
})

t.test('a public name in Host is refused on loopback, and served at any other address', async (t) => {
  const hosts = ['shop.example', 'localhost.shop.example:9644', 'localhost:9644', '[::1]:9644', 'host.docker.internal']
  for (const [bound, ofPublicNames] of [
    ['127.0.0.1', 403],
    ['', 200],
  ] as const) {
    const world = await SimulatedBroker.start(t, { 'milena.http.listeners': `http://${bound}:${HTTP_PORT}` })
    for (const target of ['/metrics', '/in-sync']) {
      const call = (host: string) => world.node.http.call(HTTP_PORT, { method: 'GET', target, headers: { host } })
      const statuses = await Array.fromAsync(
        hosts,
        async (host) => (await world.simulation.complete(call(host))).status,
      )
      t.strictSame(statuses, [ofPublicNames, ofPublicNames, 200, 200, 200], `${bound}${target}`)
    }
  }
})

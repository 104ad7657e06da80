// The list of clients: what a simulated broker reports, and the limits.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { describeClients, MAX_LISTED_CLIENTS } from '../../../broker/api/handlers/operator/describe-clients.ts'
import { MAX_REFUSALS, MAX_REMEMBERED_CLIENTS, RETENTION_MS } from '../../../broker/network/clients/client-history.ts'
import { ClientList, MAX_DEPARTED_CLIENTS, MAX_SOFTWARE_SERIES } from '../../../broker/network/clients/client-list.ts'
import { Traffic, WINDOW_MS } from '../../../broker/network/clients/traffic.ts'
import type { Peer } from '../../../broker/network/dispatcher.ts'
import { type ClientFilter, listClients } from '../../../client/admin/clients.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { DescribeClients } from '../../../protocol/messages/cluster/describe-clients.ts'
import { batchOf, type Client, SimulatedBroker } from '../../harness/broker.ts'
import { logIn } from '../../harness/sasl-client.ts'
import { Balanced } from '../controller/balance/balanced.ts'
import { allow, grant, SECURED } from '../security/secured.ts'

await loadOperatorCalls()

function list(client: Client, filter: ClientFilter = {}) {
  const send = (name, request) => client.request(name, name === 'MilenaCall' ? 0 : 2, request)
  return listClients({ send, toBroker: (_id, name, request) => send(name, request) } as KafkaClient, filter)
}

async function refusalsSeenBy(client: Client): Promise<string[]> {
  const { clients } = await list(client, { onlyRefused: true })
  return clients.flatMap(({ clientId, user, connections, refusals }) =>
    refusals.map(({ kind, count, reason }) => `${clientId} ${user} ${connections}: ${count} ${kind}, ${reason}`),
  )
}

t.test('a client is listed while it is connected, and a minute later only if it has used an old version', async (t) => {
  const world = await SimulatedBroker.start(t)
  const apps = [await world.connect('app'), await world.connect('app'), await world.connect('app-old')]
  for (const app of apps) await app.request('ApiVersions', 3, { clientSoftwareName: 'lib', clientSoftwareVersion: '2' })
  for (const version of [0, 0, 1]) await apps[2]!.request('ListOffsets', version, { replicaId: -1, topics: [] })
  const operator = await world.connect('operator')
  const old = { clientId: 'app-old', oldVersions: [{ api: 'ListOffsets', version: 0, count: 2 }] }
  t.has((await list(operator, { search: 'LIB' })).clients, [
    { clientId: 'app', softwareName: 'lib', softwareVersion: '2', user: 'User:ANONYMOUS', connections: 2 },
    old,
  ])
  t.has((await list(operator, { onlyOld: true })).clients, [old])
  for (const app of apps) app.close()
  await world.simulation.run(2 * WINDOW_MS)
  t.has((await list(operator)).clients, [{ ...old, connections: 0 }, { clientId: 'operator' }])
  await world.stop()
})

t.test('refusals are listed with their reasons, also after they have closed the connection', async (t) => {
  const world = await SimulatedBroker.start(t, { 'max.connections.per.ip': '2' })
  const operator = await world.connect('operator')
  await operator.createTopic('t', 1, { 'max.message.bytes': '100' })
  await operator.produce('t', batchOf(['x'.repeat(200)]))
  await operator.produce('t', batchOf(['x']))
  for (const [name, position] of Object.entries({ size: 0, key: 4, version: 6, body: 18 })) {
    const client = await world.connect(name)
    const frame = client.frame('Heartbeat', 0, { groupId: 'g', generationId: 1, memberId: 'm' })
    new DataView(frame.buffer, frame.byteOffset).setInt16(position, 9999)
    client.write(frame)
    await world.simulation.run(2000)
  }
  for (const name of ['second', 'third']) await world.connect(name)
  await world.simulation.run(1100)
  t.match(await refusalsSeenBy(operator), [
    'body User:ANONYMOUS 0: 1 malformed, malformed request: ',
    'key User:ANONYMOUS 0: 1 unsupported, unsupported API 9999',
    'operator User:ANONYMOUS 1: 1 too-large, Produce v9: MESSAGE_TOO_LARGE',
    'version User:ANONYMOUS 0: 1 unsupported, unsupported version 9999 of Heartbeat',
    /^null null 1: 1 limit, .*max.connections.per.ip/,
    /^null null 1: 1 too-large, .*socket.request.max.bytes/,
  ])
  await world.stop()
})

t.test('failed logins and denials are shown to those who may describe the cluster', async (t) => {
  const world = await SimulatedBroker.start(t, SECURED)
  const admin = await logIn(await world.connect('operator'), 'admin')
  const alice = await logIn(await world.connect('broker-7'), 'alice')
  t.has((await list(admin, { search: 'alice' })).clients, [{ clientId: 'broker-7' }], 'she has no rights of a broker')
  await t.rejects(logIn(await world.connect('guess'), 'alice', 'not-her-password'))
  await admin.createTopic('payroll')
  for (const value of ['a', 'b']) await alice.produce('payroll', batchOf([value]))
  await world.simulation.run(2000)
  await t.rejects(list(alice), { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED })
  t.match(await refusalsSeenBy(admin), [
    'broker-7 User:alice 1: 1 denied, DescribeClients: may not describe the cluster',
    'broker-7 User:alice 1: 2 denied, Produce: may not write the topic payroll',
    /^guess null 0: 1 login, .*password.* \(as alice\)$/,
  ])
  await grant(admin, allow('describe', 'cluster', 'kafka-cluster'))
  t.match((await refusalsSeenBy(alice))[1], /the topic \(name hidden\)$/)
  await world.stop()
})

t.test('the lists of all brokers are merged, and those that cannot respond are named', async (t) => {
  const cluster = await Balanced.with(4, {})
  const { client } = cluster
  cluster.takeDown(4, 'stop')
  await cluster.runUntil(() => cluster.stateOf(4) === 'down')
  await cluster.simulation.run(1000)
  // An earlier release takes an unknown call for one between brokers, and denies it.
  const toBroker = async (id, name, request) =>
    id === 3 ? { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED } : await client.toBroker(id, name, request)
  const mixed = { send: client.send.bind(client), toBroker } as KafkaClient
  const { clients, failures } = await cluster.runUntilSettled(listClients(mixed))
  t.has(clients, [{ clientId: 'milena', brokers: [1, 2] }])
  t.match(
    failures.map(({ error }) => error.message),
    ['broker 3 runs an earlier release', 'broker 4 is down'],
  )
  const all = await cluster.runUntilSettled(listClients(mixed, { includeAll: true }))
  t.ok(all.clients.some(({ clientId }) => clientId === 'broker-2'))
})

/** A list without a broker. */
function alone() {
  const clock = { nowMs: 0, now: () => clock.nowMs, monotonic: () => clock.nowMs }
  const clientList = new ClientList(clock)
  const connect = (host: string, software: string, principal: string | null = null) => {
    const peer = { host, listener: 'L', securityProtocol: 'SSL', certificatePrincipal: principal } as Peer
    clientList.onOpen(peer)
    clientList.onFirstRequest(peer, new Uint8Array(0))
    clientList.onSoftware(peer, { clientSoftwareName: software, clientSoftwareVersion: '1' })
    return peer
  }
  const describe = async (filter: ClientFilter = {}) => {
    const request = { search: '', onlyOld: false, onlyRefused: false, includeAll: true, ...filter }
    const caller = { services: { clientList, host: { clock } }, access: {} }
    const result = await describeClients.serve(caller, DescribeClients.request.encodeBytes(request, 0))
    return DescribeClients.result.decode(result, 0)
  }
  return { clock, clientList, connect, describe }
}

t.test('a flood displaces neither users nor other addresses, and adds few series to the metric', async (t) => {
  const { clientList, connect, describe } = alone()
  const useOld = (peer: Peer) => clientList.onOldVersion(peer, 'Fetch', 0)
  useOld(connect('a', 'wanted', 'User:alice'))
  useOld(connect('b', 'wanted\n"'))
  for (let index = 0; index < 2 * MAX_REMEMBERED_CLIENTS; index++) {
    useOld(connect('c', `flood${index}`))
    useOld(connect(`d${index}`, 'flood', 'User:bob'))
  }
  t.has((await describe({ onlyOld: true, search: 'wanted' })).clients, [{ address: 'a' }, { address: 'b' }])
  for (let index = 0; index < MAX_LISTED_CLIENTS; index++) useOld(connect(`e${index}`, 'flood'))
  connect('f', 'wanted', 'User:carol')
  t.equal((await describe({ onlyOld: true })).clients.length, 2 * MAX_REMEMBERED_CLIENTS)
  const { clients, isTruncated } = await describe()
  t.strictSame([clients.length, isTruncated], [MAX_LISTED_CLIENTS, true])
  t.has(
    clients.filter(({ softwareName }) => softwareName === 'wanted'),
    [{ oldVersions: [{ count: 1 }] }, { address: 'f' }],
  )
  t.equal(clientList.oldVersionCounts.size, MAX_SOFTWARE_SERIES + 1)
  t.equal(clientList.oldVersionCounts.get('Fetch 0 other 1'), 1)
})

t.test("a client's texts are cut, and its latest refusals are kept for a day", async (t) => {
  const { clock, clientList, connect, describe } = alone()
  const peer = connect('a', 'x'.repeat(30_000))
  for (; clock.nowMs < 20; clock.nowMs++) clientList.onRefusal(peer, { kind: 'closed', reason: `${clock.nowMs}` })
  clientList.onClose(peer)
  const [client] = (await describe()).clients
  t.strictSame([client!.softwareName!.length, client!.refusals.length], [256, MAX_REFUSALS])
  clock.nowMs = RETENTION_MS + 18
  t.has((await describe()).clients, [{ refusals: [{ reason: '19' }] }])
  clock.nowMs++
  t.same(await describe(), { clients: [], isTruncated: false })
})

t.test('bytes, requests and throttled time are those of each client, also of its closed connections', async (t) => {
  const world = await SimulatedBroker.start(t)
  const operator = await world.connect('operator')
  await operator.createTopic('t')
  const entity = [{ entityType: 'client-id', entityName: 'app-writer' }]
  const ops = [{ key: 'producer_byte_rate', value: 20_000, remove: false }]
  await operator.request('AlterClientQuotas', 1, { entries: [{ entity, ops }], validateOnly: false })
  for (let count = 0; count < 3; count++) {
    const writer = await world.connect('app-writer')
    await writer.produce('t', batchOf(['x'.repeat(100_000)]))
    writer.close()
  }
  await (await world.connect('app-reader')).fetch('t', 2)
  await world.simulation.run(50_000 - world.simulation.nowMs)
  const { clients } = await list(operator, { search: 'app' })
  const kilo = (value: number) => Math.round(value / 1000)
  t.same(
    clients.map((one) => [
      one.connections,
      kilo(one.bytesInPerSecond),
      kilo(one.bytesOutPerSecond),
      one.requestsPerSecond,
      kilo(one.throttledMs),
    ]),
    [
      [1, 0, 2, 0.02, 0],
      [0, 6, 0, 0.06, 5],
    ],
  )
  await world.stop()
})

t.test('overlapping throttle times count once, and a long one shows for as long as it lasts', async (t) => {
  const traffic = new Traffic()
  for (const ms of [100_000, 200_000, 50]) traffic.onThrottled(ms, 0)
  t.same(
    [0, 150_000, 250_000].map((nowMs) => traffic.rates(nowMs).throttledMs),
    [200_000, 50_000, 0],
  )
})

t.test('the busiest client is listed at the limit, and only so many that have left are kept', async (t) => {
  const { clientList, connect, describe } = alone()
  const peers = Array.from({ length: MAX_LISTED_CLIENTS + 1 }, (_, index) => connect(`${index}`, 'lib'))
  for (const [index, peer] of peers.entries()) clientList.trafficOf(peer)!.onRequest(index, 0, 0)
  t.equal((await describe()).clients[0]!.address, `${MAX_LISTED_CLIENTS}`)
  for (const peer of peers) clientList.onClose(peer)
  const { clients, isTruncated } = await describe()
  t.same([clients.length, isTruncated], [MAX_DEPARTED_CLIENTS, true])
})

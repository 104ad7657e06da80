import t from 'tap'
import {
  ABSENT,
  ANY_REVISION,
  CatalogUnavailable,
  catalogKind,
  check,
  put,
  remove,
} from '../../../../broker/coordinator/catalog/entries.ts'
import { privateCall } from '../../../../broker/network/peers/private-calls.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { string, versions } from '../../../../protocol/schema.ts'
import { Nodes } from '../../../harness/nodes.ts'

const USERS = catalogKind<{ role: string }>('user')
const COUNTERS = catalogKind<number>('counter')

t.test('one node: created by the first write, conditional, atomic, and kept by a power failure', async (t) => {
  const properties = { 'milena.flush.on.acks.all': 'false' }
  const nodes = await Nodes.start(1, properties)
  const { simulation } = nodes
  const { catalog } = nodes.services(1)
  await simulation.complete(catalog.sync())
  t.equal(catalog.exists, false)
  const seen: string[] = []
  catalog.subscribe(USERS, (key, entry) => seen.push(`${key}=${entry?.value.role}, ${catalog.list(USERS).length}`))
  const write = (...changes: Parameters<typeof catalog.write>[0]) => simulation.complete(catalog.write(changes))

  t.equal(await write(put(USERS, 'p/ada', { role: 'admin' }, ABSENT), put(USERS, 'bob', { role: 'x' }, ABSENT)), true)
  t.equal(catalog.isLeader, true)
  const { revision } = catalog.get(USERS, 'p/ada')!
  t.equal(await write(put(COUNTERS, 'n', 1, ABSENT), put(USERS, 'p/ada', { role: 'guest' }, ABSENT)), false)
  t.equal(catalog.get(COUNTERS, 'n'), undefined, 'no part of a refused write is made')
  t.equal(await write(check(USERS, 'p/ada', revision + 1), remove(USERS, 'bob', ANY_REVISION)), false)
  t.equal(await write(check(USERS, 'p/ada', revision), remove(USERS, 'bob', ANY_REVISION)), true)
  t.strictSame(seen.toSorted(), ['bob=undefined, 1', 'bob=x, 2', 'p/ada=admin, 2'])
  await t.rejects(catalog.write([put(USERS, 'big', { role: 'x'.repeat(1 << 20) }, ABSENT)]), RangeError)
  await t.rejects(catalog.write([put(USERS, '\ud800', { role: '' }, ABSENT)]), RangeError)

  const client = await nodes.connect(1)
  t.not((await client.fetch(CATALOG_TOPIC, 0)).errorCode, ErrorCode.NONE, 'clients cannot read it')

  nodes.node(1).crash()
  await nodes.start(1, properties)
  const restarted = nodes.services(1).catalog
  await simulation.complete(restarted.sync())
  t.strictSame(restarted.list(USERS), [{ key: 'p/ada', value: { role: 'admin' }, revision }])
  t.strictSame(restarted.list(USERS, 'q/'), [])
})

t.test('a record of a later format stops the view with an error that names it', async (t) => {
  const nodes = await Nodes.start(1, {})
  const { catalog, replicas } = nodes.services(1)
  await nodes.simulation.complete(catalog.write([put(COUNTERS, 'n', 1, ABSENT)]))
  const headers = [{ key: 'milena.format', value: Buffer.from('2') }]
  const batch = buildBatch({ records: [{ key: Buffer.from('counter/n'), value: Buffer.from('2'), headers }] })
  replicas.partition(CATALOG_TOPIC, 0)!.appendAsLeader(batch, 'coordinator')
  await nodes.simulation.run(100)
  await t.rejects(nodes.simulation.complete(catalog.sync()), /has format 2, and this release reads up to format 1/)
  await t.rejects(nodes.simulation.complete(catalog.write([put(COUNTERS, 'm', 1, ABSENT)])), CatalogUnavailable)
  t.equal(catalog.get(COUNTERS, 'n')?.value, 1)
})

t.test('a cluster: concurrent increments each count once, through lost responses and a failover', async (t) => {
  const nodes = await Nodes.start(4, {})
  const { simulation } = nodes
  await simulation.complete(nodes.services(2).catalog.write([put(COUNTERS, 'n', 0, ABSENT)]))
  await simulation.run(100)
  const { router, metadata } = nodes.services(1)
  const { replicas } = metadata.image.topics.partition(CATALOG_TOPIC, 0)!
  t.equal(replicas.length, 3)
  // The controller's node must stay, so the leadership is moved off it.
  if (router.leaderOf(CATALOG_TOPIC, 0) === 1) {
    await nodes.stop(1)
    await nodes.start(1, {})
    await simulation.run(2_000)
  }
  const leader = nodes.services(1).router.leaderOf(CATALOG_TOPIC, 0)
  t.strictSame(
    [1, 2, 3, 4].filter((id) => nodes.services(id).catalog.isLeader),
    [leader],
  )
  const others = [1, 2, 3, 4].filter((id) => id !== leader)
  const ROUNDS = 15
  let done = 0
  const increment = async (id: number) => {
    const { catalog } = nodes.services(id)
    for (let count = 0; count < ROUNDS;) {
      const { value, revision } = catalog.get(COUNTERS, 'n')!
      if (!(await catalog.write([put(COUNTERS, 'n', value + 1, revision)], 60_000))) continue
      count++
      done++
    }
  }
  const all = Promise.all(others.map(increment))
  for (let reached = 3; reached <= 15; reached += 3) {
    await simulation.runUntil(() => done >= reached)
    for (const id of others) simulation.network.reset(`node${id}`, `node${leader}`)
  }
  await simulation.runUntil(() => done >= 20)
  nodes.node(leader).crash()
  await simulation.complete(all)
  await nodes.start(leader, {})
  for (const id of [1, 2, 3, 4]) {
    const { catalog } = nodes.services(id)
    await simulation.complete(catalog.sync())
    t.equal(catalog.get(COUNTERS, 'n')?.value, others.length * ROUNDS, `node ${id}`)
  }
})

t.test('private calls agree on a version, and are neither listed nor served to clients', async (t) => {
  const nodes = await Nodes.start(2, {})
  const older = privateCall('Echo', versions(0, 0, { flexible: 0 }), { a: string() }, { a: string() })
  const fields = { a: string(), b: string({ since: 1 }) }
  const newer = privateCall('Echo', versions(0, 1, { flexible: 0 }), fields, fields)
  const { privateCalls } = nodes.services(2)
  const echo = (id: number) => nodes.simulation.complete(privateCalls.toBroker(id, newer, { a: 'a', b: 'b' }))
  t.equal(await echo(1), null, 'a call that the receiver does not know')
  nodes.services(1).privateCalls.serve(older, (request) => request)
  t.strictSame({ ...(await echo(1)) }, { a: 'a', b: '' })
  t.equal(await echo(3), null)

  const client = await nodes.connect(1)
  const { apiKeys } = await client.request('ApiVersions', 0, {})
  t.strictSame(
    apiKeys.filter(({ apiKey }) => apiKey >= 1000),
    [],
  )
  const body = older.request.encodeBytes({ a: 'a' }, 0)
  for (const brokerProof of [null, '', '__milena_broker:2:guess']) {
    const { errorCode } = await client.request('MilenaCall', 0, { brokerProof, callName: 'Echo', callVersion: 0, body })
    t.equal(errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  }
})

t.test('a private call that reaches another broker than the intended one is refused', async (t) => {
  const nodes = await Nodes.start(2, {})
  const Ping = privateCall('Ping', versions(0, 0, { flexible: 0 }), {}, {})
  nodes.services(1).privateCalls.serve(Ping, () => ({}))
  const { privateCalls, router } = nodes.services(2)
  const toBroker = router.toBroker.bind(router)
  router.toBroker = (id, call) => toBroker(id === 3 ? 1 : id, call)
  t.not(await nodes.simulation.complete(privateCalls.toBroker(1, Ping, {})), null)
  t.equal(await nodes.simulation.complete(privateCalls.toBroker(3, Ping, {})), null)
})

t.test('a write that cannot be read back ends with an error', async (t) => {
  const nodes = await Nodes.start(2, {})
  await nodes.simulation.complete(nodes.services(1).catalog.write([put(COUNTERS, 'n', 0, ABSENT)]))
  const { catalog } = [1, 2].map((id) => nodes.services(id)).find(({ catalog }) => !catalog.isLeader)!
  catalog.close()
  await t.rejects(nodes.simulation.complete(catalog.write([put(COUNTERS, 'm', 1, ABSENT)])), CatalogUnavailable)
})

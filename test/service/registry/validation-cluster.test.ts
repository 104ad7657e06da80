// Schema validation in a simulated cluster: other nodes, outages, floods, Kafka and the list of problems.

import t from 'tap'
import { schemaRuleOf } from '../../../broker/config/schema-configs.ts'
import { schemaConfigError } from '../../../broker/controller/topics/validated-topics.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CONTEXT } from '../../../protocol/records/schema-rule.ts'
import { RegistryStore } from '../../../service/registry/store.ts'
import { SimulatedCluster } from '../../harness/cluster.ts'
import { Nodes, setConfig } from '../../harness/nodes.ts'
import { problemsAt, textOf } from '../../harness/problems.ts'
import { REGISTRY, record } from './client.ts'
import { batch, framed, IDS, inSequence, sendAll, start, text } from './validated.ts'

const { NONE, INVALID_RECORD, INVALID_CONFIG, NOT_ENOUGH_REPLICAS } = ErrorCode

t.test('an id that another node has just issued is accepted, in the order of the batches', async (t) => {
  const { nodes, registry, id, client } = await start()
  t.strictSame(await sendAll(nodes, client, [batch([framed(id)])]), [NONE])
  const newId = await registry.register('orders-value', record('R', 'a', 'b'))
  t.strictSame(await sendAll(nodes, client, inSequence([framed(newId), framed(id)])), [NONE, NONE])
  t.strictSame(
    (await client.fetch('orders', 0)).read.map(({ value }) => value[4]),
    [id, newId, id],
  )
})

t.test('a flood of unknown ids causes a few reads of the registry', async (t) => {
  const { nodes, client } = await start()
  await client.produce('orders', batch([framed(999)]))
  const pulls = t.capture(RegistryStore.prototype, 'pull', RegistryStore.prototype.pull)
  const startMs = nodes.simulation.nowMs
  const codes = await sendAll(
    nodes,
    client,
    Array.from({ length: 2000 }, (_, at) => batch([framed(1000 + at)])),
  )
  t.strictSame(new Set(codes), new Set([INVALID_RECORD]))
  const [count, spentMs] = [pulls().length, nodes.simulation.nowMs - startMs]
  t.ok(count > 0 && count <= 2 + spentMs / 40 && count < 200, `${count} reads in ${spentMs} ms`)
})

t.test('while the registry cannot be read, a write is to be retried, and nothing overtakes it', async (t) => {
  const { nodes, id, client } = await start()
  t.strictSame(await sendAll(nodes, client, [batch([framed(id)])]), [NONE])
  nodes.simulation.network.partition('node1', 'node2')
  await nodes.simulation.run(2000)
  const batches = inSequence([framed(id), framed(id)])
  const refused = await client.produce('orders', batches[0])
  t.match(refused, { errorCode: NOT_ENOUGH_REPLICAS, errorMessage: /cannot be checked now.*_schemas/ })
  nodes.simulation.network.heal('node1', 'node2')
  await nodes.simulation.run(5000)
  t.not((await client.produce('orders', batches[1])).errorCode, NONE)
  t.strictSame(await sendAll(nodes, client, batches), [NONE, NONE])
  t.equal((await client.fetch('orders', 0)).read.length, 3)
})

t.test('validation cannot be turned on without a registry, or beside Kafka', async (t) => {
  const nodes = await Nodes.start(2, {})
  const client = await nodes.connect(1)
  await t.rejects(client.createTopic('orders', 1, IDS), /needs the schema registry/)
  await client.createTopic('orders')
  t.equal(await setConfig(client, 'orders', 'milena.key.content.validation', 'true'), INVALID_CONFIG)
  await nodes.stop(2)
  await nodes.start(2, REGISTRY)
  await client.createTopic('first', 1, IDS)
  const { features } = nodes.services(1).activeController().image.brokers.get(2)
  features.splice(0, features.length, ...features.filter(({ name }) => !name.startsWith('milena.')))
  await t.rejects(client.createTopic('second', 1, IDS), /broker 2 runs Kafka/)
  t.equal(await setConfig(client, 'first', CONTEXT, '.west'), INVALID_CONFIG)
  t.equal(await setConfig(client, 'first', CONTEXT, 'default'), NONE)
  t.equal(await setConfig(client, 'first', 'retention.ms', '1000'), NONE)
  t.equal(await setConfig(client, 'first', 'confluent.value.schema.validation', 'false'), NONE)
})

t.test('the configs that a topic has brought from Confluent act, and do not block other changes', async (t) => {
  const own = new Map(Object.entries({ ...IDS, 'confluent.value.subject.name.strategy': 'com.shop.Own' }))
  const state = { image: { configs: { of: () => own } }, config: { get: () => '_schemas' } }
  t.equal(schemaConfigError(state, 'orders', new Map([['retention.ms', '1']])), null)
  t.equal(schemaConfigError(state, 'orders', new Map([['confluent.value.schema.validation', null]])), null)
  const value = { strategy: 'TopicNameStrategy', checksContent: false }
  t.strictSame(schemaRuleOf('orders', own, '_schemas'), { topic: 'orders', context: '', key: null, value })
  t.equal(schemaRuleOf('_schemas', own, '_schemas'), null)
})

t.test('the list of problems names the topic, the client and the reason, for five minutes', async (t) => {
  const cluster = await SimulatedCluster.start(1, REGISTRY)
  const client = await cluster.connect(1, 'billing')
  await client.createTopic('orders', 1, IDS)
  for (const value of [text('plain'), text('plain'), framed(7)]) await client.produce('orders', batch([value]))
  const listed = async (afterMs: number) => {
    await cluster.simulation.run(afterMs)
    const all = await cluster.simulation.complete(problemsAt(cluster, 1))
    return all.filter(({ name }) => name === 'records_refused')
  }
  const problems = await listed(2000)
  t.match(textOf(problems), /records_refused orders a record has no schema id .*client "billing" at \S+ on PLAINTEXT/)
  t.strictSame(problems.map(({ count }) => Number(count)).sort(), [1, 2])
  t.strictSame(await listed(300_000), [])
})

// What Kafka's tools are shown of cores and of the catalog, and what Milena's own are shown.

import t from 'tap'
import { BROKER } from '../../../../broker/api/local-client/broker-requester.ts'
import { ABSENT, catalogKind, put } from '../../../../broker/coordinator/catalog/entries.ts'
import { SOFTWARE } from '../../../../client/connection/peer-client.ts'
import { brokerIdOf } from '../../../../protocol/broker-ids.ts'
import { CATALOG_TOPIC } from '../../../../protocol/internal-topics.ts'
import { Nodes } from '../../../harness/nodes.ts'

async function withCatalog() {
  const nodes = await Nodes.start(1, {})
  await nodes.simulation.complete(nodes.services(1).catalog.write([put(catalogKind('counter'), 'n', 1, ABSENT)]))
  const client = await nodes.connect(1)
  return { nodes, client, topicId: await client.createTopic('orders') }
}

t.test("the catalog is listed only by name, or for Milena's own tools", async (t) => {
  const { nodes, client } = await withCatalog()
  const hasCatalog = ({ topics }) => topics.some(({ name, errorCode }) => name === CATALOG_TOPIC && errorCode === 0)
  t.notOk(hasCatalog(await client.request('Metadata', 12, { topics: null })))
  t.notOk(hasCatalog(await client.request('Metadata', 0, { topics: [] })))
  t.ok(hasCatalog(await client.request('Metadata', 12, { topics: [{ name: CATALOG_TOPIC }] })))

  await client.request('ApiVersions', 3, SOFTWARE)
  t.ok(hasCatalog(await client.request('Metadata', 12, { topics: null })))
  const local = nodes.localClient(1).as(BROKER)
  t.ok(hasCatalog(await nodes.simulation.complete(local.send('Metadata', { topics: null }))))
})

t.test("a consumer group's regular expression does not find the catalog", async (t) => {
  const { nodes, client, topicId } = await withCatalog()
  await client.request('FindCoordinator', 4, { keyType: 0, coordinatorKeys: ['g'] })
  await nodes.simulation.run(5000)
  const member = { groupId: 'g', memberId: 'a', rebalanceTimeoutMs: 30_000, topicPartitions: [] }
  const beat = (memberEpoch: number) =>
    client.request('ConsumerGroupHeartbeat', 1, { ...member, memberEpoch, subscribedTopicRegex: 'orders|.*catalog' })
  const { memberEpoch } = await beat(0)
  await nodes.simulation.run(2000)
  t.match((await beat(memberEpoch)).assignment.topicPartitions, [{ topicId }])
})

t.test("once a node has cores, Kafka's tools see the node of a broker without a rack as its rack", async (t) => {
  const nodes = await Nodes.start(2, {})
  await nodes.start(3, { 'broker.rack': 'east' })
  const client = await nodes.connect(1)
  const expectRacks = async (racks: object) => {
    for (const [api, version] of [
      ['Metadata', 12],
      ['DescribeCluster', 2],
    ]) {
      const { brokers } = await client.request(api, version, { topics: [] })
      t.strictSame(Object.fromEntries(brokers.map((one) => [one.nodeId ?? one.brokerId, one.rack])), racks, api)
    }
  }
  await expectRacks({ 1: null, 2: null, 3: 'east' })

  const core = brokerIdOf(2, 1)
  await nodes.start(core, {})
  await expectRacks({ 1: 'node-1', 2: 'node-2', [core]: 'node-2', 3: 'east' })
  await client.request('ApiVersions', 3, SOFTWARE)
  await expectRacks({ 1: null, 2: null, [core]: null, 3: 'east' })
})

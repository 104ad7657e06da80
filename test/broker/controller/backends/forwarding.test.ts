// Admin requests at a broker whose controller is another Milena.

import t from 'tap'
import { decodeAddress, encodeEnvelope } from '../../../../broker/metadata/envelope.ts'
import { encodeAddress } from '../../../../host/ip-address.ts'
import { apis } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { createTopicsRequest, topicOf } from '../harness.ts'

const BROKER = 4

t.test(
  'a topic created through a broker is in its next Metadata response, and its partitions are served',
  async (t) => {
    const cluster = await SimulatedCluster.start(3)
    const client = await cluster.connect(2)
    await client.createTopic('t', 3)
    const { topics, brokers, controllerId, clusterId } = await client.request('Metadata', 12, { topics: null })
    t.strictSame(brokers.map(({ nodeId }) => nodeId).sort(), [1, 2, 3])
    t.strictSame([controllerId, clusterId], [1, cluster.brokers.get(1)!.clusterId])
    t.strictSame(topics[0]!.partitions.map(({ leaderId }) => leaderId).sort(), [1, 2, 3])
    await cluster.simulation.run(100)
    for (const { leaderId, partitionIndex: index } of topics[0]!.partitions) {
      const leader = await cluster.connect(leaderId)
      t.equal((await leader.produce('t', batchOf(['a']), { index })).errorCode, ErrorCode.NONE)
      t.equal((await leader.fetch('t', 0, { index })).read.length, 1)
    }
  },
)

t.test('brokers get producer ids from different blocks', async (t) => {
  const cluster = await SimulatedCluster.start(2)
  const ids = []
  for (const id of [1, 2]) {
    const request = { transactionalId: null, transactionTimeoutMs: 0 }
    ids.push(Number((await (await cluster.connect(id)).request('InitProducerId', 4, request)).producerId))
  }
  t.strictSame(ids, [0, 1000])
})

t.test("a broker's own config is changed through that broker, and no other's", async (t) => {
  const client = await (await SimulatedCluster.start(2)).connect(2)
  const configs = [{ name: 'log.cleaner.backoff.ms', configOperation: 0, value: '77' }]
  const resources = ['2', '1'].map((resourceName) => ({ resourceType: BROKER, resourceName, configs }))
  const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  t.strictSame(
    responses.map(({ errorCode }) => errorCode),
    [ErrorCode.NONE, ErrorCode.INVALID_REQUEST],
  )
  const asked = [{ resourceType: BROKER, resourceName: '2', configurationKeys: ['log.cleaner.backoff.ms'] }]
  const { results } = await client.request('DescribeConfigs', 4, {
    resources: asked,
    includeSynonyms: false,
    includeDocumentation: false,
  })
  t.equal(results[0]!.configs[0]!.value, '77')
})

t.test("the controller applies the quota of the forwarded client's id, by the rules of its version", async (t) => {
  const cluster = await SimulatedCluster.start(2)
  const entity = [{ entityType: 'client-id', entityName: 'greedy' }]
  const entries = [{ entity, ops: [{ key: 'controller_mutation_rate', value: 1, remove: false }] }]
  await (await cluster.connect(2)).request('AlterClientQuotas', 1, { entries, validateOnly: false })
  const create = async (clientId: string, version: number, name: string) => {
    const request = createTopicsRequest(topicOf(name, { numPartitions: 20 }))
    return (await (await cluster.connect(2, clientId)).request('CreateTopics', version, request)).topics[0]!.errorCode
  }
  t.equal(await create('greedy', 7, 'a'), ErrorCode.NONE)
  t.equal(await create('greedy', 7, 'b'), ErrorCode.THROTTLING_QUOTA_EXCEEDED)
  t.equal(await create('greedy', 5, 'c'), ErrorCode.NONE, 'version 5 does not know the error')
  t.equal(await create('other', 7, 'd'), ErrorCode.NONE)
})

t.test('without a controller, changes time out and partitions are served; it is found again', async (t) => {
  const cluster = await SimulatedCluster.start(2)
  const client = await cluster.connect(2)
  const assignments = [{ partitionIndex: 0, brokerIds: [2] }]
  await client.request(
    'CreateTopics',
    7,
    createTopicsRequest(topicOf('t', { numPartitions: -1, replicationFactor: -1, assignments })),
  )
  cluster.node(1).crash()
  await cluster.simulation.run(100_000)
  const { topics } = await client.request('CreateTopics', 7, createTopicsRequest(topicOf('late')))
  t.equal(topics[0]!.errorCode, ErrorCode.REQUEST_TIMED_OUT)
  t.equal((await client.produce('t', batchOf(['a']))).errorCode, ErrorCode.NONE)
  t.equal(cluster.logLines(2).filter((line) => line.includes('metadata cannot be fetched')).length, 4, 'a line in 30 s')
  await cluster.start(1)
  await client.createTopic('late')
  await cluster.simulation.run(20_000)
  t.equal((await client.request('Metadata', 12, { topics: [] })).brokers.length, 2)
})

t.test('a malformed Envelope gets an error code', async (t) => {
  const controller = await (await SimulatedCluster.start(1)).connect(1, 'test', 9093)
  const client = { apiVersion: 7, clientId: 'c', clientHost: '127.0.0.1', principal: 'User:a:b' }
  const good = encodeEnvelope(apis.CreateTopics, createTopicsRequest(topicOf('t')), client)
  const send = async (fields: object) => (await controller.request('Envelope', 0, { ...good, ...fields })).errorCode
  t.equal(await send({ requestPrincipal: null }), ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE)
  t.equal(await send({ requestPrincipal: Uint8Array.of(0, 0, 9) }), ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE)
  t.equal(await send({ clientHostAddress: new Uint8Array(3) }), ErrorCode.INVALID_REQUEST)
  t.equal(await send({ requestData: good.requestData.subarray(0, 15) }), ErrorCode.INVALID_REQUEST)
  t.equal(await send(encodeEnvelope(apis.Envelope, good, { ...client, apiVersion: 0 })), ErrorCode.INVALID_REQUEST)
  const future = Uint8Array.from(good.requestData).fill(99, 3, 4)
  t.equal(await send({ requestData: future }), ErrorCode.UNSUPPORTED_VERSION)
  t.equal(await send({}), ErrorCode.NONE)
})

t.test('client addresses survive the Envelope', async (t) => {
  const hosts = ['127.0.0.1', '::1', '::', '2001:db8::', '2001:db8::8:1', '1:2:3:4:5:6:7:8']
  t.strictSame(
    hosts.map((host) => decodeAddress(encodeAddress(host))),
    hosts,
  )
  // A node of release 0.5 forwards the address of an HTTP client in this form.
  t.equal(decodeAddress(encodeAddress('::ffff:10.0.0.1')), '10.0.0.1')
})

t.test('DescribeQuorum lists the other brokers as observers', async (t) => {
  const cluster = await SimulatedCluster.start(3)
  await cluster.simulation.run(1_000)
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const response = await (await cluster.connect(2)).request('DescribeQuorum', 2, { topics })
  const { observers, highWatermark } = response.topics[0]!.partitions[0]!
  t.strictSame(
    observers.map(({ replicaId, logEndOffset }) => [replicaId, logEndOffset]),
    [
      [2, highWatermark],
      [3, highWatermark],
    ],
  )
})

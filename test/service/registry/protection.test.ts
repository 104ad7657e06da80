// What clients cannot do to `_schemas` while the registry is on, and what they still can.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { FIRST_REGISTRY_PRODUCER_ID, PROTECTION } from '../../../protocol/registry-topic.ts'
import { createReplicated, Nodes, setConfig } from '../../harness/nodes.ts'
import { RestClient, SERVICE } from '../rest-client.ts'
import { foreignBatch, foreignVersion, REGISTRY, RegistryClient, record, topicRecords } from './client.ts'

const { NONE, TOPIC_AUTHORIZATION_FAILED: DENIED, INVALID_CONFIG } = ErrorCode
const name = '_schemas'
const timeoutMs = 10_000
const FORGED = foreignBatch(foreignVersion('a', 1, 1, record('Forged')))

/** Each resolves to the error code. */
const actions = {
  async produce(client) {
    const topicData = [{ name, partitionData: [{ index: 0, records: FORGED }] }]
    const { responses } = await client.request('Produce', 9, { acks: -1, timeoutMs, topicData })
    return responses[0].partitionResponses[0].errorCode
  },
  async join(client) {
    const { resultsByTopicV3AndBelow } = await client.request('AddPartitionsToTxn', 3, {
      v3AndBelowTransactionalId: 'tx',
      v3AndBelowProducerId: 1n,
      v3AndBelowProducerEpoch: 0,
      v3AndBelowTopics: [{ name, partitions: [0] }],
    })
    return resultsByTopicV3AndBelow[0].resultsByPartition[0].partitionErrorCode
  },
  async fence(client) {
    const marker = { producerId: FIRST_REGISTRY_PRODUCER_ID + 2n, producerEpoch: 1, coordinatorEpoch: 0 }
    const markers = [{ ...marker, transactionResult: false, topics: [{ name, partitionIndexes: [0] }] }]
    return (await client.request('WriteTxnMarkers', 1, { markers })).markers[0].topics[0].partitions[0].errorCode
  },
  async trim(client) {
    const topics = [{ name, partitions: [{ partitionIndex: 0, offset: -1n }] }]
    return (await client.request('DeleteRecords', 2, { topics, timeoutMs })).topics[0].partitions[0].errorCode
  },
  async grow(client) {
    const topics = [{ name, count: 2, assignments: null }]
    return (await client.request('CreatePartitions', 3, { topics, timeoutMs })).results[0].errorCode
  },
  async replaceConfigs(client) {
    const resources = [{ resourceType: 2, resourceName: name, configs: [] }]
    return (await client.request('AlterConfigs', 2, { resources })).responses[0].errorCode
  },
  async appendPolicy(client) {
    const configs = [{ name: 'cleanup.policy', value: 'delete', configOperation: 2 }]
    const resources = [{ resourceType: 2, resourceName: name, configs }]
    return (await client.request('IncrementalAlterConfigs', 1, { resources })).responses[0].errorCode
  },
  async deleteById(client) {
    const [{ topicId }] = (await client.request('Metadata', 12, { topics: [{ name }] })).topics
    const topics = [{ name: null, topicId }]
    return (await client.request('DeleteTopics', 6, { topics, timeoutMs })).responses[0].errorCode
  },
  async delete(client) {
    return (await client.request('DeleteTopics', 5, { topicNames: [name], timeoutMs })).responses[0].errorCode
  },
}

t.test('no node lets a client harm the topic that the registry has created', async (t) => {
  const nodes = await Nodes.start(1, REGISTRY)
  const registry = new RegistryClient(nodes)
  await registry.register('a', record('A'))
  await nodes.start(2, {})
  const client = await nodes.connect(2)
  const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: [2] }] }]
  await client.request('AlterPartitionReassignments', 0, { topics, timeoutMs })
  await nodes.simulation.run(5000)
  t.equal(nodes.services(2).metadata.image.topics.partition(name, 0).leader, 2, 'it can be reassigned')

  for (const [what, action] of Object.entries(actions)) t.equal(await action(client), DENIED, what)
  const harmful = {
    'cleanup.policy': 'compact,delete',
    'retention.ms': '1',
    'max.message.bytes': '100',
    'unclean.leader.election.enable': 'true',
    'errors.deadletterqueue.group.enable': 'true',
    'milena.delay.enable': 'true',
  }
  for (const [key, value] of Object.entries(harmful)) t.equal(await setConfig(client, name, key, value), DENIED, key)
  t.equal(await setConfig(client, name, 'max.message.bytes', '9000000'), DENIED, 'it would lower the protection')
  const harmless = {
    'min.insync.replicas': '1',
    'leader.replication.throttled.replicas': '*',
    'cleanup.policy': 'compact',
  }
  for (const [key, value] of Object.entries(harmless)) t.equal(await setConfig(client, name, key, value), NONE, key)

  t.equal(await registry.register('b', record('B')), 2)
  t.equal(await registry.register('_schemas-value', record('C')), 3, 'a subject is not the topic')
  t.equal((await topicRecords(client)).length, 3)
})

t.test("another registry can append to its topic until Milena's registry makes a change", async (t) => {
  const nodes = await Nodes.start(1, REGISTRY)
  const [client, registry] = [await nodes.connect(1), new RegistryClient(nodes)]
  await client.createTopic(name, 1, { 'cleanup.policy': 'compact' })
  t.equal(await actions.produce(client), NONE)
  t.equal(await registry.register('a', record('Forged')), 1, 'the schema exists')
  t.equal(await registry.code('POST', '/subjects/a/versions', record('Forged', 'required!')), 409)
  t.equal(await actions.produce(client), NONE)
  for (const what of ['trim', 'grow', 'replaceConfigs', 'delete']) t.equal(await actions[what](client), DENIED, what)

  await registry.register('b', record('B'))
  t.equal(await actions.produce(client), DENIED)
  t.equal(await setConfig(client, name, PROTECTION, null), DENIED)
  await nodes.start(1, REGISTRY)
  t.equal(await actions.produce(await nodes.connect(1)), DENIED, 'also after a restart')
})

t.test('the topic is an ordinary one without protection, or once the registry is off', async (t) => {
  const nodes = await Nodes.start(1, REGISTRY)
  const [client, registry] = [await nodes.connect(1), new RegistryClient(nodes)]
  await registry.register('a', record('A'))
  t.equal(await setConfig(client, name, PROTECTION, 'off'), NONE)
  await registry.register('b', record('B'))
  t.strictSame([await actions.produce(client), await actions.delete(client)], [NONE, NONE])
  await registry.register('c', record('C'))
  await nodes.start(1, {})
  const later = await nodes.connect(1)
  t.strictSame([await actions.produce(later), await actions.delete(later)], [NONE, NONE])
})

t.test('the name cannot be taken by a view, by dead letters, or by a topic that collides with it', async (t) => {
  const client = await (await Nodes.start(1, REGISTRY)).connect(1)
  await createReplicated(client, 'orders', [1])
  for (const [key, value] of [
    ['milena.view.source', 'orders'],
    ['errors.deadletterqueue.group.enable', 'true'],
    ['milena.delay.enable', 'true'],
  ]) {
    await t.rejects(createReplicated(client, name, [1], { [key]: value }), { message: `${INVALID_CONFIG} ${key}` })
  }
  await t.rejects(createReplicated(client, '.schemas', [1]), { message: `: ${DENIED} ` })
  t.equal(await setConfig(client, 'orders', PROTECTION, 'full'), INVALID_CONFIG)
})

t.test('the REST API, which has the registry too, can only read the topic', async (t) => {
  const nodes = await Nodes.start(1, SERVICE)
  const admin = await RestClient.logIn(nodes)
  const topic = `/milena/v1/topics/${name}`
  await admin.expect(200, 'POST', '/milena/v1/registry/subjects/a/versions', record('A'))
  for (const [method, path, body] of [
    ['DELETE', topic],
    ['POST', `${topic}/partitions`, { partition_count: 2 }],
    ['POST', `${topic}/messages`, { value: { encoding: 'utf8', data: 'x' } }],
    ['PATCH', `${topic}/configs`, { configs: [{ name: 'cleanup.policy', value: 'delete' }] }],
  ]) {
    t.match((await admin.expect(403, method, path, body)).body.error_msg, PROTECTION, `${method} ${path}`)
  }
  await admin.expect(200, 'GET', `${topic}/messages/0/0`)
})

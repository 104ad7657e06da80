// What old API versions need in a cluster or over time. test/conformance compares their responses with Kafka 3.9's.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { type Client, SimulatedBroker } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { createTopicsRequest, topicOf } from '../../controller/harness.ts'

const { NONE, UNKNOWN_TOPIC_OR_PARTITION, COORDINATOR_NOT_AVAILABLE } = ErrorCode

function commitOf(groupId: string, committedOffset: bigint, commitTimestamp = -1n) {
  const partitions = [{ partitionIndex: 0, committedOffset, commitTimestamp, committedMetadata: '' }]
  return { groupId, topics: [{ name: 't', partitions }] }
}

const commit = async (client: Client, version: number, ...args: Parameters<typeof commitOf>) =>
  (await client.request('OffsetCommit', version, commitOf(...args))).topics[0]!.partitions[0]!.errorCode

async function committed(client: Client, version: number, groupId: string) {
  const { topics } = await client.request('OffsetFetch', version, {
    groupId,
    topics: [{ name: 't', partitionIndexes: [0] }],
  })
  const { errorCode, committedOffset } = topics[0]!.partitions[0]!
  return [errorCode, committedOffset]
}

t.test('every broker commits and fetches offsets in version 0, without a FindCoordinator before', async (t) => {
  const cluster = await SimulatedCluster.start(2, { 'offsets.topic.replication.factor': '1' })
  const [one, two] = [await cluster.connect(1), await cluster.connect(2)]
  await two.createTopic('t')
  t.strictSame(await committed(two, 0, 'a'), [UNKNOWN_TOPIC_OR_PARTITION, -1n])
  // These two groups have different coordinators.
  for (const group of ['a', 'b']) {
    t.equal(await commit(one, 0, group, 5n), NONE)
    t.strictSame(await committed(two, 0, group), [NONE, 5n])
  }
  const remote = (await one.request('FindCoordinator', 0, { key: 'a' })).nodeId === 2 ? 'a' : 'b'
  t.strictSame(await committed(two, 7, remote), [NONE, 5n], 'a newer client goes on from there')

  await cluster.stop(2)
  t.equal(await commit(one, 0, remote, 6n), COORDINATOR_NOT_AVAILABLE)
  t.strictSame(await committed(one, 0, remote), [COORDINATOR_NOT_AVAILABLE, -1n])
  const leaving = await cluster.connect(1)
  void leaving.send('OffsetCommit', 0, commitOf(remote, 1n))
  await cluster.simulation.run(100)
  leaving.close()
  await cluster.start(2)
  await cluster.simulation.run(5000)
  t.strictSame(await committed(one, 0, remote), [NONE, 5n], 'the commit of a closed connection is not retried')
})

t.test('an offset of version 1 expires by its commit timestamp, and one of version 0 never', async (t) => {
  const retention = { 'offsets.retention.minutes': '2', 'offsets.retention.check.interval.ms': '1000' }
  const world = await SimulatedBroker.start(t, retention)
  const client = await world.connect()
  await client.createTopic('t')
  await commit(client, 0, 'zero', 1n)
  await commit(client, 1, 'now', 2n)
  await commit(client, 1, 'earlier', 3n, BigInt(Math.floor(world.node.host.clock.now()) - 100_000))
  const offsetsAfter = async (ms: number) => {
    await world.simulation.run(ms)
    const offsets = []
    for (const group of ['zero', 'now', 'earlier']) offsets.push((await committed(client, 1, group))[1])
    return offsets
  }
  t.strictSame(await offsetsAfter(5000), [1n, 2n, 3n])
  t.strictSame(await offsetsAfter(85_000), [1n, 2n, -1n])
  t.strictSame(await offsetsAfter(120_000), [1n, -1n, -1n])
  await world.stop()
})

t.test('old requests reach a controller, which serves no old versions', async (t) => {
  const cluster = await SimulatedCluster.start(2, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  })
  const client = await cluster.connect(2)
  const request = createTopicsRequest(topicOf('t'))
  await t.rejects((await cluster.connect(1, 'test', 9093)).request('CreateTopics', 0, request), /closed/)
  const isDone = [{ errorCode: NONE }]
  t.match((await client.request('CreateTopics', 1, { ...request, validateOnly: true })).topics, isDone)
  t.match((await client.request('CreateTopics', 0, request)).topics, isDone)
  t.match((await client.request('DeleteTopics', 0, { topicNames: ['t'], timeoutMs: 1000 })).responses, isDone)

  const acl = { resourceType: 2, resourceName: 't', principal: 'User:a', host: '*', operation: 3, permissionType: 3 }
  t.match((await client.request('CreateAcls', 0, { creations: [acl] })).results, isDone)
  await client.request('CreateAcls', 1, { creations: [{ ...acl, resourcePatternType: 4 }] })
  const any = { ...acl, resourceTypeFilter: 1, resourceNameFilter: null, principalFilter: null, hostFilter: null }
  t.match((await client.request('DeleteAcls', 0, { filters: [any] })).filterResults, [{ matchingAcls: [acl] }])
  const left = await client.request('DescribeAcls', 1, { ...any, patternTypeFilter: 1 })
  t.match(left.resources, [{ patternType: 4 }], 'version 0 deletes no prefixed ACL, which it cannot show')
})

t.test('a quota holds back a client whose version has no throttle time', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect('old')
  const ops = [{ key: 'controller_mutation_rate', value: 1, remove: false }]
  const entries = [{ entity: [{ entityType: 'client-id', entityName: 'old' }], ops }]
  await client.request('AlterClientQuotas', 1, { entries, validateOnly: false })
  await client.request('CreateTopics', 0, createTopicsRequest(topicOf('a', { numPartitions: 20 })))
  const next = client.send('CreateTopics', 0, createTopicsRequest(topicOf('b')))
  await world.simulation.run(5000)
  t.match((await (await world.connect()).request('Metadata', 1, { topics: null })).topics, [{ name: 'a' }])
  t.match((await world.simulation.complete(next))?.topics, [{ errorCode: NONE }])
  await world.stop()
})

t.test('milena.old.api.versions.enable=false closes the connection of an old request', async (t) => {
  const world = await SimulatedBroker.start(t, { 'milena.old.api.versions.enable': 'false' })
  await t.rejects(commit(await world.connect(), 1, 'g', 1n), /closed/)
  await world.simulation.run(100)
  t.match(world.logLines(), /version 1 of OffsetCommit/)
  await world.stop()
})

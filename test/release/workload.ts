// Gives a broker state of every kind that it stores, and checks later that the state is there and can be continued.

import assert from 'node:assert/strict'
import { RESOURCE } from '../../broker/metadata/image.ts'
import { CODECS } from '../../protocol/records/layout.ts'
import { batch, ShareMember } from '../broker/delivery/share/harness.ts'
import { type Served, served } from '../clients/served.ts'
import { retried } from '../harness/until.ts'
import { type Client, offsetOf, type Producer } from './client.ts'

const CONFIGS = [
  [RESOURCE.topic, 'orders', 'retention.ms', '864000000'],
  [RESOURCE.broker, '', 'log.cleaner.backoff.ms', '3600000'],
  [RESOURCE.broker, '1', 'max.connections', '500'],
  [RESOURCE.group, 'workers', 'share.auto.offset.reset', 'earliest'],
  [RESOURCE.clientMetrics, 'producers', 'interval.ms', '60000'],
] as const

const ACCEPT = 1
const RELEASE = 2
const REJECT = 3

/** What the clients of the first broker still know when they meet the next. */
export interface Sessions {
  readonly idempotent: Producer
  readonly openTransaction: Producer
  readonly classicMember: { readonly memberId: string; readonly generationId: number }
  readonly consumerEpoch: number
}

export async function write(client: Client): Promise<Sessions> {
  await client.createTopic('orders', 3)
  for (const [type, resource, name, value] of CONFIGS) await client.setConfig(type, resource, name, value)
  await writeQuotaAndCredential(client)
  await client.findCoordinator(0)
  await client.findCoordinator(1)
  const idempotent = await writeRecords(client)
  const openTransaction = await writeTransactions(client)
  const classicMember = await joinClassicGroup(client)
  const consumerEpoch = await joinConsumerGroup(client)
  await writeShareState(client)
  return { idempotent, openTransaction, classicMember, consumerEpoch }
}

async function writeQuotaAndCredential(client: Client): Promise<void> {
  const entity = [{ entityType: 'user', entityName: 'reader' }]
  const ops = [{ key: 'consumer_byte_rate', value: 1_000_000, remove: false }]
  await client.ask('AlterClientQuotas', 1, { entries: [{ entity, ops }], validateOnly: false })
  const secret = { mechanism: 1, iterations: 4096, salt: Buffer.from('salt'), saltedPassword: Buffer.alloc(32) }
  await client.ask('AlterUserScramCredentials', 0, { deletions: [], upsertions: [{ name: 'reader', ...secret }] })
}

async function writeRecords(client: Client): Promise<Producer> {
  // Three segments, and a log start offset within the second.
  await client.createTopic('segments', 1, { 'segment.bytes': '1048576' })
  for (let index = 0; index < 25; index++) await client.produce('segments', [`${index}`.padEnd(100_000, '.')])
  const topics = [{ name: 'segments', partitions: [{ partitionIndex: 0, offset: 12n }] }]
  await client.ask('DeleteRecords', 2, { topics, timeoutMs: 60_000 })

  await client.createTopic('deleted')
  await client.produce('deleted', ['gone'])
  await client.ask('DeleteTopics', 5, { topicNames: ['deleted'], timeoutMs: 60_000 })

  await client.createTopic('compacted', 1, { 'cleanup.policy': 'compact' })
  for (const value of ['old', 'new']) await client.produce('compacted', [value])

  for (const compression of CODECS) await client.produce('orders', [compression, compression], { compression })
  const idempotent = await client.initProducer(null)
  await client.produce('orders', ['once'], { ...idempotent, baseSequence: 0, index: 1 })
  return idempotent
}

async function writeTransactions(client: Client): Promise<Producer> {
  await client.createTopic('payments')
  const begin = async (id: string) => {
    const producer = await client.initProducer(id)
    await client.produce('payments', [id], { ...producer, baseSequence: 0 })
    return producer
  }
  await client.endTransaction(await begin('aborted'), false)
  const committed = await begin('committed')
  const offsets = { transactionalId: 'committed', groupId: 'transactional', topics: [offsetOf('orders', 5)] }
  await client.ask('TxnOffsetCommit', 5, { ...committed, ...offsets })
  await client.endTransaction(committed, true)
  return begin('open')
}

async function joinClassicGroup(client: Client): Promise<Sessions['classicMember']> {
  const group = { groupId: 'classic', protocolType: 'consumer' }
  const timeouts = { sessionTimeoutMs: 900_000, rebalanceTimeoutMs: 60_000 }
  // ConsumerProtocolSubscription v0: the topic `orders`, and no user data.
  const metadata = Buffer.concat([Buffer.from('0000000000010006', 'hex'), Buffer.from('orders'), Buffer.alloc(4, 255)])
  const protocols = [{ name: 'range', metadata }]
  const { memberId, generationId } = await client.ask('JoinGroup', 3, {
    ...group,
    ...timeouts,
    memberId: '',
    protocols,
  })
  const assignments = [{ memberId, assignment: Buffer.alloc(0) }]
  await client.ask('SyncGroup', 2, { groupId: 'classic', memberId, generationId, assignments })
  await client.commit('classic', 'orders', 3, memberId, generationId)
  return { memberId, generationId }
}

async function joinConsumerGroup(client: Client): Promise<number> {
  const { memberEpoch } = await client.ask('ConsumerGroupHeartbeat', 1, {
    ...{ groupId: 'consumers', memberId: 'member', memberEpoch: 0, instanceId: null, rackId: null },
    ...{ subscribedTopicNames: ['orders'], subscribedTopicRegex: null, serverAssignor: null },
    ...{ rebalanceTimeoutMs: 900_000, topicPartitions: [] },
  })
  await client.commit('consumers', 'orders', 4, 'member', memberEpoch)
  return memberEpoch
}

/** Of five jobs, 1 and 4 are left to do. */
async function writeShareState(client: Client): Promise<void> {
  await client.createTopic('jobs')
  await client.produce('jobs', ['0', '1', '2', '3', '4'])
  const { member, records } = await acquireJobs(client, 'first')
  assert.equal(records.length, 5)
  // Two requests: each stores the start offset as it was before that request.
  for (const outcomes of [batch(0, 0, ACCEPT), batch(1, 4, RELEASE, ACCEPT, REJECT, RELEASE)]) {
    assert.equal(await member.acknowledge(records[0]!.topicId, 0, [outcomes]), 0)
  }
  await member.leave()
}

function acquireJobs(client: Client, memberId: string) {
  const member = new ShareMember(client, 'workers', memberId)
  return retried(async () => {
    await member.heartbeat(['jobs'])
    assert.notDeepEqual(member.assigned, [])
    const { records } = await member.fetch()
    assert.notDeepEqual(records, [])
    return { member, records }
  })
}

/** Waits for the coordinators to load. */
export function read(client: Client): Promise<Served> {
  return retried(() => served(client))
}

function valuesOf({ topics }: Served, topic: string, index = 0): unknown[] | undefined {
  return topics.find(({ name }) => name === topic)?.partitions[index]?.read_committed.map((record) => record[3])
}

/** The state that `write` leaves, spelt out: two brokers that had both lost it would otherwise agree. */
export function assertWritten(state: Served): void {
  const ranges = state.topics.map(({ name, partitions }) => [
    name,
    ...partitions.map((one) => `${one.beginningOffset}-${one.endOffset}: ${one.read_uncommitted.length}`),
  ])
  assert.deepEqual(ranges, [
    ['compacted', '0-2: 2'],
    ['jobs', '0-5: 5'],
    ['orders', '0-10: 10', '0-1: 1', '0-0: 0'],
    ['payments', '0-5: 3'],
    ['segments', '12-25: 13'],
  ])
  assert.deepEqual(
    valuesOf(state, 'orders'),
    CODECS.flatMap((codec) => [codec, codec]),
  )
  assert.deepEqual(valuesOf(state, 'payments'), ['committed'])
  assert.deepEqual(state.groups, {
    classic: 'classic',
    consumers: 'consumer',
    transactional: 'classic',
    workers: 'share',
  })
  assert.deepEqual(state.offsets, {
    classic: { 'orders-0': 3 },
    consumers: { 'orders-0': 4 },
    transactional: { 'orders-0': 5 },
  })
  assert.deepEqual(state.shareOffsets, { workers: { 'jobs-0': 1 } })
  assert.deepEqual(state.transactions, { aborted: 'CompleteAbort', committed: 'CompleteCommit', open: 'Ongoing' })
  assert.deepEqual([state.quotas.length, state.scram.length], [1, 1])
}

/** Checks what `read` cannot see, by going on where `write` ended. */
export async function resume(client: Client, sessions: Sessions): Promise<void> {
  const { idempotent, openTransaction, classicMember, consumerEpoch } = sessions
  for (const [type, resource, name, value] of CONFIGS) assert.equal(await client.config(type, resource, name), value)

  assert.equal(await client.produce('orders', ['once'], { ...idempotent, baseSequence: 0, index: 1 }), 0)
  assert.equal(await client.produce('orders', ['next'], { ...idempotent, baseSequence: 1, index: 1 }), 1)
  assert.ok((await client.initProducer(null)).producerId > openTransaction.producerId, 'no producer id is reused')
  await client.endTransaction(openTransaction, true)

  await client.commit('classic', 'orders', 6, classicMember.memberId, classicMember.generationId)
  await client.commit('consumers', 'orders', 7, 'member', consumerEpoch)
  const { records } = await acquireJobs(client, 'second')
  assert.deepEqual(
    records.map(({ value, deliveryCount }) => [value, deliveryCount]),
    [
      ['1', 2],
      ['4', 2],
    ],
  )

  const state = await read(client)
  assert.deepEqual(valuesOf(state, 'orders', 1), ['once', 'next'])
  assert.deepEqual(valuesOf(state, 'payments'), ['committed', 'open'])
}

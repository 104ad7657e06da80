// What a Kafka client without a login can learn of the catalog, on nodes that share no secret.

import t from 'tap'
import { ReadCatalog, WriteCatalog } from '../../../broker/coordinator/catalog/calls.ts'
import { ANY_REVISION, catalogKind, put } from '../../../broker/coordinator/catalog/entries.ts'
import { produceToLeader } from '../../../broker/data/produce/produce-to-leader.ts'
import { BrokerProofs } from '../../../broker/metadata/broker-proof.ts'
import { FEATURES } from '../../../broker/metadata/features.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { requestOf } from '../../../broker/network/peers/private-calls.ts'
import { REPAIRING_REPLICA, readReplica } from '../../../broker/replication/repair/read-replica.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC, SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import { ARCHIVING } from '../../../protocol/share-record-state.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'
import { setConfig } from './secured.ts'

const SECRETS = catalogKind<string>('test-secret')
const SECRET = 'the-secret-of-an-access-key'
const IDS = [1, 2, 3]
const KAFKA_ID = 9

async function start() {
  const nodes = await Nodes.start(3, {})
  const { simulation } = nodes
  const write = (id = 1) =>
    simulation.complete(nodes.services(id).catalog.write([put(SECRETS, 'admin', SECRET, ANY_REVISION)]))
  await write()
  const image = () => nodes.services(1).metadata.image
  const partition = () => image().topics.partition(CATALOG_TOPIC, 0)!
  const topicId = image().topics.byName(CATALOG_TOPIC)!.id
  const { leader } = partition()
  const follower = IDS.find((id) => id !== leader && id !== 1)!

  async function fetches(id: number, replicaId: number, brokerProof: string | null = null, version = 13) {
    const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }]
    const replica = version < 15 ? { replicaId } : { replicaState: { replicaId, replicaEpoch: -1n } }
    const topics = [{ ...(version < 13 ? { topic: CATALOG_TOPIC } : { topicId }), partitions }]
    const request = { ...replica, ...(version >= 12 && { brokerProof }), maxWaitMs: 0, minBytes: 0, topics }
    const { responses } = await (await nodes.connect(id)).request('Fetch', version, {
      ...request,
      forgottenTopicsData: [],
    })
    return Buffer.from(responses[0]!.partitions[0]!.records ?? []).includes(SECRET)
  }

  /** The ways in which the catalog's leader lets the holder of this proof use the catalog. */
  async function opens(brokerProof: string | null): Promise<string[]> {
    const id = partition().leader
    const client = await nodes.connect(id)
    const calls = async (call, body) =>
      (await client.request('MilenaCall', 0, { ...requestOf(call, body), brokerProof })).errorCode === ErrorCode.NONE
    const topicData = [{ name: CATALOG_TOPIC, partitionData: [{ index: 0, records: null }] }]
    const produced = await client.request('Produce', 9, {
      transactionalId: brokerProof,
      acks: 1,
      timeoutMs: 1,
      topicData,
    })
    const ways = {
      fetch: await fetches(id, REPAIRING_REPLICA, brokerProof),
      read: await calls(ReadCatalog, { topicId, offset: 0n, maxWaitMs: 0 }),
      write: await calls(WriteCatalog, { writeId: 'w', timeoutMs: 1000, conditions: [], batch: null }),
      produce: produced.responses[0]!.partitionResponses[0]!.errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    }
    return Object.keys(ways).filter((way) => ways[way])
  }

  return { nodes, simulation, write, image, partition, topicId, leader, follower, fetches, opens }
}

const ALL_WAYS = ['fetch', 'read', 'write', 'produce']

t.test('no version of Fetch returns the catalog to a client, whichever replica it claims to be', async (t) => {
  const { nodes, partition, fetches } = await start()
  t.strictSame(partition().isr.toSorted(), IDS)
  const leaks: string[] = []
  for (const id of IDS) {
    t.not(nodes.filesWith(id, SECRET).length, 0)
    for (let version = 0; version <= apis.Fetch.maxVersion; version++) {
      for (const replicaId of [-1, -2, REPAIRING_REPLICA, ...IDS, 7]) {
        if (await fetches(id, replicaId, null, version)) leaks.push(`v${version} at ${id} as ${replicaId}`)
      }
    }
  }
  t.strictSame(leaks, [])
})

t.test('a proof holds only between the two processes that it was made for', async (t) => {
  const { nodes, simulation, write, image, partition, leader, follower, opens } = await start()
  const proofOf = (from: number, to: number) => nodes.services(from).router.proofs.proofFor(to)!
  const third = IDS.find((id) => id !== leader && id !== follower)!
  const valid = proofOf(follower, leader)
  t.strictSame(await opens(valid), ALL_WAYS)
  t.strictSame(await opens(null), [])
  const inMetadata = `__milena_broker:${follower}:${image().brokers.get(follower)!.incarnationId}`
  t.strictSame(await opens(inMetadata), [], 'what the metadata log shows')
  t.strictSame(await opens(proofOf(follower, third)), [], 'the proof for another broker')
  const stranger = new BrokerProofs(simulation.node('client').host.random, follower, nodes.services(1).metadata)
  t.strictSame(await opens(stranger.proofFor(leader)), [], 'a key that is not registered')

  const atOldAddress = proofOf(1, follower)
  await nodes.start(follower, {})
  await simulation.runUntil(() => partition().isr.length === 3)
  t.strictSame(await opens(valid), [], 'the proof of an ended process')
  t.notOk(nodes.services(follower).router.proofs.accepts(atOldAddress), 'the proof for an ended process')
  t.ok(await write(follower))
  t.notMatch(nodes.log(follower), /AUTHORIZATION/)
})

t.test('a repair reads the catalog from another replica', async (t) => {
  const { nodes, simulation, topicId, leader, follower } = await start()
  const { router } = nodes.services(follower)
  const range = { topicId, index: 0, fromOffset: 0, toOffset: 1 }
  const read = readReplica(router.newClient(leader, 'repair')!, router.proofs.proofFor(leader), range)
  t.ok(Buffer.concat(await simulation.complete(Array.fromAsync(read))).includes(SECRET))
})

t.test('a third node passes on calls and writes to a reserved topic with its own proof', async (t) => {
  const { nodes, simulation, write, leader, follower } = await start()
  const services = nodes.services(follower)
  Object.defineProperty(services.router.relay, 'lostPeerIds', { get: () => [leader], set() {} })
  t.ok(await write(follower))
  const produced = produceToLeader(services, CATALOG_TOPIC, 0, new Uint8Array(1))
  t.equal(await simulation.complete(produced), ErrorCode.INVALID_RECORD, 'authorized, and refused for its bytes')
})

t.test('a broker of release 0.8 is believed, and only until it is upgraded', async (t) => {
  const nodes = await Nodes.start(2, {})
  const { simulation } = nodes
  await nodes.start(3, {})
  await nodes.registerAsOld([3])
  const { router, metadata } = nodes.services(1)
  const unsigned = (id: number) => `__milena_broker:${id}:${metadata.image.brokers.get(id)!.incarnationId}`
  t.equal(router.proofs.proofFor(3), unsigned(1))
  t.ok(router.proofs.accepts(unsigned(3)))
  for (const id of IDS) {
    t.ok(await simulation.complete(nodes.services(id).catalog.write([put(SECRETS, 'a', SECRET, ANY_REVISION)])))
  }
  await nodes.start(3, {})
  t.strictSame(
    IDS.filter((id) => router.proofs.accepts(unsigned(id))),
    [],
  )
})

t.test('nobody can fetch the catalog in the name of a broker of release 0.8 that is gone', async (t) => {
  const { nodes, simulation, image, leader, fetches } = await start()
  await nodes.start(4, {})
  await nodes.registerAsOld([4])
  t.ok(await fetches(leader, REPAIRING_REPLICA), 'while it runs')
  await nodes.stop(4)
  await simulation.run(1000)
  t.ok(image().brokers.get(4)?.fenced)
  t.notOk(await fetches(leader, REPAIRING_REPLICA))
})

t.test('a client cannot move the catalog to a Kafka broker, or fetch in its name', async (t) => {
  const { nodes, leader, partition, fetches } = await start()
  const { clusterId } = nodes.services(1)
  const features = FEATURES.map(({ name, min, max }) => ({ name, minSupportedVersion: min, maxSupportedVersion: max }))
  const [incarnationId, directoryId] = ['Id0000000000000000001A', 'Id0000000000000000002A']
  const kafka = { brokerId: KAFKA_ID, clusterId, incarnationId, features, listeners: [], rack: null }
  await (await nodes.connect(1, 'kafka', 9093)).request('BrokerRegistration', 4, { ...kafka, logDirs: [directoryId] })
  await nodes.simulation.runUntil(() => nodes.services(leader).metadata.image.brokers.has(KAFKA_ID))
  const topics = [{ name: CATALOG_TOPIC, partitions: [{ partitionIndex: 0, replicas: [1, 2, KAFKA_ID] }] }]
  const { responses } = await (await nodes.connect(1)).request('AlterPartitionReassignments', 0, {
    timeoutMs: 5000,
    topics,
  })
  t.match(responses[0]!.partitions[0], {
    errorCode: ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    errorMessage: /holds secrets/,
  })
  t.strictSame(partition().replicas.toSorted(), IDS)
  t.notOk(await fetches(leader, KAFKA_ID))

  // Kafka's controllers would have accepted the reassignment.
  const seen = nodes.services(leader).metadata.image.topics.partition(CATALOG_TOPIC, 0)!
  Object.assign(seen, { replicas: [...IDS, KAFKA_ID], addingReplicas: [KAFKA_ID] })
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }]
  const request = { replicaId: KAFKA_ID, maxWaitMs: 0, minBytes: 0, topics: [{ topic: CATALOG_TOPIC, partitions }] }
  const client = await nodes.connect(leader)
  const isDenied = async () =>
    (await client.request('Fetch', 4, request)).responses[0]!.partitions[0]!.errorCode ===
    ErrorCode.TOPIC_AUTHORIZATION_FAILED
  t.ok(await isDenied(), 'a replica that is being added')
  Object.assign(seen, { addingReplicas: [] })
  t.notOk(await isDenied(), 'a replica that an earlier release has let in')
})

t.test('a view cannot have the catalog as its source', async (t) => {
  const { nodes } = await start()
  const view = createReplicated(await nodes.connect(1), 'copy', [1], { 'milena.view.source': CATALOG_TOPIC })
  await t.rejects(view, /cannot be internal topics/)
})

t.test('share state that a client has written makes no dead letters of the catalog', async (t) => {
  const { nodes, simulation, image, topicId, leader } = await start()
  const client = await nodes.connect(leader)
  await createReplicated(client, 'dlq.copy', [leader], { 'errors.deadletterqueue.group.enable': 'true' })
  await setConfig(client, RESOURCE.group, 'g', 'errors.deadletterqueue.topic.name', 'dlq.copy')
  await setConfig(client, RESOURCE.group, 'g', 'errors.deadletterqueue.copy.record.enable', 'true')
  await simulation.complete(nodes.services(1).coordinators.createTopic(SHARE_TOPIC))
  await simulation.run(2000)
  const coordinator = await nodes.connect(image().topics.partition(SHARE_TOPIC, 0)!.leader)
  const lastOffset = BigInt(nodes.services(leader).replicas.partition(CATALOG_TOPIC, 0)!.highWatermark - 1)
  const stateBatches = [{ firstOffset: 0n, lastOffset, deliveryState: ARCHIVING, deliveryCount: 1 }]
  const state = { partition: 0, stateEpoch: 1, leaderEpoch: 0, startOffset: 0n, stateBatches }
  const request = { groupId: 'g', topics: [{ topicId, partitions: [state] }] }
  await coordinator.request('InitializeShareGroupState', 0, request)
  const { results } = await coordinator.request('WriteShareGroupState', 0, request)
  t.equal(results[0]!.partitions[0]!.errorCode, ErrorCode.NONE)
  await simulation.run(30_000)
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }]
  const fetch = { replicaId: -1, maxWaitMs: 0, minBytes: 0, topics: [{ topic: 'dlq.copy', partitions }] }
  const [fetched] = (await client.request('Fetch', 4, fetch)).responses[0]!.partitions
  t.strictSame([fetched!.errorCode, Buffer.from(fetched!.records!).includes(SECRET)], [ErrorCode.NONE, false])
})

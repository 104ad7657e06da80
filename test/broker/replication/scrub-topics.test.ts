// The scrub in encrypted, internal and large logs, and its metrics.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import { batchOf, SimulatedBroker } from '../../harness/broker.ts'
import { LATE_SCRUB, withConstants } from '../../harness/constants.ts'
import { createReplicated, Nodes, WITH_KEY } from '../../harness/nodes.ts'
import { storedSegments } from '../../sim/cluster/stored-logs.ts'
import { get, HTTP_PORT } from '../metrics/endpoints/scraper.ts'

const SCRUB = { 'milena.scrub.period.ms': '2000' }
const OFFSETS = '__consumer_offsets'

const logOf = (nodes: Nodes, id: number, topic: string) => nodes.services(id).replicas.directories[0]!.log(topic, 0)!
const pathsOf = (nodes: Nodes, id: number, topic: string) =>
  storedSegments(nodes.node(id).disk, { topic, partition: 0 }).map(({ path }) => path)
const storedAt = (nodes: Nodes, id: number, topic: string) =>
  Buffer.concat(pathsOf(nodes, id, topic).map((path) => nodes.node(id).disk.bytes(path)))

await t.test('an encrypted log is repaired with the batches as they are stored', async (t) => {
  const nodes = await Nodes.start(2, { ...WITH_KEY, ...SCRUB, 'offsets.topic.replication.factor': '2' })
  const client = await nodes.connect(2)
  await createReplicated(client, 't', [2, 1], { 'milena.encryption.enable': 'true' })
  await nodes.simulation.run(1000)
  for (const value of ['plum one', 'plum two', 'plum three']) {
    t.equal((await client.produce('t', batchOf([value]))).errorCode, ErrorCode.NONE)
    logOf(nodes, 2, 't').roll()
  }
  const [sound, paths] = [storedAt(nodes, 2, 't'), pathsOf(nodes, 2, 't')]
  nodes.node(2).disk.flipBit(paths[0]!, RECORDS + 30, 0)
  nodes.node(2).disk.unlink(paths[1]!)
  await nodes.simulation.run(4000)
  t.ok(storedAt(nodes, 2, 't').equals(sound))
  t.strictSame(nodes.filesWith(2, 'plum '), [])
})

await t.test('a coordinator waits for its missing segment instead of forgetting the offsets in it', async (t) => {
  using _ = withConstants({ ...LATE_SCRUB, repairBytesPerSecond: 1024 })
  const nodes = await Nodes.start(2, {})
  const client = await nodes.connect(1)
  await createReplicated(client, 't', [1])
  await createReplicated(client, OFFSETS, [2, 1], { 'cleanup.policy': 'compact' })
  await nodes.simulation.run(1000)
  const groups = ['a', 'b', 'c']
  const committer = await nodes.connect(2)
  for (const groupId of groups) {
    const partitions = [{ partitionIndex: 0, committedOffset: 7n, committedMetadata: 'x'.repeat(2000) }]
    const member = { groupId, generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
    await committer.request('OffsetCommit', 8, { ...member, topics: [{ name: 't', partitions }] })
    logOf(nodes, 2, OFFSETS).roll()
  }
  const [, path] = pathsOf(nodes, 2, OFFSETS)
  await nodes.stop(2)
  nodes.node(2).disk.unlink(path!)
  await nodes.start(2, {})
  await nodes.simulation.run(1000)
  const topicPartitions = [{ topic: OFFSETS, partitions: [0] }]
  await client.request('ElectLeaders', 2, { electionType: 0, topicPartitions, timeoutMs: 10_000 })
  const reader = await nodes.connect(2)
  const seen = new Set<string>()
  for (let round = 0; round < 60; round++) {
    await nodes.simulation.run(300)
    const request = { groups: [{ groupId: 'b', topics: [{ name: 't', partitionIndexes: [0] }] }], requireStable: false }
    const [group] = (await reader.request('OffsetFetch', 8, request)).groups
    const isLoading = group!.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    seen.add(isLoading ? 'loading' : String(group!.topics[0]?.partitions[0]?.committedOffset))
  }
  t.strictSame([...seen], ['loading', '7'])
})

await t.test('missing segments come back in segments of the configured size', async (t) => {
  const nodes = await Nodes.start(2, SCRUB)
  const client = await nodes.connect(2)
  await createReplicated(client, 't', [2, 1], { 'segment.bytes': String(1 << 20) })
  await nodes.simulation.run(100)
  for (let count = 0; count < 6; count++) await client.produce('t', batchOf([String(count).repeat(600_000)]))
  const [sound, paths] = [storedAt(nodes, 2, 't'), pathsOf(nodes, 2, 't')]
  await nodes.stop(2)
  for (const path of paths.slice(0, 4)) nodes.node(2).disk.unlink(path)
  await nodes.start(2, SCRUB)
  await nodes.simulation.run(4000)
  t.ok(storedAt(nodes, 2, 't').equals(sound))
  t.strictSame(pathsOf(nodes, 2, 't'), [paths[0], paths[2], paths[4], paths[5]])
})

await t.test('a single node reports what it cannot repair, and changes nothing', async (t) => {
  const world = await SimulatedBroker.start(t, { ...SCRUB, 'milena.http.listeners': `http://127.0.0.1:${HTTP_PORT}` })
  const client = await world.connect()
  await client.createTopic('t')
  for (const value of ['a', 'b', 'c']) await client.produce('t', batchOf([value]))
  const { disk, logger } = world.node
  const { path } = storedSegments(disk, { topic: 't', partition: 0 })[0]!
  disk.flipBit(path, RECORDS, 0)
  const damaged = disk.bytes(path)
  await world.simulation.run(5000)
  t.strictSame(disk.bytes(path), damaged)
  t.ok(logger.lines().filter((line) => /ERROR.*a segment is damaged.*firstOffset=0 lastOffset=0/.test(line)).length > 1)
  const metrics = await get(world, '/metrics')
  const value = (name: string) => Number(new RegExp(`^milena_${name} (\\S+)$`, 'm').exec(metrics)?.[1])
  const names = ['log_damage_found_total', 'log_damage_outstanding', 'log_damage_repaired_total', 'scrub_behind']
  t.strictSame(names.map(value), [1, 1, 0, 0])
  t.equal(value('scrub_bytes_total'), damaged.length * value('scrub_passes_total'))
})

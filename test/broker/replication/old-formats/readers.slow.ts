// Consumers, coordinators and the bucket read logs of the old message formats.

import t, { type Test } from 'tap'
import { readRecords } from '../../../../protocol/records/record.ts'
import { segmentFileName } from '../../../../storage/file-names.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { ShareMember } from '../../delivery/share/harness.ts'
import { BACKUP, RESTORE, restored } from '../../tiering/backup-steps.ts'
import { EAGER } from '../../tiering/harness.ts'
import { stop } from '../compacted.ts'
import { Replicated } from '../replicated.ts'
import {
  ALL,
  END,
  type Entry,
  FORMATS,
  IDLE_CLEANER,
  listOffset,
  movedIn,
  range,
  SPARSE,
  START_MS,
  shown,
  tieredMovedIn,
  writeDirectory,
} from './harness.ts'

async function coordinatorOf(cluster: Replicated) {
  const client = await cluster.connect(1)
  const find = () => client.request('FindCoordinator', 4, { keyType: 0, coordinatorKeys: ['g'] })
  await find()
  await cluster.simulation.run(500)
  return await cluster.connect((await find()).coordinators[0]!.nodeId)
}

/** A commit of `t-0` in version 0 of key and value. The committed offset is the record's own. */
function commitOf(offset: number, group: string): Entry {
  const text = (value: string) => Buffer.concat([Buffer.from([0, value.length]), Buffer.from(value)])
  const value = Buffer.alloc(20)
  value.writeBigInt64BE(BigInt(offset), 2)
  value.writeBigInt64BE(BigInt(START_MS), 12)
  return { offset, key: Buffer.concat([Buffer.alloc(2), text(group), text('t'), Buffer.alloc(4)]), value }
}

for (const format of FORMATS) {
  const whole = { format, entries: ALL }
  const sparse = { format, entries: SPARSE, cleanedOffset: 24 }
  const test = (name: string, run: (t: Test) => Promise<void>) => t.test(`${format.name}: ${name}`, run)

  await test('ListOffsets finds messages by their time', async (t) => {
    const cluster = await movedIn(sparse, { configs: IDLE_CLEANER })
    const found = []
    for (const timestamp of [0, START_MS + 4, START_MS + 11, START_MS + 31, START_MS + END, -3]) {
      found.push(await listOffset(cluster, timestamp))
    }
    t.strictSame(found, format.magic === 0 ? [-1, -1, -1, -1, -1, -1] : [2, 5, 16, 31, -1, 35])
  })

  await test('a share group gets each message of a compacted log once', async (t) => {
    const properties = { 'share.coordinator.state.topic.num.partitions': '1' }
    const cluster = await movedIn(sparse, { configs: IDLE_CLEANER, properties })
    const configs = [{ name: 'share.auto.offset.reset', value: 'earliest', configOperation: 0 }]
    const resources = [{ resourceType: 32, resourceName: 'g', configs }]
    await (await cluster.connect(1)).request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
    const joining = new ShareMember(await coordinatorOf(cluster), 'g', 'a')
    for (let count = 0; count < 20 && joining.assigned.length === 0; count++) {
      await cluster.runUntilSettled(joining.heartbeat(['t']))
      await cluster.simulation.run(500)
    }
    const member = new ShareMember(await cluster.connect(2), 'g', 'a')
    member.assigned = joining.assigned
    const delivered = []
    for (let count = 0; count < 20; count++) {
      const fetching = member.fetch({ maxRecords: 2, shareAcquireMode: count % 2, maxWaitMs: 100 })
      delivered.push(...(await cluster.runUntilSettled(fetching)).records)
    }
    t.equal(shown(delivered), shown(SPARSE))
  })

  await test('committed offsets are loaded from __consumer_offsets, also after its compaction', async (t) => {
    const properties = { 'offsets.topic.num.partitions': '1', 'offsets.topic.replication.factor': '3' }
    const cluster = await Replicated.with([1], {}, { ...properties, 'log.cleaner.backoff.ms': '100' })
    const commit = { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: '' }] }]
    await (await coordinatorOf(cluster)).request('OffsetCommit', 8, { ...commit, topics })
    for (const id of [3, 2, 1]) await stop(cluster, id)
    const entries = range(0, END).map((offset) => commitOf(offset, offset === 16 ? 'early' : 'g'))
    for (const id of [1, 2, 3])
      writeDirectory(new StoppedDisk(cluster.node(id)), '__consumer_offsets', { format, entries })
    for (const round of ['at first', 'after compaction']) {
      await cluster.startAll()
      await cluster.simulation.run(3000)
      const groups = ['early', 'g'].map((groupId) => ({ groupId, topics: null }))
      const response = await (await coordinatorOf(cluster)).request('OffsetFetch', 8, { groups, requireStable: false })
      t.strictSame(
        response.groups.map(({ topics }) => topics[0]?.partitions[0]?.committedOffset),
        [16n, 35n],
        round,
      )
      for (const id of [3, 2, 1]) await stop(cluster, id)
    }
    t.ok(
      readRecords(cluster.node(1).disk.bytes(`/data/__consumer_offsets-0/${segmentFileName(0, '.log')}`)).length < 12,
    )
  })

  // The bucket

  const VALUES = ALL.map(({ value }) => value)

  await test('a log is tiered, and read from the bucket', async (t) => {
    const cluster = await tieredMovedIn({ ...whole, logStartOffset: 4 }, {})
    t.equal(await cluster.configure({ ...EAGER, 'remote.storage.enable': 'true' }), null)
    await cluster.evicted()
    t.strictSame([await cluster.consume(4), await cluster.consume(16)], [VALUES.slice(4), VALUES.slice(16)])
    t.strictSame(
      [await cluster.listOffset(-2), await cluster.listOffset(START_MS + 16)],
      [4, format.magic === 0 ? -1 : 16],
    )
    await cluster.tier(1)
    t.strictSame(await cluster.consume(4), cluster.written.slice(4))
  })

  await test('a log is restored from its backup', async (t) => {
    const lost = await tieredMovedIn({ ...whole, logStartOffset: 4 }, BACKUP)
    await lost.run(3000)
    await lost.nodes.stop(1)
    const cluster = await restored(lost, RESTORE)
    await cluster.produce(1)
    await cluster.run(5000)
    t.strictSame(await cluster.consume(4), cluster.written.slice(4))
  })
}

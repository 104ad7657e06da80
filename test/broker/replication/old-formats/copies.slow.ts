// Logs in the old message formats are opened, copied, moved, deleted and compacted in a cluster.

import t, { type Test } from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { move } from '../../../harness/log-dirs.ts'
import { compact, stop } from '../compacted.ts'
import {
  ALL,
  allServe,
  CLEANING,
  deleteRecords,
  END,
  FORMATS,
  IDLE_CLEANER,
  inSync,
  listOffset,
  movedIn,
  prepared,
  putNew,
  reassignToNew,
  restart,
  SCRUBBED,
  SLOW,
  SPARSE,
  START_MS,
  served,
  shown,
  withNew,
} from './harness.ts'

for (const format of FORMATS) {
  const whole = { format, entries: ALL }
  const sparse = { format, entries: SPARSE, cleanedOffset: 24 }
  const test = (name: string, run: (t: Test) => Promise<void>) => t.test(`${format.name}: ${name}`, run)

  // Starts

  for (const [name, changes] of Object.entries({
    'a clean stop': {},
    'a crash': { hasCrashed: true, highWatermark: 15 },
    'the loss of its indexes and epochs': { epochs: null },
  })) {
    await test(`a log is whole after ${name}, and after further stops and crashes`, async (t) => {
      const cluster = await movedIn({ ...whole, ...changes }, { properties: SCRUBBED })
      await restart(cluster, 'crash')
      await allServe(t, cluster, shown(ALL))
      await putNew(cluster)
      await restart(cluster, 'stop')
      await restart(cluster, 'crash')
      await allServe(t, cluster, withNew(ALL))
    })
  }

  // Copies

  await test('a new replica copies the log, and leads', async (t) => {
    const cluster = await movedIn(whole, { properties: SLOW })
    await reassignToNew(cluster)
    await putNew(cluster)
    await allServe(t, cluster, withNew(ALL))
  })

  await test('a new replica copies a compacted log, and keeps it in a crash', async (t) => {
    const cluster = await movedIn(sparse, { configs: IDLE_CLEANER, properties: { ...SLOW, ...SCRUBBED } })
    await stop(cluster, 3)
    cluster.wipe(3)
    await inSync(cluster)
    await restart(cluster, 'crash', [3])
    await allServe(t, cluster, shown(SPARSE))
    await reassignToNew(cluster)
    await allServe(t, cluster, shown(SPARSE))
  })

  for (const policy of ['compact', 'delete']) {
    await test(`a new replica with the policy ${policy} does not take the gaps of compaction for damage`, async (t) => {
      const configs = { ...IDLE_CLEANER, 'cleanup.policy': policy, 'segment.ms': '1' }
      const cluster = await movedIn(sparse, { configs, properties: { ...SLOW, ...SCRUBBED } })
      await reassignToNew(cluster)
      await cluster.simulation.run(3000)
      await allServe(t, cluster, shown(SPARSE))
    })
  }

  await test('a follower that is behind a compaction drops the keys that its leader has removed', async (t) => {
    const follower = { entries: ALL.slice(0, 6), cleanedOffset: 0 }
    const cluster = await movedIn(sparse, { configs: IDLE_CLEANER, follower })
    await allServe(t, cluster, shown(SPARSE))
  })

  await test('a follower that is behind catches up', async (t) => {
    const cluster = await movedIn(whole, { follower: { entries: ALL.slice(0, 15) } })
    await putNew(cluster)
    await allServe(t, cluster, withNew(ALL))
  })

  await test('a follower that is ahead drops what was not committed', async (t) => {
    const leader = { format, entries: ALL.slice(0, 18) }
    const cluster = await prepared(leader, { follower: { entries: ALL.slice(0, 27), highWatermark: 15 } })
    await cluster.startAll([2])
    await cluster.until(({ leaderId }) => leaderId === 2)
    await cluster.simulation.run(500)
    await putNew(cluster)
    await inSync(cluster)
    await allServe(t, cluster, withNew(ALL.slice(0, 18)))
  })

  await test('an elected replica that has lost its end in a crash gets it from the other', async (t) => {
    const leader = { format, entries: ALL.slice(0, 15), hasCrashed: true }
    const cluster = await movedIn(leader, { follower: { entries: ALL, epochs: null, hasCrashed: false } })
    await allServe(t, cluster, shown(ALL))
  })

  await test('the first record of a deposed leader is cut', async (t) => {
    const cluster = await movedIn(whole)
    cluster.node(3).pause()
    const records = buildBatch({ timestamp: START_MS, records: [{ key: null, value: Buffer.from('lost') }] })
    await cluster.simulation.run(600)
    await (await cluster.connect(2)).produce('t', records, { acks: 1 })
    await cluster.simulation.run(100)
    cluster.takeDown(2, 'kill')
    cluster.node(3).resume()
    await cluster.until(({ leaderId }) => leaderId === 3)
    await putNew(cluster)
    await inSync(cluster)
    await allServe(t, cluster, withNew(ALL))
  })

  await test('a log moves to another directory, also from a start inside a batch', async (t) => {
    const cluster = await prepared(sparse, { configs: { ...IDLE_CLEANER, 'cleanup.policy': 'compact,delete' } })
    const launch = cluster.launch.bind(cluster)
    cluster.launch = (id) => launch(id, { 'log.dirs': '/data,/other' })
    await inSync(cluster)
    t.equal(await deleteRecords(cluster, 10), 10)
    for (const id of [2, 3]) {
      t.equal(await move(await cluster.connect(id), 't', 0, '/other'), ErrorCode.NONE)
      await cluster.runUntil(() => cluster.node(id).host.disk.exists('/other/t-0'))
    }
    await restart(cluster, 'crash')
    t.equal(await listOffset(cluster, -2), 10)
    await allServe(t, cluster, shown(SPARSE.filter(({ offset }) => offset >= 10)), 10)
  })

  // Deletion and compaction

  await test('a new replica copies a log that starts inside a batch', async (t) => {
    const cluster = await movedIn(whole)
    t.equal(await deleteRecords(cluster, 16), 16)
    await reassignToNew(cluster)
    t.equal(await listOffset(cluster, -2), 16)
    await allServe(t, cluster, shown(ALL.slice(16)), 16)
  })

  await test('retention keeps recent messages, and deletes expired ones', async (t) => {
    const properties = { 'log.retention.check.interval.ms': '200', 'log.initial.task.delay.ms': '0' }
    const cluster = await movedIn(whole, { properties })
    t.equal(await listOffset(cluster, -2), 0)
    await cluster.configure({ 'retention.ms': '100' })
    await cluster.simulation.run(2000)
    t.equal(await listOffset(cluster, -2), END)
    await cluster.configure({ 'retention.ms': '-1' })
    await restart(cluster, 'crash')
    await putNew(cluster)
    await allServe(t, cluster, `${END}=new`, END)
  })

  await test('a log that Milena has compacted is restarted and copied', async (t) => {
    const entries = ALL.map((entry) => (entry.offset % 3 === 1 ? entry : { ...entry, key: 'filler' }))
    const cluster = await movedIn({ format, entries }, CLEANING)
    await compact(cluster)
    const expected = shown(ALL.filter(({ offset }) => offset % 3 === 1))
    const check = async () => {
      for (const id of (await cluster.state()).replicas) {
        t.equal((await served(cluster, id)).replace(/ \d+=x/g, ''), expected, `node ${id}`)
      }
    }
    await check()
    await restart(cluster, 'stop')
    await restart(cluster, 'crash')
    await check()
    await reassignToNew(cluster)
    await cluster.simulation.run(3000)
    await check()
    t.strictSame(
      cluster.log().filter((line) => /WARN.*epoch/.test(line) && /t-0/.test(line)),
      [],
    )
  })
}

// Replicas whose last records have no leader epoch keep what is committed, and drop what has diverged.

import t, { type Test } from 'tap'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { EAGER, TOPIC } from '../../tiering/harness.ts'
import { put } from '../compacted.ts'
import {
  ALL,
  allServe,
  bytesOf,
  CURRENT,
  END,
  entriesOf,
  IDLE_CLEANER,
  inSync,
  movedIn,
  NO_CHECKPOINTS,
  PLAIN,
  pathOf,
  positionOf,
  prepared,
  range,
  SCRUBBED,
  SLOW,
  SPARSE,
  shown,
  tieredMovedIn,
  WRAPPED,
  writeDirectory,
} from './harness.ts'

for (const format of [PLAIN, WRAPPED, CURRENT]) {
  const test = (name: string, run: (t: Test) => Promise<void>) => t.test(`${format.name}: ${name}`, run)

  await test('what a follower has acknowledged from its journal survives a power failure', async (t) => {
    const directory = { format, entries: ALL.slice(0, 12) }
    const cluster = await prepared(directory, { properties: SLOW, follower: { entries: ALL.slice(0, 3) } })
    const entries = entriesOf(range(0, 900))
    new StoppedDisk(cluster.node(2)).write(pathOf(0), bytesOf(format, entries))
    await cluster.startAll()
    // Otherwise the leader could have gone on alone, and the partition would wait for its disk.
    await cluster.configure({ 'min.insync.replicas': '2' })
    await cluster.until(({ isr }) => isr.length === 2)
    cluster.takeDown(3, 'crash')
    cluster.wipe(2)
    // Without a leader, the restarted follower does not cut its log at the high watermark.
    await cluster.until(({ leaderId }) => leaderId < 0)
    await inSync(cluster)
    await allServe(t, cluster, shown(entries))
  })

  await test('a follower does not cut committed records for a leader that is gone', async (t) => {
    const options = { properties: NO_CHECKPOINTS, follower: { highWatermark: 15 } }
    const cluster = await movedIn({ format, entries: ALL }, options)
    await cluster.configure({ 'min.insync.replicas': '2' })
    cluster.takeDown(3, 'crash')
    cluster.wipe(2)
    await inSync(cluster)
    await allServe(t, cluster, shown(ALL))
  })

  await test('a follower does not keep committed records that an unclean leader lacks', async (t) => {
    const cluster = await prepared({ format, entries: ALL.slice(0, 18) }, { follower: { entries: ALL.slice(0, 21) } })
    cluster.expectsErrors = true
    await cluster.startAll([2])
    await cluster.until(({ leaderId }) => leaderId === 2)
    await cluster.simulation.run(500)
    const later = entriesOf(range(18, 24), 'w')
    for (const { value } of later) await put(cluster, 'k', String(value))
    await inSync(cluster)
    await allServe(t, cluster, shown([...ALL.slice(0, 18), ...later]))
  })

  await test('an elected replica keeps its committed records if the longer log is damaged', async (t) => {
    const elected = { format, entries: ALL.slice(0, 30), highWatermark: 15, hasCrashed: true }
    const follower = { entries: ALL, highWatermark: END, hasCrashed: false }
    const cluster = await prepared(elected, { properties: SCRUBBED, follower })
    cluster.expectsErrors = true
    cluster.node(3).disk.flipBit(pathOf(12), positionOf(format, 21) - 1, 0)
    await inSync(cluster)
    await cluster.simulation.run(15_000)
    await allServe(t, cluster, shown(ALL))
  })

  await test('a follower whose copy has failed does not append behind its diverged end', async (t) => {
    const shared = SPARSE.filter(({ offset }) => offset < 18)
    const follower = { entries: [...shared, ...ALL.slice(18, 27)], highWatermark: 18 }
    const cluster = await prepared({ format, entries: shared, cleanedOffset: 12 }, { configs: IDLE_CLEANER, follower })
    cluster.expectsErrors = true
    await cluster.startAll([2])
    await cluster.until(({ leaderId }) => leaderId === 2)
    await cluster.simulation.run(500)
    const later = entriesOf(range(18, 30), 'w')
    for (const { value } of later) await put(cluster, String(value), String(value))
    let failuresLeft = 1
    cluster.node(3).disk.fault = (operation, path) =>
      operation === 'write' && /-delete\/.*\.log$/.test(path) && failuresLeft-- > 0 ? 'full' : null
    await inSync(cluster)
    t.ok(failuresLeft <= 0)
    await allServe(t, cluster, shown([...shared, ...later]))
  })

  await test('a follower whose high watermark lies inside a batch joins the ISR', async (t) => {
    const cluster = await movedIn({ format, entries: ALL }, { follower: { highWatermark: 16 } })
    await allServe(t, cluster, shown(ALL))
  })

  for (const [outcome, entries] of [
    ['its own records sets none aside', ALL],
    ['other records sets its own aside', entriesOf(range(0, END), 'w')],
  ] as const) {
    // Two logs in one leader epoch cannot differ.
    if (format === CURRENT && entries !== ALL) continue
    await test(`a follower that has missed the upload of ${outcome}`, async (t) => {
      const cluster = await tieredMovedIn({ format, entries: ALL }, {}, [2, 3])
      writeDirectory(new StoppedDisk(cluster.nodes.node(3)), TOPIC, { format, entries })
      await cluster.configure({ ...EAGER, 'remote.storage.enable': 'true' })
      await cluster.tier(1, 1)
      await cluster.restart(3)
      await cluster.until(() => cluster.nodes.services(3).replicas.partition(TOPIC, 0)?.log.logEndOffset === END + 2)
      const { disk } = cluster.nodes.node(3)
      t.strictSame(disk.names('/data').filter((name) => name.endsWith('-stray')).length, entries === ALL ? 0 : 1)
    })
  }
}

for (const format of [PLAIN, WRAPPED]) {
  for (const count of [2, 6]) {
    await t.test(
      `${format.name}: an elected replica takes ${count} newer records for its uncommitted end`,
      async (t) => {
        const entries = [...ALL.slice(0, 18), ...entriesOf(range(18, 18 + count), 'w')]
        const elected = { format, entries: ALL.slice(0, 21), highWatermark: 15, hasCrashed: true }
        const follower = {
          format: { ...format, upgradeOffset: 18 },
          entries,
          highWatermark: 18 + count,
          hasCrashed: false,
        }
        await allServe(t, await movedIn(elected, { follower }), shown(entries))
      },
    )
  }
}

await t.test('an elected replica with newer records does not copy a longer log of the old formats', async (t) => {
  const entries = [...ALL.slice(0, 18), ...entriesOf([18, 19], 'w')]
  const elected = { format: { ...WRAPPED, upgradeOffset: 18 }, entries, hasCrashed: true }
  const follower = { format: WRAPPED, entries: ALL.slice(0, 21), highWatermark: 15, hasCrashed: false }
  await allServe(t, await movedIn(elected, { follower }), shown(entries))
})

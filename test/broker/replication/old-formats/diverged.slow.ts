// Where a log has old messages, replicas find their common part by comparing records.

import t, { type Test } from 'tap'
import { Leader } from '../../../../broker/replication/leader/leader.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { countLines, REPLACED } from '../compacted.ts'
import type { Replicated } from '../replicated.ts'
import {
  ALL,
  allServe,
  bytesOf,
  CURRENT,
  entriesOf,
  IDLE_CLEANER,
  inSync,
  movedIn,
  PLAIN,
  pathOf,
  prepared,
  putNew,
  range,
  SCRUBBED,
  SPARSE,
  shown,
  WRAPPED,
  withNew,
} from './harness.ts'

/** A log that differs from ALL from offset 18 on. */
const forkedUpTo = (endOffset: number) => [...ALL.slice(0, 18), ...entriesOf(range(18, endOffset), 'w')]
const setAside = (cluster: Replicated, id: number) =>
  cluster
    .node(id)
    .disk.names('/data')
    .filter((name) => name.endsWith('-stray'))

async function leadAlone(cluster: Replicated) {
  cluster.expectsErrors = true
  await cluster.startAll([2])
  await cluster.until(({ leaderId }) => leaderId === 2)
  await cluster.simulation.run(500)
}

for (const format of [PLAIN, WRAPPED]) {
  const test = (name: string, run: (t: Test) => Promise<void>) => t.test(`${format.name}: ${name}`, run)
  const uncommitted = { format, entries: ALL.slice(0, 21), highWatermark: 15 }

  for (const [kind, upgradeOffset] of [
    ['newer', 18],
    ['old', 100],
  ] as const) {
    for (const endOffset of [20, 24]) {
      await test(`a follower sets ${kind} records up to ${endOffset} aside for an unclean leader's`, async (t) => {
        const follower = {
          format: { ...format, upgradeOffset },
          entries: forkedUpTo(endOffset),
          highWatermark: endOffset,
        }
        const cluster = await prepared(uncommitted, { follower })
        await leadAlone(cluster)
        await putNew(cluster)
        await inSync(cluster)
        await allServe(t, cluster, withNew(uncommitted.entries))
        t.equal(setAside(cluster, 3).length, 1)
      })
    }
  }

  await test('a divergence is found far below both high watermarks', async (t) => {
    const cluster = await prepared({ format, entries: ALL.slice(0, 12), highWatermark: 1500 })
    const entries = entriesOf(range(0, 1500))
    new StoppedDisk(cluster.node(2)).write(pathOf(0), bytesOf(format, entries))
    new StoppedDisk(cluster.node(3)).write(pathOf(0), bytesOf(format, forkedUpTo(1500)))
    await leadAlone(cluster)
    await inSync(cluster)
    await allServe(t, cluster, shown(entries))
  })

  await test('a follower sets nothing aside that its leader has compacted before an equal record', async (t) => {
    const follower = { entries: ALL.slice(0, 18), cleanedOffset: 0 }
    const cluster = await movedIn({ format, entries: SPARSE, cleanedOffset: 24 }, { configs: IDLE_CLEANER, follower })
    await allServe(t, cluster, shown(SPARSE))
    t.strictSame(setAside(cluster, 3), [])
  })

  await test('a follower sets an end aside that its leader has compacted, and so cannot confirm', async (t) => {
    const follower = { entries: forkedUpTo(24), cleanedOffset: 0 }
    const cluster = await prepared({ format, entries: SPARSE, cleanedOffset: 24 }, { configs: IDLE_CLEANER, follower })
    await leadAlone(cluster)
    await inSync(cluster)
    await allServe(t, cluster, shown(SPARSE))
    t.equal(setAside(cluster, 3).length, 1)
  })

  for (const endOffset of [9, 21, 24]) {
    await test(`a follower with ${endOffset} records and no old message takes its leader's old ones`, async (t) => {
      const follower = { format: CURRENT, entries: entriesOf(range(0, endOffset), 'w'), highWatermark: endOffset }
      const cluster = await prepared(uncommitted, { follower })
      await leadAlone(cluster)
      await inSync(cluster)
      await allServe(t, cluster, shown(uncommitted.entries))
      t.ok(setAside(cluster, 3).length > 0)
    })
  }

  for (const [kind, id, entries] of [
    ['hides no divergence', 3, forkedUpTo(24)],
    ["is repaired from the follower's equal log", 2, ALL.slice(0, 24)],
  ] as const) {
    await test(`damage in the last compared message of node ${id} ${kind}`, async (t) => {
      const cluster = await prepared({ format, entries: ALL }, { follower: { entries }, properties: SCRUBBED })
      const { disk } = cluster.node(id)
      // A start would truncate damage in the last segment.
      new StoppedDisk(cluster.node(3)).write(pathOf(24), '')
      disk.flipBit(pathOf(12), disk.file(pathOf(12)).size - 1, 0)
      await leadAlone(cluster)
      await inSync(cluster)
      await cluster.simulation.run(15_000)
      await allServe(t, cluster, shown(ALL))
    })
  }

  await test('a comparison from the start of the log does not pass for the new copy after a repair', async (t) => {
    const cluster = await prepared({ format, entries: ALL }, { follower: { entries: forkedUpTo(24) } })
    await leadAlone(cluster)
    const { onFollowerFetch } = Leader.prototype
    Leader.prototype.onFollowerFetch = function (fetch, nowMs) {
      Leader.prototype.onFollowerFetch = onFollowerFetch
      this.onFollowerFetch(fetch, nowMs)
      this.onReplaced(ALL.length)
    }
    await inSync(cluster)
    await allServe(t, cluster, shown(ALL))
    t.strictSame([countLines(cluster, REPLACED), setAside(cluster, 3).length], [1, 1])
  })

  await test('an elected replica replaces its uncommitted end with a committed one', async (t) => {
    const follower = { entries: forkedUpTo(24), highWatermark: 24, hasCrashed: false }
    await allServe(t, await movedIn({ ...uncommitted, hasCrashed: true }, { follower }), shown(follower.entries))
  })

  await test('an elected replica keeps its committed end against a longer, uncommitted one', async (t) => {
    const follower = { entries: forkedUpTo(24), highWatermark: 15, hasCrashed: false }
    const cluster = await movedIn({ ...uncommitted, highWatermark: 21, hasCrashed: true }, { follower })
    await allServe(t, cluster, shown(uncommitted.entries))
  })

  for (const [kind, entries, expected] of [
    ['takes a shorter, committed end', forkedUpTo(20), forkedUpTo(20)],
    ['keeps what follows a shorter, equal log', ALL.slice(0, 18), uncommitted.entries],
  ] as const) {
    await test(`an elected replica ${kind}`, async (t) => {
      const follower = { entries, highWatermark: entries.length, hasCrashed: false }
      await allServe(t, await movedIn({ ...uncommitted, hasCrashed: true }, { follower }), shown(expected))
    })
  }

  await test('a follower with a stale high watermark keeps all records for a leader that loses its disk', async (t) => {
    const cluster = await prepared(
      { format, entries: ALL },
      { configs: { 'unclean.leader.election.enable': 'true' }, follower: { highWatermark: 15 } },
    )
    await leadAlone(cluster)
    // The leader can tell its epochs, but no longer serve its records.
    cluster.node(2).disk.fault = (operation, path) =>
      operation === 'read' && /t-0.*\.log$/.test(path) ? 'exhausted' : null
    await cluster.startAll()
    await cluster.simulation.run(1000)
    cluster.node(2).disk.fault = () => null
    cluster.wipe(2)
    await inSync(cluster)
    await allServe(t, cluster, shown(ALL))
    t.strictSame(setAside(cluster, 3), [])
  })
}

// Damage in a log of the old message formats is found, hides no sound message, and is repaired.

import { createHash } from 'node:crypto'
import t, { type Test } from 'tap'
import { segmentFileName } from '../../../../storage/file-names.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { stop } from '../compacted.ts'
import type { Replicated } from '../replicated.ts'
import {
  ALL,
  allServe,
  bytesOf,
  deleteRecords,
  END,
  FOLDER,
  FORMATS,
  IDLE_CLEANER,
  inSync,
  movedIn,
  pathOf,
  positionOf,
  prepared,
  range,
  restart,
  SCRUBBED,
  SPARSE,
  served,
  shown,
  WRAPPED,
} from './harness.ts'

for (const format of FORMATS) {
  const whole = { format, entries: ALL }
  const sparse = { format, entries: SPARSE, cleanedOffset: 24 }
  const test = (name: string, run: (t: Test) => Promise<void>) => t.test(`${format.name}: ${name}`, run)

  const HARMS: Record<string, (cluster: Replicated, id: number) => void> = {
    'a flipped bit': (cluster, id) => cluster.node(id).disk.flipBit(pathOf(12), positionOf(format, 18) - 1, 0),
    'a flipped bit in the last segment': (cluster, id) =>
      cluster.node(id).disk.flipBit(pathOf(24), positionOf(format, 27) - 1, 0),
    'a flipped bit in an offset': (cluster, id) =>
      cluster.node(id).disk.flipBit(pathOf(12), positionOf(format, 15) + 7, 6),
    'a lost segment': (cluster, id) => cluster.node(id).disk.unlink(pathOf(12)),
  }
  for (const [name, harm] of Object.entries(HARMS)) {
    await test(`the scrub finds ${name}, and the other replica repairs it`, async (t) => {
      const cluster = await movedIn(whole, { properties: SCRUBBED })
      cluster.expectsErrors = true
      harm(cluster, 2)
      await cluster.simulation.run(15_000)
      await allServe(t, cluster, shown(ALL))
    })
  }

  for (const startOffset of [0, 4]) {
    await test(`a first segment from offset ${startOffset}, lost during a stop, is repaired`, async (t) => {
      const cluster = await movedIn(whole, { properties: SCRUBBED })
      cluster.expectsErrors = true
      await deleteRecords(cluster, startOffset)
      for (const id of [3, 2]) await stop(cluster, id)
      new StoppedDisk(cluster.node(2)).remove(pathOf(0))
      await inSync(cluster)
      await cluster.simulation.run(5000)
      await allServe(t, cluster, shown(ALL.slice(startOffset)), startOffset)
    })
  }

  await test('a lost segment in which the log starts is repaired', async (t) => {
    const cluster = await movedIn(whole, { properties: SCRUBBED })
    cluster.expectsErrors = true
    await deleteRecords(cluster, 16)
    cluster.node(2).disk.unlink(pathOf(12))
    await cluster.simulation.run(15_000)
    await restart(cluster, 'crash')
    await allServe(t, cluster, shown(ALL.slice(16)), 16)
  })

  for (const [name, harm] of Object.entries({
    'a flipped bit': (cluster: Replicated) => cluster.node(2).disk.flipBit(pathOf(0), 20, 0),
    'a lost segment': (cluster: Replicated) => cluster.node(3).disk.unlink(pathOf(12)),
  })) {
    await test(`${name} of a compacted log is repaired`, async (t) => {
      const cluster = await movedIn(sparse, { configs: IDLE_CLEANER, properties: SCRUBBED })
      cluster.expectsErrors = true
      harm(cluster)
      await cluster.simulation.run(15_000)
      await allServe(t, cluster, shown(SPARSE))
    })
  }

  await test('a lost segment of a compacted log is repaired without a producer snapshot', async (t) => {
    const cluster = await prepared(sparse, { configs: IDLE_CLEANER, properties: SCRUBBED })
    new StoppedDisk(cluster.node(3)).remove(`${FOLDER}/${segmentFileName(END, '.snapshot')}`)
    await inSync(cluster)
    cluster.expectsErrors = true
    cluster.node(3).disk.unlink(pathOf(12))
    await cluster.simulation.run(15_000)
    await allServe(t, cluster, shown(SPARSE))
  })

  await test('two replicas with damage in different batches of a segment repair each other', async (t) => {
    const cluster = await movedIn(whole, { properties: SCRUBBED })
    cluster.expectsErrors = true
    cluster.node(2).disk.flipBit(pathOf(12), positionOf(format, 15) - 1, 0)
    cluster.node(3).disk.flipBit(pathOf(12), positionOf(format, 21) - 1, 0)
    await cluster.simulation.run(20_000)
    await allServe(t, cluster, shown(ALL))
  })

  await test('damage hides no other batch of the only replica', async (t) => {
    const cluster = await prepared({ ...whole, epochs: null }, { replicas: [2] })
    cluster.expectsErrors = true
    cluster.node(2).disk.flipBit(pathOf(24), positionOf(format, 27) - 1, 0)
    await inSync(cluster, 1)
    t.equal(await served(cluster, 2, 27), shown(ALL.slice(27)))
  })
}

for (const codec of ['gzip', 'lz4', 'snappy'] as const) {
  await t.test(`${codec}: the messages inside a damaged wrapper do not pass for sound ones`, async (t) => {
    // A codec stores such values as they are.
    const noise = (offset: number) => createHash('shake256', { outputLength: 9000 }).update(`${offset}`).digest()
    const format = { name: codec, magic: 0, codec }
    const bytes = bytesOf(
      format,
      range(0, 12).map((offset) => ({ offset, key: 'k', value: noise(offset) })),
    )
    const cluster = await prepared({ format, entries: ALL, epochs: null }, { properties: SCRUBBED })
    cluster.expectsErrors = true
    for (const id of [2, 3]) new StoppedDisk(cluster.node(id)).write(pathOf(0), bytes)
    const secondLength = 12 + bytes.readInt32BE(8) + 8
    cluster.node(2).disk.flipBit(pathOf(0), secondLength + 2, 3)
    await inSync(cluster)
    await cluster.simulation.run(15_000)
    t.ok(bytes.equals(cluster.node(2).disk.bytes(pathOf(0))), 'the file is repaired')
  })
}

for (const [name, format, logStartOffset] of [
  ['soon after the move from Kafka', WRAPPED, undefined],
  ['with the first leader epoch', { ...WRAPPED, upgradeOffset: 9 }, 3],
] as const) {
  await t.test(`a first segment that is lost ${name} is repaired`, async (t) => {
    const cluster = await movedIn({ format, entries: ALL, logStartOffset })
    cluster.expectsErrors = true
    for (const id of [3, 2]) cluster.takeDown(id, 'kill')
    new StoppedDisk(cluster.node(2)).remove(pathOf(0))
    await inSync(cluster)
    await cluster.simulation.run(5000)
    await allServe(t, cluster, shown(ALL.slice(logStartOffset)), logStartOffset)
  })
}

// The scrub on one log directory, where nothing can be copied from elsewhere.

import t from 'tap'
import { SeededRandom } from '../../host/simulated/random.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { LEADER_EPOCH, RECORDS } from '../../protocol/records/layout.ts'
import { writeFile } from '../../storage/checkpoint.ts'
import { Scrubber, type ScrubSettings } from '../../storage/scrub/scrubber.ts'
import { storedBatches } from '../sim/cluster/stored-logs.ts'
import { DamagedLog, LOG_START_OFFSET, PARTITION, STOPS } from './damaged-log.ts'

const SEED = Number(process.env['SEED'] ?? 1)
const SETTINGS = { startDelayMs: 10_000, periodMs: 3_600_000, maxBytesPerSecond: 1e9 }

const scrubberOf = (world: DamagedLog, settings: Partial<ScrubSettings> = {}) =>
  new Scrubber(world.node.host, [world.directory], () => ({ ...SETTINGS, ...settings }))
const scrub = (world: DamagedLog) => world.simulation.complete(scrubberOf(world).pass())
const pathOf = (world: DamagedLog, index: number, suffix = '.log') => world.log.segments.at(index)!.path(suffix)
const damageOf = ({ log }: DamagedLog) => log.damage.map(({ damage }) => [damage.offset, damage.nextOffset])
const basesOf = ({ log }: DamagedLog) => log.segments.map(({ baseOffset }) => baseOffset)

function readError({ log, simulation }: DamagedLog, offset: number): Promise<number> {
  return simulation.complete(new Promise((resolve) => log.read(offset, 400, log.logEndOffset, true, resolve)))
}

await t.test('a sound log is read completely, and nothing is reported', async (t) => {
  for (const stop of [null, ...STOPS]) {
    const world = await DamagedLog.filled(SEED)
    if (stop !== null) await world.stop(stop).then(() => world.start())
    const [scrubber, alarms] = [scrubberOf(world), world.alarms]
    await world.simulation.complete(scrubber.pass())
    t.strictSame([scrubber.totals, world.alarms], [{ bytes: world.log.size, passes: 1, failures: 0 }, alarms])
  }
})

await t.test(`a bit that flips in a batch is found, and only a leader epoch is rewritten (SEED=${SEED})`, async (t) => {
  const world = await DamagedLog.filled(SEED)
  const random = new SeededRandom(SEED)
  const { disk } = world.node
  for (let byte = 0; byte < RECORDS + 5; byte++) {
    const path = pathOf(world, random.between(1, world.log.segments.length - 1))
    const sound = disk.bytes(path)
    const { position, baseOffset } = random.pick(storedBatches(sound))
    const flip = disk.flipBit.bind(disk, path, position + byte, random.below(8))
    const isEpoch = byte >= LEADER_EPOCH && byte < LEADER_EPOCH + 4
    flip()
    await scrub(world)
    t.strictSame(damageOf(world), isEpoch ? [] : [[baseOffset, baseOffset + 1]], `byte ${byte}`)
    if (!isEpoch) flip()
    t.ok(Buffer.from(sound).equals(disk.bytes(path)))
    await scrub(world)
  }
  t.strictSame(await world.read(), world.records)
})

await t.test('a wrong leader epoch checkpoint changes no batch', async (t) => {
  const world = await DamagedLog.filled(SEED)
  await world.stop('clean stop')
  world.node.disk.flipBit(`${PARTITION}/leader-epoch-checkpoint`, 4, 1)
  await world.start()
  const sound = world.node.disk.bytes(pathOf(world, 1))
  await scrub(world)
  t.strictSame(world.node.disk.bytes(pathOf(world, 1)), sound)
  t.strictSame(await world.read(), world.records)
})

await t.test('a damaged, shortened or removed index is rebuilt', async (t) => {
  const world = await DamagedLog.filled(SEED)
  const { disk } = world.node
  for (const [suffix, positions] of Object.entries({
    '.index': [3, 7],
    '.timeindex': [5, 11],
    '.txnindex': [9, 17, 25, 33],
  })) {
    const path = pathOf(world, 1, suffix)
    const sound = disk.bytes(path)
    const harms = positions.map((position) => () => disk.flipBit(path, position, 4))
    for (const harm of [...harms, () => disk.file(path).truncate(3), () => disk.unlink(path)]) {
      const { repaired } = world.log.integrity.environment.damage
      harm()
      await scrub(world)
      t.strictSame([disk.bytes(path), world.log.integrity.environment.damage.repaired], [sound, repaired + 1], suffix)
    }
  }
})

await t.test('missing records are reported, fail their reads, and do not expire early', async (t) => {
  for (const stop of STOPS) {
    for (const index of [0, 1]) {
      const world = await DamagedLog.filled(SEED)
      const [bases, path] = [basesOf(world), pathOf(world, index)]
      const firstOffset = Math.max(bases[index]!, LOG_START_OFFSET)
      await world.stop(stop)
      world.node.disk.unlink(path)
      await world.start(index === 0 ? { replicatedEpoch: 1 } : {})
      await scrub(world)
      t.strictSame([damageOf(world), world.log.logStartOffset], [[[firstOffset, bases[index + 1]]], LOG_START_OFFSET])
      t.match(world.alarms.at(-1), /ERROR.*a segment is damaged/)
      t.equal(await readError(world, firstOffset + 1), ErrorCode.CORRUPT_MESSAGE)
      t.equal(await readError(world, bases[index + 1]!), ErrorCode.NONE)
      const { timestamp } = world.records.find(({ offset }) => offset > firstOffset)!
      await t.rejects(world.simulation.complete(world.log.offsetForTimestamp(timestamp)), /records are missing/)
      world.log.config = { ...world.log.config, retentionMs: world.node.wallClockMs() + 3_600_000 - timestamp }
      await world.simulation.run(3_600_000)
      t.equal(world.log.logStartOffset, LOG_START_OFFSET)
      world.log.deleteRecordsBefore(bases[index + 1]!)
      t.strictSame(damageOf(world), [], 'deleting the records ends the alarm')
    }
  }
})

await t.test('a log without another replica starts at its first remaining segment, and reports the gap', async (t) => {
  for (const stop of STOPS) {
    const world = await DamagedLog.filled(SEED)
    const [[, startOffset], path] = [basesOf(world), pathOf(world, 0)]
    await world.stop(stop)
    world.node.disk.unlink(path)
    await world.start()
    await scrub(world)
    t.strictSame([damageOf(world), world.log.logStartOffset], [[], startOffset])
    t.match(world.alarms.at(-1), new RegExp(`ERROR records are missing .*firstOffset=2 lastOffset=${startOffset! - 1}`))
    const remaining = world.records.filter(({ offset }) => offset >= startOffset!)
    t.strictSame(await world.read(), remaining)
  }
})

await t.test('a raised base offset is no gap because a torn batch follows it', async (t) => {
  const world = await DamagedLog.filled(SEED)
  const [path, { logEndOffset }] = [pathOf(world, -1), world.log]
  await world.stop('kill')
  const { disk } = world.node
  const bytes = disk.bytes(path)
  disk.flipBit(path, storedBatches(bytes).at(-1)!.position + 5, 3)
  disk.file(path).truncate(bytes.length + 100)
  await world.start()
  t.equal(world.log.logEndOffset, logEndOffset)
  t.strictSame(await world.read(), world.records)
})

await t.test('gaps are no loss in a copy of a topic that was once compacted', async (t) => {
  const world = await DamagedLog.filled(SEED)
  const [bases, first, second] = [basesOf(world), pathOf(world, 1), pathOf(world, 2)]
  await world.stop('clean stop')
  const { disk } = world.node
  const [bytes, [, removed]] = [disk.bytes(first), storedBatches(disk.bytes(first))]
  const kept = Buffer.concat([bytes.subarray(0, removed.position), bytes.subarray(removed.position + removed.size)])
  for (const suffix of ['.index', '.timeindex']) disk.unlink(first.replace('.log', suffix))
  disk.unlink(second)
  writeFile(world.node.restart().disk, first, kept, true)
  await world.start()
  await scrub(world)
  t.strictSame(damageOf(world), [])
  t.equal(await readError(world, bases[2]!), ErrorCode.NONE)
})

for (const type of ['abort', 'commit']) {
  await t.test(`a restored ${type} marker ends the transaction that a recovery has left open`, async (t) => {
    const world = await DamagedLog.filled(SEED)
    const { disk } = world.node
    const stateOf = ({ log }: DamagedLog) => [log.abortedTransactions(0, log.logEndOffset), log.lastStableOffset]
    const before = stateOf(world)
    // The last transaction is committed, and two records follow it.
    const lastAbort = world.log.abortedTransactions(0, world.log.logEndOffset).at(-1)!
    const offset = type === 'abort' ? lastAbort.lastOffset : world.log.logEndOffset - 3
    const path = world.log.segments.findLast(({ baseOffset }) => baseOffset <= offset)!.path('.log')
    const sound = disk.bytes(path)
    const { position, size } = storedBatches(sound).find(({ baseOffset }) => baseOffset === offset)!
    // The recovery then writes a wrong snapshot too.
    world.log.roll()
    await world.stop('clean stop')
    disk.flipBit(path, position + RECORDS, 0)
    // Without an index the start recovers the log from there.
    disk.unlink(pathOf(world, 1, '.index'))
    await world.start()
    t.notSame(stateOf(world), before)
    const patching = world.log.integrity.patch(world.log.damage[0]!, sound.subarray(position, position + size))
    t.equal(await world.simulation.complete(patching), true)
    t.strictSame(stateOf(world), before)
    await world.stop('kill')
    await world.start()
    t.strictSame(stateOf(world), before)
    t.strictSame(await world.read(), world.records)
  })
}

await t.test('a node that restarts more often than a pass takes still covers everything', async (t) => {
  const world = await DamagedLog.filled(SEED)
  const passes: number[] = []
  // Each segment takes about 12 s, and each run allows two.
  while (!passes.includes(1) && passes.length < 10) {
    const scrubber = scrubberOf(world, { maxBytesPerSecond: 3000 })
    scrubber.start()
    await world.simulation.run(10_000 + 11_000 * (world.log.segments.length - 1) + 30_000)
    passes.push(scrubber.totals.passes)
    scrubber.stop()
    await world.stop('kill')
    await world.start()
  }
  t.strictSame([passes[0], passes.at(-1)], [0, 1])
})

await t.test('a rate that cannot meet the period raises the alarm', async (t) => {
  const world = await DamagedLog.filled(SEED)
  const [slow, quick] = [scrubberOf(world, { periodMs: 1000, maxBytesPerSecond: 10_000 }), scrubberOf(world)]
  const startMs = world.simulation.nowMs
  await world.simulation.complete(slow.pass())
  t.ok(world.simulation.nowMs - startMs >= world.log.size / 10)
  t.match(world.alarms.at(-1), /the scrub does not cover all logs within its period.*neededBytesPerSecond/)
  await world.simulation.complete(quick.pass())
  t.strictSame([slow.isBehind, quick.isBehind], [true, false])
})

await t.test('truncation and retention overtake a slow scrub without a false alarm', async (t) => {
  const world = await DamagedLog.filled(SEED)
  const bases = basesOf(world)
  const pass = scrubberOf(world, { maxBytesPerSecond: 40_000 }).pass()
  await world.simulation.run(800 * bases.length)
  world.log.truncateTo(bases[2]! + 2)
  world.log.deleteRecordsBefore(bases[2]!)
  world.directory.applyRetention()
  await world.simulation.run(200)
  t.strictSame(basesOf(world), [bases[2]])
  t.equal(await world.simulation.complete(pass), true)
  t.strictSame(world.alarms, [])
})

await t.test('a bad sector is not patched in place', async (t) => {
  const world = await DamagedLog.filled(SEED)
  const path = pathOf(world, 2)
  const sound = world.node.disk.bytes(path)
  world.node.disk.makeUnreadable(path, 0)
  await scrub(world)
  const found = world.log.damage[0]!
  const batches = sound.subarray(found.damage.position, found.damage.endPosition)
  t.equal(await world.simulation.complete(world.log.integrity.patch(found, batches)), false)
})

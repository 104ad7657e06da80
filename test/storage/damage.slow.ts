// Damages each kind of file of a log directory in each way, after each kind of stop. No record is ever served wrong.
// Records are lost only with the file that holds them, and never without a log line. What is acknowledged afterwards
// survives the next crash. SEED=n replays one seed; SEEDS=n runs that many.

import assert from 'node:assert/strict'
import t from 'tap'
import { SeededRandom } from '../../host/simulated/random.ts'
import { batchSize, viewOf } from '../../protocol/records/batch.ts'
import { BASE_OFFSET, BATCH_LENGTH, LAST_OFFSET_DELTA, MAGIC } from '../../protocol/records/layout.ts'
import { StorageFault } from '../../storage/storage-fault.ts'
import { DamagedLog, LOG_START_OFFSET, PARTITION, STOPS, type Stop } from './damaged-log.ts'

const firstSeed = Number(process.env['SEED'] ?? 1)
const seedCount = Number(process.env['SEEDS'] ?? 1)
const WAYS = ['bit flip', 'truncation', 'removal'] as const
type Way = (typeof WAYS)[number]

/** `records`: some may be lost. `derived`: nothing may change. `identity`: the start may be refused. */
type Content = 'records' | 'derived' | 'identity' | 'log start'
type Kind = readonly [name: string, content: Content, paths: (world: DamagedLog) => string[]]

const segmentFiles = (suffix: string, content: Content): Kind[] => [
  [`old ${suffix}`, content, (world) => world.files(suffix).slice(0, -1)],
  [`last ${suffix}`, content, (world) => world.files(suffix).slice(-1)],
]
const file = (path: string, content: Content): Kind => [path, content, () => [path]]

const KINDS: readonly Kind[] = [
  ...segmentFiles('.log', 'records'),
  ...['.index', '.timeindex', '.txnindex', '.snapshot'].flatMap((suffix) => segmentFiles(suffix, 'derived')),
  file(`${PARTITION}/leader-epoch-checkpoint`, 'derived'),
  file(`${PARTITION}/partition.metadata`, 'records'),
  file('/data/recovery-point-offset-checkpoint', 'derived'),
  file('/data/replication-offset-checkpoint', 'derived'),
  file('/data/cleaner-offset-checkpoint', 'derived'),
  file('/data/log-start-offset-checkpoint', 'log start'),
  file('/data/.kafka_cleanshutdown', 'derived'),
  file('/data/.lock', 'derived'),
  file('/data/meta.properties', 'identity'),
  file('/data/.milena-journal-0', 'records'),
  file('/data/.milena-journal-1', 'records'),
]

/** Returns what it has done. */
function damage(world: DamagedLog, path: string, way: Way, random: SeededRandom): string {
  if (way === 'removal') {
    world.remove(path)
    return `${path} removed`
  }
  const bytes = world.node.disk.bytes(path)
  // Most of a journal is zeros that nothing reads.
  const size = path.includes('journal') ? bytes.findLastIndex((byte) => byte !== 0) + 1 : bytes.length
  const position = random.below(Math.max(1, size))
  if (way === 'truncation') world.truncate(path, position)
  else if (size > 0) world.node.disk.flipBit(path, position, random.below(8))
  return `${way} at ${position} of ${path}`
}

async function checkUnchanged(world: DamagedLog, random: SeededRandom): Promise<void> {
  const { log, records, simulation, lastIdempotent } = world
  const search = async (): Promise<void> => {
    for (const { timestamp, offset } of records) {
      assert.equal((await simulation.complete(log.offsetForTimestamp(timestamp)))?.offset, offset)
    }
    assert.equal((await simulation.complete(log.offsetOfMaxTimestamp()))?.offset, records.at(-1)?.offset)
  }
  const retain = async (): Promise<void> => {
    world.directory.applyRetention()
    await simulation.run(100)
    assert.equal(log.logStartOffset, LOG_START_OFFSET)
  }
  const seek = async (): Promise<void> => {
    const from = random.below(records.length)
    assert.deepEqual(await world.read(records[from]!.offset), records.slice(from))
  }
  // Whichever comes first has to find the damage.
  for (const use of [random.pick([search, retain, seek]), search, retain, seek]) await use()
  assert.equal(log.append(lastIdempotent.batch.slice(), 1, 'client').baseOffset, lastIdempotent.offset)
  assert.equal(log.lastStableOffset, log.logEndOffset)
}

async function run(seed: number, [, content, pathsOf]: Kind, way: Way, stop: Stop, steps: string[]): Promise<void> {
  const random = new SeededRandom(seed)
  const world = await DamagedLog.filled(seed)
  const endOffset = world.log.logEndOffset
  await world.stop(stop)
  assert.deepEqual(world.alarms, [])
  const paths = pathsOf(world).filter((path) => world.node.restart().disk.exists(path))
  if (paths.length > 0) steps.push(damage(world, random.pick(paths), way, random))
  try {
    await world.start()
  } catch (error) {
    if (content !== 'identity' || !(error instanceof StorageFault)) throw error
    assert.match(error.message, /meta\.properties|belongs to node/)
    return
  }
  assert.ok(content !== 'identity' || way !== 'removal', 'a directory without meta.properties is refused')
  if (content === 'derived' || content === 'identity') await checkUnchanged(world, random)
  const { logStartOffset, logEndOffset } = world.log
  if (logEndOffset < endOffset) assert.notDeepEqual(world.alarms, [], 'offsets are used again silently')
  const found = (await world.read()).filter(({ offset }) => offset >= LOG_START_OFFSET)
  // A transaction whose marker is lost is not known to be aborted.
  const comparable = (record: object) => (content === 'records' ? { ...record, isAborted: false } : record)
  const expected = world.records.filter(({ offset }) => found.some((record) => record.offset === offset))
  assert.deepEqual(found.map(comparable), expected.map(comparable))
  // A checkpoint has no checksum: another log start offset within the log cannot be told from DeleteRecords.
  const wanted = world.records.filter(({ offset }) => content !== 'log start' || offset >= logStartOffset)
  if (found.length < wanted.length) {
    assert.equal(content, 'records')
    assert.notDeepEqual(world.alarms, [], 'records are lost silently')
  }
  const added = world.append()
  await world.sync()
  await world.stop(random.pick(STOPS))
  await world.start()
  assert.deepEqual(await world.read(added.offset), [added])
  const again = await world.read()
  for (const { offset, value } of found) assert.equal(again.find((record) => record.offset === offset)?.value, value)
}

for (const [index, kind] of KINDS.entries()) {
  t.test(`damage to ${kind[0]} is repaired or reported`, async (t) => {
    const failures: string[] = []
    for (let seed = firstSeed; seed < firstSeed + seedCount; seed++) {
      const seeds = new SeededRandom(seed * KINDS.length + index)
      for (const stop of STOPS) {
        for (const way of WAYS) {
          const steps = [`SEED=${seed}`, stop]
          await run(seeds.below(2 ** 31), kind, way, stop, steps).catch((error: Error) => {
            failures.push(`${steps.join(', ')}: ${error.stack}`)
          })
        }
      }
    }
    t.strictSame(failures, [], `${seedCount} seeds from ${firstSeed}`)
  })
}

t.test('a truncation across damage that no read has found cuts the file at its offset', async (t) => {
  for (const field of [BASE_OFFSET + 5, BATCH_LENGTH, MAGIC, LAST_OFFSET_DELTA + 2]) {
    // The damaged batch and the truncation, in batches from the start of the second segment.
    for (const [damaged, cut] of [
      [6, 8],
      [6, 7],
    ] as const) {
      const world = await DamagedLog.filled(firstSeed)
      const segment = world.log.segments[1]!
      const { baseOffset } = segment
      const path = segment.path('.log')
      const view = viewOf(world.node.disk.bytes(path))
      const positions = [0]
      while (positions.length <= cut + 1) positions.push(positions.at(-1)! + batchSize(view, positions.at(-1)!))
      world.node.disk.flipBit(path, positions[damaged]! + field, 6)
      world.log.truncateTo(baseOffset + cut)
      const found = [world.log.logEndOffset - baseOffset, world.node.disk.bytes(path).length]
      t.strictSame(found, [cut, positions[cut]], `byte ${field} of batch ${damaged}, cut at ${cut}`)
    }
  }
})

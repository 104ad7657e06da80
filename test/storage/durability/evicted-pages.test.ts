// Writes beside a reader that takes all the reads of the disk, and that evicts every page soon after its use.

import t from 'tap'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { IndexMemory } from '../../../storage/limits/index-memory.ts'
import { CACHED_FOR_MS, LastPageReads } from '../../../storage/limits/last-page-reads.ts'
import { TimeIndex } from '../../../storage/segment/time-index.ts'
import { openLog } from '../logs.ts'
import { listener } from './busy-log.ts'
import { append, losePower, open, record, valuesOf } from './journal/journaled-logs.ts'
import { type WaitingWrite, waitingWrites } from './page-cache.ts'

const READ_MS = 3000
const IDLE_MS = 2 * CACHED_FOR_MS
const blocking = (writes: WaitingWrite[]) => writes.filter(({ isBlocking }) => isBlocking)

/** A log with three records, which uses the journal. */
async function setUp(keptMs: number, options = {}, disk = {}) {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], readLatencyMs: [READ_MS, READ_MS], ...disk } })
  const waiting = waitingWrites(node, keptMs)
  const opened = open(node, { journalSize: 1 << 20, ...options })
  const log = Object.assign(opened.log(0), { listener })
  await simulation.complete(opened.directory.whenRecovered())
  const values: string[] = []
  const add = async (size: number, waitMs = 10) => {
    values.push(`${values.length}`)
    append(log, values.at(-1), size)
    await simulation.run(waitMs)
  }
  for (let count = 0; count < 3; count++) await add(0, 200)
  const recovered = () => {
    losePower(node)
    return valuesOf(open(node).log(0))
  }
  return { ...opened, openLog: opened.log, simulation, node, log, waiting, values, add, recovered }
}

const journalWays = {
  'on the event loop': {},
  'on the event loop and in the thread pool': { poolWriteFromSize: 2000 },
}

for (const [way, options] of Object.entries(journalWays)) {
  t.test(`a journal that is written ${way} needs no cached page, from its first record to its end`, async (t) => {
    const { simulation, directory, log, waiting, add } = await setUp(0, { journalSize: 300_000, ...options })
    for (let count = 0; count < 200; count++) await add((count * 977) % 9000)
    await simulation.run(500)
    log.truncateTo(200)
    t.ok(directory.journal.recordCount > 150)
    await simulation.complete(directory.close(1))
    t.strictSame(
      waiting.filter(({ name }) => name.includes('journal')),
      [],
    )
  })
}

t.test('an idle log commits through the journal while the last page of its segment is read', async (t) => {
  const { simulation, log, waiting, values, add, recovered } = await setUp(CACHED_FOR_MS)
  await simulation.run(IDLE_MS)
  for (let count = 0; count < 10; count++) {
    await add(100)
    t.equal(log.durableEndOffset, values.length)
    await simulation.run(100)
  }
  t.strictSame(waiting, [])
  t.strictSame(recovered(), values)
})

t.test('the deferred bytes of an idle log reach its segment after the read', async (t) => {
  const { simulation, node, environment, log, waiting, add } = await setUp(CACHED_FOR_MS)
  await simulation.run(IDLE_MS)
  await add(100, READ_MS + 10)
  t.equal(node.disk.file(log.segments[0].path('.log')).size, log.size)
  t.strictSame([waiting, environment.deferralBuffers.usedCount], [[], 0])
})

t.test('an fsync during the read leaves the deferred bytes to the thread pool', async (t) => {
  const { simulation, log, waiting, values, add } = await setUp(CACHED_FOR_MS)
  await simulation.run(IDLE_MS)
  await add(100)
  await add(200_000, 50)
  t.strictSame([blocking(waiting), log.recoveryPoint], [[], values.length])
})

t.test('an append that cannot be deferred waits for the read, and other logs do not', async (t) => {
  const { simulation, log, openLog, waiting } = await setUp(CACHED_FOR_MS)
  log.listener = { ...listener, mayDefer: () => false }
  await simulation.run(IDLE_MS)
  const other = openLog(1)
  for (const each of [log, other]) append(each, 'v')
  await simulation.run(10)
  t.strictSame([log.writtenEndOffset, other.durableEndOffset], [3, 1])
  await simulation.run(READ_MS)
  t.strictSame([log.durableEndOffset, waiting], [4, []])
})

t.test('a last page that cannot be read does not keep the append from being written', async (t) => {
  const { simulation, node, log, values, add, recovered } = await setUp(CACHED_FOR_MS)
  log.listener = { ...listener, mayDefer: () => false }
  await simulation.run(IDLE_MS)
  node.disk.fault = (operation) => (operation === 'read' ? 'failed' : null)
  await add(100, READ_MS + 10)
  node.disk.fault = null
  t.strictSame(recovered(), values)
})

t.test('the reads for many idle logs leave threads for the commits', async (t) => {
  const { simulation, node, openLog } = await setUp(CACHED_FOR_MS, {}, { threadCount: 8 })
  const logs = Array.from({ length: 20 }, (_, index) => openLog(index + 1))
  for (const log of logs) append(log, 'first')
  await simulation.run(IDLE_MS)
  node.disk.options.readLatencyMs = [100, 100]
  for (const log of logs) append(log, 'second')
  await simulation.run(10)
  t.equal(logs.filter(({ segments }) => segments[0].output.isBeingRead).length, 6)
  await simulation.run(2000)
  t.ok(logs.every(({ durableEndOffset }) => durableEndOffset === 2))
})

for (const mayDefer of [true, false]) {
  t.test(
    `the thread pool writes a segment that it is reading, ${mayDefer ? 'after' : 'before'} the commit`,
    async (t) => {
      const { simulation, log, waiting, values, add, recovered } = await setUp(CACHED_FOR_MS)
      log.listener = { ...listener, mayDefer: () => mayDefer }
      log.segments[0].file().read(new Uint8Array(10), 0, () => {})
      for (let count = 0; count < 5; count++) await add(100, 300)
      await simulation.run(READ_MS)
      t.strictSame([blocking(waiting), waiting.length > 0], [[], true])
      t.strictSame(recovered(), values)
    },
  )
}

/** A log whose index files have entries of an earlier run, and whose indexes have more. */
async function restarted(config = {}) {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const settings = { indexIntervalBytes: 1, segmentBytes: 50_000, ...config }
  const fill = async (log, count) => {
    for (let index = 0; index < count; index++) {
      log.append(record('v', 100), 0, 'client')
      await simulation.run(1)
    }
  }
  const before = openLog(node, settings)
  await fill(before, 10)
  before.close()
  node.restart()
  const waiting = waitingWrites(node, CACHED_FOR_MS)
  const log = openLog(node, settings, { cleanShutdown: true })
  await fill(log, 10)
  await simulation.run(IDLE_MS)
  return { simulation, node, log, waiting, fill }
}

t.test('a roll appends to index files of an earlier run', async (t) => {
  const { log, waiting, fill } = await restarted()
  await fill(log, 400)
  t.strictSame([log.segments.length, waiting], [2, []])
})

t.test('a roll goes on even if each read takes longer than a page counts as cached', async (t) => {
  const { simulation, node, log } = await restarted()
  node.disk.options.readLatencyMs = [READ_MS, READ_MS]
  log.append(record('v', 49_000), 0, 'client')
  await simulation.run(5 * READ_MS)
  t.strictSame([log.segments.length, log.writtenEndOffset], [2, 21])
})

t.test('retention rolls a segment with index files of an earlier run', async (t) => {
  const { simulation, node, log, waiting } = await restarted({ retentionMs: 1 })
  log.updateHighWatermark(20)
  await simulation.complete(new TimeBudget(node.host, 'bulk', 'test').run(log.expire(Number.MAX_SAFE_INTEGER)))
  t.strictSame([log.logStartOffset, waiting], [20, []])
})

t.test('an index that is unloaded for the second time appends to its file after the read', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const { disk } = node.host
  const waiting = waitingWrites(node, CACHED_FOR_MS)
  const memory = new IndexMemory(1, new LastPageReads(disk))
  const indexes = ['/a', '/b'].map((path) => new TimeIndex(disk, memory, path, 0))
  for (let timestamp = 1; timestamp <= 3; timestamp++) {
    for (const index of indexes) {
      index.maybeAppend(timestamp, timestamp)
      await simulation.run(IDLE_MS)
    }
  }
  t.strictSame([waiting, node.disk.file('/a').size, indexes[0].memorySize], [[], 3 * 12, 12])
})

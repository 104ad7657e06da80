// Retention, DeleteRecords, recovery, cold fetches and searches by time leave their waits to the pool.

import t from 'tap'
import { DiskError } from '../../host/disk.ts'
import { releaseAll } from '../../host/memory/slab.ts'
import { runBlocking, TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { Log } from '../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../storage/log/log-config.ts'
import { STALE_READ } from '../../storage/log/read/log-reader.ts'
import { append, id, losePower, open, record, valuesOf } from './durability/journal/journaled-logs.ts'
import { openLog } from './logs.ts'

/** The paths that the event loop itself syncs from now on: directories, and files that are opened from now on. */
function loopSyncs({ host: { disk } }: SimulatedNode): string[] {
  const paths: string[] = []
  const [openFile, syncDirectory] = [disk.open.bind(disk), disk.syncDirectory.bind(disk)]
  disk.syncDirectory = (path) => {
    paths.push(path)
    syncDirectory(path)
  }
  disk.open = (path, mode) => {
    const file = openFile(path, mode)
    const sync = file.syncSync.bind(file)
    file.syncSync = () => {
      paths.push(path)
      sync()
    }
    return file
  }
  return paths
}

/** The files with such a name that the event loop itself reads, of those that are opened from now on. */
function loopReads({ host: { disk } }: SimulatedNode, name: RegExp): string[] {
  const paths: string[] = []
  const openFile = disk.open.bind(disk)
  disk.open = (path, mode) => {
    const file = openFile(path, mode)
    const read = file.readSync.bind(file)
    file.readSync = (target, position) => {
      if (name.test(path)) paths.push(path)
      return read(target, position)
    }
    return file
  }
  return paths
}

function recover(node: SimulatedNode, directory: LogDirectory): Promise<void> {
  function* opening() {
    yield* directory.openingLog('topic', id, 0, defaultLogConfig)
  }
  return new TimeBudget(node.host, 'bulk', 'test').run(opening())
}

/** Three new logs; until they roll, what is durable of them is in the journal alone. */
async function setUp(config: Partial<LogConfig>, recordCount = 1) {
  const simulation = simulate(1)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], writeLatencyMs: [0.1, 0.1] } })
  const { directory, log } = open(node)
  await simulation.complete(directory.whenRecovered())
  append(log(99), 'makes the journal')
  await simulation.run(1000)
  const logs = [0, 1, 2].map((partition) => log(partition, config))
  for (const each of logs) for (let count = 0; count < recordCount; count++) append(each, 'v', 400)
  await simulation.run(100)
  for (const each of logs) each.updateHighWatermark(recordCount)
  return { simulation, node, directory, logs }
}

t.test('retention of logs that expire whole', async (t) => {
  const { simulation, node, directory, logs } = await setUp({ retentionMs: 1 })
  t.ok(logs.every(({ directoryEntries }) => directoryEntries.needsDirectorySync))
  const synced = loopSyncs(node)
  directory.applyRetention()
  await simulation.run(100)
  t.same(synced, [])
  losePower(node)
  const next = open(node)
  for (const { partition } of logs) t.match(next.log(partition), { logStartOffset: 1, logEndOffset: 1 })
})

t.test('a record that comes while retention waits for the disk is not expired with the others', async (t) => {
  const { simulation, directory, logs } = await setUp({ retentionMs: 1 })
  directory.applyRetention()
  await simulation.run(0.5)
  append(logs[0]!, 'late')
  await simulation.run(100)
  t.equal(valuesOf(logs[0]!).at(-1), 'late')
})

t.test('retention on a full disk', async (t) => {
  const { simulation, node, directory, logs } = await setUp({ segmentBytes: 1000, retentionBytes: 1 }, 10)
  const synced = loopSyncs(node)
  node.disk.fault = (operation, path) => {
    if (operation === 'rename' && path === '/data/topic-1/00000000000000000004.log') return 'denied'
    return operation === 'write' ? 'full' : null
  }
  directory.applyRetention()
  await simulation.run(100)
  directory.applyRetention()
  await simulation.run(100)
  t.same(synced, [])
  node.disk.fault = null
  losePower(node)
  const next = open(node)
  const counts = logs.map(({ partition }) => valuesOf(next.log(partition)).length)
  t.same(counts, [2, 6, 2], 'behind a segment that cannot go there is no gap, after a second attempt neither')
})

t.test('DeleteRecords of new logs, of which one is deleted meanwhile', async (t) => {
  const { simulation, node, directory, logs } = await setUp({})
  const synced = loopSyncs(node)
  for (const log of logs) log.deleteRecordsBefore(1)
  const kept = directory.persistLogStartOffsets()
  await simulation.run(0.5)
  directory.deleteLog(logs[0]!)
  t.equal(await simulation.complete(kept), null)
  t.same(synced, [])
  losePower(node)
  t.match(open(node).log(2), { logStartOffset: 1, logEndOffset: 1 })
})

t.test('recovery that cuts a segment, removes those behind it and what a compaction has left', async (t) => {
  const { simulation, node } = await setUp({ segmentBytes: 1000 }, 10)
  node.host.disk.open('/data/topic-0/00000000000000000000.log.cleaned', 'write').close()
  node.kill()
  node.disk.flipBit('/data/topic-0/00000000000000000004.log', 700, 1)
  node.restart()
  const { directory } = open(node)
  const synced = loopSyncs(node)
  await simulation.complete(recover(node, directory))
  t.equal(directory.log('topic', 0)?.logEndOffset, 5)
  t.same(synced, [])
})

t.test('recovery of batches that lie across its reads, after an attempt in which a read has failed', async (t) => {
  const { simulation, node, logs } = await setUp({}, 0)
  const sizes = [100, 131_000, 900_000, 100, 300_000, 900_000, 900_000, 900_000, 100]
  for (const size of sizes) append(logs[0]!, 'v', size)
  await simulation.run(100)
  node.kill()
  node.restart()
  const { directory } = open(node)
  const read = loopReads(node, /\.log$/)
  let count = 0
  node.disk.fault = (operation, path) =>
    operation === 'read' && path.endsWith('.log') && ++count === 3 ? 'failed' : null
  await t.rejects(simulation.complete(recover(node, directory)), DiskError)
  await simulation.complete(recover(node, directory))
  t.equal(directory.log('topic', 0)?.logEndOffset, sizes.length)
  t.same(read, [])
})

const COLD_COUNT = 200

/** After a clean stop: four segments of 50 batches. All have the time 1000, but the last of each, a later one. */
async function coldLog(config: Partial<LogConfig> = {}) {
  const simulation = simulate(2)
  const node = simulation.node('a', { disk: { readLatencyMs: [1, 1] } })
  const settings = { segmentBytes: 504_000, ...config }
  const before = openLog(node, settings)
  for (let offset = 0; offset < COLD_COUNT; offset++) {
    const timestamp = offset % 50 === 49 ? 1001 + offset : 1000
    before.append(buildBatch({ records: [{ key: null, value: new Uint8Array(10_000) }], timestamp }), 0, 'client')
    await simulation.run(1)
  }
  before.close()
  node.restart()
  const log = openLog(node, settings, { cleanShutdown: true })
  log.updateHighWatermark(COLD_COUNT)
  for (const segment of log.segments) segment.closeFile()
  return { simulation, node, log, read: loopReads(node, /\.(log|index|timeindex)$/) }
}

function fetch(log: Log, offset: number): Promise<{ errorCode: number; nextOffset: number }> {
  return new Promise((resolve) => {
    log.read(offset, 1, log.logEndOffset, true, (errorCode, slices, _size, nextOffset) => {
      releaseAll(slices)
      resolve({ errorCode, nextOffset })
    })
  })
}

t.test('fetches from the middle of a cold segment, whose index is read once for all of them', async (t) => {
  const { simulation, node, log, read } = await coldLog()
  let indexReads = 0
  node.disk.fault = (operation, path) => {
    if (operation === 'read' && path.endsWith('.index')) indexReads++
    return null
  }
  const responses = await simulation.complete(Promise.all([70, 60, 80].map((offset) => fetch(log, offset))))
  t.match(responses, [{ nextOffset: 71 }, { nextOffset: 61 }, { nextOffset: 81 }])
  t.equal(indexReads, 2, 'its last entry, then all')
  t.same(read, [])
})

t.test('an index that cannot be read fails the fetch, and is read for the next one', async (t) => {
  const { simulation, node, log } = await coldLog()
  node.disk.fault = (operation, path) => (operation === 'read' && path.endsWith('.index') ? 'failed' : null)
  t.match(await simulation.complete(fetch(log, 70)), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  node.disk.fault = null
  t.match(await simulation.complete(fetch(log, 70)), { errorCode: ErrorCode.NONE, nextOffset: 71 })
  t.equal(log.segments[1]!.indexes.offset.count, 49)
})

t.test('a fetch whose log is cut while its index is read has to read again', async (t) => {
  const { simulation, log } = await coldLog()
  const fetched = fetch(log, 70)
  await simulation.run(1.5)
  log.truncateTo(60)
  t.same(await simulation.complete(fetched), { errorCode: ErrorCode.NONE, nextOffset: STALE_READ })
  t.equal(log.segments[1]!.indexes.offset.lastOffset, 59)
})

t.test('searches by time in cold segments', async (t) => {
  const { simulation, log, read } = await coldLog()
  t.match(await simulation.complete(log.offsetForTimestamp(1060)), { offset: 99, timestamp: 1100 })
  log.deleteRecordsBefore(20)
  t.match(await simulation.complete(log.offsetOfMaxTimestamp()), { offset: 199, timestamp: 1200 })
  t.same(read, [])
})

t.test('retention of cold segments', async (t) => {
  const { simulation, node, log, read } = await coldLog({ retentionMs: 100 })
  await simulation.complete(new TimeBudget(node.host, 'bulk', 'test').run(log.expire(1210)))
  t.equal(log.logStartOffset, 100)
  t.same(read, [])
})

const disturbances: Record<string, [(log: Log) => void, number | null]> = {
  'its segment is deleted': [
    (log) => {
      log.deleteRecordsBefore(50)
      runBlocking(log.deleteExpired())
    },
    99,
  ],
  'its segment is cut': [(log) => log.truncateTo(30), null],
  'its log begins anew': [(log) => log.truncateFullyAndStartAt(500), null],
}

for (const [what, [disturb, offset]] of Object.entries(disturbances)) {
  t.test(`a search by time finds what is left when ${what}, at whichever of its reads`, async (t) => {
    for (let afterMs = 0.5; afterMs < 9; afterMs++) {
      const { simulation, log } = await coldLog()
      const found = log.offsetForTimestamp(1001)
      await simulation.run(afterMs)
      disturb(log)
      t.equal((await simulation.complete(found))?.offset ?? null, offset)
    }
  })
}

t.test('a search by time in a log that is closed meanwhile fails', async (t) => {
  const { simulation, log } = await coldLog()
  const failed = t.rejects(log.offsetForTimestamp(1001), DiskError)
  await simulation.run(2.5)
  log.abandon()
  await simulation.complete(failed)
})

t.test('a fetch from a cold log that is closed gets nothing, and is not told to read again for ever', async (t) => {
  const { simulation, log } = await coldLog()
  log.abandon()
  t.same(await simulation.complete(fetch(log, 70)), { errorCode: ErrorCode.NONE, nextOffset: 70 })
})

t.test('an index whose positions are negative leads to the begin of its segment', async (t) => {
  const { simulation, node, log } = await coldLog()
  for (let entry = 0; entry < 49; entry++) node.disk.flipBit(log.segments[1]!.path('.index'), entry * 8 + 4, 7)
  t.same(await simulation.complete(fetch(log, 70)), { errorCode: ErrorCode.NONE, nextOffset: 71 })
  t.match(await simulation.complete(log.offsetForTimestamp(1100)), { offset: 99 })
})

/** A log of three segments with 18 records of three epochs: 12 below the recovery point, 6 in the journal alone. */
async function toTruncate(seed: number) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const synced = loopSyncs(node)
  const { directory, log: logOf } = open(node)
  await simulation.complete(directory.whenRecovered())
  const log = logOf(0, { segmentBytes: 3000 })
  for (let offset = 0; offset < 18; offset++) {
    log.append(record(`old${offset}`, offset < 12 ? 500 : 0), Math.floor(offset / 6), 'client')
    log.requestSync()
    await simulation.run(50)
    if (offset === 11) directory.checkpoint()
  }
  synced.length = 0
  return { simulation, node, directory, log, synced }
}

const oldValues = (count: number): string[] => Array.from({ length: count }, (_, offset) => `old${offset}`)

t.test('a truncation', async (t) => {
  const { simulation, node, log, synced } = await toTruncate(1)
  await simulation.complete(log.truncateLater(3, () => {}))
  t.strictSame(synced, [])
  losePower(node)
  const next = open(node).log(0)
  t.strictSame([valuesOf(next), next.latestEpoch], [oldValues(3), 0])
})

t.test('a truncation that a crash, a new leader or a close interrupts leaves a prefix of the log', async (t) => {
  for (let seed = 0; seed < 90; seed++) {
    const { simulation, node, directory, log } = await toTruncate(seed)
    const truncated = log.truncateLater(3, () => {})
    await simulation.run(Math.floor(seed / 3) / 2)
    const interruption = ['crash', 'leader', 'close'][seed % 3]
    if (interruption === 'close') await simulation.complete(directory.close(1))
    if (interruption === 'leader') {
      log.finishTruncation()
      log.append(record('new'), 5, 'client')
      log.requestSync()
      await simulation.complete(truncated)
      await simulation.run(50)
    }
    node.crash()
    node.restart()
    const values = valuesOf(open(node).log(0))
    const kept = oldValues(interruption === 'crash' ? Math.max(3, values.length) : 3)
    const errors = node.logger.lines().filter((line) => line.includes(' ERROR '))
    t.strictSame([values, errors], [interruption === 'leader' ? [...kept, 'new'] : kept, []], `seed ${seed}`)
  }
})

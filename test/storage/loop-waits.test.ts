// Retention, DeleteRecords and recovery leave their syncs to the pool, recovery its reads too: others are served.

import t from 'tap'
import { DiskError } from '../../host/disk.ts'
import type { SimulatedNode } from '../../host/simulated/node.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { Slices } from '../../host/slices.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { defaultLogConfig, type LogConfig } from '../../storage/log/log-config.ts'
import { append, id, losePower, open, valuesOf } from './journal/journaled-logs.ts'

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

/** The segments that the event loop itself reads, of those that are opened from now on. */
function loopReads({ host: { disk } }: SimulatedNode): string[] {
  const paths: string[] = []
  const openFile = disk.open.bind(disk)
  disk.open = (path, mode) => {
    const file = openFile(path, mode)
    const read = file.readSync.bind(file)
    file.readSync = (target, position) => {
      if (path.endsWith('.log')) paths.push(path)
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
  return new Slices(node.host).run(opening())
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
  t.ok(logs.every(({ names }) => names.needsNames))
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
  const kept = directory.keepLogStartOffsets()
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
  const read = loopReads(node)
  let count = 0
  node.disk.fault = (operation, path) =>
    operation === 'read' && path.endsWith('.log') && ++count === 3 ? 'failed' : null
  await t.rejects(simulation.complete(recover(node, directory)), DiskError)
  await simulation.complete(recover(node, directory))
  t.equal(directory.log('topic', 0)?.logEndOffset, sizes.length)
  t.same(read, [])
})

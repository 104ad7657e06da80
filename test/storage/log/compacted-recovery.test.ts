// What compaction leaves for the next start: gaps between segments, which are no damage, and files of a swap that was
// cut off anywhere.

import t from 'tap'
import type { SimulatedNode } from '../../../host/simulated/node.ts'
import { type Simulation, simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import type { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../../storage/log/log-config.ts'
import { CLEANER } from '../logs.ts'

const TOPIC_ID = 'ePSQjlhTTsyjmeh43SPfJg'
const encoder = new TextEncoder()

const compacted: LogConfig = {
  ...defaultLogConfig,
  cleanupPolicy: ['compact'],
  minCleanableDirtyRatio: 0,
  segmentBytes: 1500,
  fileDeleteDelayMs: 0,
}

interface Opened {
  readonly directory: LogDirectory
  readonly log: Log
  readonly cleaner: LogCleaner
}

function open(node: SimulatedNode, config: LogConfig = compacted, replication = {}): Opened {
  const environment = createStorageEnvironment(node.host)
  const directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null })
  const log = directory.openLog('topic', TOPIC_ID, 0, config, replication)
  log.listener = { onWritten() {}, onDurable: () => log.updateHighWatermark(log.durableEndOffset), onFailed() {} }
  const cleaner = new LogCleaner(environment, [directory], () => CLEANER)
  return { directory, log, cleaner }
}

function append(log: Log, key: string, size: number): void {
  const records = [{ key: encoder.encode(key), value: new Uint8Array(size) }]
  log.append(buildBatch({ timestamp: 1_767_225_600_000, records }), 1, 'client')
}

/** Three segments, [0 a, 1 big, 2 a] [3 a, 4 big, 5 a] …, and an active one; compacted, the first a's are gone. */
async function compactedLog(simulation: Simulation, node: SimulatedNode, config = compacted): Promise<Opened> {
  const opened = open(node, config)
  const { log, cleaner, directory } = opened
  for (const key of ['b0', 'b1', 'b2']) {
    append(log, 'a', 10)
    append(log, key, 1000)
    append(log, 'a', 10)
    log.roll()
  }
  append(log, 'c', 10)
  log.requestSync()
  await simulation.run(100)
  directory.checkpoint()
  while ((await simulation.complete(cleaner.clean())) > 0);
  await simulation.run(100)
  return opened
}

const ends = (log: Log) => ({ segments: log.segments.map(({ baseOffset }) => baseOffset), end: log.logEndOffset })
const WHOLE = { segments: [0, 3, 6, 9], end: 10 }
const file = (base: number, suffix: string): string => `/data/topic-0/${`${base}`.padStart(20, '0')}${suffix}`
const CHECKPOINTS = '/data/recovery-point-offset-checkpoint'
const CLEANER_CHECKPOINT = '/data/cleaner-offset-checkpoint'

function write(node: SimulatedNode, path: string, text: string): void {
  const file = node.host.disk.open(path, 'write')
  file.truncate(0)
  file.writeSync([encoder.encode(text)], 0)
  file.syncSync()
  file.close()
}

t.test('an index that somebody has removed is made anew, whatever compaction has left', async (t) => {
  for (const config of [compacted, { ...compacted, cleanupPolicy: ['delete'] as const }]) {
    for (const isClean of [true, false]) {
      const simulation = simulate(1)
      const node = simulation.node('a')
      const { directory, log } = await compactedLog(simulation, node)
      t.match(ends(log), WHOLE)
      if (isClean) await simulation.complete(directory.close(1))
      else node.kill()
      node.restart()
      node.host.disk.remove('/data/topic-0/00000000000000000000.index')
      node.host.disk.remove(CLEANER_CHECKPOINT)
      t.match(ends(open(node, config).log), WHOLE, `${config.cleanupPolicy}, clean ${isClean}`)
    }
  }
})

t.test('a broker that was killed in the middle of a round has left gaps above all checkpoints', async (t) => {
  const simulation = simulate(2)
  const node = simulation.node('a')
  await compactedLog(simulation, node)
  node.kill()
  node.restart()
  // As Apache Kafka leaves it: it does not write recovery points before it compacts.
  write(node, CHECKPOINTS, '0\n1\ntopic 0 0\n')
  write(node, CLEANER_CHECKPOINT, '0\n0\n')
  const { log } = open(node)
  t.match(ends(log), WHOLE)
})

/** Three segments, [0 x, 1 y] [2 y] [3 z]; compacted, the first has lost its end, and what is left of it is whole. */
async function killedWithoutAnEnd(simulation: Simulation, node: SimulatedNode, config: LogConfig): Promise<void> {
  const { log, cleaner, directory } = open(node, config)
  append(log, 'x', 1000)
  append(log, 'y', 10)
  log.roll()
  append(log, 'y', 1000)
  log.roll()
  append(log, 'z', 10)
  log.requestSync()
  await simulation.run(100)
  directory.checkpoint()
  while ((await simulation.complete(cleaner.clean())) > 0);
  await simulation.run(100)
  directory.checkpoint()
  node.kill()
  node.restart()
  // Of an earlier life, as a copy of the directory may have it, or as Apache Kafka leaves it.
  write(node, CHECKPOINTS, '0\n1\ntopic 0 0\n')
}

t.test('a segment of which compaction has taken the end, below its checkpoint', async (t) => {
  const simulation = simulate(6)
  const node = simulation.node('a')
  await killedWithoutAnEnd(simulation, node, compacted)
  t.match(ends(open(node).log), { segments: [0, 2, 3], end: 4 })
})

/** The same, above all checkpoints; what was replaced still waits for its removal. */
async function killedAboveCheckpoints(seed: number) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const config = { ...compacted, fileDeleteDelayMs: 60_000 }
  await killedWithoutAnEnd(simulation, node, config)
  write(node, CLEANER_CHECKPOINT, '0\n0\n')
  return { simulation, node, config }
}

t.test('and above all checkpoints, also when the broker is killed once more while it recovers, or after', async (t) => {
  const { simulation, node, config } = await killedAboveCheckpoints(7)
  for (const life of [1, 2, 3]) {
    const { directory, log } = open(node, config)
    t.match(ends(log), { segments: [0, 2, 3], end: 4 }, `life ${life}`)
    if (life === 2) await simulation.complete(directory.whenRecovered())
    node.kill()
    node.restart()
  }
})

t.test('the same, with the copy still to take the place of what it replaces', async (t) => {
  const { node, config } = await killedAboveCheckpoints(8)
  const { disk } = node.host
  disk.rename(file(0, '.log'), file(0, '.log.swap'))
  disk.rename(file(0, '.log.deleted'), file(0, '.log'))
  for (const life of [1, 2]) {
    t.match(ends(open(node, config).log), { segments: [0, 2, 3], end: 4 }, `life ${life}`)
    node.kill()
    node.restart()
  }
})

t.test('the same, on a disk that does not give the log at once', async (t) => {
  const { simulation, node, config } = await killedAboveCheckpoints(9)
  const environment = createStorageEnvironment(node.host)
  const directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null })
  node.disk.fault = (_operation, path) => (path === file(2, '.log') ? 'exhausted' : null)
  t.throws(() => directory.openLog('topic', TOPIC_ID, 0, config))
  await simulation.complete(directory.whenRecovered())
  await simulation.run(1000)
  node.disk.fault = null
  t.match(ends(directory.openLog('topic', TOPIC_ID, 0, config)), { segments: [0, 2, 3], end: 4 })
})

t.test('the same, if the checkpoint is rewritten before the log is opened', async (t) => {
  const { simulation, node, config } = await killedAboveCheckpoints(10)
  const environment = createStorageEnvironment(node.host)
  const directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null })
  await simulation.complete(directory.whenRecovered())
  directory.checkpoint()
  node.crash()
  node.restart()
  t.match(ends(open(node, config).log), { segments: [0, 2, 3], end: 4 })
})

t.test('the same, if Kafka has not yet replaced the checkpoint of a clean stop', async (t) => {
  const simulation = simulate(11)
  const node = simulation.node('a')
  await simulation.complete(open(node).directory.close(1))
  const stopped = String(Buffer.from(node.disk.bytes(CHECKPOINTS)))
  node.restart()
  await killedWithoutAnEnd(simulation, node, compacted)
  write(node, CHECKPOINTS, stopped)
  write(node, CLEANER_CHECKPOINT, '0\n0\n')
  t.match(ends(open(node).log), { segments: [0, 2, 3], end: 4 })
})

t.test('the recovery point covers the gaps as soon as the log is open', async (t) => {
  const { node, config } = await killedAboveCheckpoints(12)
  const { log } = open(node, config)
  t.equal(log.recoveryPoint, 2)
  t.ok(node.disk.isDurable(file(0, '.index'), 0, node.disk.file(file(0, '.index')).size))
})

/** Appends a batch and rolls. Then the power fails, and takes that batch, but leaves the name of the new segment. */
function loseBatchBeforeRoll(node: SimulatedNode, log: Log): void {
  const { size, baseOffset } = log.segments.at(-1)!
  append(log, 'lost', 10)
  log.roll()
  node.kill()
  node.restart()
  node.disk.file(file(baseOffset, '.log')).truncate(size)
}

for (const history of ['new', 'stopped cleanly', 'left by Kafka']) {
  t.test(
    `a gap after a mirror's batch without some records ends the log, in a directory that is ${history}`,
    async (t) => {
      const simulation = simulate(13)
      const node = simulation.node('a')
      if (history !== 'new') {
        const { directory, log } = open(node)
        append(log, 'a', 10)
        await simulation.complete(directory.close(1))
        node.restart()
      }
      if (history === 'left by Kafka') {
        node.host.disk.remove('/data/.kafka_cleanshutdown')
        write(node, CHECKPOINTS, '0\n1\ntopic 0 0\n')
      }
      const { directory, log } = open(node)
      await simulation.complete(directory.whenRecovered())
      const baseOffset = log.logEndOffset
      const records = [{ key: encoder.encode('b'), value: null }]
      log.appendAsFollower(buildBatch({ baseOffset, lastOffset: baseOffset + 4, leaderEpoch: 1, records }))
      t.equal(log.logEndOffset, baseOffset + 5)
      loseBatchBeforeRoll(node, log)
      t.strictSame(ends(open(node).log), { segments: [0], end: baseOffset + 5 })
    },
  )
}

t.test('a gap ends the log after a truncation into a segment that compaction has just replaced', async (t) => {
  const simulation = simulate(14)
  const node = simulation.node('a')
  const config = { ...compacted, fileDeleteDelayMs: 60_000 }
  const { log } = await compactedLog(simulation, node, config)
  log.truncateTo(8)
  loseBatchBeforeRoll(node, log)
  t.strictSame(ends(open(node, config).log), { segments: [0, 3, 6], end: 8 })
})

t.test('an index that an attempt has left behind does not take the place of the one in use', async (t) => {
  const simulation = simulate(3)
  const node = simulation.node('a')
  const { directory, log } = await compactedLog(simulation, node)
  await simulation.complete(directory.close(1))
  node.restart()
  const before = node.disk.bytes(file(3, '.timeindex'))
  write(node, file(3, '.timeindex.swap'), 'of a segment that never was')
  write(node, file(3, '.txnindex.swap'), '')
  t.match(ends(open(node).log), ends(log))
  t.same(node.disk.bytes(file(3, '.timeindex')), before)
  t.ok(node.host.disk.exists(file(3, '.txnindex')), 'one whose name is free comes after its log')
})

t.test('a segment that compaction has emptied takes the place of the one it was made from', async (t) => {
  const simulation = simulate(4)
  const node = simulation.node('a')
  const { directory } = await compactedLog(simulation, node)
  await simulation.complete(directory.close(1))
  node.restart()
  write(node, file(3, '.log.swap'), '')
  const { log } = open(node)
  t.match(ends(log), WHOLE)
  t.equal(log.segments[1]!.size, 0)
  t.equal(log.segments[1]!.indexes.offset.count, 0)
})

t.test('a gap that contains the recovery point is a damaged base offset', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const { directory, log } = open(node)
  append(log, 'a', 10)
  log.requestSync()
  await simulation.run(100)
  directory.checkpoint()
  await simulation.run(100)
  node.kill()
  node.restart()
  write(node, CHECKPOINTS, '0\n1\ntopic 0 1\n')
  node.disk.flipBit(file(0, '.log'), 4, 2)
  t.ok(open(node).log.logEndOffset <= 1)
})

t.test('a replica drops its last batch if no checkpoint confirms the gap before it', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const replication = { replicatedEpoch: 1 }
  const { log } = open(node, compacted, replication)
  append(log, 'a', 10)
  const position = log.segments[0]!.size
  append(log, 'b', 10)
  log.requestSync()
  await simulation.run(100)
  node.kill()
  node.restart()
  // The base offset of the second batch becomes 9.
  node.disk.flipBit(file(0, '.log'), position + 7, 3)
  t.equal(open(node, compacted, replication).log.logEndOffset, 1)
})

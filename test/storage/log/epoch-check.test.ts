// The leader epochs of a compacted log after they are checked against its batches, or adopted by a copy. An epoch that
// starts too late lets a former leader keep the records that it has written in the meantime. One that starts at or
// before a batch of an earlier epoch makes followers truncate and fetch that batch for ever.

import t from 'tap'
import { LogFiller } from '../../../broker/replication/repair/log-filler.ts'
import type { SimulatedNode } from '../../../host/simulated/node.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import { checksumOf, writeFile } from '../../../storage/checkpoint.ts'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { segmentFileName } from '../../../storage/file-names.ts'
import type { EpochEntry } from '../../../storage/log/epochs/leader-epoch-cache.ts'
import type { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../../storage/log/log-config.ts'
import { seed } from '../../host/implementations.ts'
import { message } from '../../protocol/records/old-messages.ts'
import { CLEANER, DIRECTORY, readAllOffsets, TOPIC_ID } from '../logs.ts'

const CHECKPOINT = `${DIRECTORY}/leader-epoch-checkpoint`
/** Its segments are too large for the cleaner to merge two of them. */
const COMPACTED: LogConfig = {
  ...defaultLogConfig,
  cleanupPolicy: ['compact'],
  minCleanableDirtyRatio: 0,
  segmentBytes: 760,
}
/** Each word is one epoch, each letter the key of one batch, and `|` a roll. Compaction leaves only the last `a`. */
const EPOCHS = ['aa', 'aba', 'aa', 'aca|']

type Damage = (disk: SimulatedNode['host']['disk'], node: SimulatedNode) => void

const loseCheckpoint: Damage = (disk) => {
  for (const suffix of ['', '.crc']) disk.remove(CHECKPOINT + suffix)
}

function open(node: SimulatedNode, config: LogConfig) {
  const environment = createStorageEnvironment(node.host)
  const directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null })
  const log = directory.openLog('topic', TOPIC_ID, 0, config, { replicatedEpoch: 9 })
  log.listener = { onWritten() {}, onDurable: () => log.updateHighWatermark(log.durableEndOffset), onFailed() {} }
  return { directory, log, cleaner: new LogCleaner(environment, [directory], () => CLEANER) }
}

/** Returns the offsets that are left, and each epoch with its start offset. */
async function reopenedAfter(damage: Damage, words = EPOCHS, config = COMPACTED) {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const { directory, log, cleaner } = open(node, config)
  for (const [epoch, keys] of words.entries()) {
    for (const key of keys) {
      const records = [{ key: Buffer.from(key), value: Buffer.from('value') }]
      if (key === '|') log.roll()
      else log.append(buildBatch({ timestamp: 1_767_225_600_000, records }), epoch, 'client')
    }
  }
  log.requestSync()
  await simulation.run(100)
  directory.checkpoint()
  await simulation.complete(cleaner.clean())
  node.kill()
  damage(node.restart().disk, node)
  const reopened = open(node, config).log
  return { log: reopened, epochs: epochsOf(reopened) }
}

const epochsOf = (log: Log) => log.integrity.epochs.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`)

t.test('a checksum that a power loss has left behind changes no epoch', async (t) => {
  const { log, epochs } = await reopenedAfter((disk) => writeFile(disk, `${CHECKPOINT}.crc`, ''))
  t.strictSame(readAllOffsets(log), [3, 8, 9])
  t.strictSame(epochs, ['0@0', '1@2', '2@5', '3@7'])
})

t.test('without the checkpoint, an epoch starts directly after the batch before it', async (t) => {
  t.strictSame((await reopenedAfter(loseCheckpoint)).epochs, ['1@0', '3@4'])
  const { log, epochs } = await reopenedAfter(loseCheckpoint, ['bc', 'aaaaa|adefg|'])
  t.strictSame(
    log.segments.map(({ baseOffset }) => baseOffset),
    [0, 7, 12],
  )
  t.strictSame(epochs, ['0@0', '1@2'], 'also if that batch is in an earlier segment')
})

t.test('in a log that is not compacted, an epoch does not reach into a missing segment', async (t) => {
  const damage: Damage = (disk) => {
    loseCheckpoint(disk)
    for (const suffix of ['.log', '.index', '.timeindex']) disk.remove(`${DIRECTORY}/${segmentFileName(2, suffix)}`)
  }
  const { epochs } = await reopenedAfter(damage, ['ab|cd|', 'ef|gh|ij'], defaultLogConfig)
  t.strictSame(epochs, ['0@0', '1@4'])
})

t.test('an entry that a batch contradicts moves to the start of its gap', async (t) => {
  const { epochs } = await reopenedAfter((disk) => writeFile(disk, CHECKPOINT, '0\n4\n0 0\n1 2\n2 5\n3 19\n'))
  t.strictSame(epochs, ['0@0', '1@2', '3@4'])
})

t.test('a checkpoint with one changed digit is not trusted, although no batch contradicts it', async (t) => {
  for (const lines of ['0 0\n1 3\n2 5\n3 7', '0 0\n1 2\n2 7\n3 7', '0 0\n1 2\n0 5\n3 7', '0 0\n1 2\n2 5\n3 8']) {
    const { epochs } = await reopenedAfter((disk) => writeFile(disk, CHECKPOINT, `0\n4\n${lines}\n`))
    t.strictSame(epochs, ['1@0', '3@4'])
  }
})

t.test('the checksum of an earlier checkpoint, as Kafka leaves it, changes no epoch', async (t) => {
  const stale = `0 ${checksumOf('0\n2\n0 0\n1 2\n')}\n`
  const { epochs } = await reopenedAfter((disk) => writeFile(disk, `${CHECKPOINT}.crc`, stale))
  t.strictSame(epochs, ['0@0', '1@2', '2@5', '3@7'])
})

t.test('a lost checkpoint is noticed although compaction has emptied the first segment', async (t) => {
  const { log, epochs } = await reopenedAfter(loseCheckpoint, ['aaaaaaa|', 'aaabcde|afghijk|lm'])
  t.equal(log.segments[0]!.size, 0)
  t.strictSame(epochs, ['1@0'])
})

t.test('a start that is interrupted leaves no unchecked checkpoint', async (t) => {
  const interruptStart: Damage = (disk, node) => {
    loseCheckpoint(disk, node)
    const rename = disk.rename.bind(disk)
    disk.rename = (from, to) => {
      rename(from, to)
      if (to === CHECKPOINT) throw new Error('killed')
    }
    t.throws(() => open(node, COMPACTED), /killed/)
    node.kill()
    node.restart()
  }
  t.strictSame((await reopenedAfter(interruptStart, ['bc', 'aaaaa|adefg|'])).epochs, ['0@0', '1@2'])
})

/** A log with one batch at each of the offsets. */
function copyWith(offsets: readonly number[], epochOf: (offset: number) => number, hints: readonly EpochEntry[]) {
  const { log } = open(simulate(1).node('b'), COMPACTED)
  const filler = new LogFiller(log, open(simulate(1).node('c'), COMPACTED).log)
  for (const offset of offsets) {
    const batch = buildBatch({ timestamp: 1_767_225_600_000, records: [{ key: Buffer.from('a'), value: null }] })
    viewOf(batch).setBigInt64(0, BigInt(offset))
    viewOf(batch).setInt32(LEADER_EPOCH, epochOf(offset))
    filler.append(batch)
  }
  filler.adoptEpochs(hints)
  return log
}

t.test('a copy takes the epochs of its source only within its own gaps', async (t) => {
  const epochOf = (offset: number) => [0, 2, 5, 7].findLastIndex((startOffset) => startOffset <= offset)
  const intact = await reopenedAfter(() => {})
  t.strictSame(epochsOf(copyWith([3, 8, 9], epochOf, intact.log.integrity.epochs)), ['0@0', '1@2', '2@5', '3@7'])
  const guessed = await reopenedAfter(loseCheckpoint)
  t.strictSame(epochsOf(copyWith([3, 8, 9], epochOf, guessed.log.integrity.epochs)), ['1@0', '3@4'])
  t.strictSame(epochsOf(copyWith([0, 3, 6, 8, 9], epochOf, guessed.log.integrity.epochs)), ['0@0', '1@1', '2@4', '3@7'])
})

t.test("a copy keeps its source's epochs if its batches' epochs fall, or one is damaged", async (t) => {
  const stated = [0, 2, 4].map((epoch) => ({ epoch, startOffset: epoch }))
  for (const epochs of [
    [0, 10, 2, 2, 4],
    [0, 4, 2, 2, 4],
    [0, 0, 2, 1, 4],
  ]) {
    const log = copyWith([...epochs.keys()], (offset) => epochs[offset]!, stated)
    t.strictSame(epochsOf(log), ['0@0', '2@2', '4@4'])
  }
})

t.test('a replicated log may begin with messages of the old formats', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const first = open(node, COMPACTED)
  first.log.appendAsFollower(message(0, 'value', { key: 'a' }))
  for (const offset of [1, 2]) {
    first.log.roll()
    first.log.appendAsFollower(message(1, 'value', { key: 'b', offset }))
  }
  for (const epoch of [3, 3, 5]) {
    first.log.append(buildBatch({ timestamp: 0, records: [{ key: Buffer.from('c'), value: null }] }), epoch, 'client')
    first.log.roll()
  }
  first.log.requestSync()
  await simulation.run(100)
  first.directory.checkpoint()
  for (const damage of [() => {}, loseCheckpoint]) {
    node.kill()
    damage(node.restart().disk, node)
    const { log } = open(node, COMPACTED)
    t.strictSame(readAllOffsets(log), [0, 1, 2, 3, 4, 5])
    t.strictSame(epochsOf(log), ['3@3', '5@5'])
  }
})

t.test(`no epoch ends too late, and each batch keeps its own (seed ${seed})`, async (t) => {
  const random = new SeededRandom(seed)
  const wordOf = () => Array.from({ length: random.between(1, 9) }, () => random.pick([...'aaaaaabc|'])).join('')
  const problems: string[] = []
  for (let round = 0; round < 100; round++) {
    const words = [...Array.from({ length: random.between(1, 5) }, () => `a${wordOf()}`), 'z|z']
    const trueEpochs = words.flatMap((word, epoch) => [...word.replaceAll('|', '')].map(() => epoch))
    const source = (await reopenedAfter(random.pick([loseCheckpoint, () => {}]), words)).log
    const kept = readAllOffsets(source)
    const copied = [...trueEpochs.keys()].filter((offset) => kept.includes(offset) || random.chance(0.3))
    const copy = copyWith(copied, (offset) => trueEpochs[offset]!, source.integrity.epochs)
    for (const [log, offsets] of [
      [source, kept],
      [copy, copied],
    ] as const) {
      const isWrong = (epoch: number, offset: number) =>
        offsets.includes(offset) ? log.epochForOffset(offset) !== epoch : log.epochForOffset(offset) < epoch
      if (trueEpochs.some(isWrong)) problems.push(`${words} with the offsets ${offsets} has ${epochsOf(log)}`)
    }
  }
  t.strictSame(problems, [])
})

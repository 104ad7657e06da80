// The leader epochs of a compacted log after they are checked against its batches. An epoch that starts too late lets
// a former leader keep the records that it has written in the meantime.

import t from 'tap'
import type { SimulatedNode } from '../../../host/simulated/node.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import { LogCleaner } from '../../../storage/cleaner/log-cleaner.ts'
import { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { segmentFileName } from '../../../storage/file-names.ts'
import { defaultLogConfig, type LogConfig } from '../../../storage/log/log-config.ts'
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

type Damage = (disk: SimulatedNode['host']['disk']) => void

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
  damage(node.restart().disk)
  const reopened = open(node, config).log
  const epochs = reopened.integrity.epochs.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`)
  return { log: reopened, epochs }
}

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

t.test('an entry that a batch contradicts is replaced, and the others stay', async (t) => {
  const { epochs } = await reopenedAfter((disk) => writeFile(disk, CHECKPOINT, '0\n4\n0 0\n1 2\n2 5\n3 9\n'))
  t.strictSame(epochs, ['0@0', '1@2', '2@5', '3@6'])
})

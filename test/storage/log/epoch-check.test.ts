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
import { defaultLogConfig, type LogConfig } from '../../../storage/log/log-config.ts'
import { CLEANER, DIRECTORY, readAllOffsets, TOPIC_ID } from '../logs.ts'

const CHECKPOINT = `${DIRECTORY}/leader-epoch-checkpoint`
const CONFIG: LogConfig = { ...defaultLogConfig, cleanupPolicy: ['compact'], minCleanableDirtyRatio: 0 }
/** Each letter is the key of one batch, and each word is one epoch. Compaction removes every `a` but the last. */
const EPOCHS = ['aa', 'aba', 'aa', 'aca']

function open(node: SimulatedNode) {
  const environment = createStorageEnvironment(node.host)
  const directory = LogDirectory.open({ environment, path: '/data', nodeId: 1, clusterId: null })
  const log = directory.openLog('topic', TOPIC_ID, 0, CONFIG, { replicatedEpoch: EPOCHS.length - 1 })
  log.listener = { onWritten() {}, onDurable: () => log.updateHighWatermark(log.durableEndOffset), onFailed() {} }
  return { log, cleaner: new LogCleaner(environment, [directory], () => CLEANER) }
}

/** Returns the offsets that are left, and each epoch with its start offset. */
async function reopenedAfter(damage: (disk: SimulatedNode['host']['disk']) => void) {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const { log, cleaner } = open(node)
  for (const [epoch, keys] of EPOCHS.entries()) {
    for (const key of keys) {
      const records = [{ key: Buffer.from(key), value: Buffer.from('value') }]
      log.append(buildBatch({ timestamp: 1_767_225_600_000, records }), epoch, 'client')
    }
  }
  log.roll()
  log.requestSync()
  await simulation.run(100)
  await simulation.complete(cleaner.clean())
  node.kill()
  damage(node.restart().disk)
  const reopened = open(node).log
  const epochs = reopened.integrity.epochs.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`)
  return { offsets: readAllOffsets(reopened), epochs }
}

t.test('a checksum that a power loss has left behind changes no epoch', async (t) => {
  const { offsets, epochs } = await reopenedAfter((disk) => writeFile(disk, `${CHECKPOINT}.crc`, ''))
  t.strictSame(offsets, [3, 8, 9])
  t.strictSame(epochs, ['0@0', '1@2', '2@5', '3@7'])
})

t.test('without the checkpoint, an epoch starts directly after the batch before it', async (t) => {
  const { epochs } = await reopenedAfter((disk) => disk.remove(CHECKPOINT))
  t.strictSame(epochs, ['1@0', '3@4'])
})

t.test('an entry that a batch contradicts is replaced, and the others stay', async (t) => {
  const { epochs } = await reopenedAfter((disk) => writeFile(disk, CHECKPOINT, '0\n4\n0 0\n1 2\n2 5\n3 9\n'))
  t.strictSame(epochs, ['0@0', '1@2', '2@5', '3@6'])
})

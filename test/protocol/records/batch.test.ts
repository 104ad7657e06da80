import t from 'tap'
import * as batch from '../../../protocol/records/batch.ts'
import { message } from './old-messages.ts'

await t.test('an old message reads as a batch without an epoch, a producer or a transaction', async (t) => {
  for (const magic of [0, 1]) {
    // The first is shorter than a batch header. The others have set or clear bits where a batch has its fields.
    for (const key of [null, Buffer.alloc(80, 0xff), Buffer.alloc(80)]) {
      const timestamp = 2 ** 40 - 1
      const view = batch.viewOf(message(magic, null, { offset: 7, key, timestamp }))
      for (const [read, expected] of [
        [batch.statedBaseOffset, null],
        [batch.batchLastOffset, 7],
        [batch.batchLeaderEpoch, -1],
        [batch.batchProducerId, -1n],
        [batch.batchMaxTimestamp, magic === 1 ? timestamp : -1],
        [batch.batchCrc, view.getUint32(12)],
        [batch.isTransactional, false],
        [batch.isControl, false],
        [batch.isEmptyBatch, false],
      ] as const) {
        t.equal(read(view, 0), expected, read.name)
      }
    }
  }
})

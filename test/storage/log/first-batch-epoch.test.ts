// The leader epoch of the batch in which a log starts.

import t from 'tap'
import { viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { EpochScan, hasWrongEpoch } from '../../../storage/log/epochs/batch-epochs.ts'

await t.test('a damaged leader epoch is found unless all records of its batch are deleted', async (t) => {
  const records = Array.from({ length: 4 }, () => ({ key: null, value: null }))
  const view = viewOf(buildBatch({ baseOffset: 38, leaderEpoch: 4096, timestamp: 0, records }))
  for (const startOffset of [38, 39, 41, 42]) {
    const entries = [{ epoch: 0, startOffset }]
    const scan = new EpochScan(entries)
    scan.note({ view, at: 0, position: 0 })
    t.strictSame([hasWrongEpoch(entries, view, 0), scan.corrections?.length], startOffset < 42 ? [true, 1] : [false, 0])
  }
})

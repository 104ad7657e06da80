import t from 'tap'
import { viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { filterBatch } from '../../../protocol/records/filter.ts'
import { CODECS } from '../../../protocol/records/layout.ts'
import { readRecords } from '../../../protocol/records/record.ts'

t.test('what is left of a batch takes no more memory than it is long', async (t) => {
  const value = new Uint8Array(1000)
  const records = Array.from({ length: 10 }, (_, index) => ({ key: Uint8Array.of(index), value }))
  const batch = buildBatch({ timestamp: 1, records })
  // As it lies in what was read of a segment.
  const piece = new Uint8Array(256 * 1024)
  piece.set(batch, 100)
  const options = { newDeleteHorizon: 0, wantsHorizon: false, keepsEmpty: false }
  const left = filterBatch(piece, viewOf(piece), 100, ({ offset }) => offset % 2 === 1, options)
  if (!(left instanceof Uint8Array)) throw new Error(`the batch is ${left}`)
  const offsets = readRecords(left).map(({ offset }) => offset)
  t.same(offsets, [1, 3, 5, 7, 9])
  t.ok(left.buffer.byteLength < left.length + 100, `${left.buffer.byteLength} for ${left.length}`)
})

t.test('the kept records read as before, with either timestamp type, any codec and a new delete horizon', async (t) => {
  const records = Array.from({ length: 6 }, (_, index) => ({
    key: Uint8Array.of(index),
    value: index === 3 ? null : Uint8Array.of(7, index),
    headers: [{ key: 'h', value: Uint8Array.of(index) }],
    timestamp: 1000 + 500 * index,
  }))
  const isKept = ({ offset }) => offset % 2 === 1
  const shown = (list) => JSON.stringify(list, (_, value) => value?.data ?? (value?.buffer ? [...value] : value))
  for (const time of [{}, { logAppendTime: 9000 }]) {
    for (const compression of CODECS) {
      for (const newDeleteHorizon of [null, 50_000]) {
        const batch = buildBatch({ ...time, compression, baseOffset: 10, records })
        const options = { newDeleteHorizon, wantsHorizon: false, keepsEmpty: false }
        const left = filterBatch(batch, viewOf(batch), 0, isKept, options)
        const name = JSON.stringify({ ...time, compression, newDeleteHorizon })
        t.equal(shown(readRecords(left)), shown(readRecords(batch).filter(isKept)), name)
      }
    }
  }
})

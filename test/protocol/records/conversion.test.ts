import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { batchCodec, isLogAppendTime, producedBatchFault, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { compress } from '../../../protocol/records/compression.ts'
import { Conversion, type Offload } from '../../../protocol/records/conversion.ts'
import { type DownLimits, downConvert } from '../../../protocol/records/down-convert.ts'
import { CorruptBatch, OversizeBatch } from '../../../protocol/records/errors.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { upConvertProduced, upConvertStored } from '../../../protocol/records/up-convert.ts'
import { message, messageSet, OLD_CODECS } from './old-messages.ts'

const seed = Number(process.env['SEED'] ?? randomInt(2 ** 31))
const random = new SeededRandom(seed)
const MIB = 1024 * 1024

let turnCount = 0
const offload: Offload = (inPool) => inPool(async () => void turnCount++)
const produced = (bytes: Uint8Array, maxSize = MIB) => upConvertProduced(bytes, new Conversion(offload), maxSize)
const down = (batches: Uint8Array[], limits: Partial<DownLimits> = {}) =>
  downConvert(batches, new Conversion(offload), { magic: 1, fromOffset: 0, maxSize: MIB, maxCost: MIB, ...limits })
const hex = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString('hex')
const read = (...sets: Uint8Array[]) =>
  readRecords(Buffer.concat(sets)).map(({ offset, timestamp, key, value }) => {
    return { offset, timestamp, key: hex(key), value: hex(value) }
  })

t.test("Kafka's message sets keep their records, codec and timestamp type, up and down again", async (t) => {
  const lines = gunzipSync(readFileSync(new URL('../../oracle/batches.jsonl.gz', import.meta.url))).toString()
  for (const line of lines.trim().split('\n')) {
    const { magic, codec, batches: stated, hex: original } = JSON.parse(line)
    if (magic === 2) continue
    const bytes = Buffer.from(original, 'hex')
    const batches = await upConvertStored(bytes, offload)
    const view = viewOf(batches[0]!)
    t.same(read(...batches), read(bytes))
    t.same([batchCodec(view, 0), isLogAppendTime(view, 0)], [codec, stated[0].timestampType === 'LogAppendTime'])
    const { messages } = await down(batches, { magic })
    t.same(read(messages), read(bytes))
    const untimed = read(bytes).map((record) => ({ ...record, timestamp: -1 }))
    t.same(read((await down([bytes], { magic: 0 })).messages), untimed, 'also from a log of that format')
    const valueAt = magic === 0 ? 26 : 34
    const same = (start: number, end: number) =>
      t.equal(hex(messages.subarray(start, end)), hex(bytes.subarray(start, end)))
    if (codec === 'none') same(0, bytes.length)
    else if (codec === 'lz4' && magic === 0) t.equal(messages[17], 0, 'magic 0 gets no lz4')
    else same(16, valueAt - 4)
  }
})

t.test(`a consumer of any fetch size gets every record once (SEED=${seed})`, async (t) => {
  const bytes = () => (random.chance(0.2) ? null : random.fill(new Uint8Array(random.below(100))))
  for (let round = 0; round < 60; round++) {
    const baseOffset = random.below(2) * 2 ** 40
    let offset = baseOffset
    const records = Array.from({ length: random.between(1, 60) }, () => {
      offset += random.between(1, 3)
      return {
        offset,
        timestamp: random.below(1e9),
        key: bytes(),
        value: bytes(),
        headers: [{ key: 'h', value: null }],
      }
    })
    const time = random.chance(0.3) ? { logAppendTime: 77 } : {}
    const batch = buildBatch({ baseOffset, records, compression: random.pick(OLD_CODECS), ...time })
    const magic = random.pick([0, 1] as const)
    const maxSize = random.pick([234, 1000, MIB])
    const sets: Uint8Array[] = []
    for (let fromOffset = baseOffset; fromOffset <= offset && sets.length < records.length;) {
      const { messages } = await down([batch], { magic, fromOffset, maxSize })
      assert.ok(messages.length <= maxSize)
      sets.push(messages)
      fromOffset = read(messages).at(-1)!.offset + 1
    }
    const expected = read(batch).map((record) => (magic === 0 ? { ...record, timestamp: -1 } : record))
    assert.deepEqual(read(...(await upConvertStored(Buffer.concat(sets), offload))), expected)
    assert.deepEqual(
      read(await produced(Buffer.concat(sets))),
      expected.map((record, offset) => ({ ...record, offset })),
    )
    t.same(read(...sets), expected)
  }
})

t.test('stored messages are joined only where one batch can hold them', async (t) => {
  const fetched = Buffer.concat([
    messageSet(1, 'gzip', [message(1, 'a'), message(1, 'b', { offset: 3 })], 10),
    message(0, 'c', { offset: 11 }),
    message(1, 'd', { offset: 13, timestamp: 5 }),
    message(1, 'e', { offset: 14, timestamp: 6, attributes: 8 }),
    message(1, 'f', { offset: 15, timestamp: 2 ** 60 }),
    message(1, 'g', { offset: 16 }),
    message(1, 'h', { offset: 2 ** 32 }),
    buildBatch({ baseOffset: 2 ** 33, records: [{ key: null, value: null }] }),
    message(1, 'cut').subarray(0, 30),
  ])
  const batches = await upConvertStored(fetched, offload, 8)
  const offsets = batches.map((batch) => read(batch).map(({ offset }) => offset))
  t.same(offsets, [[10], [11, 13], [14], [15], [16], [2 ** 32], [2 ** 33]])
  await t.rejects(upConvertStored(Buffer.concat([message(0, 'a'), message(0, 'b')]), offload), /after offset 0/)
})

t.test('an empty batch gives no message, but the offset behind it', async (t) => {
  const empty = buildBatch({ records: [], lastOffset: 4, compression: 'zstd' })
  const { count, nextOffset, obstacle } = await down([empty])
  t.same([count, nextOffset, obstacle], [0, 5, null])
})

t.test('a bare snappy block is read', async (t) => {
  const block = compress('snappy', message(0, 'a')).subarray(20)
  t.match(read(await produced(message(0, block, { attributes: 2 }))), [{ value: '61' }])
})

t.test('an invalid message set is refused with its reason', async (t) => {
  const good = message(1, 'a')
  const damaged = Buffer.concat([good.subarray(0, -1), Buffer.from('b')])
  const cases: [Buffer, RegExp][] = [
    [damaged, /checksum/],
    [messageSet(1, 'gzip', [good, damaged]), /checksum inside/],
    [messageSet(1, 'gzip', []), /holds none/],
    [messageSet(0, 'gzip', [good]), /two formats/],
    [messageSet(1, 'gzip', [messageSet(1, 'gzip', [good])]), /inside another/],
    [messageSet(1, 'zstd', [good]), /unknown compression/],
    [message(1, null, { attributes: 1 }), /without a value/],
    [good.subarray(0, -1), /without a whole message/],
    [Buffer.concat([good, Buffer.alloc(40)]), /invalid size/],
    [Buffer.concat([good, message(1, 'b', { timestamp: 2 ** 60 })]), /too far apart/],
    [Buffer.concat([good, buildBatch({ records: [] })]), /among messages/],
  ]
  for (const [bytes, reason] of cases) await t.rejects(produced(bytes), reason)
})

t.test(`damage under a right checksum gives CorruptBatch or a valid batch (SEED=${seed})`, async (t) => {
  const damaged = (bytes: Uint8Array) => bytes.with(random.below(bytes.length), random.below(256))
  let refusedCount = 0
  for (let round = 0; round < 1000; round++) {
    const magic = random.below(2)
    const attributes = random.between(1, 3)
    const codec = OLD_CODECS[attributes]!
    const inner = Buffer.concat([message(magic, 'a'.repeat(40)), message(magic, null, { key: 'k' })])
    const value = random.chance(0.5) ? damaged(compress(codec, inner)) : compress(codec, damaged(inner))
    try {
      const batch = await produced(message(magic, value, { attributes }))
      assert.equal(producedBatchFault(batch, viewOf(batch), 0, batch.length), null)
      read((await down([damaged(batch)])).messages)
    } catch (error) {
      if (!(error instanceof CorruptBatch)) throw error
      refusedCount++
    }
  }
  t.ok(refusedCount > 500)
})

t.test('the limit on decompression holds for all wrappers together', async (t) => {
  for (const codec of OLD_CODECS) {
    const set = messageSet(1, codec, [message(1, new Uint8Array(600_000))])
    t.equal(readRecords(await produced(set)).length, 1)
    await assert.rejects(produced(Buffer.concat([set, set])), OversizeBatch)
  }
})

t.test('a batch of very many records is converted in turns, and in parts', async (t) => {
  const batch = buildBatch({ records: Array(60_000).fill({ key: null, value: null }), compression: 'gzip' })
  turnCount = 0
  const { messages, count } = await down([batch])
  t.ok(count > 30_000 && count < 40_000, `${count} records`)
  t.ok(turnCount >= 4)
  turnCount = 0
  await produced(messages, 2 * MIB)
  t.ok(turnCount >= 4)
})

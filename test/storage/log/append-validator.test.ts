// Validation of produced batches, on the calling thread and in the real thread pool. Apache Kafka's responses to the
// same batches are compared in test/conformance/scenarios/validating.ts.

import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchCodec, batchMaxTimestamp, isLogAppendTime, verifyCrc, viewOf } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { lz4Package } from '../../../protocol/records/codec-packages.ts'
import { compress, decompress } from '../../../protocol/records/compression.ts'
import { BASE_TIMESTAMP, CODECS, MAX_TIMESTAMP, RECORDS } from '../../../protocol/records/layout.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import {
  type Acceptance,
  acceptIfSmall,
  acceptInPool,
  acceptProduced,
} from '../../../storage/log/append/append-validator.ts'
import { defaultLogConfig, type LogConfig, UNLIMITED } from '../../../storage/log/log-config.ts'
import { lz4Frame, lz4Sequence } from '../../protocol/records/compressed-inputs.ts'
import * as unusual from '../../protocol/records/unusual-batches.ts'

const { BASE_TIME, batchAround, compressedBatch } = unusual
const NOW = BASE_TIME + 2 ** 34

const codeOf = (result: Acceptance): number => (result instanceof Uint8Array ? ErrorCode.NONE : result.errorCode)

/** The results of both ways to validate, each on its own copy. */
async function accept(batch: Uint8Array, settings: Partial<LogConfig> = {}): Promise<Acceptance[]> {
  const config = { ...defaultLogConfig, ...settings }
  const [first, second] = [Uint8Array.from(batch), Uint8Array.from(batch)]
  return [
    acceptProduced(first, viewOf(first), config, NOW),
    await acceptInPool(second, viewOf(second), config, NOW, nextTurn),
  ]
}

async function codes(batch: Uint8Array, settings: Partial<LogConfig> = {}): Promise<number[]> {
  return (await accept(batch, settings)).map(codeOf)
}

function accepted(result: Acceptance): Uint8Array {
  if (result instanceof Uint8Array) return result
  throw new Error(`refused: ${result.errorMessage}`)
}

const both = <Result>(result: Result): Result[] => [result, result]

t.test('malformed and misnumbered records are INVALID_RECORD under every codec', async (t) => {
  for (const [label, content] of Object.entries({ ...unusual.MALFORMED_RECORDS, ...unusual.MISNUMBERED_RECORDS })) {
    const found = await Promise.all(CODECS.map((codec) => codes(compressedBatch(codec, content))))
    t.strictSame(found, Array(CODECS.length).fill(both(ErrorCode.INVALID_RECORD)), label)
  }
})

t.test('a record that spans two chunks is not disturbed by the batches that are validated between them', async (t) => {
  const config = { ...defaultLogConfig, maxMessageBytes: UNLIMITED }
  const batchOf = (count: number, value: Uint8Array) =>
    buildBatch({ compression: 'snappy', timestamp: NOW, records: Array(count).fill({ key: null, value }) })
  const [large, other] = [batchOf(300, Buffer.alloc(10_000)), batchOf(1, Buffer.alloc(40_000, 0xff))]
  const others = []
  const validateOther = async () => void others.push(codeOf(acceptProduced(other, viewOf(other), config, NOW)))
  t.equal(await acceptInPool(large, viewOf(large), config, NOW, validateOther), large)
  t.strictSame(others, Array(3).fill(ErrorCode.NONE))
})

t.test('unusual records are accepted, and the header gets their largest timestamp', async (t) => {
  for (const [label, content] of Object.entries(unusual.UNUSUAL_RECORDS)) {
    for (const codec of ['none', 'lz4'] as const) {
      const stored = (await accept(compressedBatch(codec, content))).map(accepted)
      const largest = Math.max(-1, ...readRecords(stored[0]!).map(({ timestamp }) => timestamp))
      const found = stored.map((bytes) => batchMaxTimestamp(viewOf(bytes), 0))
      t.strictSame(found, [largest, largest], `${label}, ${codec}`)
    }
  }
})

t.test('frames that Java cannot read are INVALID_RECORD, also where they would be recompressed', async (t) => {
  for (const [label, [codec, records]] of Object.entries(unusual.UNREADABLE_FRAMES)) {
    const batch = batchAround(codec, { records })
    const found = [await codes(batch), await codes(batch, { compressionType: 'none' })]
    t.strictSame(found.flat(), Array(4).fill(ErrorCode.INVALID_RECORD), label)
  }
})

/** librdkafka 2.0 and 2.16 fail on most of these. The others break their format too. */
const NOT_PORTABLE = /^gzip: (?!a file name)|^snappy: two|^lz4: (a wrong|an end mark|bytes after|a second)/

/** For each way to validate: `unchanged`, or `recompressed` if it stores what our compressor makes of the records. */
async function storedForms(batch: Uint8Array) {
  const codec = batchCodec(viewOf(batch), 0)
  const again = Buffer.from(compress(codec, decompress(codec, batch.subarray(RECORDS), 2 ** 24)))
  return (await accept(batch)).map(accepted).map((stored) => {
    if (Buffer.from(stored).equals(batch)) return 'unchanged'
    return verifyCrc(stored, viewOf(stored), 0) && again.equals(stored.subarray(RECORDS)) ? 'recompressed' : 'damaged'
  })
}

const zeroRecord = (size: number) =>
  buildBatch({ records: [{ key: null, value: Buffer.alloc(size) }] }).subarray(RECORDS)
const batchOfOne = (codec, records) => batchAround(codec, { records, count: 1, maxTimestamp: BASE_TIME })

t.test('an lz4 block that breaks the end conditions is compressed again', async (t) => {
  // The larger block does not fit into the reused buffer, so the package decodes it.
  for (const plain of [zeroRecord(40), zeroRecord(1_100_000)]) {
    for (const [match, literals, isKept] of [
      [20, 0, false],
      [20, 4, false],
      [6, 5, false],
      [7, 5, true],
      [4, 8, true],
    ]) {
      const first = lz4Sequence([...plain.subarray(0, 16)], 1, plain.length - 16 - match - literals)
      const block = [...first, ...lz4Sequence([], 1, match), ...lz4Sequence(Array(literals).fill(0))]
      const batch = batchOfOne('lz4', lz4Frame([block], 0x60, 0x70))
      for (const stored of (await accept(batch)).map(accepted)) {
        t.equal(Buffer.from(stored).equals(batch), isKept, `${plain.length} bytes end with ${match} and ${literals}`)
        t.ok(Buffer.from(plain).equals(decompress('lz4', stored.subarray(RECORDS), plain.length)))
        t.strictSame(await storedForms(stored), both('unchanged'))
      }
    }
  }
})

t.test('a right lz4 content checksum is recognised, wherever the blocks end', async (t) => {
  for (const size of [0, 9, 30, 100_003, 3_000_000]) {
    const plain = buildBatch({ records: [{ key: null, value: Buffer.alloc(size, 'seventeen letters') }] }).subarray(
      RECORDS,
    )
    const frame = lz4Package().compressFrameSync(plain, { contentChecksum: true })
    t.strictSame(await storedForms(batchOfOne('lz4', frame)), both('unchanged'))
  }
})

t.test('a zstd frame with a window that Java refuses is not stored as it is', async (t) => {
  const plain = zeroRecord(30_000)
  // The magic, a window of 1 GiB, and room for the content size and the header of one raw block.
  const header = Buffer.from('28b52ffd80a000000000000000', 'hex')
  header.writeUInt32LE(plain.length, 6)
  header.writeUIntLE((plain.length << 3) | 1, 10, 3)
  const [atOnce, inPool] = await accept(batchOfOne('zstd', Buffer.concat([header, plain])))
  t.equal(codeOf(atOnce), ErrorCode.INVALID_RECORD)
  t.ok(Buffer.from(compress('zstd', plain)).equals(accepted(inPool).subarray(RECORDS)), 'the pool takes larger steps')
})

t.test('a large batch that must be compressed again is left to the pool', async (t) => {
  const batch = batchOfOne('gzip', Buffer.concat([compress('gzip', zeroRecord(500_000)), Buffer.alloc(1)]))
  t.equal(acceptIfSmall(batch, viewOf(batch), defaultLogConfig, NOW), null)
})

t.test('frames that Java reads can be read back, and are stored unchanged if they are portable', async (t) => {
  for (const [label, [codec, records]] of Object.entries({
    ...unusual.READABLE_FRAMES,
    ...unusual.FORMERLY_READABLE_FRAMES,
  })) {
    const batch = batchAround(codec, { records })
    const form = NOT_PORTABLE.test(label) ? 'recompressed' : 'unchanged'
    t.strictSame([...(await storedForms(batch)), readRecords(batch).length], [form, form, 3], label)
  }
})

t.test('stored lz4 frames with linked blocks can still be read', async (t) => {
  const [codec, records] = unusual.UNREADABLE_FRAMES['lz4: linked blocks']!
  t.equal(readRecords(batchAround(codec, { records })).length, 3)
})

t.test('a record too far ahead is refused, whatever the header says', async (t) => {
  for (const codec of CODECS) {
    const batch = compressedBatch(codec, unusual.hiddenFutureRecord(NOW))
    t.strictSame(await codes(batch), both(ErrorCode.INVALID_TIMESTAMP), codec)
    t.strictSame(await codes(batch, { messageTimestampType: 'LogAppendTime' }), both(ErrorCode.NONE), codec)
  }
})

t.test("a producer's LogAppendTime flag is cleared, and its time is not believed", async (t) => {
  const batch = buildBatch({ timestamp: BASE_TIME, logAppendTime: 5, records: [{ key: null, value: null }] })
  for (const bytes of (await accept(batch)).map(accepted)) {
    const view = viewOf(bytes)
    t.strictSame(
      [isLogAppendTime(view, 0), batchMaxTimestamp(view, 0), verifyCrc(bytes, view, 0)],
      [false, BASE_TIME, true],
    )
  }
})

t.test('a max timestamp beyond 2^53 is exact', async (t) => {
  const content = { ...unusual.UNUSUAL_RECORDS['ordinary records']!, baseTimestamp: 2 ** 60 }
  const results = await accept(batchAround('none', content), { messageTimestampAfterMaxMs: UNLIMITED })
  for (const view of results.map(accepted).map(viewOf)) {
    t.equal(view.getBigInt64(MAX_TIMESTAMP) - view.getBigInt64(BASE_TIMESTAMP), 2n)
  }
})

t.test('large batches are left to the pool, which recompresses them if the topic wants that', async (t) => {
  const value = Buffer.from(Array.from({ length: 300 }, (_, index) => index).join())
  const records = Array.from({ length: 2000 }, () => ({ key: null, value }))
  for (const compression of CODECS) {
    const batch = buildBatch({ timestamp: BASE_TIME, compression, records })
    const config = { ...defaultLogConfig, maxMessageBytes: 3_000_000 }
    t.equal(acceptIfSmall(batch, viewOf(batch), config, NOW), compression === 'none' ? batch : null, compression)
    const changed = accepted(
      await acceptInPool(batch, viewOf(batch), { ...config, compressionType: 'lz4' }, NOW, nextTurn),
    )
    t.equal(batchCodec(viewOf(changed), 0), 'lz4')
    t.equal(readRecords(changed).filter((record) => value.equals(record.value!)).length, records.length)
  }
})

t.test('more than 128 MiB of records, or 16,384 frames, are MESSAGE_TOO_LARGE', async (t) => {
  const record = buildBatch({ records: [{ key: null, value: new Uint8Array(1 << 20) }] }).subarray(RECORDS)
  const repeated = (bytes: Uint8Array, count: number) =>
    batchAround('zstd', { records: Buffer.concat(Array(count).fill(compress('zstd', bytes))), count })
  t.strictSame(await codes(repeated(record, 129)), both(ErrorCode.MESSAGE_TOO_LARGE))
  t.strictSame(await codes(repeated(new Uint8Array(0), 16_385)), both(ErrorCode.MESSAGE_TOO_LARGE))
})

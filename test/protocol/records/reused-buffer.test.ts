// Decoding into the reused buffer, compared with the libraries. ROUNDS=N runs more of the random inputs.

import { execFileSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as zlib from 'node:zlib'
import t from 'tap'
import { compress, scan, scanInPool } from '../../../protocol/records/compression.ts'
import { CorruptBatch, OversizeBatch } from '../../../protocol/records/errors.ts'
import { gzipChunks } from '../../../protocol/records/gzip.ts'
import { lz4Chunks } from '../../../protocol/records/lz4.ts'
import { OutputLimit } from '../../../protocol/records/output-limit.ts'
import { MAX_REUSED_SIZE, reusedBuffer } from '../../../protocol/records/reused-buffer.ts'
import { snappyChunks } from '../../../protocol/records/snappy.ts'
import { keptInflater, keptZstdDecoder } from '../../../protocol/records/zlib-internals.ts'
import { zstdChunks } from '../../../protocol/records/zstd.ts'
import { CompressedInputs, lz4Frame, lz4Sequence } from './compressed-inputs.ts'

const ROUNDS = Number(process.env['ROUNDS'] ?? 400)
const seed = Number(process.env['SEED'] ?? randomInt(2 ** 31))
const DECODERS = { gzip: gzipChunks, snappy: snappyChunks, lz4: lz4Chunks, zstd: zstdChunks }
const CODECS = Object.keys(DECODERS)
const MAX_SIZE = 4 * MAX_REUSED_SIZE
const SECRET = Buffer.from('the records of an earlier batch. '.repeat(30))
const target = reusedBuffer()

t.setTimeout(0)

/** The output or the kind of refusal, and whether any output lay in the reused buffer. */
function decoded(codec, bytes, maxSize, chunkSize, into) {
  const copies = []
  let isReused = false
  try {
    for (const chunk of DECODERS[codec](bytes, new OutputLimit(maxSize), into, chunkSize)) {
      copies.push(Buffer.from(chunk))
      isReused ||= chunk.buffer === target.memory
    }
    return { output: Buffer.concat(copies), isReused }
  } catch (error) {
    const isOversize = error instanceof OversizeBatch || error.code === 'ERR_BUFFER_TOO_LARGE'
    return { refusal: isOversize ? 'too large' : error.message }
  }
}

function scanned(codec, bytes, maxSize = MAX_SIZE): Buffer {
  const copies = []
  scan(codec, bytes, maxSize, { write: (chunk) => copies.push(Buffer.from(chunk)) })
  return Buffer.concat(copies)
}

t.test('the probes find the private parts of this Node', async (t) => {
  t.strictSame([keptInflater.isAvailable, keptZstdDecoder.isAvailable], [true, true])
})

for (const codec of CODECS) {
  t.test(`${codec} gives the library's output or refusal for random input (SEED=${seed})`, async (t) => {
    t.setTimeout(0)
    const inputs = new CompressedInputs(seed)
    const counts = { reused: 0, refused: 0 }
    for (let round = 0; round < ROUNDS; round++) {
      const bytes = inputs.next(codec)
      const maxSize = inputs.oneOf(MAX_SIZE, MAX_SIZE, MAX_SIZE, MAX_REUSED_SIZE, 1 + inputs.below(3000))
      const chunkSize = inputs.oneOf(8192, 65_536, MAX_REUSED_SIZE)
      const expected = decoded(codec, bytes, maxSize, chunkSize)
      const found = decoded(codec, bytes, maxSize, chunkSize, target)
      // The kept decoders may reach the limit before they reach the damage.
      const isAlsoDamaged = found.refusal === 'too large' && expected.refusal !== undefined && /gzip|zstd/.test(codec)
      if ((found.refusal !== expected.refusal && !isAlsoDamaged) || found.output?.equals(expected.output) === false) {
        const refusals = { found: found.refusal, expected: expected.refusal }
        return t.fail(`round ${round}`, { ...refusals, maxSize, chunkSize, start: bytes.toString('hex', 0, 200) })
      }
      if (found.isReused) counts.reused++
      if (found.refusal !== undefined) counts.refused++
      // The memory of a native package's results is released between turns.
      if (round % 100 === 0) await nextTurn()
    }
    t.ok(Math.min(counts.reused, counts.refused) > ROUNDS / 10, JSON.stringify(counts))
  })
}

t.test('a match cannot reach the output of an earlier batch or block', async (t) => {
  const member = zlib.gzipSync(SECRET)
  const deflated = zlib.deflateRawSync(SECRET, { dictionary: SECRET })
  // A frame of 8 bytes: a block without literals, and with one match of that length at distance 8.
  const zstdMatch = [0x3d, 0, 0, 0, 1, 0x54, 0, 3, 5, 0x0b]
  const zstdHeader = [0x28, 0xb5, 0x2f, 0xfd, 0, 0x58]
  const eight = [...Buffer.from('12345678')]
  t.equal(`${scanned('zstd', Uint8Array.of(...zstdHeader, 0x40, 0, 0, ...eight, ...zstdMatch))}`, '1234567812345678')
  const reaching = [
    ['lz4', lz4Frame([[...lz4Sequence([1], 2), ...lz4Sequence([1])]])],
    ['lz4', lz4Frame([[...lz4Sequence([1], 0, 100), ...lz4Sequence([1])]])],
    ['lz4', lz4Frame([{ raw: eight }, [...lz4Sequence([], 8), ...lz4Sequence([1])]])],
    ['lz4', lz4Frame([[0xf0, 100, 1]])],
    ['snappy', Uint8Array.of(5, 0, 1, 1, 2)],
    ['snappy', Uint8Array.of(5, 0, 1, 1, 0)],
    ['snappy', Uint8Array.of(20, 0, 1)],
    ['snappy', Uint8Array.of(20, 19 << 2, 1)],
    ['gzip', Buffer.concat([member.subarray(0, 10), deflated, member.subarray(-8)])],
    ['zstd', Uint8Array.of(...zstdHeader, ...zstdMatch)],
  ]
  for (const [codec, bytes] of reaching) {
    const earlier = compress(codec, SECRET)
    t.ok(scanned(codec, earlier).equals(SECRET))
    t.throws(() => scanned(codec, bytes), CorruptBatch, `${codec} after a whole batch`)
    t.throws(() => scanned(codec, earlier.subarray(0, -10)), CorruptBatch)
    t.throws(() => scanned(codec, bytes), CorruptBatch, `${codec} after a truncated one`)
  }
})

t.test('a batch is decoded whole after one that was too large for the buffer or for its limit', async (t) => {
  const large = Buffer.alloc(3 * MAX_REUSED_SIZE, SECRET)
  for (const codec of CODECS) {
    const [first, second] = [compress(codec, large), compress(codec, Buffer.from('the next one'))]
    t.ok(scanned(codec, first).equals(large), codec)
    t.equal(`${scanned(codec, second)}`, 'the next one')
    t.throws(() => scanned(codec, first, MAX_REUSED_SIZE), /records of more than/)
    t.equal(`${scanned(codec, second)}`, 'the next one')
  }
})

t.test('large batches that are scanned in turns see only their own bytes', async (t) => {
  const scans = [...CODECS, 'lz4', 'snappy'].map(async (codec, index) => {
    const plain = Buffer.alloc(3 * MAX_REUSED_SIZE, `batch ${index} `)
    // The package would choose a single block of 4 MiB.
    const block = [...lz4Sequence([...plain.subarray(0, 8)], 8, 65_520), ...lz4Sequence([...plain.subarray(0, 8)])]
    const bytes = codec === 'lz4' ? lz4Frame(Array(48).fill(block)) : compress(codec, plain)
    const copies = []
    const memories = new Set()
    function write(chunk) {
      copies.push(Buffer.from(chunk))
      memories.add(chunk.buffer)
    }
    await scanInPool(codec, bytes, MAX_SIZE, { write }, () => Promise.resolve())
    t.ok(Buffer.concat(copies).equals(plain), codec)
    t.equal(memories.has(target.memory), codec === 'lz4' || codec === 'snappy')
  })
  await Promise.all(scans)
})

function scannedWithout(name: string): string[] {
  const script = join(import.meta.dirname, 'scan-without.ts')
  return execFileSync(process.execPath, [script, name], { encoding: 'utf8' }).trim().split('\n')
}

t.test('without WebAssembly or the private parts of node:zlib, the libraries decode', async (t) => {
  t.strictSame(scannedWithout('WebAssembly'), ['gzip new', 'snappy new', 'lz4 new', 'zstd new'])
  t.strictSame(scannedWithout('_writeState'), ['gzip new', 'snappy reused', 'lz4 reused', 'zstd new'])
})

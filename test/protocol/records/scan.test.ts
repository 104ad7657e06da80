// Decoding for validation, which frees each chunk after its use. ROUNDS=N runs more of the random inputs.

import { randomInt } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as zlib from 'node:zlib'
import t from 'tap'
import { compress, decompress, scan, scanInPool } from '../../../protocol/records/compression.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { CompressedInputs, lz4Frame, lz4Sequence } from './compressed-inputs.ts'

const ROUNDS = Number(process.env['ROUNDS'] ?? 400)
const seed = Number(process.env['SEED'] ?? randomInt(2 ** 31))
const CODECS = ['gzip', 'snappy', 'lz4', 'zstd']
const MIB = 1024 * 1024
const MAX_SIZE = 4 * MIB
const SECRET = Buffer.from('the records of an earlier batch. '.repeat(30))

t.setTimeout(0)

function scanned(codec, bytes, maxSize = MAX_SIZE): Buffer {
  const copies = []
  scan(codec, bytes, maxSize, { write: (chunk) => copies.push(Buffer.from(chunk)) })
  return Buffer.concat(copies)
}

/** The output, or null for a refusal. */
function outcome(decode: () => Uint8Array): Buffer | null {
  try {
    return Buffer.from(decode())
  } catch (error) {
    if (error instanceof CorruptBatch) return null
    throw error
  }
}

for (const codec of CODECS) {
  t.test(`${codec}: a scan of random input gives what a consumer gets, or refuses it (SEED=${seed})`, async (t) => {
    t.setTimeout(0)
    const inputs = new CompressedInputs(seed)
    const counts = { accepted: 0, refused: 0 }
    for (let round = 0; round < ROUNDS; round++) {
      const bytes = inputs.next(codec)
      const copies = []
      let isPortable = false
      const found = outcome(() => {
        isPortable = scan(codec, bytes, MAX_SIZE, { write: (chunk) => copies.push(Buffer.from(chunk)) })
        return Buffer.concat(copies)
      })
      // The broker compresses a batch again if it is not portable.
      if (isPortable && outcome(() => decompress(codec, bytes, MAX_SIZE))?.equals(found) !== true) {
        return t.fail(`round ${round}`, { start: bytes.toString('hex', 0, 200) })
      }
      counts[found === null ? 'refused' : 'accepted']++
      // The memory of a native package's results is released between turns.
      if (round % 100 === 0) await nextTurn()
    }
    t.ok(Math.min(counts.accepted, counts.refused) > ROUNDS / 10, JSON.stringify(counts))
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

t.test('a batch is decoded whole after one that was too large for its limit', async (t) => {
  const large = Buffer.alloc(3 * MIB, SECRET)
  for (const codec of CODECS) {
    const [first, second] = [compress(codec, large), compress(codec, Buffer.from('the next one'))]
    t.ok(scanned(codec, first).equals(large), codec)
    t.equal(`${scanned(codec, second)}`, 'the next one')
    t.throws(() => scanned(codec, first, MIB), /records of more than/)
    t.equal(`${scanned(codec, second)}`, 'the next one')
  }
})

t.test('large batches that are scanned in turns see only their own bytes', async (t) => {
  const scans = [...CODECS, 'lz4', 'snappy'].map(async (codec, index) => {
    const plain = Buffer.alloc(3 * MIB, `batch ${index} `)
    // The package would choose a single block of 4 MiB.
    const block = [...lz4Sequence([...plain.subarray(0, 8)], 8, 65_520), ...lz4Sequence([...plain.subarray(0, 8)])]
    const bytes = codec === 'lz4' ? lz4Frame(Array(48).fill(block)) : compress(codec, plain)
    const copies = []
    function write(chunk) {
      copies.push(Buffer.from(chunk))
    }
    await scanInPool(codec, bytes, MAX_SIZE, { write }, () => Promise.resolve())
    t.ok(Buffer.concat(copies).equals(plain), codec)
  })
  await Promise.all(scans)
})

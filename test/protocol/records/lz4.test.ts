// LZ4 frames that declare larger blocks than they have, as those of Go clients do.

import { createHash } from 'node:crypto'
import t from 'tap'
import { lz4Package } from '../../../protocol/records/codec-packages.ts'
import { decompress } from '../../../protocol/records/compression.ts'
import { CorruptBatch } from '../../../protocol/records/errors.ts'
import { repairLz4Header } from '../../../protocol/records/lz4.ts'

const BLOCK_DESCRIPTOR = 5
const UP_TO_256_KIB = 0x50
const UP_TO_4_MIB = 0x70
const MAX_SIZE = 8 * 1024 * 1024

function frameOf(plain: Uint8Array, descriptor: number, options = {}): Uint8Array {
  return repairLz4Header(lz4Package().compressFrameSync(plain, options).with(BLOCK_DESCRIPTOR, descriptor))
}

t.test('a block of any size up to the declared one is decoded, however well it is compressed', async (t) => {
  for (const size of [1, 65_536, 65_537, 262_145, 1_048_577]) {
    const plain = Buffer.alloc(size, 'a text that repeats')
    for (const options of [{}, { contentChecksum: true, blockChecksums: true }]) {
      const frame = frameOf(plain, UP_TO_4_MIB, options)
      t.ok(plain.equals(decompress('lz4', frame, MAX_SIZE)), `${size} bytes`)
      t.equal(frame[BLOCK_DESCRIPTOR], UP_TO_4_MIB, 'the frame is not changed')
    }
  }
})

t.test('a block beyond the declared size is refused, and so is a damaged one', async (t) => {
  t.throws(() => decompress('lz4', frameOf(Buffer.alloc(262_145), UP_TO_256_KIB), MAX_SIZE), CorruptBatch)
  const frame = frameOf(Buffer.alloc(1000, 'text'), UP_TO_4_MIB, { blockChecksums: true })
  t.throws(() => decompress('lz4', frame.with(12, 0), MAX_SIZE), CorruptBatch)
})

t.test('a large frame stays usable, whether or not it had to be copied', async (t) => {
  const plain = createHash('shake128', { outputLength: 100_000 }).digest()
  for (const contentChecksum of [false, true]) {
    const frame = frameOf(plain, UP_TO_256_KIB, { contentChecksum })
    t.ok(plain.equals(decompress('lz4', frame, MAX_SIZE)))
    t.ok(plain.equals(decompress('lz4', frame, MAX_SIZE)), 'again')
  }
})

// A child process of codec-packages.test.ts. It uses each native codec for the first time while no file descriptor is
// free, then again after freeing them, and prints the outcomes.

import { closeSync, openSync } from 'node:fs'
import { compress, decompress } from '../../../protocol/records/compression.ts'
import { CodecUnavailable } from '../../../protocol/records/errors.ts'

function roundTrip(codec: 'lz4' | 'snappy'): string {
  try {
    return Buffer.from(decompress(codec, compress(codec, Buffer.from('works')), 100)).toString()
  } catch (error) {
    if (!(error instanceof CodecUnavailable)) throw error
    return error.isTemporary ? 'temporary' : `permanent: ${error.cause}`
  }
}

const held: number[] = []
try {
  while (held.length < 10_000) held.push(openSync('/dev/null', 'r'))
} catch (error) {
  if ((error as NodeJS.ErrnoException).code !== 'EMFILE') throw error
}
const exhausted = [roundTrip('lz4'), roundTrip('snappy')]
for (const descriptor of held) closeSync(descriptor)
const freed = [roundTrip('lz4'), roundTrip('snappy')]
process.stdout.write(`${JSON.stringify({ exhausted, freed })}\n`)

// Writes a .tar.gz in the ustar format. The tar programs of Linux, macOS and Windows have no common way to set owners
// and modes. Every entry has the same time, so the same files give the same checksum.

import { createWriteStream, readFileSync, statSync } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'

const BLOCK_SIZE = 512
const MAX_NAME_SIZE = 100
const MAX_PREFIX_SIZE = 155
/** Not 0, of which GNU tar warns. */
const MODIFIED_SECONDS = Date.UTC(2000, 0, 1) / 1000

export interface TarEntry {
  /** The path in the archive, with forward slashes. */
  readonly name: string
  /** The file or directory on this machine. A directory's contents need entries of their own. */
  readonly source: string
  readonly isProgram: boolean
}

/** All entries belong to 0:0, and only that owner may write them. `level` is gzip's. */
export async function writeTar(path: string, entries: readonly TarEntry[], level: number): Promise<void> {
  await pipeline(blocksOf(entries), createGzip({ level }), createWriteStream(path))
}

function* blocksOf(entries: readonly TarEntry[]): Iterable<Buffer> {
  for (const { name, source, isProgram } of entries) {
    if (statSync(source).isDirectory()) {
      yield header(name, 'directory', 0o755, 0)
      continue
    }
    const contents = readFileSync(source)
    yield header(name, 'file', isProgram ? 0o755 : 0o644, contents.length)
    yield contents
    yield Buffer.alloc((BLOCK_SIZE - (contents.length % BLOCK_SIZE)) % BLOCK_SIZE)
  }
  yield Buffer.alloc(2 * BLOCK_SIZE)
}

function header(path: string, type: 'file' | 'directory', mode: number, size: number): Buffer {
  const bytes = Buffer.from(path)
  // A long path is split at a slash into a prefix and a name.
  const slash = bytes.length <= MAX_NAME_SIZE ? -1 : bytes.indexOf('/', bytes.length - MAX_NAME_SIZE - 1)
  const name = bytes.subarray(slash + 1)
  if (name.length > MAX_NAME_SIZE || slash > MAX_PREFIX_SIZE) throw new Error(`${path} is too long for an archive`)
  const block = Buffer.alloc(BLOCK_SIZE)
  const writeOctal = (value: number, position: number, fieldSize: number) =>
    block.write(value.toString(8).padStart(fieldSize - 1, '0'), position)
  name.copy(block, 0)
  writeOctal(mode, 100, 8)
  writeOctal(0, 108, 8) // the user
  writeOctal(0, 116, 8) // the group
  writeOctal(size, 124, 12)
  writeOctal(MODIFIED_SECONDS, 136, 12)
  block.write(type === 'file' ? '0' : '5', 156)
  block.write('ustar\x0000', 257)
  bytes.copy(block, 345, 0, Math.max(0, slash))
  // The checksum counts its own field as spaces.
  block.fill(' ', 148, 156)
  const checksum = block.reduce((sum, byte) => sum + byte, 0)
  writeOctal(checksum, 148, 8)
  return block
}

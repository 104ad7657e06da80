// Kafka's text checkpoints: a version, the number of entries, one entry a line.
//
//   0
//   2
//   orders 0 1200          topic, partition, offset   (recovery point, log start offset, high watermark)
//   orders 1 900
//
// Kafka's format has no checksum, and one changed digit in a log start offset would delete records on every replica.
// So an offset checkpoint ends with a line for a partition that does not exist, whose name holds a version and the
// CRC-32 of the lines above. Kafka ignores that line, and drops it when it writes the file.
//
//   __milena_crc_0_5f2c91e0 0 0
//
// A reader finds either the old file or the new one: write a temporary file, fsync, rename, fsync the directory.
// Source: CheckpointFile, OffsetCheckpointFile, LeaderEpochCheckpointFile.

import { awaitIo, type Disk, withFile } from '../host/disk.ts'
import { crc32 } from '../protocol/records/crc32c.ts'
import { parentOf } from './file-names.ts'
import { StorageFault } from './storage-fault.ts'

const VERSION = 0
export const TMP_SUFFIX = '.tmp'
/** A larger file cannot be a checkpoint: this allows 200,000 partitions with names of 250 bytes. */
const MAX_FILE_SIZE = 64 * 1024 * 1024

const OFFSET_LINE = /^\S+ \d+ -?\d+\r?$/
const CHECKSUM_PREFIX = '__milena_crc_0_'

const decoder = new TextDecoder()
const encoder = new TextEncoder()

/** null: there is no such file. */
export function readFile(disk: Disk, path: string, maxSize: number = MAX_FILE_SIZE): Uint8Array | null {
  if (!disk.exists(path)) return null
  return withFile(disk, path, 'read', (file) => {
    const size = file.size()
    if (size > maxSize) throw new StorageFault(path, `has ${size} bytes, more than the ${maxSize} expected at most`)
    const bytes = new Uint8Array(size)
    const readSize = file.readSync(bytes, 0)
    return readSize === size ? bytes : bytes.subarray(0, readSize)
  })
}

export function readTextFile(disk: Disk, path: string): string | null {
  const bytes = readFile(disk, path)
  return bytes === null ? null : decoder.decode(bytes)
}

export function writeFile(disk: Disk, path: string, content: Uint8Array | string, isSynced = false): void {
  withFile(disk, path, 'write', (file) => {
    const bytes = typeof content === 'string' ? encoder.encode(content) : content
    // ext4 flushes a file on close once it has been truncated to zero, even if it was empty. That costs 40 µs for each
    // of thousands of partitions.
    if (file.size() > 0) file.truncate(0)
    if (bytes.length > 0) file.writeSync([bytes], 0)
    if (isSynced) file.syncSync()
  })
}

/** Replaces the file atomically. Durable on return. */
export function replaceFile(disk: Disk, directory: string, name: string, content: Uint8Array | string): void {
  const path = `${directory}/${name}`
  writeFile(disk, path + TMP_SUFFIX, content, true)
  disk.rename(path + TMP_SUFFIX, path)
  disk.syncDirectory(directory)
}

/** As `replaceFile`, in the thread pool. Once `isWanted` returns false, it leaves the file as it is. */
export async function replaceLater(
  disk: Disk,
  path: string,
  suffix: string,
  chunks: readonly Uint8Array[],
  isWanted = () => true,
): Promise<void> {
  const file = disk.open(path + suffix, 'write')
  try {
    file.truncate(0)
    await awaitIo((done) => file.write(chunks, 0, done))
    if (isWanted()) await awaitIo((done) => file.sync(done))
  } finally {
    file.close()
  }
  if (!isWanted()) return
  disk.rename(path + suffix, path)
  await awaitIo((done) => disk.syncDirectoryLater(parentOf(path), done))
}

/** The reason of the StorageFault for a file without any byte. */
export const EMPTY_CHECKPOINT = 'is empty'

/** Lines of a checkpoint, null when there is no file. Throws StorageFault where the file is not one. */
export function readCheckpoint(disk: Disk, path: string): string[] | null {
  const text = readTextFile(disk, path)
  if (text === null) return null
  if (text === '') throw new StorageFault(path, EMPTY_CHECKPOINT)
  const lines = text.split('\n')
  // A number that has lost its last digits would still parse.
  if (lines.pop() !== '') throw new StorageFault(path, 'ends in the middle of a line')
  const version = Number(lines[0])
  const count = Number(lines[1])
  if (lines.length < 2 || version !== VERSION) throw new StorageFault(path, `is not a checkpoint of version ${VERSION}`)
  if (count !== lines.length - 2) throw new StorageFault(path, `states ${lines[1]} entries and has ${lines.length - 2}`)
  return lines.slice(2)
}

export function checkpointText(lines: readonly string[], lineCount = lines.length): string {
  return lines.length === 0 ? `${VERSION}\n0\n` : `${VERSION}\n${lineCount}\n${lines.join('\n')}\n`
}

export function checksumOf(text: string): string {
  return crc32(encoder.encode(text)).toString(16).padStart(8, '0')
}

function checksumLine(lines: readonly string[]): string {
  return `${CHECKSUM_PREFIX}${checksumOf(lines.join('\n'))} 0 0`
}

/** With `lineCount`, an element of `lines` may hold several. */
export function offsetCheckpointText(lines: readonly string[], lineCount = lines.length): string {
  return checkpointText([...lines, checksumLine(lines)], lineCount + 1)
}

/** Whether Milena has written these bytes of an offset checkpoint. */
export const hasChecksum = (bytes: Uint8Array): boolean => decoder.decode(bytes).includes(`\n${CHECKSUM_PREFIX}`)

/** Offsets by topic, then partition. */
export type OffsetCheckpoint = Map<string, Map<number, number>>

export function readOffsetCheckpoint(disk: Disk, path: string): OffsetCheckpoint {
  const offsets: OffsetCheckpoint = new Map()
  const lines = readCheckpoint(disk, path) ?? []
  const checksum = lines.at(-1)?.startsWith(CHECKSUM_PREFIX) ? lines.pop() : undefined
  if (checksum !== undefined && checksum !== checksumLine(lines)) throw new StorageFault(path, 'has a wrong checksum')
  for (const line of lines) {
    const fields = line.split(' ')
    const partition = Number(fields[1])
    const offset = Number(fields[2])
    if (!OFFSET_LINE.test(line) || !Number.isSafeInteger(partition) || !Number.isSafeInteger(offset)) {
      throw new StorageFault(path, `has the malformed line '${line}'`)
    }
    const topic = fields[0]!
    const partitions = offsets.getOrInsertComputed(topic, () => new Map())
    partitions.set(partition, offset)
  }
  return offsets
}

// The hashes of a partition's message ids, with one page for each block of offsets. The files lie in the partition's
// directory, where Kafka ignores them. They are not fsynced, because a page that fails its checks is written again.
//
//   ids-OFFSET.hash     │ page × 256 │          with holes for the blocks that have not been read
//   page, 4,096 bytes   │ CRC-32C │ format │ leader epoch of the block's last offset │ count │ hash × count │
//
// All fields have 32 bits, in the machine's byte order.

import { awaitIo, type Disk, withFile } from '../../../host/disk.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { join } from '../../../storage/file-names.ts'
import type { Partition } from '../../replication/partition.ts'
import { hashOfKey } from '../share/order/key-index.ts'

export const BLOCK_OFFSETS = 1000
export const FILE_OFFSETS = 256 * BLOCK_OFFSETS
const FORMAT = 1
const PAGE_WORDS = 1024
const PAGE_SIZE = 4 * PAGE_WORDS
const AT = { crc: 0, format: 1, epoch: 2, count: 3, hashes: 4 } as const
const FILE_NAME = /^ids-(\d+)\.hash$/

type Log = Partition['log']

/** It is part of the format. */
export const hashOfId = (id: Uint8Array): number => hashOfKey(id) >>> 0

const pathOf = ({ directory }: Log, base: number): string => join(directory, `ids-${base - (base % FILE_OFFSETS)}.hash`)
const positionOf = (base: number): number => ((base % FILE_OFFSETS) / BLOCK_OFFSETS) * PAGE_SIZE
const epochOf = (log: Log, base: number): number => log.epochForOffset(base + BLOCK_OFFSETS - 1) >>> 0
const crcOf = (page: Uint32Array): number => crc32c(new Uint8Array(page.buffer, page.byteOffset + 4, PAGE_SIZE - 4))

/** The hashes of `count` blocks of one file, from the one at `base` on; null for a block without a sound page. */
export async function readPages(disk: Disk, log: Log, base: number, count: number): Promise<(Uint32Array | null)[]> {
  const path = pathOf(log, base)
  if (!disk.exists(path)) return Array(count).fill(null)
  const words = new Uint32Array(count * PAGE_WORDS)
  await withFile(disk, path, 'read', (file) =>
    awaitIo<number>((done) => file.read(new Uint8Array(words.buffer), positionOf(base), done)),
  )
  return Array.from({ length: count }, (_, index) => {
    const page = words.subarray(index * PAGE_WORDS, (index + 1) * PAGE_WORDS)
    const isSound = page[AT.format] === FORMAT && page[AT.crc] === crcOf(page)
    // After an unclean election, the log may have other records at these offsets.
    if (!isSound || page[AT.epoch] !== epochOf(log, base + index * BLOCK_OFFSETS)) return null
    return page.subarray(AT.hashes, AT.hashes + page[AT.count]!)
  })
}

/** The whole block must be committed. Throws DiskError. */
export function writePage(disk: Disk, log: Log, base: number, hashes: readonly number[]): void {
  const page = new Uint32Array(PAGE_WORDS)
  page.set([FORMAT, epochOf(log, base), hashes.length], AT.format)
  page.set(hashes, AT.hashes)
  page[AT.crc] = crcOf(page)
  withFile(disk, pathOf(log, base), 'write', (file) => file.writeSync([new Uint8Array(page.buffer)], positionOf(base)))
}

export const hasFile = (disk: Disk, log: Log, offset: number): boolean => disk.exists(pathOf(log, offset))

/** The first offset of each file. Throws DiskError. */
export const listFiles = (disk: Disk, log: Log): number[] =>
  disk.list(log.directory).flatMap(({ name }) => FILE_NAME.exec(name)?.slice(1).map(Number) ?? [])

/** Throws DiskError. */
export const removeFile = (disk: Disk, log: Log, start: number): void => disk.remove(pathOf(log, start))

// Reads etcd's own values from the database of a member that does not run. The file is a B+ tree of bbolt, in
// little-endian byte order on all our platforms. Source: bbolt's internal/common.
//
//   page      id:8 flags:2 count:2 overflow:4, then the elements
//   meta      after the header of pages 0 and 1: magic:4 version:4 pageSize:4 flags:4 root:8 … at 48 transaction:8
//   branch    position:4 keySize:4 page:8                 a position counts from its element
//   leaf      flags:4 position:4 keySize:4 valueSize:4
//   bucket    root:8 sequence:8, and if root is 0 its only page

import { type Disk, withFile } from '../../../../../host/disk.ts'
import { quorumVersionIn } from './versions.ts'

const MAGIC = 0xed0cdaed
const BRANCH_FLAG = 1
const HEADER_SIZE = 16
const ELEMENT_SIZE = 16
const META_SIZE = HEADER_SIZE + 64
/** The pages on the way to these values are small and few, so more than this is damage. */
const MAX_READ_SIZE = 1024 * 1024
const MAX_DEPTH = 8

export const snapshotFolder = (dataPath: string): string => `${dataPath}/member/snap`
export const databasePath = (dataPath: string): string => `${snapshotFolder(dataPath)}/db`

/**
 * A record of our own would be missing for the directories of release 0.7.
 * null if there is no database, it is damaged, or it has no version yet. Throws DiskError.
 */
export function storedQuorumVersion(disk: Disk, dataPath: string): string | null {
  return quorumVersionIn(storedValue(disk, dataPath, 'cluster', 'clusterVersion')?.toString())
}

/** The index of the last log entry that the database claims to contain; 0 if it is unknown. Throws DiskError. */
export function storedAppliedIndex(disk: Disk, dataPath: string): bigint {
  const value = storedValue(disk, dataPath, 'meta', 'consistent_index')
  return value?.length === 8 ? value.readBigUInt64BE() : 0n
}

function storedValue(disk: Disk, dataPath: string, bucket: string, key: string): Buffer | undefined {
  const path = databasePath(dataPath)
  if (!disk.exists(path)) return undefined
  return withFile(disk, path, 'read', (file) => {
    const read = (position: number, size: number): Buffer => {
      if (size > MAX_READ_SIZE || position + size > file.size()) throw new RangeError('the page is out of bounds')
      const bytes = Buffer.alloc(size)
      file.readSync(bytes, position)
      return bytes
    }
    try {
      return findValue(read, bucket, key)
    } catch (error) {
      // etcd finds the damage too, and the member is then replaced.
      if (error instanceof RangeError) return undefined
      throw error
    }
  })
}

function findValue(
  read: (position: number, size: number) => Buffer,
  bucketName: string,
  name: string,
): Buffer | undefined {
  const metaAt = (position: number) => read(position, META_SIZE).subarray(HEADER_SIZE)
  const pageSize = metaAt(0).readUInt32LE(8)
  const metas = [metaAt(0), metaAt(pageSize)].filter((one) => one.readUInt32LE(0) === MAGIC)
  const [meta] = metas.sort((a, b) => Number(b.readBigUInt64LE(48) - a.readBigUInt64LE(48)))
  const pageAt = (id: bigint) => {
    const position = Number(id) * pageSize
    return read(position, (read(position, HEADER_SIZE).readUInt32LE(12) + 1) * pageSize)
  }
  const find = (page: Buffer, key: string, depth = 0): Buffer | undefined => {
    const isBranch = (page.readUInt16LE(8) & BRANCH_FLAG) !== 0
    for (let index = page.readUInt16LE(10) - 1; index >= 0 && depth < MAX_DEPTH; index--) {
      const element = page.subarray(HEADER_SIZE + index * ELEMENT_SIZE)
      const [position, keySize] = [element.readUInt32LE(isBranch ? 0 : 4), element.readUInt32LE(isBranch ? 4 : 8)]
      const found = element.toString('latin1', position, position + keySize)
      if (isBranch && found <= key) return find(pageAt(element.readBigUInt64LE(8)), key, depth + 1)
      if (!isBranch && found === key) return element.subarray(position + keySize).subarray(0, element.readUInt32LE(12))
    }
    return undefined
  }
  const bucket = meta && find(pageAt(meta.readBigUInt64LE(16)), bucketName)
  if (bucket === undefined) return undefined
  const root = bucket.readBigUInt64LE(0)
  return find(root === 0n ? bucket.subarray(HEADER_SIZE) : pageAt(root), name)
}

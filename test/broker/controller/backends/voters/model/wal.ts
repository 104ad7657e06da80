// The write-ahead log of a member, on its machine's simulated disk. Each line is a record, after its checksum.
// As in etcd, the commit index follows the entries that came with it, so a torn write can keep only those.

import { crc32 } from 'node:zlib'
import type { Disk, DiskFile } from '../../../../../../host/disk.ts'
import type { SimulatedNode } from '../../../../../../host/simulated/node.ts'
import type { Durable, Update } from './raft.ts'

/** The first record. */
export interface Identity {
  readonly id: string
  /** The members that a joining one was told of. It needs them to reach the leader. */
  readonly peers: Readonly<Record<string, string>>
}

export type HardState = Omit<Durable, 'log'>
export type WalRecord = Update | HardState

const folderOf = (dataPath: string) => `${dataPath}/member/wal`
const pathOf = (dataPath: string) => `${folderOf(dataPath)}/0.wal`

/** Every method throws DiskError. */
export class Wal {
  readonly identity: Identity
  /** As it was when the log was opened. */
  readonly found: Durable
  readonly #machine: SimulatedNode
  readonly #file: DiskFile

  static exists(disk: Disk, dataPath: string): boolean {
    return disk.exists(pathOf(dataPath))
  }

  /** As etcd does, this fsyncs none of the folders above `member`. */
  static create(disk: Disk, dataPath: string, identity: Identity, first: readonly WalRecord[]): void {
    const folder = folderOf(dataPath)
    disk.makeDirectory(folder)
    const file = disk.open(`${folder}/0.tmp`, 'write')
    try {
      file.truncate(0)
      file.writeSync([identity, ...first].map(lineOf), 0)
      file.syncSync()
    } finally {
      file.close()
    }
    disk.rename(`${folder}/0.tmp`, pathOf(dataPath))
    disk.syncDirectory(folder)
  }

  /** Drops a torn end. */
  constructor(machine: SimulatedNode, dataPath: string) {
    this.#machine = machine
    const records = []
    let size = 0
    for (const line of Buffer.from(machine.disk.bytes(pathOf(dataPath)))
      .toString('latin1')
      .split('\n')
      .slice(0, -1)) {
      if (line.slice(0, 8) !== checksumOf(line.slice(8))) break
      records.push(JSON.parse(line.slice(8)))
      size += line.length + 1
    }
    const [identity, ...updates] = records
    this.identity = identity
    this.found = { term: 0, vote: null, commit: 0, log: [] }
    for (const record of updates as WalRecord[]) {
      if ('entries' in record) this.found.log.splice(record.after, Infinity, ...record.entries)
      else Object.assign(this.found, record)
    }
    this.#file = machine.host.disk.open(pathOf(dataPath), 'write')
    try {
      this.#file.truncate(size)
      this.#file.syncSync()
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** etcd allocates its log in advance, so this works on a full disk. */
  append(records: readonly WalRecord[]): void {
    const limits = this.#machine.disk.media.flatMap(({ options }) =>
      Object.hasOwn(options, 'capacity') ? { options, capacity: options.capacity! } : [],
    )
    for (const { options } of limits) delete options.capacity
    try {
      this.#file.writeSync(records.map(lineOf), this.#file.size())
    } finally {
      for (const { options, capacity } of limits) options.capacity = capacity
    }
  }

  sync(done: (error: Error | null) => void): void {
    this.#file.sync(done)
  }

  close(): void {
    this.#file.close()
  }
}

const checksumOf = (text: string) => crc32(text).toString(16).padStart(8, '0')

function lineOf(record: object): Buffer {
  const text = JSON.stringify(record)
  return Buffer.from(`${checksumOf(text)}${text}\n`, 'latin1')
}

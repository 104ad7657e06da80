// The file that keeps Kafka from opening a node's metadata log. Kafka takes it for a segment, fails to parse its name
// as an offset, and exits with that name in its error. Renaming the log would not do: the voters of a static quorum
// would begin an empty log, and their brokers would then drop every partition.
//
//   __cluster_metadata-0/milena-moved-to-etcd.log     the lines `version 1` and `move ID`
//   __cluster_metadata-0/milena-started               the node has started on etcd
//   __cluster_metadata-0.imported/                    the log's files, from the node's first start on etcd

import type { Disk } from '../../../../host/disk.ts'
import { readTextFile, replaceFile } from '../../../../storage/checkpoint.ts'
import { METADATA_LOG } from '../../../../storage/file-names.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { exists } from '../marker.ts'

export const IMPORTED_SUFFIX = '.imported'
const FILE = 'milena-moved-to-etcd.log'
const STARTED_FILE = 'milena-started'
/** See to-voters.ts. */
export const REPORTED = 'milena-reported'

export class MoveMarker {
  readonly logPath: string
  readonly #disk: Disk
  readonly #parent: string

  constructor(disk: Disk, config: BrokerConfig) {
    this.#disk = disk
    this.#parent = config.metadataDirPath
    this.logPath = `${this.#parent}/${METADATA_LOG}`
  }

  get exists(): boolean {
    return exists(this.#disk, `${this.logPath}/${FILE}`)
  }

  /** The node is marked, and has not started on etcd yet. */
  get isPending(): boolean {
    return this.exists && !exists(this.#disk, `${this.logPath}/${STARTED_FILE}`)
  }

  /** The move for which the log is marked; null if it is not marked. */
  readMoveId(): string | null {
    const path = `${this.logPath}/${FILE}`
    const text = readTextFile(this.#disk, path)
    if (text === null) return null
    const moveId = /^version 1\nmove (\S+)\n$/.exec(text)?.[1]
    if (moveId === undefined) throw new StorageFault(path, 'is damaged, or of a later release')
    return moveId
  }

  write(moveId: string): void {
    this.#disk.makeDirectory(this.logPath)
    this.#disk.syncDirectory(this.#parent)
    replaceFile(this.#disk, this.logPath, FILE, `version 1\nmove ${moveId}\n`)
  }

  remove(): void {
    this.#disk.remove(`${this.logPath}/${FILE}`)
    this.#disk.syncDirectory(this.logPath)
  }

  /** Moves the files one by one, so that the marker stays in its place. The next call finishes an interrupted one. */
  setLogAside(): void {
    const disk = this.#disk
    const aside = this.logPath + IMPORTED_SUFFIX
    const entries = disk.list(this.logPath).filter(({ name }) => name !== FILE)
    disk.makeDirectory(aside)
    disk.syncDirectory(this.#parent)
    for (const { name } of entries) disk.rename(`${this.logPath}/${name}`, `${aside}/${name}`)
    disk.syncDirectory(aside)
    disk.syncDirectory(this.logPath)
    replaceFile(disk, this.logPath, STARTED_FILE, `The old metadata log was moved to ${aside}.\n`)
  }
}

// Which directory each partition of a log directory lies in. That is `<topic>-<partition>` as in Kafka, unless the disk
// ignores case, as those of macOS and Windows usually do. There the topics `Orders` and `orders` would share their
// files, so the partition that comes second gets a number in front, with a sign that no topic name contains:
//
//   Orders-0/   1+orders-0/   2+ORDERS-0/
//
// A name is reserved when its log is opened, because the directory is created only by the first write.

import { type Disk, DiskError } from '../../host/disk.ts'
import { JOURNAL_FILES } from '../durability/journal/journal-layout.ts'
import { join, MAX_NAME_LENGTH, META_PROPERTIES, METADATA_LOG, numbered, suffixedDirectoryName } from '../file-names.ts'
import { StorageFault } from '../storage-fault.ts'

/** Most Windows programs take such a name for a device, and can neither copy nor delete the directory. */
const DEVICE_NAME = /^(con|prn|aux|nul|com\d|lpt\d)\./i

export class DirectoryNames {
  readonly #path: string
  /** Directory names by `<topic>-<partition>`. On a disk that respects case, only those that differ from their key. */
  readonly #byPartition = new Map<string, string>()
  /** The names in use, in lower case; null on a disk that respects case. */
  readonly #taken: Set<string> | null

  /** The log directory must be formatted: its meta.properties shows whether the disk ignores case. */
  constructor(disk: Disk, path: string) {
    this.#path = path
    const ignoresCase = disk.exists(join(path, META_PROPERTIES.toUpperCase()))
    this.#taken = ignoresCase ? new Set([METADATA_LOG, ...JOURNAL_FILES]) : null
  }

  /** Registers a directory found at startup. `isKnown`: the partition has one already. Throws StorageFault then. */
  found(name: string, directoryName: string, isKnown: boolean): void {
    if (isKnown) {
      const reason = `holds the same partition as ${this.pathOf(name)}: move the one that is out of date away`
      throw new StorageFault(join(this.#path, directoryName), reason)
    }
    if (this.#taken !== null || directoryName !== name) this.#reserve(name, directoryName)
  }

  /** The directory of `<topic>-<partition>`, which stays the same until `release`. Throws DiskError. */
  pathOf(name: string): string {
    return join(this.#path, this.#byPartition.get(name) ?? this.#choose(name))
  }

  /** The partition's directory has been renamed, or was never created. */
  release(name: string): void {
    const directoryName = this.#byPartition.get(name)
    if (directoryName === undefined) return
    this.#byPartition.delete(name)
    this.#taken?.delete(directoryName.toLowerCase())
  }

  /** A directory that is not the partition's log. `uniqueId` keeps it apart from all others. */
  suffixedPath(topic: string, partition: number, uniqueId: string, kind: 'delete' | 'stray' | 'future'): string {
    const start = this.#taken !== null && DEVICE_NAME.test(topic) ? numbered(1, topic) : topic
    return join(this.#path, suffixedDirectoryName(start, partition, uniqueId, kind))
  }

  #choose(name: string): string {
    if (this.#taken === null) return name
    let chosen = name
    for (let number = 1; this.#taken.has(chosen.toLowerCase()) || DEVICE_NAME.test(chosen); number++) {
      chosen = numbered(number, name)
    }
    if (chosen.length > MAX_NAME_LENGTH) {
      const reason = 'the name is too long for a disk that ignores case; give the topic a shorter one'
      throw new DiskError('exists', join(this.#path, chosen), reason)
    }
    this.#reserve(name, chosen)
    return chosen
  }

  #reserve(name: string, directoryName: string): void {
    this.#byPartition.set(name, directoryName)
    this.#taken?.add(directoryName.toLowerCase())
  }
}

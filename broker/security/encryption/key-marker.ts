// A file in each log directory which says that the cluster has encrypted topics. By it, a node that is started without
// its encryption settings still knows that it must load the catalog before it appends. Kafka ignores the file.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { replaceFile } from '../../../storage/checkpoint.ts'

const FILE = 'milena-encrypted'
const TEXT = 'The cluster of this directory has encrypted topics.\n'

export class KeyMarker {
  readonly #host: Host
  /** The directories that are not known to have the file. */
  readonly #unmarked: Set<string>
  /** Whether any directory had the file at the start, or could not be read. */
  readonly wasFound: boolean

  constructor(host: Host, directories: readonly string[]) {
    this.#host = host
    this.#unmarked = new Set(directories.filter((path) => !mayExist(host, `${path}/${FILE}`)))
    this.wasFound = this.#unmarked.size < directories.length
  }

  /** Durable on return. A failure is logged, and the next call tries again. */
  write(): void {
    for (const path of this.#unmarked) {
      try {
        replaceFile(this.#host.disk, path, FILE, TEXT)
        this.#unmarked.delete(path)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.#host.logger.warn(`encryption: ${FILE} cannot be written`, { path, error: error.message })
      }
    }
  }
}

function mayExist({ disk }: Host, path: string): boolean {
  try {
    return disk.exists(path)
  } catch (error) {
    if (error instanceof DiskError) return true
    throw error
  }
}

// An object store in a directory, with one file for each object. In a cluster all nodes mount the same directory.
// Reads, writes and fsyncs run in the thread pool.

import { type Disk, type DiskCallback, DiskError, type DiskFile } from '../../host/disk.ts'
import type { Random } from '../../host/host.ts'
import { type ObjectPage, type ObjectStore, type StoredObject, StoreError } from '../../host/object-store.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'
import { parentOf } from '../file-names.ts'

const PAGE_SIZE = 1000
/** A slow directory must leave threads of the pool to the fsyncs of the logs. */
const MAX_CALLS = 2
/** An object gets its name only when it is complete. A crash may leave a file in this folder, which nothing reads. */
const UNFINISHED = '.unfinished'

export class FileStore implements ObjectStore {
  readonly #disk: Disk
  readonly #random: Random
  readonly #root: string
  readonly #calls = new Semaphore(MAX_CALLS)

  /** The directory must exist, so that a volume that is not mounted is not taken for an empty bucket. */
  constructor(disk: Disk, random: Random, root: string) {
    this.#disk = disk
    this.#random = random
    this.#root = root
  }

  put(key: string, parts: readonly Uint8Array[]): Promise<void> {
    return this.#attempt(async () => {
      const disk = this.#disk
      const path = `${this.#root}/${key}`
      const unique = Buffer.from(this.#random.fill(new Uint8Array(12))).toString('hex')
      const unfinished = `${this.#root}/${UNFINISHED}/${unique}`
      disk.makeDirectory(parentOf(unfinished))
      try {
        await withFile(disk.open(unfinished, 'write'), async (file) => {
          await completion((done) => file.write(parts, 0, done))
          await completion((done) => file.sync(done))
        })
        disk.makeDirectory(parentOf(path))
        disk.rename(unfinished, path)
      } catch (error) {
        disk.remove(unfinished)
        throw error
      }
      // Another node may have created a folder of the path and not have fsynced its parent yet.
      for (let folder = parentOf(path); folder.length >= this.#root.length; folder = parentOf(folder)) {
        await completion((done) => disk.syncDirectoryLater(folder, done))
      }
    })
  }

  get(key: string, position: number, size: number): Promise<Uint8Array> {
    return this.#attempt(() =>
      withFile(this.#disk.open(`${this.#root}/${key}`, 'read'), async (file) => {
        const bytes = Buffer.allocUnsafeSlow(size)
        const readSize = await new Promise<number>((resolve, reject) => {
          file.read(bytes, position, (error, count) => (error === null ? resolve(count) : reject(error)))
        })
        if (readSize < size) throw new StoreError('damaged', `${key} is too short`)
        return bytes
      }),
    )
  }

  list(prefix: string, after: string): Promise<ObjectPage> {
    return this.#attempt(async () => {
      const objects: StoredObject[] = []
      for (const key of this.#keysIn(prefix.slice(0, prefix.lastIndexOf('/') + 1), prefix, after)) {
        if (objects.length === PAGE_SIZE) return { objects, isLast: false }
        const size = this.#sizeOf(key)
        if (size !== null) objects.push({ key, size })
      }
      return { objects, isLast: true }
    })
  }

  delete(key: string): Promise<void> {
    return this.#attempt(() => completion((done) => this.#disk.removeLater(`${this.#root}/${key}`, done)))
  }

  /** In the order of the keys. `folder` is empty or ends with a slash. */
  *#keysIn(folder: string, prefix: string, after: string): Generator<string> {
    const path = `${this.#root}/${folder}`.slice(0, -1)
    if (!this.#disk.exists(path)) return
    const entries = this.#disk.list(path).filter(({ name }) => name !== UNFINISHED)
    for (const key of entries.map(({ name, isDirectory }) => `${folder}${name}${isDirectory ? '/' : ''}`).sort()) {
      if (!key.startsWith(prefix) || (key <= after && !after.startsWith(key))) continue
      if (key.endsWith('/')) yield* this.#keysIn(key, prefix, after)
      else if (key > after) yield key
    }
  }

  /** null if the object has just been deleted. */
  #sizeOf(key: string): number | null {
    try {
      const file = this.#disk.open(`${this.#root}/${key}`, 'read')
      const size = file.size()
      file.close()
      return size
    } catch (error) {
      if (error instanceof DiskError && error.reason === 'missing') return null
      throw error
    }
  }

  async #attempt<Result>(run: () => Promise<Result>): Promise<Result> {
    if (!this.#disk.exists(this.#root)) throw new StoreError('failed', `the directory ${this.#root} does not exist`)
    try {
      return await this.#calls.run(run)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      throw new StoreError(error.reason === 'missing' ? 'missing' : 'failed', error.message)
    }
  }
}

const completion = (start: (done: DiskCallback) => void): Promise<void> =>
  new Promise((resolve, reject) => start((error) => (error === null ? resolve() : reject(error))))

async function withFile<Result>(file: DiskFile, use: (file: DiskFile) => Promise<Result>): Promise<Result> {
  try {
    return await use(file)
  } finally {
    file.close()
  }
}

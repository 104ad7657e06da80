// An object store in a directory, with one file for each object. In a cluster all nodes mount the same directory.
//
// That may be a network mount that hangs. So every call runs in the thread pool and has a deadline, and the store never
// holds more than two of the pool's threads, which leaves the others to the fsyncs of the logs.

import { randomBytes } from 'node:crypto'
import { type FileHandle, mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises'
import { type ObjectPage, type ObjectStore, type StoredObject, StoreError, StoreUnavailable } from '../object-store.ts'
import { Semaphore } from '../scheduling/semaphore.ts'
import { abortable } from '../scheduling/sleep.ts'

const PAGE_SIZE = 1000
const MAX_CALLS = 2
/** For a call's wait and its work together. */
const TIMEOUT_MS = 60_000
/** An object gets its name only when it is complete. A crash may leave a file in this folder, which nothing reads. */
const UNFINISHED = '.unfinished'
/** Such a file is removed at this age. If its writer still runs, that put fails. */
const ABANDONED_MS = 3_600_000
const OWNER_ONLY = { file: 0o600, folder: 0o700 }

export class DirectoryStore implements ObjectStore {
  readonly #root: string
  readonly #timeoutMs: number
  readonly #calls = new Semaphore(MAX_CALLS)
  /** The calls that still hold a thread although their callers have given up. */
  #hungCount = 0
  #sweptAtMs = 0

  /** The directory is never created, so that a volume that is not mounted is not taken for an empty bucket. */
  constructor(root: string, timeoutMs = TIMEOUT_MS) {
    this.#root = root
    this.#timeoutMs = timeoutMs
  }

  put(key: string, parts: readonly Uint8Array[]): Promise<void> {
    return this.#attempt(async () => {
      const folders = foldersOf(key).map((folder) => `${this.#root}/${folder}`)
      for (const folder of [`${this.#root}/${UNFINISHED}`, ...folders]) {
        await unless('EEXIST', mkdir(folder, OWNER_ONLY.folder))
      }
      await this.#removeAbandoned()
      const unfinished = `${this.#root}/${UNFINISHED}/${randomBytes(12).toString('hex')}`
      try {
        await withFile(open(unfinished, 'wx', OWNER_ONLY.file), async (file) => {
          for (const part of parts) await file.writeFile(part)
          await file.datasync()
        })
        await rename(unfinished, `${this.#root}/${key}`)
      } catch (error) {
        await rm(unfinished, { force: true })
        throw error
      }
      // Windows cannot fsync a directory.
      if (process.platform === 'win32') return
      // Another node may have created a folder of the path and not have fsynced its parent yet.
      for (const folder of [this.#root, ...folders]) await withFile(open(folder, 'r'), (file) => file.sync())
    })
  }

  get(key: string, position: number, size: number): Promise<Uint8Array> {
    return this.#attempt(async () => {
      const bytes = Buffer.allocUnsafeSlow(size)
      const read = async (file: FileHandle): Promise<Uint8Array> => {
        for (let filled = 0; filled < size;) {
          const { bytesRead } = await file.read(bytes, filled, size - filled, position + filled)
          if (bytesRead === 0) throw new StoreError('damaged', `${key} is too short`)
          filled += bytesRead
        }
        return bytes
      }
      const found = await unless('ENOENT', withFile(open(`${this.#root}/${key}`, 'r'), read))
      if (found === null) throw new StoreError('missing', `${key} does not exist`)
      return found
    })
  }

  list(prefix: string, after: string): Promise<ObjectPage> {
    return this.#attempt(async () => {
      const objects: StoredObject[] = []
      for await (const key of this.#keysIn(prefix.slice(0, prefix.lastIndexOf('/') + 1), prefix, after)) {
        if (objects.length === PAGE_SIZE) return { objects, isLast: false }
        // The object may have been deleted meanwhile.
        const found = await unless('ENOENT', stat(`${this.#root}/${key}`))
        if (found !== null) objects.push({ key, size: found.size })
      }
      return { objects, isLast: true }
    })
  }

  delete(key: string): Promise<void> {
    return this.#attempt(() => rm(`${this.#root}/${key}`, { force: true }))
  }

  async #removeAbandoned(): Promise<void> {
    const nowMs = Date.now()
    if (nowMs - this.#sweptAtMs < ABANDONED_MS) return
    this.#sweptAtMs = nowMs
    const folder = `${this.#root}/${UNFINISHED}`
    for (const name of await readdir(folder)) {
      const found = await unless('ENOENT', stat(`${folder}/${name}`))
      if (found !== null && nowMs - found.mtimeMs >= ABANDONED_MS) await rm(`${folder}/${name}`, { force: true })
    }
  }

  /** In the order of the keys. `folder` is empty or ends with a slash. */
  async *#keysIn(folder: string, prefix: string, after: string): AsyncGenerator<string> {
    const entries = (await unless('ENOENT', readdir(`${this.#root}/${folder}`, { withFileTypes: true }))) ?? []
    const keys = entries
      .filter(({ name }) => name !== UNFINISHED)
      .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? '/' : ''}`)
    for (const key of keys.sort()) {
      if (!key.startsWith(prefix) || (key <= after && !after.startsWith(key))) continue
      if (key.endsWith('/')) yield* this.#keysIn(key, prefix, after)
      else if (key > after) yield key
    }
  }

  async #attempt<Result>(run: () => Promise<Result>): Promise<Result> {
    const silence = () => new StoreUnavailable(`no response from ${this.#root} within ${this.#timeoutMs} ms`)
    // Calls that queued behind hung ones would pile up, with the bytes of their uploads.
    if (this.#hungCount === MAX_CALLS) throw silence()
    const deadline = new AbortController()
    const { signal } = deadline
    const timer = setTimeout(() => deadline.abort(silence()), this.#timeoutMs).unref()
    const call = async (): Promise<Result> => {
      signal.throwIfAborted()
      signal.addEventListener('abort', () => this.#hungCount++)
      try {
        if ((await unless('ENOENT', stat(this.#root))) !== null) return await run()
        throw new StoreError('failed', `the directory ${this.#root} does not exist`)
      } catch (error) {
        throw error instanceof Error && 'code' in error ? new StoreError('failed', error.message) : error
      } finally {
        clearTimeout(timer)
        if (signal.aborted) this.#hungCount--
      }
    }
    return await abortable(this.#calls.run(call), signal)
  }
}

/** `a/b/c` has the folders `a` and `a/b`. */
function foldersOf(key: string): string[] {
  const names = key.split('/').slice(0, -1)
  return names.map((_, index) => names.slice(0, index + 1).join('/'))
}

/** Resolves to null instead of rejecting with this error code. */
async function unless<Result>(code: string, work: Promise<Result>): Promise<Result | null> {
  try {
    return await work
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === code) return null
    throw error
  }
}

async function withFile<Result>(opening: Promise<FileHandle>, use: (file: FileHandle) => Promise<Result>) {
  const file = await opening
  try {
    return await use(file)
  } finally {
    await file.close()
  }
}

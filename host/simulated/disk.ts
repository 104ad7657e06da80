// A disk in memory that knows what a crash would leave of it.
//
// A SimulatedDisk outlives the processes that use it. Each process has its own session, which ends with it: pending
// callbacks never run, writes in flight are partly applied, and its lock is released. The disk is stricter than most
// real ones, so that code that works here works there. Anything unsynced may be lost, including the directory entry of
// a synced file, and open files can be neither renamed nor removed (as on Windows).

import type { Disk, DiskErrorReason } from '../disk.ts'
import { Directory, type Node } from './directory.ts'
import { type DiskOperation, type DiskOptions, diskError, type Medium, type Schedule } from './disk-options.ts'
import { DiskSession, find } from './disk-session.ts'
import { FileContent } from './file.ts'
import type { SeededRandom } from './random.ts'

export class SimulatedDisk implements Medium {
  fault: ((operation: DiskOperation, path: string) => DiskErrorReason | null) | null = null
  readonly options: DiskOptions
  readonly random: SeededRandom
  readonly directWriteCounts = { plain: 0, durable: 0 }
  readonly #root: Directory
  readonly #unlinkedPaths = new Set<string>()
  #session: DiskSession | null = null
  #usedSize = 0

  constructor(random: SeededRandom, options: DiskOptions = {}) {
    this.random = random
    this.options = options
    this.#root = new Directory(options)
  }

  /** Starts a session for a new process, and ends the previous session. */
  session(schedule: Schedule): Disk {
    this.kill()
    this.#session = new DiskSession(this, this.#root, schedule)
    return this.#session
  }

  /** The process ends at once (kill -9); what it wrote stays, synced or not. */
  kill(): void {
    this.#session?.end(false)
    this.#session = null
  }

  /** The machine loses power: the process ends, and what was not synced is lost wholly or in part. */
  crash(): void {
    this.#session?.end(true)
    this.#session = null
    this.#root.crash(this.random)
    this.#usedSize = usedSize(this.#root)
  }

  /** Damages the medium: the bit stays flipped, synced or not. */
  flipBit(path: string, position: number, bit: number): void {
    this.file(path).flipBit(position, bit)
  }

  /** From now on, every read of this file that includes the position fails. */
  makeUnreadable(path: string, position: number): void {
    this.file(path).unreadablePositions.push(position)
  }

  /** Another process removes the file, durably. A handle that is open can still read it. */
  unlink(path: string): void {
    const separator = path.lastIndexOf('/')
    const directory = find(this.#root, path.slice(0, separator))
    if (!(directory instanceof Directory)) throw diskError('missing', path)
    const content = this.file(path)
    content.hasLostName = true
    this.#unlinkedPaths.add(path)
    if (--content.linkCount === 0) this.grow(-content.allocatedSize)
    directory.delete(path.slice(separator + 1))
    directory.sync()
  }

  /** The entries of a directory as the running system sees them, for assertions; none if it does not exist. */
  names(path: string): string[] {
    const directory = find(this.#root, path)
    return directory instanceof Directory ? directory.names() : []
  }

  /** The content of a file as the running system sees it, for assertions. */
  bytes(path: string): Uint8Array {
    const content = this.file(path)
    const bytes = new Uint8Array(content.size)
    content.read(bytes, 0)
    return bytes
  }

  /** As Inspection.isDurable. */
  isDurable(path: string, position: number, end: number): boolean {
    if (this.#unlinkedPaths.has(path)) return true
    let node: Node | undefined = this.#root
    for (const name of path.split('/').filter((one) => one !== '')) {
      if (!(node instanceof Directory)) return true
      if (!node.isDurable(name)) return false
      node = node.get(name)
    }
    return !(node instanceof FileContent) || node.isDurable(position, end)
  }

  file(path: string): FileContent {
    const node = find(this.#root, path)
    if (!(node instanceof FileContent)) throw diskError('missing', path)
    return node
  }

  get usedSize(): number {
    return this.#usedSize
  }

  freeSize(): number {
    return Math.max(0, (this.options.capacity ?? Number.MAX_SAFE_INTEGER) - this.#usedSize)
  }

  grow(size: number): void {
    this.#usedSize += size
  }
}

/** Also counts the names of each file again. */
function usedSize(directory: Directory, seen = new Set<FileContent>()): number {
  let size = 0
  for (const node of directory.nodes()) {
    if (node instanceof Directory) size += usedSize(node, seen)
    else if (seen.has(node)) node.linkCount++
    else {
      seen.add(node)
      node.linkCount = 1
      size += node.allocatedSize
    }
  }
  return size
}

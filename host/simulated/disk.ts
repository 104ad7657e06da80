// A disk in memory that knows what a crash would leave of it.
//
// A SimulatedDisk outlives the processes that use it. Each process has its own session, which ends with it: pending
// callbacks never run, writes in flight are partly applied, and its lock is released. The disk is stricter than most
// real ones, so that code that works here works there. Anything unsynced may be lost, including the directory entry of
// a synced file, and open files can be neither renamed nor removed (as on Windows).

import type { Disk } from '../disk.ts'
import { Directory, type Node } from './directory.ts'
import { type Blocker, type DiskOptions, diskError, type Schedule } from './disk-options.ts'
import { DiskSession } from './disk-session.ts'
import { FileContent } from './file.ts'
import { Medium } from './medium.ts'
import { find, parts } from './paths.ts'
import type { SeededRandom } from './random.ts'

export class SimulatedDisk extends Medium {
  /** Asked by each call that needs a file descriptor. If it returns true, the call fails and has no effect. */
  lacksDescriptor: (() => boolean) | null = null
  readonly #root: Directory
  readonly #unlinkedPaths = new Set<string>()
  /** By their paths without a leading slash. */
  readonly #mounted = new Map<string, Medium>()
  #session: DiskSession | null = null

  constructor(random: SeededRandom, options: DiskOptions = {}) {
    super(random, options)
    this.#root = new Directory(options)
  }

  /** Starts a session for a new process, and ends the previous session. Without `blocker`, blocking takes no time. */
  session(schedule: Schedule, blocker?: Blocker): Disk {
    this.kill()
    this.#session = new DiskSession(this, this.#root, schedule, blocker)
    return this.#session
  }

  /** The medium that holds everything below `path`. The first call creates it, and no file there may be open then. */
  mount(path: string): Medium {
    const key = parts(path).join('/')
    if (!this.#mounted.has(key)) {
      this.#mounted.set(key, new Medium(this.random, {}, this))
      this.#recount()
    }
    return this.#mounted.get(key)!
  }

  /** The disk itself, and the media that are mounted on it. */
  get media(): Medium[] {
    return [this, ...this.#mounted.values()]
  }

  mediumOf(path: string): Medium {
    if (this.#mounted.size === 0) return this
    for (const names = parts(path); names.length > 0; names.pop()) {
      const medium = this.#mounted.get(names.join('/'))
      if (medium !== undefined) return medium
    }
    return this
  }

  /** The process ends at once (kill -9); what it wrote stays, synced or not. */
  kill(): void {
    this.#session?.end()
    this.#session = null
  }

  /** The machine loses power: the process ends, and what was not synced is lost wholly or in part. */
  crash(): void {
    this.kill()
    this.#root.crash(this.random)
    this.#recount()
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
    if (--content.linkCount === 0) this.mediumOf(path).grow(-content.allocatedSize)
    directory.delete(path.slice(separator + 1))
    directory.sync()
  }

  /** An operator moves a file or a folder, durably, also to another medium. No process may run. */
  move(from: string, to: string): void {
    const [source, target] = [from, to].map((path) => find(this.#root, `${path}/..`))
    if (!(source instanceof Directory && target instanceof Directory)) throw diskError('missing', from)
    source.move(parts(from).at(-1)!, target, parts(to).at(-1)!)
    target.sync()
    this.#recount()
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

  /** Counts the used space of each medium, and the names of each file. */
  #recount(): void {
    // The disk comes last, because the others add their changes to it.
    for (const medium of this.media.reverse()) medium.grow(-medium.usedSize)
    const seen = new Set<FileContent>()
    const count = (directory: Directory, path: string): void => {
      const medium = this.mediumOf(path)
      for (const [name, node] of directory.entries()) {
        if (node instanceof Directory) count(node, `${path}/${name}`)
        else if (seen.has(node)) node.linkCount++
        else {
          seen.add(node)
          node.linkCount = 1
          medium.grow(node.allocatedSize)
        }
      }
    }
    count(this.#root, '')
  }
}

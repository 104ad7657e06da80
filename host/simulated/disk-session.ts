// One simulated process's view of the disk.

import {
  type DirectoryEntry,
  type Disk,
  type DiskCallback,
  DiskError,
  type DiskFile,
  type DiskLock,
  type Space,
} from '../disk.ts'
import { Directory, type Node } from './directory.ts'
import {
  attempted,
  type Blocker,
  type DiskCall,
  type DiskOperation,
  type DiskOptions,
  diskError,
  HUNG_RETRY_MS,
  type PoolCall,
  type Schedule,
} from './disk-options.ts'
import { FileContent } from './file.ts'
import type { FileSession } from './file-session.ts'
import type { Medium } from './medium.ts'
import { OpenFile } from './open-file.ts'
import { find, parts } from './paths.ts'

const INVALID_ON_WINDOWS = /[<>:"|?*]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)|.{256}/i

/** What a session needs of its disk (disk.ts). */
type Media = Pick<FileSession, 'mediumOf'> & {
  readonly options: DiskOptions
  readonly lacksDescriptor: (() => boolean) | null
}

export class DiskSession implements Disk, FileSession {
  readonly blockSize: number | undefined
  readonly #disk: Media
  readonly #root: Directory
  readonly #schedule: Schedule
  readonly #blocker: Blocker | undefined
  readonly #locks = new Set<string>()
  readonly #openCounts = new Map<FileContent, number>()
  readonly #writesUnderWay = new Set<() => void>()
  #hasEnded = false
  #pooledCount = 0

  constructor(disk: Media, root: Directory, schedule: Schedule, blocker: Blocker | undefined) {
    this.blockSize = disk.options.blockSize
    this.#disk = disk
    this.#root = root
    this.#schedule = schedule
    this.#blocker = blocker
  }

  /** Ends the session. Each write in flight is applied fully, partly or not at all. */
  end(): void {
    for (const interrupt of this.#writesUnderWay) interrupt()
    this.#hasEnded = true
  }

  get limitBytesPerMs(): number | undefined {
    return this.#disk.options.limitBytesPerMs
  }

  hasSpareThreads(): boolean {
    return this.#pooledCount + 1 <= 0.75 * (this.#disk.options.threadCount ?? 64)
  }

  open(path: string, mode: 'read' | 'write'): DiskFile {
    this.check('open', path)
    this.#checkDescriptor(path)
    const node = find(this.#root, path)
    if (node instanceof Directory) throw diskError('denied', path)
    if (node !== undefined) return new OpenFile(path, this, node, mode)
    const { directory, name } = this.#parent(path)
    if (mode === 'read') throw diskError('missing', path)
    if (this.mediumOf(path).options.isOutOfInodes) throw diskError('full', path)
    const content = new FileContent()
    directory.set(name, content)
    return new OpenFile(path, this, content, mode)
  }

  exists(path: string): boolean {
    this.check(null, path)
    return find(this.#root, path) !== undefined
  }

  makeDirectory(path: string): void {
    this.check('makeDirectory', path)
    let directory = this.#root
    for (const name of parts(path)) {
      let child = directory.get(name)
      if (child instanceof FileContent) throw diskError('exists', path)
      if (child === undefined) {
        if (this.mediumOf(path).options.isOutOfInodes) throw diskError('full', path)
        this.#checkName(path, name)
        child = new Directory(this.#disk.options)
        directory.set(name, child)
      }
      directory = child
    }
  }

  /** A simulated machine has one user. */
  isPrivate(): boolean {
    return true
  }

  restrict(): void {}

  list(path: string): DirectoryEntry[] {
    this.check(null, path)
    this.#checkDescriptor(path)
    const directory = this.#directory(path)
    return directory.names().map((name) => ({ name, isDirectory: directory.get(name) instanceof Directory }))
  }

  rename(from: string, to: string): void {
    this.check('rename', from)
    const source = this.#parent(from)
    const target = this.#parent(to)
    const node = source.directory.get(source.name)
    if (node === undefined) throw diskError('missing', from)
    this.#checkOneMedium(from, to)
    const replaced = target.directory.get(target.name)
    this.#checkNotOpen(from, node)
    if (replaced === node) return
    if (replaced !== undefined) {
      this.#checkNotOpen(to, replaced)
      if (replaced instanceof Directory !== node instanceof Directory) throw diskError('denied', to)
      if (replaced instanceof Directory) {
        if (this.#disk.options.hasWindowsRules) throw diskError('denied', to)
        if (replaced.names().length > 0) throw diskError('exists', to)
      } else if (--replaced.linkCount === 0) this.mediumOf(to).grow(-replaced.allocatedSize)
    }
    source.directory.move(source.name, target.directory, target.name)
  }

  link(from: string, to: string): void {
    this.check('open', to)
    const node = find(this.#root, from)
    if (!(node instanceof FileContent)) throw diskError(node === undefined ? 'missing' : 'denied', from)
    const { directory, name } = this.#parent(to)
    if (directory.get(name) !== undefined) throw diskError('exists', to)
    this.#checkOneMedium(from, to)
    node.linkCount++
    directory.set(name, node)
  }

  remove(path: string): void {
    this.check('remove', path)
    const node = find(this.#root, path)
    if (node === undefined) return
    if (node instanceof Directory) throw diskError('denied', path)
    this.#checkNotOpen(path, node)
    const { directory, name } = this.#parent(path)
    directory.delete(name)
    if (--node.linkCount === 0) this.mediumOf(path).grow(-node.allocatedSize)
  }

  removeLater(path: string, done: DiskCallback): void {
    this.later('write', this.mediumOf(path), () => done(attempted(() => this.remove(path))))
  }

  removeDirectory(path: string): void {
    this.check('remove', path)
    const node = find(this.#root, path)
    if (node === undefined) return
    if (node instanceof Directory) {
      for (const name of node.names()) {
        const child = `${path}/${name}`
        if (node.get(name) instanceof Directory) this.removeDirectory(child)
        else this.remove(child)
      }
      const { directory, name } = this.#parent(path)
      directory.delete(name)
    } else this.remove(path)
  }

  syncDirectory(path: string): void {
    this.check('sync', path)
    this.#checkDescriptor(path)
    if (this.#disk.options.hasWindowsRules) throw diskError('denied', path)
    this.#directory(path).sync()
    this.block('sync', this.mediumOf(path))
  }

  syncDirectoryLater(path: string, done: DiskCallback): void {
    const node = find(this.#root, path)
    const complete = node instanceof Directory ? node.beginSync() : null
    this.later('sync', this.mediumOf(path), () => {
      if (this.#disk.options.hasWindowsRules) return done(diskError('denied', path))
      if (this.#disk.lacksDescriptor?.()) return done(diskError('exhausted', path))
      const error = complete === null ? diskError('missing', path) : this.attempt('sync', path)
      if (error === null) complete?.()
      done(error)
    })
  }

  space(path: string): Space {
    this.check(null, path)
    const medium = this.mediumOf(path)
    const { capacity = Number.MAX_SAFE_INTEGER, isOutOfInodes = false } = medium.options
    return { freeSize: medium.freeSize(), totalSize: capacity, isOutOfInodes }
  }

  lock(path: string): DiskLock {
    this.check('open', path)
    const key = parts(path).join('/')
    if (this.#locks.has(key)) throw diskError('locked', path)
    if (!this.exists(path)) this.open(path, 'write').close()
    this.#locks.add(key)
    return { release: () => this.#locks.delete(key) }
  }

  check(operation: DiskOperation | null, path: string): void {
    if (this.#hasEnded) throw new Error(`${path}: used by a process that has ended`)
    const reason = operation === null ? null : this.mediumOf(path).injectedError(operation, path)
    if (reason !== null) throw diskError(reason, path)
  }

  attempt(operation: DiskOperation, path: string): DiskError | null {
    return attempted(() => this.check(operation, path))
  }

  later(call: PoolCall, medium: Medium, run: () => void): void {
    const complete = (): void => {
      if (medium.isHanging(call)) {
        this.#schedule(HUNG_RETRY_MS, complete)
        return
      }
      this.#pooledCount--
      run()
    }
    this.#pooledCount++
    this.#schedule(medium.drawLatencyMs(call), complete)
  }

  block(call: DiskCall, medium: Medium): void {
    this.#blocker?.block(medium.drawLatencyMs(call))
    if (medium.isHanging(call)) this.#blocker?.hangWhile(() => medium.isHanging(call))
  }

  mediumOf(path: string): Medium {
    return this.#disk.mediumOf(path)
  }

  track(interrupt: () => void): () => void {
    this.#writesUnderWay.add(interrupt)
    return () => this.#writesUnderWay.delete(interrupt)
  }

  opened(content: FileContent): () => void {
    this.#openCounts.set(content, (this.#openCounts.get(content) ?? 0) + 1)
    return () => {
      const count = (this.#openCounts.get(content) ?? 0) - 1
      if (count > 0) this.#openCounts.set(content, count)
      else this.#openCounts.delete(content)
    }
  }

  #directory(path: string): Directory {
    const node = find(this.#root, path)
    if (!(node instanceof Directory)) throw diskError('missing', path)
    return node
  }

  #parent(path: string): { directory: Directory; name: string } {
    const names = parts(path)
    const name = names.pop()
    if (name === undefined) throw diskError('denied', path)
    this.#checkName(path, name)
    return { directory: this.#directory(names.join('/')), name }
  }

  #checkDescriptor(path: string): void {
    if (this.#disk.lacksDescriptor?.()) throw diskError('exhausted', path)
  }

  #checkOneMedium(from: string, to: string): void {
    if (this.mediumOf(from) !== this.mediumOf(to))
      throw new DiskError('failed', from, 'cross-device link not permitted')
  }

  #checkName(path: string, name: string): void {
    if (this.#disk.options.hasWindowsRules && INVALID_ON_WINDOWS.test(name)) throw diskError('denied', path)
  }

  #checkNotOpen(path: string, node: Node): void {
    if (node instanceof FileContent) {
      // A file with several names may be open under another one, even if another process has removed that name.
      if (!this.#openCounts.has(node) || node.linkCount > 1 || node.hasLostName) return
      if (this.#disk.options.hasWindowsRules) throw diskError('denied', path)
      throw new Error(`${path} is renamed or removed while it is open`)
    } else {
      for (const name of node.names()) this.#checkNotOpen(`${path}/${name}`, node.get(name)!)
    }
  }
}

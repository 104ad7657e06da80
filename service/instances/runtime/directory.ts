// The directory of one instance on this node. It lies outside the log directories, where Kafka accepts only partitions.
//
//   data-instances/ID/data/          the broker's log directory
//                     broker.log     its output, and broker.log.1 before that
//                     bucket.properties   written by the operator: milena.remote.adopt, and options of a restore
//                     before-restore-TIME/   what data/ held when a restore began

import { dirname, join, resolve } from 'node:path'
import { INSTANCE_ID, instanceLogDir, instancesRoot } from '../../../broker/api/service-port.ts'
import { readConfigFile } from '../../../host/config-file.ts'
import { type Disk, DiskError, type DiskFile } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { readMetaProperties } from '../../../storage/directory/meta-properties.ts'
import { makePrivate } from '../../../storage/directory/private-directory.ts'
import { makeDurably } from '../../../storage/durability/sync-files.ts'
import { parseProperties } from '../../../storage/java-properties.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { InstanceNode } from './node.ts'

const ASIDE_PREFIX = 'before-restore-'
const PROBE_FILE = '.milena-probe'
const MAX_LOG_SIZE = 4 * 1024 * 1024
const MAX_PROPERTIES_SIZE = 64 * 1024

export class InstanceDirectory {
  readonly path: string
  readonly dataPath: string
  readonly logPath: string
  readonly #host: Host
  readonly #root: string
  readonly #logErrors: LogRateLimiter
  #log: DiskFile | null = null

  /** `id` is made by the service, and never comes from a request. */
  constructor({ services: { host, config }, logDir }: InstanceNode, id: string) {
    this.#host = host
    this.#root = instancesRoot(config, logDir)
    this.path = join(this.#root, id)
    this.dataPath = instanceLogDir(this.#root, id)
    this.logPath = join(this.path, 'broker.log')
    this.#logErrors = new LogRateLimiter(host.clock)
  }

  get exists(): boolean {
    return this.#host.disk.exists(this.dataPath)
  }

  /** Throws DiskError, or an Error for a property that is not allowed there. */
  get bucketProperties(): Record<string, string> {
    const path = join(this.path, 'bucket.properties')
    if (!this.#host.disk.exists(path)) return {}
    const properties = parseProperties(readConfigFile(this.#host, path, MAX_PROPERTIES_SIZE).toString())
    if (Object.keys(properties).every((name) => /^milena\.remote\.(adopt$|restore\.)/.test(name))) return properties
    throw new Error(`${path} may set only milena.remote.adopt and milena.remote.restore.*`)
  }

  /** Once for each restore, runs `before` and then puts the data aside. Rejects with DiskError. */
  async clearFor(placedAtMs: number, before: () => Promise<void>): Promise<void> {
    if (this.#host.disk.exists(this.#asidePath(placedAtMs))) return
    await before()
    this.create()
    this.setAside(placedAtMs)
  }

  /** Throws DiskError. */
  setAside(timeMs: number): void {
    const { disk } = this.#host
    disk.rename(this.dataPath, this.#asidePath(timeMs))
    disk.syncDirectory(this.path)
  }

  #asidePath(timeMs: number): string {
    return join(this.path, ASIDE_PREFIX + Math.floor(timeMs))
  }

  /** Throws DiskError. */
  get isEmpty(): boolean {
    return !this.exists || this.#host.disk.list(this.dataPath).every(({ name }) => name === '.lock')
  }

  /** Whether meta.properties names this cluster and broker. It may be damaged or missing. Throws DiskError. */
  belongsTo(clusterId: string | null, brokerId: number): boolean {
    try {
      const owner = readMetaProperties(this.#host.disk, this.dataPath)
      return owner?.clusterId === clusterId && owner.nodeId === brokerId
    } catch (error) {
      if (error instanceof StorageFault) return false
      throw error
    }
  }

  /** Returns the error if the disk takes no write where the data is, or is to be. A full disk has not failed. */
  probe(): DiskError | null {
    const { disk } = this.#host
    let directory = resolve(this.dataPath)
    while (!disk.exists(directory) && directory !== dirname(directory)) directory = dirname(directory)
    const path = join(directory, PROBE_FILE)
    try {
      const file = disk.open(path, 'write')
      try {
        file.writeSync([Uint8Array.of(0)], 0)
        file.syncSync()
      } finally {
        file.close()
        disk.remove(path)
      }
      return null
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // A file system that has become read-only after an error denies the write.
      return error.reason === 'failed' || error.reason === 'denied' ? error : null
    }
  }

  get hasData(): boolean {
    return this.#host.disk.exists(join(this.dataPath, 'meta.properties'))
  }

  /** The broker of an earlier process of this node is still shutting down. Throws DiskError. */
  get isLocked(): boolean {
    const { disk } = this.#host
    const path = join(this.dataPath, '.lock')
    try {
      if (disk.exists(path)) disk.lock(path).release()
      return false
    } catch (error) {
      if (error instanceof DiskError && error.reason === 'locked') return true
      throw error
    }
  }

  /** Throws DiskError. */
  create(): void {
    const { disk } = this.#host
    if (disk.exists(this.#root)) makePrivate(this.#host, this.#root, ({ name }) => INSTANCE_ID.test(name))
    makeDurably(this.#host, this.#root)
    disk.makeDirectory(this.dataPath)
    // The broker syncs only what lies in its own directory, which the operator may have just created.
    for (const path of [this.path, this.#root]) disk.syncDirectory(path)
  }

  /** A line that cannot be written is dropped, since the broker has to go on. */
  appendToLog(line: string): void {
    const { disk, logger } = this.#host
    try {
      this.#log ??= disk.open(this.logPath, 'write')
      this.#log.writeSync([Buffer.from(`${line}\n`)], this.#log.size())
      if (this.#log.size() < MAX_LOG_SIZE) return
      this.closeLog()
      disk.rename(this.logPath, `${this.logPath}.1`)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (this.#logErrors.take()) logger.warn("instances: a broker's log loses lines", { error: error.message })
    }
  }

  closeLog(): void {
    this.#log?.close()
    this.#log = null
  }

  /** As `remove`, but it keeps the data from before a restore for the operator. Rejects with DiskError. */
  async release(): Promise<void> {
    const { disk } = this.#host
    const hasOldData = disk.exists(this.path) && disk.list(this.path).some(({ name }) => name.startsWith(ASIDE_PREFIX))
    if (!hasOldData) return await this.remove()
    if (this.exists) await removeTree(disk, this.dataPath)
    disk.syncDirectory(this.path)
  }

  /** Rejects with DiskError. */
  async remove(): Promise<void> {
    const { disk } = this.#host
    this.closeLog()
    if (!disk.exists(this.path)) return
    await removeTree(disk, this.path)
    disk.syncDirectory(this.#root)
  }
}

/** File by file in the thread pool: removing a large one blocks for long. */
async function removeTree(disk: Disk, directory: string): Promise<void> {
  for (const { name, isDirectory } of disk.list(directory)) {
    const path = join(directory, name)
    if (isDirectory) await removeTree(disk, path)
    else await new Promise<void>((done, fail) => disk.removeLater(path, (error) => (error ? fail(error) : done())))
  }
  disk.removeDirectory(directory)
}

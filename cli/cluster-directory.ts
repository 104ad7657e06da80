// The directory of `milena cluster`. It remembers where the metadata is kept, because the nodes' data is useless with
// any other metadata.
//
//   cluster.properties    metadata=voters, metadata=controller or metadata=etcd; after release 0.6 also version=2
//   etcd/                 the data of the separate etcd of releases up to 0.8, which moves to the voters
//   voters-login          the JAAS entry with which the running nodes log in at the controller
//   node1/, node2/, …     each node's log directory

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { savedVoterIds } from '../broker/assembly/saved-voters.ts'
import type { Disk, DiskLock } from '../host/disk.ts'
import type { Host } from '../host/host.ts'
import { replaceFile } from '../storage/checkpoint.ts'
import { makePrivate } from '../storage/directory/private-directory.ts'
import { isMetadataKind, type MetadataKind, UsageError } from './arguments.ts'

const FILE = 'cluster.properties'

export type StoredKind = MetadataKind | 'etcd'

export class ClusterDirectory {
  readonly path: string
  readonly #disk: Disk
  readonly #lock: DiskLock

  /** Creates and locks the directory. Throws UsageError or DiskError. */
  constructor({ disk, logger }: Host, path: string) {
    this.path = resolve(path)
    this.#disk = disk
    if (this.path.includes(',')) throw new UsageError(`--data ${this.path}: write one directory, without a comma`)
    if (existsSync(join(this.path, 'meta.properties'))) {
      const advice = 'start it with milena serve, or choose another directory with --data DIR'
      throw new UsageError(`${this.path} holds the data of a single node: ${advice}`)
    }
    disk.makeDirectory(this.path)
    this.#lock = disk.lock(join(this.path, '.lock'))
    makePrivate({ disk, logger }, this.path, ({ name }) => /^(etcd|node\d+(-instances)?)$/.test(name))
  }

  get etcdPath(): string {
    return join(this.path, 'etcd')
  }

  nodePath(nodeId: number): string {
    return join(this.path, `node${nodeId}`)
  }

  /** The nodes that have data here, in ascending order; none in a new cluster. */
  get nodeIds(): number[] {
    const ids = readdirSync(this.path).map((name) => Number(/^node([1-9]\d*)$/.exec(name)?.[1] ?? 0))
    return ids.filter((id) => existsSync(join(this.nodePath(id), 'meta.properties'))).sort((a, b) => a - b)
  }

  /** None without voters. Throws StorageFault. */
  readVoterIds(): number[] {
    const nodes = this.nodeIds.map((id) => ({ 'node.id': String(id), 'log.dirs': this.nodePath(id) }))
    return savedVoterIds(this.#disk, nodes)
  }

  /** Where the metadata is kept; null in a new cluster. Throws UsageError if that is not known, or it is gone. */
  readMetadataKind(): StoredKind | null {
    if (this.nodeIds.length === 0) return null
    const file = join(this.path, FILE)
    const kind = existsSync(file) ? /^metadata=(\w+)\s*$/m.exec(readFileSync(file, 'utf8'))?.[1] : undefined
    if (kind !== 'etcd' && !isMetadataKind(kind)) {
      throw new UsageError(
        `${file} is missing or damaged: it needs the line metadata=voters, metadata=etcd or metadata=controller`,
      )
    }
    // Voters replace a lost directory by themselves, and say what they lack.
    if (kind === 'voters') return kind
    const needed = kind === 'etcd' ? join(this.etcdPath, 'member') : join(this.nodePath(1), 'meta.properties')
    if (existsSync(needed)) return kind
    throw new UsageError(`${needed} is missing, and with it the cluster's metadata: restore it from a backup`)
  }

  writeMetadataKind(kind: MetadataKind): void {
    replaceFile(this.#disk, this.path, FILE, `version=2\nmetadata=${kind}\n`)
  }

  /** Whether a release without an etcd of its own has created the cluster. Call it only for an existing one. */
  predatesBundledEtcd(): boolean {
    return !/^version=/m.test(readFileSync(join(this.path, FILE), 'utf8'))
  }

  get loginPath(): string {
    return join(this.path, 'voters-login')
  }

  writeLogin(entry: string): void {
    writeFileSync(this.loginPath, entry, { mode: 0o600 })
  }

  release(): void {
    this.#lock.release()
  }
}

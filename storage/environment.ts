// What all logs of a broker share: the host, and the bounds that hold for all of them together.

import type { Host } from '../host/host.ts'
import { CoroutineQueue } from '../host/scheduling/coroutines.ts'
import { DirectorySyncs } from './durability/commit/directory-syncs.ts'
import { GroupCommit } from './durability/commit/group-commit.ts'
import { UNBOUNDED, type UnwrittenMemory, WriteCoalescer } from './durability/commit/write-coalescer.ts'
import { DiskSpace } from './limits/disk-space.ts'
import { FileRemovals } from './limits/file-removal.ts'
import { IndexMemory } from './limits/index-memory.ts'
import { OpenFiles } from './limits/open-files.ts'
import { ReadPolicy } from './read/read-policy.ts'
import { TailCache } from './read/tail-cache.ts'

export interface StorageOptions {
  /** Bytes of recently appended batches kept for consumers at the end of a log. */
  readonly tailCacheSize: number
  /** Bytes of index entries in memory. */
  readonly indexMemorySize: number
  /** Of segments. Fewer stay open while the process is short of file descriptors. */
  readonly maxOpenFiles: number
  /** Syncs under way at once; the pool that the command starts has 64 threads, and cold reads and writes need some. */
  readonly maxConcurrentSyncs: number
  /** A write that takes as long has waited for the device: then the pool writes for a while, not the event loop. */
  readonly slowWriteMs: number
  /** Of one log, in bytes; less than that waits for the device too seldom. */
  readonly poolWriteFromSize: number
  /** producer.id.expiration.ms, which may change while the logs are open. */
  producerIdExpirationMs: number
  /** milena.journal.size, of each log directory; 0: none. */
  readonly journalSize: number
  /** It is begun when as many syncs have been waited for that it could have spared. */
  readonly journalAfterSyncs: number
  /** From so many bytes on, what waits is written and synced while the record before it is. */
  readonly journalConcurrentFromSize: number
}

const defaultStorageOptions: StorageOptions = {
  tailCacheSize: 64 * 1024 * 1024,
  indexMemorySize: 64 * 1024 * 1024,
  maxOpenFiles: 1024,
  maxConcurrentSyncs: 48,
  slowWriteMs: 10,
  poolWriteFromSize: 128 * 1024,
  producerIdExpirationMs: 86_400_000,
  journalSize: 0,
  journalAfterSyncs: 20,
  journalConcurrentFromSize: 16 * 1024,
}

/** A sync holds up to five files that cannot be closed meanwhile; all syncs together get a third of the limit. */
const DESCRIPTORS_PER_SYNC = 16

export interface StorageEnvironment {
  readonly host: Host
  readonly options: StorageOptions
  readonly files: OpenFiles
  readonly indexMemory: IndexMemory
  readonly tailCache: TailCache
  readonly reads: ReadPolicy
  /** Two queues: a search may read a gigabyte, for which no fetch shall wait. */
  readonly indexLoads: CoroutineQueue
  readonly timeSearches: CoroutineQueue
  readonly writer: WriteCoalescer
  readonly commits: GroupCommit
  readonly directorySyncs: DirectorySyncs
  readonly space: DiskSpace
  readonly removals: FileRemovals
  /** Directories of logs that are open, or that could not be closed in order. */
  readonly unclosed: Set<string>
}

export function createStorageEnvironment(
  host: Host,
  overrides: Partial<StorageOptions> = {},
  unwritten: UnwrittenMemory = UNBOUNDED,
): StorageEnvironment {
  const options = { ...defaultStorageOptions, ...overrides }
  const affordableSyncs = Math.ceil((host.descriptors?.limit ?? Number.POSITIVE_INFINITY) / DESCRIPTORS_PER_SYNC)
  const commits = new GroupCommit(host.timers, Math.min(options.maxConcurrentSyncs, affordableSyncs))
  return {
    host,
    options,
    files: new OpenFiles(options.maxOpenFiles),
    indexMemory: new IndexMemory(options.indexMemorySize),
    tailCache: new TailCache(options.tailCacheSize),
    reads: new ReadPolicy(host),
    indexLoads: new CoroutineQueue(host),
    timeSearches: new CoroutineQueue(host),
    writer: new WriteCoalescer(commits, host.clock, options, unwritten),
    commits,
    directorySyncs: new DirectorySyncs(host.disk),
    space: new DiskSpace(host),
    removals: new FileRemovals(host),
    unclosed: new Set(),
  }
}

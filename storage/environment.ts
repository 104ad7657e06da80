// What all logs of a broker share: the host, the schedulers of writes and fsyncs, and the resource limits.

import type { Host } from '../host/host.ts'
import { CoroutineQueue, TimeBudget } from '../host/scheduling/coroutines.ts'
import { DamageCounts } from './damage-counts.ts'
import { DirectorySyncs } from './durability/commit/directory-syncs.ts'
import { GroupCommit } from './durability/commit/group-commit.ts'
import { UNBOUNDED, type UnwrittenMemory, WriteCoalescer } from './durability/commit/write-coalescer.ts'
import { DeferralBuffers } from './limits/deferral-buffers.ts'
import { DiskSpace } from './limits/disk-space.ts'
import { FileRemovals } from './limits/file-removal.ts'
import { IndexMemory } from './limits/index-memory.ts'
import { LastPageReads } from './limits/last-page-reads.ts'
import { OpenFiles } from './limits/open-files.ts'
import { ProducerLimit } from './limits/producer-limit.ts'
import type { LogCiphers } from './log-cipher.ts'
import { ReadPolicy } from './read/read-policy.ts'
import { TailCache } from './read/tail-cache.ts'

export interface StorageOptions {
  /** The most bytes of recently appended batches kept for consumers at the end of a log. */
  readonly tailCacheSize: number
  /** Bytes of index entries in memory. */
  readonly indexMemorySize: number
  /** Open segment files. Fewer stay open while the process is short of file descriptors. */
  readonly maxOpenFiles: number
  /** Concurrent fsyncs in a round. The command's thread pool has 64 threads, and cold reads and writes need some. */
  readonly maxConcurrentSyncs: number
  /** A write that takes this long has blocked on the device. The thread pool then writes for a while. */
  readonly slowWriteMs: number
  /** From this size on, the thread pool writes a journal record, and a log's appends while writes block. */
  readonly poolWriteFromSize: number
  /** producer.id.expiration.ms, which may change while the logs are open. */
  producerIdExpirationMs: number
  /** milena.max.producer.ids; null for no limit. */
  readonly maxProducerIds: number | null
  /** How long a topic's set-aside records stay; -1 for no limit. It is replaced once the metadata is known. */
  setAsideRetentionMs: (topicId: string) => number
  /** milena.erasure.delay.ms, which may change too. */
  erasureDelayMs: number
  /** milena.journal.size, in bytes per log directory. 0 disables the journal. */
  readonly journalSize: number
  /** The journal is created after this many awaited fsyncs that it could have saved. */
  readonly journalAfterSyncs: number
  /** When this many bytes wait, a second journal record starts while the first is in flight. */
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
  maxProducerIds: null,
  setAsideRetentionMs: () => -1,
  erasureDelayMs: 86_400_000,
  journalSize: 0,
  journalAfterSyncs: 20,
  journalConcurrentFromSize: 16 * 1024,
}

/** An fsync holds up to five open files. This gives all fsyncs together a third of the descriptor limit. */
const DESCRIPTORS_PER_SYNC = 16

export interface LogPlace {
  readonly topic: string
  readonly partition: number
  readonly directory: string
}

export type IsReleased = (record: { readonly due: number; readonly offset: number }) => boolean

/** What the broker has copied from a log to other topics. */
export interface LogMoves {
  /** The log's views may still need the records from this offset on. */
  uncopiedOffset(log: LogPlace): number
  /** Tells which records of an inlet had reached their topic at the time of this call. Throws DiskError. */
  releasedTest(log: LogPlace): IsReleased
}

export interface StorageEnvironment {
  readonly host: Host
  readonly options: StorageOptions
  readonly files: OpenFiles
  readonly indexMemory: IndexMemory
  readonly producerLimit: ProducerLimit
  readonly tailCache: TailCache
  readonly deferralBuffers: DeferralBuffers
  readonly reads: ReadPolicy
  readonly lastPages: LastPageReads
  /** Separate queues, because a search by time may read a gigabyte and must not delay a fetch's index load. */
  readonly indexLoads: CoroutineQueue
  readonly timeSearches: CoroutineQueue
  readonly writer: WriteCoalescer
  readonly commits: GroupCommit
  readonly directorySyncs: DirectorySyncs
  readonly space: DiskSpace
  readonly removals: FileRemovals
  readonly damage: DamageCounts
  /** Set before any log with encrypted batches is used; null where nothing is encrypted. */
  ciphers: LogCiphers | null
  /** Whether retention.ms and retention.bytes may move this log's start at present. The broker knows who leads it. */
  appliesRetention: (log: LogPlace) => boolean
  /** Neither retention nor compaction may remove the records from this offset on. */
  heldOffset: (log: LogPlace) => number
  /** A queue's groups have not ended the records from this offset on, so retention has to wait for them. */
  openOffset: (log: LogPlace) => number
  /** null where there are neither views nor inlets. */
  moves: LogMoves | null
  /** The directories of logs that are open, or that could not be closed cleanly. */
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
  const lastPages = new LastPageReads(host.disk)
  return {
    host,
    options,
    files: new OpenFiles(options.maxOpenFiles),
    producerLimit: new ProducerLimit(host.clock, options.maxProducerIds ?? Number.POSITIVE_INFINITY),
    indexMemory: new IndexMemory(options.indexMemorySize, lastPages),
    tailCache: new TailCache(options.tailCacheSize),
    deferralBuffers: new DeferralBuffers(host.disk.blockSize),
    reads: new ReadPolicy(host),
    lastPages,
    indexLoads: new CoroutineQueue(new TimeBudget(host, 'bulk', 'loading an index')),
    timeSearches: new CoroutineQueue(new TimeBudget(host, 'bulk', 'search by time')),
    writer: new WriteCoalescer(commits, host, options, unwritten),
    commits,
    directorySyncs: new DirectorySyncs(host.disk),
    space: new DiskSpace(host),
    removals: new FileRemovals(host),
    damage: new DamageCounts(),
    ciphers: null,
    appliesRetention: () => true,
    heldOffset: () => Number.POSITIVE_INFINITY,
    openOffset: () => Number.POSITIVE_INFINITY,
    moves: null,
    unclosed: new Set(),
  }
}

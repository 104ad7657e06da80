// Writes the pages of ids (id-pages.ts) behind the appends of the queues that this broker leads, so that a search finds
// them ready. It reads the log in the background, so a send waits for none of it, whichever way its records take.

import { asDiskError } from '../../../host/disk.ts'
import type { Timer } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { every } from '../../../host/scheduling/every.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { isQueueGroup, isQueueInlet, isQueueTopic } from '../../metadata/derived-topics.ts'
import type { Partition } from '../../replication/partition.ts'
import type { PartitionWatcher } from '../../replication/waiting/watchers.ts'
import { BLOCK_OFFSETS, FILE_OFFSETS, listFiles, removeFile } from './id-pages.ts'
import { endIfSparse } from './id-search.ts'
import { type JobParts, searchFailure } from './leader.ts'

/** A search reads so many records in a few milliseconds, so a small queue needs no pages. */
const MIN_OFFSETS = 8 * BLOCK_OFFSETS
/** The partitions take turns after so many offsets. */
const MAX_OFFSETS = 64 * BLOCK_OFFSETS
const GATHER_MS = 100
const REMOVAL_MS = 60_000
const NO_IDS: ReadonlySet<string> = new Set()

interface Followed extends PartitionWatcher {
  readonly partition: Partition
  /** The start of the first block that has not been looked at. */
  next: number
  /** Of the log, at the last round of removals. */
  size: number
  /** An inlet has shrunk, so compaction may have made files needless. */
  hasShrunk: boolean
}

const roundDown = (offset: number, unit: number): number => offset - (offset % unit)
const hasPages = (topic: string): boolean => isQueueTopic(topic) || isQueueInlet(topic) || isQueueGroup(topic)

export class IdIndexer {
  readonly #parts: JobParts
  /** By topic and partition. */
  readonly #followed = new Map<string, Followed>()
  readonly #due = new Set<Followed>()
  readonly #task: Task
  /** The files below these offsets are removed. */
  readonly #removedEnds = new WeakMap<Partition, number>()
  readonly #removals: Timer

  constructor(parts: JobParts) {
    this.#parts = parts
    this.#task = new Task(parts.host, () => this.#indexDue(), 'indexing message ids')
    this.#removals = every(parts.host.timers, REMOVAL_MS, () => this.#removeOld())
    parts.replicas.onLeaderChange((topic, index, isLeader) => {
      if (hasPages(topic)) this.#follow(topic, index, isLeader)
    })
  }

  stop(): void {
    this.#task.stop()
    this.#removals.cancel()
  }

  /** A follower has files too if it has been the leader. */
  #removeOld(): void {
    const { host, replicas } = this.#parts
    for (const followed of this.#followed.values()) {
      const { size, config } = followed.partition.log
      followed.hasShrunk ||= config.isInlet === true && size < followed.size && followed.next > FILE_OFFSETS
      followed.size = size
      this.#check(followed)
    }
    for (const partition of replicas.partitions()) {
      if (!hasPages(partition.topic) || partition.isClosed) continue
      const end = roundDown(partition.log.earliestOffset, FILE_OFFSETS)
      if (end <= (this.#removedEnds.get(partition) ?? 0)) continue
      try {
        for (const start of listFiles(host.disk, partition.log))
          if (start < end) removeFile(host.disk, partition.log, start)
        this.#removedEnds.set(partition, end)
      } catch (error) {
        host.failures?.repeated('indexing message ids', asDiskError(error).text, 0, partition.topic)
      }
    }
  }

  #follow(topic: string, index: number, isLeader: boolean): void {
    const name = `${topic}:${index}`
    const earlier = this.#followed.get(name)
    earlier?.partition.unwatch(earlier)
    this.#followed.delete(name)
    const partition = this.#parts.replicas.partition(topic, index)
    if (!isLeader || partition === undefined) return
    const state = { partition, next: 0, size: Infinity, hasShrunk: false }
    const followed = { ...state, waitIndex: -1, onProgress: () => this.#check(followed) }
    this.#followed.set(name, followed)
    partition.watch(followed)
    this.#check(followed)
  }

  #check(followed: Followed): void {
    const { isLeader, committedOffset } = followed.partition
    if (!isLeader || (committedOffset - followed.next < MIN_OFFSETS && !followed.hasShrunk)) return
    this.#due.add(followed)
    this.#task.schedule(GATHER_MS)
  }

  async #indexDue(): Promise<null> {
    for (const followed of this.#due) {
      if (this.#task.isStopped) break
      const { partition } = followed
      // A block that cannot be read is left to the searches, which tell their callers.
      await this.#index(followed).catch((error) => partition.isLeader && searchFailure(this.#parts, partition, error))
      this.#due.delete(followed)
      this.#check(followed)
      this.#task.advance()
    }
    return null
  }

  /** Records that are only in tiered storage are read when a search needs them. */
  async #index(followed: Followed): Promise<void> {
    const { isLeader, log, committedOffset } = followed.partition
    if (!isLeader) return
    const from = Math.max(followed.next, roundDown(log.logStartOffset, BLOCK_OFFSETS))
    followed.next = Math.min(from + MAX_OFFSETS, roundDown(committedOffset, BLOCK_OFFSETS))
    if (followed.hasShrunk) await this.#removeSparse(followed)
    const sparseEnd = await endIfSparse(followed.partition, from)
    if (sparseEnd !== null) followed.next = roundDown(sparseEnd, BLOCK_OFFSETS)
    else await this.#parts.search.find(followed.partition, { from, end: followed.next }, NO_IDS, () => {})
  }

  async #removeSparse(followed: Followed): Promise<void> {
    const { host } = this.#parts
    const { partition } = followed
    const budget = new TimeBudget(host, 'bulk', 'indexing message ids')
    followed.hasShrunk = false
    for (const start of listFiles(host.disk, partition.log)) {
      if ((await endIfSparse(partition, start)) !== null) removeFile(host.disk, partition.log, start)
      if (budget.isOver) await budget.next()
    }
  }
}

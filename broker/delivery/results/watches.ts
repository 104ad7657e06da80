// Tells other nodes when the jobs that they wait for have ended, at the leader of the jobs' partition. A waiting call
// holds no connection between nodes. It renews its watch, because a leader forgets its watches when it crashes.

import type { Timer } from '../../../host/host.ts'
import { every } from '../../../host/scheduling/every.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { array, bool, bytes, float64, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import { type Body, privateCall } from '../../network/peers/private-calls.ts'
import type { CancelledRecords } from '../cancel/cancelled-records.ts'
import type { JobParts } from '../jobs/leader.ts'
import type { SharePartition, ShareWaiter } from '../share/share-partition.ts'
import { RecentResults } from './recent-results.ts'
import type { StoredResult, StoredResults } from './result-writer.ts'

/** A watch lasts for twice as long, at least. */
export const RENEWAL_MS = 5000
/** In place of a group, for a job that waits in an inlet. */
export const DELAYED = ''

const V0 = versions(0, 0, { flexible: 0 })
const place = { groupId: string(), topicId: uuid(), index: int32() }
export type Place = Body<typeof place>

/** The id is that of the result's job, and empty without a result. */
const outcome = { id: string(), result: bytes({ nullable: true }) }
export type Outcome = Body<typeof outcome>
const outcomeOf = (stored?: StoredResult): Outcome => ({ id: stored?.id ?? '', result: stored?.value ?? null })

const watchRequest = { ...place, offset: float64(), watcherId: int32() }
/** Unless the job has ended, the watcher gets one JobsChanged when it may have. Only a recent result is included. */
export const WatchJob = privateCall('WatchJob', V0, watchRequest, { errorCode: int16(), hasEnded: bool(), ...outcome })
const failure = (errorCode: number) => ({ errorCode, hasEnded: false, ...outcomeOf() })

/** A job with a result is done. For any other, the watcher has to ask again. */
const changes = { ...place, jobs: array({ offset: float64(), ...outcome }) }
export const JobsChanged = privateCall('JobsChanged', V0, changes, {})

export class Watches {
  readonly #parts: JobParts
  readonly #recent: RecentResults
  readonly #watched = new Map<SharePartition | CancelledRecords, WatchedPartition>()

  constructor(parts: JobParts) {
    this.#parts = parts
    this.#recent = new RecentResults(parts)
    parts.calls.serve(WatchJob, async ({ offset, watcherId, ...place }) => {
      const share = place.groupId === DELAYED ? null : await parts.partitions.open(place, place.index)
      if (typeof share === 'number') return failure(share)
      const watched = share === null ? await this.#inInlet(place) : this.#inGroup(share, place)
      if (typeof watched === 'number') return failure(watched)
      const hasEnded = !watched.watch(offset, watcherId)
      const recent = hasEnded && share !== null ? await this.#recent.find(share, offset) : undefined
      return { errorCode: ErrorCode.NONE, hasEnded, ...outcomeOf(recent) }
    })
  }

  onStored(share: SharePartition, results: StoredResults): void {
    this.#watched.get(share)?.notify(results.keys(), results)
    this.#recent.add(share, results)
  }

  close(): void {
    for (const watched of this.#watched.values()) watched.close()
  }

  #inGroup(share: SharePartition, place: Place): WatchedPartition | number {
    if (share.records === null) return share.errorCode
    share.followLogStart()
    const cancelled = this.#parts.shares.cancelledIn(share.partition)
    // A share partition that is fenced has no news any more, so its watchers have to find the next one.
    const hasEnded = (offset: number) => (share.records?.hasEnded(offset) ?? true) || cancelled.has(offset)
    return this.#watchedIn(share, place, hasEnded)
  }

  /** The watcher knows when the job is due, so it is told only of a cancellation or a purge. */
  async #inInlet(place: Place): Promise<WatchedPartition | number> {
    const { replicas, shares } = this.#parts
    const partition = replicas.partitionById(place.topicId, place.index)
    if (!partition?.isLeader) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const cancelled = shares.cancelledIn(partition)
    const errorCode = cancelled.needsLoad ? await cancelled.load() : ErrorCode.NONE
    const hasEnded = (offset: number) => cancelled.has(offset) || offset < partition.log.earliestOffset
    return errorCode || this.#watchedIn(cancelled, place, hasEnded)
  }

  #watchedIn(source: SharePartition | CancelledRecords, place: Place, hasEnded: (offset: number) => boolean) {
    return this.#watched.getOrInsertComputed(source, () => {
      const watched = new WatchedPartition(this.#parts, place, hasEnded, () => {
        source.removeWaiter(watched)
        this.#watched.delete(source)
      })
      source.addWaiter(watched)
      return watched
    })
  }
}

class WatchedPartition implements ShareWaiter {
  readonly #parts: JobParts
  readonly #place: Place
  readonly #hasEnded: (offset: number) => boolean
  readonly #onClosed: () => void
  /** By offset. */
  readonly #watches = new Map<number, { readonly watcherIds: Set<number>; isRenewed: boolean }>()
  readonly #timer: Timer

  constructor(parts: JobParts, place: Place, hasEnded: (offset: number) => boolean, onClosed: () => void) {
    this.#parts = parts
    this.#place = place
    this.#hasEnded = hasEnded
    this.#onClosed = onClosed
    this.#timer = every(parts.host.timers, 2 * RENEWAL_MS, () => this.#dropUnrenewed())
  }

  /** False if the job has ended. */
  watch(offset: number, watcherId: number): boolean {
    if (this.#hasEnded(offset)) return false
    const watch = this.#watches.getOrInsertComputed(offset, () => ({ watcherIds: new Set(), isRenewed: true }))
    watch.watcherIds.add(watcherId)
    watch.isRenewed = true
    return true
  }

  onShareProgress(): void {
    if (this.#watches.size > 0) this.notify(this.#watches.keys().filter(this.#hasEnded))
  }

  notify(offsets: Iterable<number>, results?: StoredResults): void {
    const byWatcher = new Map<number, Body<typeof changes>['jobs']>()
    for (const offset of offsets) {
      for (const watcherId of this.#watches.get(offset)?.watcherIds ?? []) {
        byWatcher.getOrInsert(watcherId, []).push({ offset, ...outcomeOf(results?.get(offset)) })
      }
      this.#watches.delete(offset)
    }
    for (const [id, jobs] of byWatcher) void this.#parts.calls.toBroker(id, JobsChanged, { ...this.#place, jobs })
  }

  close(): void {
    this.#timer.cancel()
    this.#onClosed()
  }

  #dropUnrenewed(): void {
    for (const [offset, watch] of this.#watches) {
      if (!watch.isRenewed) this.#watches.delete(offset)
      watch.isRenewed = false
    }
    if (this.#watches.size === 0) this.close()
  }
}

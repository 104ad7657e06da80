// The share partitions that consumers without a session use on this broker: loads them, keeps them while locks may be
// held, and notifies the brokers that wait for their records.

import type { Host, Timer } from '../../../host/host.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { COORDINATOR_CHANGE_MS } from '../../coordinator/share/share-state-client.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { PartitionWatcher } from '../../replication/waiting/watchers.ts'
import { type SharePartition, type ShareWaiter, UNREADABLE } from '../share/share-partition.ts'
import type { SharePartitions } from '../share/share-partitions.ts'
import type { Subscription } from './calls.ts'

/** How long a share partition stays loaded after its last lock could have expired. */
const IDLE_MS = 60_000

export interface SessionlessPartitionsOptions {
  readonly host: Host
  readonly replicas: ReplicaManager
  readonly shares: SharePartitions
  readonly notify: (brokerId: number, subscription: Subscription & { partition: number }) => void
}

export class SessionlessPartitions {
  /** The broker is about to give up its leaderships, and responds as if it had. */
  isDraining = false
  readonly #options: SessionlessPartitionsOptions
  readonly #partitions = new Map<SharePartition, SessionlessPartition>()

  constructor(options: SessionlessPartitionsOptions) {
    this.#options = options
  }

  /** Resolves to the loaded share partition or to an error code. */
  async open({ groupId, topicId }: Subscription, index: number, lockDurationMs = 0): Promise<SharePartition | number> {
    const { host, replicas, shares } = this.#options
    const partition = replicas.find('', topicId, index)
    if (typeof partition === 'number') return partition
    if (!partition.isLeader || this.isDraining) return ErrorCode.NOT_LEADER_OR_FOLLOWER
    const share = shares.get(groupId, partition)
    share.retain(lockDurationMs + IDLE_MS)
    if (!this.#partitions.has(share)) {
      this.#partitions.set(share, new SessionlessPartition(this.#options, share, () => this.#partitions.delete(share)))
    }
    if (share.records === null) await whenProgressed(host, share, COORDINATOR_CHANGE_MS)
    if (share.records !== null) return share
    return share.errorCode === ErrorCode.NONE ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : share.errorCode
  }

  /** Starts the writes that are missing. Returns true once the next leaders would restore every lock. */
  saveLocks(): boolean {
    const areSaved = Array.from(this.#partitions.keys(), ({ partition }) => partition.leader?.prepareHandOver([]))
    return !areSaved.includes(false)
  }

  /** With `isThrottled`, the broker has not asked the other partitions, so it is notified even if this one is empty. */
  watch(share: SharePartition, brokerId: number, isThrottled: boolean): void {
    this.#partitions.get(share)?.watch(brokerId, isThrottled)
  }
}

export function whenProgressed({ timers }: Host, share: SharePartition, limitMs: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const waiter = { onShareProgress: () => resolve() }
  share.addWaiter(waiter)
  return within(timers, limitMs, promise, undefined).finally(() => share.removeWaiter(waiter))
}

class SessionlessPartition implements PartitionWatcher, ShareWaiter {
  waitIndex = -1
  readonly #options: SessionlessPartitionsOptions
  readonly #share: SharePartition
  readonly #onEnd: () => void
  readonly #watchers = new Set<number>()
  #idleTimer: Timer
  #recheck: Timer | null = null
  #wasThrottled = false

  constructor(options: SessionlessPartitionsOptions, share: SharePartition, onEnd: () => void) {
    this.#options = options
    this.#share = share
    this.#onEnd = onEnd
    this.#idleTimer = options.host.timers.after(share.retainedMs, () => this.#onIdleTimer())
    share.addWaiter(this)
  }

  watch(brokerId: number, isThrottled: boolean): void {
    this.#wasThrottled ||= isThrottled
    this.#watchers.add(brokerId)
    this.#share.partition.watch(this)
    // A fetch can end empty although records are there: after many skipped ones, or without memory to read them.
    // Each notification makes a call watch all its partitions again, so more timers than one would multiply.
    if (this.#recheck !== null || !this.#hasRecords()) return
    this.#recheck = this.#options.host.timers.after(1, () => {
      this.#recheck = null
      this.onProgress()
    })
  }

  onProgress(): void {
    if (this.#watchers.size > 0 && this.#hasRecords()) this.#notifyAll()
  }

  onShareProgress(): void {
    if (this.#share.errorCode === ErrorCode.NONE) this.onProgress()
    else this.#end()
  }

  #hasRecords(): boolean {
    const share = this.#share
    const { records, orders, readableEnd } = share
    if (records === null || orders === null || share.isReading || share.settings.isPaused) return false
    // A receive that is still waiting asks again, and that ends the expired last attempts.
    if (readableEnd === UNREADABLE || records.counts.expiredLastAttempt > 0) return true
    share.followLogStart()
    const { limiter } = share
    if (this.#wasThrottled && !limiter?.isThrottled) return true
    if (limiter?.hasRecords) return true
    const order = orders.current
    order.endRoundIfIdle(readableEnd)
    const offset = limiter === null && order.canAcquire() ? order.nextFetchOffset() : readableEnd
    // The partition reports progress when the records have come from the bucket.
    if (offset < readableEnd) return share.partition.log.isLoaded(offset)
    share.requestFlush()
    return false
  }

  #notifyAll(): void {
    const watchers = [...this.#watchers]
    this.#watchers.clear()
    this.#wasThrottled = false
    this.#share.partition.unwatch(this)
    const { groupId, topicId, partition } = this.#share.key
    for (const brokerId of watchers) this.#options.notify(brokerId, { groupId, topicId, partition })
  }

  #onIdleTimer(): void {
    const share = this.#share
    // An expired last attempt or a restored lock can outlast the requested time, and may end in a dead letter.
    const counts = share.records?.counts
    if (counts && counts.locked + counts.expiredLastAttempt > 0) share.retain(IDLE_MS)
    if (share.retainedMs > 0) {
      this.#idleTimer = this.#options.host.timers.after(Math.ceil(share.retainedMs), () => this.#onIdleTimer())
      return
    }
    this.#end()
    if (!this.#options.shares.sessions.hasAny(share.key.groupId)) share.evictWhenIdle()
  }

  #end(): void {
    this.#idleTimer.cancel()
    this.#share.removeWaiter(this)
    this.#onEnd()
    this.#notifyAll()
  }
}

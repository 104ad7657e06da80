// The share partitions of this broker: made when a member first fetches from them, gone with the leadership, the topic,
// or the last session of the group. Source: SharePartitionManager, SharePartitionCache.

import { MemoryPool, PoolHolder } from '../../../host/memory/memory-pool.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { MAX_SUBSCRIBER_NAME_LENGTH, owningGroup, subscriberId } from '../../../protocol/subscribers.ts'
import { heapLimit } from '../../config/state-limits.ts'
import type { Partition } from '../../replication/partition.ts'
import { type CancelledParts, CancelledRecords } from '../cancel/cancelled-records.ts'
import type { CopyMemory } from '../copy/copy-memory.ts'
import type { ShareGroupSettings } from './share-group-settings.ts'
import { SharePartition, type SharePartitionOptions } from './share-partition.ts'
import { type ShareSession, ShareSessions } from './share-sessions.ts'

export interface SharePartitionsOptions
  extends CancelledParts,
    Pick<SharePartitionOptions, 'deadLetters' | 'copySender' | 'authorityLink'> {
  readonly settingsOf: (groupId: string) => ShareGroupSettings
  readonly setQueueLock: (groupId: string, durationMs: number | null) => void
  readonly copyMemory: CopyMemory
  readonly maxSessions: () => number
  readonly onLeaderChange: (
    listener: (topic: string, index: number, isLeader: boolean, leaderEpoch: number) => void,
  ) => void
}

export class SharePartitions {
  readonly sessions: ShareSessions
  readonly memory: MemoryPool
  readonly #options: SharePartitionsOptions
  /** By group, then by `topicId:index`. */
  readonly #byGroup = new Map<string, Map<string, SharePartition>>()
  readonly #byPartition = new Map<Partition, Set<SharePartition>>()
  readonly #cancelled = new WeakMap<Partition, CancelledRecords>()
  /** The memory of the cancellations of the partitions that this broker leads, by `topic:index`. */
  readonly #cancelledMemory = new Map<string, PoolHolder>()

  constructor(options: SharePartitionsOptions) {
    this.#options = options
    this.memory = new MemoryPool(heapLimit(options.host, 'deliveries'))
    this.sessions = new ShareSessions(options.maxSessions, heapLimit(options.host, 'shareSessions'), {
      onMemberGone: (session, done) => this.#release(session, done),
      onGroupGone: (groupId) => this.#forget(groupId),
    })
    options.onLeaderChange((topic, index, isLeader) => this.#onLeaderChange(topic, index, isLeader))
  }

  get copySender(): SharePartitionsOptions['copySender'] {
    return this.#options.copySender
  }

  get copyMemory(): CopyMemory {
    return this.#options.copyMemory
  }

  settingsOf(groupId: string): ShareGroupSettings {
    return this.#options.settingsOf(groupId)
  }

  /** Replaces the broker's default lock duration for a group of a queue. null restores it. */
  setQueueLock(groupId: string, durationMs: number | null): void {
    this.#options.setQueueLock(groupId, durationMs)
  }

  /** The id under which a client's deliveries are kept: its own in a broadcast group, otherwise the group's. */
  subscriptionOf(groupId: string, clientId: string | null): string {
    if (!this.settingsOf(groupId).isBroadcast) return groupId
    return subscriberId(groupId, (clientId ?? '').slice(0, MAX_SUBSCRIBER_NAME_LENGTH))
  }

  /** The group's share partition, if the group has fetched from it. */
  find(groupId: string, topicId: string, index: number): SharePartition | undefined {
    return this.#byGroup.get(groupId)?.get(`${topicId}:${index}`)
  }

  /** The ids of a broadcast group's subscribers that have a share partition here. */
  loadedSubscribers(groupId: string): string[] {
    return [...this.#byGroup.keys()].filter((id) => id !== groupId && owningGroup(id) === groupId)
  }

  loadedIn(partition: Partition): SharePartition[] {
    return [...(this.#byPartition.get(partition) ?? [])].filter(({ records }) => records !== null)
  }

  /** The same object for as long as the partition has this leader epoch. */
  cancelledIn(partition: Partition): CancelledRecords {
    if (this.#cancelled.get(partition)?.leaderEpoch !== partition.leaderEpoch) {
      const memory = this.#cancelledMemory.getOrInsertComputed(
        `${partition.topic}:${partition.index}`,
        () => new PoolHolder(this.memory),
      )
      this.#cancelled.set(partition, new CancelledRecords(this.#options, partition, memory))
    }
    return this.#cancelled.get(partition)!
  }

  /** The group may have been resumed or got other limits, so the fetches that wait look again. */
  onSettingsChanged(groupId: string): void {
    const ids = this.settingsOf(groupId).isBroadcast ? this.loadedSubscribers(groupId) : [groupId]
    for (const share of ids.flatMap((id) => [...(this.#byGroup.get(id)?.values() ?? [])])) {
      if (share.records !== null) share.wake()
    }
  }

  /** The persisted state was reset or deleted, so the next fetch must load it again. */
  onStateReplaced(groupId: string, topicId: string, index: number): void {
    const ids = this.settingsOf(groupId).isBroadcast ? [...this.#byGroup.keys()] : [groupId]
    for (const id of ids) {
      if (id === groupId || owningGroup(id) === groupId)
        this.find(id, topicId, index)?.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    }
  }

  get(groupId: string, partition: Partition): SharePartition {
    const ofGroup = this.#byGroup.getOrInsertComputed(groupId, () => new Map())
    const name = `${partition.topicId}:${partition.index}`
    let found = ofGroup.get(name)
    if (found === undefined) {
      const { host, persister, deadLetters, copySender, snapshotRoom, settingsOf } = this.#options
      found = new SharePartition({
        host,
        key: { groupId, topicId: partition.topicId, partition: partition.index },
        partition,
        persister,
        deadLetters,
        copySender,
        snapshotRoom,
        authorityLink: this.#options.authorityLink,
        memory: this.memory,
        cancelled: this.cancelledIn(partition),
        settings: () => settingsOf(groupId),
        onFenced: (fenced) => this.#drop(fenced),
      })
      ofGroup.set(name, found)
      this.#byPartition.set(partition, (this.#byPartition.get(partition) ?? new Set<SharePartition>()).add(found))
    }
    found.cancelEviction()
    return found
  }

  /** Loads a share partition for as long as it has dead letters or expired records to write. */
  resume(groupId: string, partition: Partition): void {
    // A client can store any share state, and would get the catalog's secrets as dead letters.
    if (partition.topic === CATALOG_TOPIC) return
    if (this.find(groupId, partition.topicId, partition.index) !== undefined) return
    const share = this.get(groupId, partition)
    share.isUnattended = true
    const waiter = {
      onShareProgress: () => {
        if (share.records === null) return
        share.removeWaiter(waiter)
        if (!this.sessions.hasAny(groupId)) share.evictWhenIdle()
      },
    }
    share.addWaiter(waiter)
  }

  /** The oldest record of the log that a loaded group has yet to copy; Infinity if there is none. */
  firstUncopiedOffset(partition: Partition): number {
    const { earliestOffset } = partition.log
    let offset = Number.POSITIVE_INFINITY
    for (const { records, settings } of this.#byPartition.get(partition) ?? []) {
      if (records === null || !settings.copiesDeadLetters) continue
      for (const { first, last } of records.leaving) if (last >= earliestOffset) offset = Math.min(offset, first)
    }
    return offset
  }

  /** The number of records that are leaving, for each topic that has any. */
  leavingCounts(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const [{ topic }, shares] of this.#byPartition) {
      for (const { count } of [...shares].flatMap(({ records }) => [...(records?.leaving ?? [])])) {
        counts.set(topic, (counts.get(topic) ?? 0) + count)
      }
    }
    return counts
  }

  /** What each group holds of `memory`, in bytes. */
  *memoryByGroup(): Generator<[groupId: string, size: number]> {
    for (const [groupId, shares] of this.#byGroup) {
      let size = 0
      for (const { records } of shares.values()) if (records) size += records.memory.size + records.lookAheadMemory.size
      yield [owningGroup(groupId), size]
    }
  }

  get emptyLetterCount(): number {
    return this.#options.deadLetters.emptyCount
  }

  onConnectionLost(connectionId: number): void {
    this.sessions.onConnectionLost(connectionId)
  }

  /** Nothing is released. Stored locks and unwritten dead letters are the next leader's. */
  close(): void {
    for (const ofGroup of [...this.#byGroup.values()]) {
      for (const partition of [...ofGroup.values()]) partition.fence(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    }
  }

  #release(session: ShareSession, done: () => void): void {
    // Starts at one, so that the count cannot reach zero before every partition has been asked.
    let open = 1
    const end = () => {
      if (--open === 0) done()
    }
    for (const { topicId, index } of session.partitions) {
      const share = this.find(session.groupId, topicId, index)
      if (share === undefined) continue
      open++
      share.release(session.memberId, end)
    }
    end()
  }

  /** No member is left to hold a lock, and the rest of the state is persisted. */
  #forget(groupId: string): void {
    for (const partition of [...(this.#byGroup.get(groupId)?.values() ?? [])]) {
      partition.evictWhenIdle()
    }
  }

  #drop(fenced: SharePartition): void {
    const { groupId, topicId, partition } = fenced.key
    const ofGroup = this.#byGroup.get(groupId)
    const name = `${topicId}:${partition}`
    if (ofGroup?.get(name) === fenced) ofGroup.delete(name)
    if (ofGroup?.size === 0) this.#byGroup.delete(groupId)
    const ofPartition = this.#byPartition.get(fenced.partition)
    if (ofPartition?.delete(fenced) && ofPartition.size === 0) this.#byPartition.delete(fenced.partition)
  }

  #onLeaderChange(topic: string, index: number, isLeader: boolean): void {
    if (!isLeader) {
      this.#cancelledMemory.get(`${topic}:${index}`)?.close()
      this.#cancelledMemory.delete(`${topic}:${index}`)
    }
    for (const ofGroup of [...this.#byGroup.values()]) {
      for (const one of [...ofGroup.values()]) {
        const { partition } = one
        if (partition.topic !== topic || partition.index !== index) continue
        if (isLeader && !partition.isClosed && partition.leaderEpoch === one.leaderEpoch) continue
        one.fence(partition.notLeaderError)
      }
    }
  }
}

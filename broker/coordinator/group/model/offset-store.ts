// The committed offsets of all groups of one shard, and the pending offsets of open transactions. A pending offset
// takes effect at its producer's commit marker, unless a later record has committed the same partition. Only the replay
// of records changes this store.

import { textSize } from '../../../../host/memory/heap-size.ts'
import type { OffsetCommitValue } from '../../../../protocol/messages/group-state/offsets.ts'

export interface CommittedOffset extends Readonly<OffsetCommitValue> {
  /** The offset of the commit's record in the shard's log. */
  readonly recordOffset: number
}

/** Offsets by topic name and partition. */
export type TopicOffsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>

type Partitions = Map<number, CommittedOffset>
type Topics = Map<string, Partitions>

/** The heap size in bytes of an offset, and what a group's first offset of a topic adds to that. */
export const offsetSize = (metadata: string): number => 200 + textSize(metadata)
export const topicSize = (topic: string): number => 300 + textSize(topic)
/** The tables of one transaction's offsets. */
const PENDING_TABLE_SIZE = 1536

const sizeOf = (offset: CommittedOffset | undefined): number => (offset === undefined ? 0 : offsetSize(offset.metadata))

/** Offsets by group, topic and partition; empty levels are dropped. */
class OffsetTable {
  readonly groups = new Map<string, Topics>()
  /** The groups that have offsets of each topic, so that deleting a topic does not visit every group. */
  readonly groupsByTopic = new Map<string, Set<string>>()
  /** A token for each group, which is dropped when the group's offsets change. */
  readonly revisions = new Map<string, object>()
  /** The estimated size in bytes. */
  heapSize = 0

  get(groupId: string, topic: string, partition: number): CommittedOffset | undefined {
    return this.groups.get(groupId)?.get(topic)?.get(partition)
  }

  put(groupId: string, topic: string, partition: number, offset: CommittedOffset): void {
    const topics = this.groups.getOrInsertComputed(groupId, () => new Map())
    let partitions = topics.get(topic)
    if (partitions === undefined) {
      partitions = new Map()
      topics.set(topic, partitions)
      this.heapSize += topicSize(topic)
      this.groupsByTopic.set(topic, (this.groupsByTopic.get(topic) ?? new Set<string>()).add(groupId))
    }
    this.heapSize += sizeOf(offset) - sizeOf(partitions.get(partition))
    partitions.set(partition, offset)
    this.revisions.delete(groupId)
  }

  delete(groupId: string, topic: string, partition: number): void {
    const topics = this.groups.get(groupId)
    const partitions = topics?.get(topic)
    if (topics === undefined || partitions === undefined) return
    this.heapSize -= sizeOf(partitions.get(partition))
    partitions.delete(partition)
    this.revisions.delete(groupId)
    if (partitions.size > 0) return
    topics.delete(topic)
    this.heapSize -= topicSize(topic)
    if (topics.size === 0) this.groups.delete(groupId)
    const groupIds = this.groupsByTopic.get(topic)
    groupIds?.delete(groupId)
    if (groupIds?.size === 0) this.groupsByTopic.delete(topic)
  }
}

const NO_OFFSETS: TopicOffsets = new Map()

export class OffsetStore {
  readonly #committed = new OffsetTable()
  readonly #pending = new Map<bigint, OffsetTable>()
  /** The ids of the producers whose open transactions have offsets of a group, by group id. */
  readonly #openTransactions = new Map<string, Set<bigint>>()
  #pendingOffsetsSize = 0

  /** The estimated size of the committed offsets, in bytes. */
  get heapSize(): number {
    return this.#committed.heapSize
  }

  get pendingSize(): number {
    return this.#pendingOffsetsSize + this.#pending.size * PENDING_TABLE_SIZE
  }

  of(groupId: string): TopicOffsets {
    return this.#committed.groups.get(groupId) ?? NO_OFFSETS
  }

  get(groupId: string, topic: string, partition: number): CommittedOffset | undefined {
    return this.#committed.get(groupId, topic, partition)
  }

  /** Returns a cache key: the same object for as long as the group's committed offsets stay the same. */
  revisionOf(groupId: string): object {
    const { groups, revisions } = this.#committed
    if (groups.has(groupId) && !revisions.has(groupId)) revisions.set(groupId, {})
    return revisions.get(groupId) ?? NO_OFFSETS
  }

  hasOpenTransaction(groupId: string): boolean {
    return this.#openTransactions.has(groupId)
  }

  /** The offsets that would count if their transactions committed now, in the order of the log. */
  pendingOf(groupId: string): { producerId: bigint; topic: string; partition: number; value: CommittedOffset }[] {
    const all = [...(this.#openTransactions.get(groupId) ?? [])].flatMap((producerId) =>
      [...(this.#pending.get(producerId)?.groups.get(groupId) ?? [])].flatMap(([topic, partitions]) =>
        Array.from(partitions, ([partition, value]) => ({ producerId, topic, partition, value })),
      ),
    )
    return all
      .filter(
        ({ topic, partition, value }) => value.recordOffset > (this.get(groupId, topic, partition)?.recordOffset ?? -1),
      )
      .sort((one, other) => one.value.recordOffset - other.value.recordOffset)
  }

  /** Whether an open transaction may yet change the offset. */
  isUnstable(groupId: string, topic: string, partition: number): boolean {
    const producers = this.#openTransactions.get(groupId)
    if (producers === undefined) return false
    for (const producerId of producers) {
      if (this.#pending.get(producerId)?.get(groupId, topic, partition) !== undefined) return true
    }
    return false
  }

  /** The groups that may have an offset of one of the topics, committed or pending. */
  groupsWith(topics: Iterable<string>): Set<string> {
    const groupIds = new Set(this.#openTransactions.keys())
    for (const topic of topics) {
      for (const groupId of this.#committed.groupsByTopic.get(topic) ?? []) groupIds.add(groupId)
    }
    return groupIds
  }

  /** Returns the group's partitions that have a committed or pending offset. `only` limits them to some topics. */
  partitionsOf(groupId: string, only: ReadonlySet<string> | null = null): { topic: string; partition: number }[] {
    const topics = new Map<string, Set<number>>()
    const note = (table: OffsetTable | undefined): void => {
      for (const [topic, partitions] of table?.groups.get(groupId) ?? []) {
        if (only !== null && !only.has(topic)) continue
        const known = topics.get(topic) ?? new Set()
        for (const partition of partitions.keys()) known.add(partition)
        topics.set(topic, known)
      }
    }
    note(this.#committed)
    for (const producerId of this.#openTransactions.get(groupId) ?? []) note(this.#pending.get(producerId))
    return [...topics].flatMap(([topic, partitions]) => [...partitions].map((partition) => ({ topic, partition })))
  }

  /** Returns the partition's committed offset and all its pending offsets. */
  all(groupId: string, topic: string, partition: number): CommittedOffset[] {
    const committed = this.#committed.get(groupId, topic, partition)
    const offsets = committed === undefined ? [] : [committed]
    for (const producerId of this.#openTransactions.get(groupId) ?? []) {
      const pending = this.#pending.get(producerId)?.get(groupId, topic, partition)
      if (pending !== undefined) offsets.push(pending)
    }
    return offsets
  }

  commit(groupId: string, topic: string, partition: number, offset: CommittedOffset, producerId: bigint): void {
    if (producerId < 0n) {
      this.#committed.put(groupId, topic, partition, offset)
      return
    }
    const table = this.#pending.getOrInsertComputed(producerId, () => new OffsetTable())
    this.#pendingOffsetsSize -= table.heapSize
    table.put(groupId, topic, partition, offset)
    this.#pendingOffsetsSize += table.heapSize
    const producers = this.#openTransactions.getOrInsertComputed(groupId, () => new Set())
    producers.add(producerId)
  }

  delete(groupId: string, topic: string, partition: number): void {
    this.#committed.delete(groupId, topic, partition)
    for (const producerId of this.#openTransactions.get(groupId) ?? []) {
      const table = this.#pending.get(producerId)!
      this.#pendingOffsetsSize -= table.heapSize
      table.delete(groupId, topic, partition)
      this.#pendingOffsetsSize += table.heapSize
      if (!table.groups.has(groupId)) this.#leave(groupId, producerId)
    }
  }

  endTransaction(producerId: bigint, committed: boolean): void {
    const table = this.#pending.get(producerId)
    if (table === undefined) return
    this.#pending.delete(producerId)
    this.#pendingOffsetsSize -= table.heapSize
    for (const groupId of table.groups.keys()) this.#leave(groupId, producerId)
    if (!committed) return
    for (const [groupId, topics] of table.groups) {
      for (const [topic, partitions] of topics) {
        for (const [partition, offset] of partitions) this.#settle(groupId, topic, partition, offset)
      }
    }
  }

  /** Records that the producer's transaction no longer has offsets of the group. */
  #leave(groupId: string, producerId: bigint): void {
    const producers = this.#openTransactions.get(groupId)
    producers?.delete(producerId)
    if (producers?.size === 0) this.#openTransactions.delete(groupId)
  }

  #settle(groupId: string, topic: string, partition: number, offset: CommittedOffset): void {
    const current = this.#committed.get(groupId, topic, partition)
    // The later record wins, wherever the marker is, because compaction may keep only that one.
    if (current !== undefined && current.recordOffset > offset.recordOffset) return
    this.#committed.put(groupId, topic, partition, offset)
  }
}

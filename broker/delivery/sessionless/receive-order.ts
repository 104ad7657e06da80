// The order in which a receive asks the leaders of a topic's partitions. With priorities it asks all leaders for one
// priority before any for the next, because an urgent record may lie at another node than the backlog.

import { type Priority, type PriorityLayout, priorityOfPartition } from '../../../protocol/priorities.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { PriorityTurns } from '../share/order/priority-turns.ts'

const MAX_SUBSCRIPTIONS = 10_000

export interface ReceivePlan {
  readonly calls: readonly (readonly [leaderId: number, partitions: number[]])[]
  /** Takes a partition of the call that has brought records, or null if none has. */
  readonly onEnded?: (partition: number | null) => void
  /** Instead, if limits have let nothing through. The turn must stay, or the refusals could always take it. */
  readonly onLimited: () => void
}

/** All by subscription. */
export class ReceiveOrder {
  /** Rotates the partition that is asked first, so that none starves. */
  readonly #rotations = new Map<string, number>()
  readonly #turns = new Map<string, PriorityTurns>()
  #askCount = 0

  /** `firstId` is the leader to ask first. Without a `layout`, all partitions are alike. */
  plan(key: string, topic: TopicImage, layout: PriorityLayout | null, firstId: number): ReceivePlan {
    const indexes = [...topic.partitions.keys()]
    if (!layout?.hasPriorities) {
      const rotation = this.#rotate(key)
      const start = rotation % indexes.length
      const calls = byLeader(topic, [...indexes.slice(start), ...indexes.slice(0, start)], firstId)
      return { calls, onLimited: () => this.#rotations.set(key, rotation) }
    }
    if (this.#turns.size >= MAX_SUBSCRIPTIONS) this.#turns.clear()
    const turns = this.#turns.getOrInsertComputed(key, () => new PriorityTurns())
    const order = turns.next()
    const priorityOf = (index: number): Priority => priorityOfPartition(layout, index)
    const byPriority = Object.groupBy(indexes, priorityOf)
    return {
      calls: order.flatMap((priority) => byLeader(topic, turns.rotated(priority, byPriority[priority] ?? []), firstId)),
      onEnded: (partition) => turns.onServed(order, partition === null ? null : priorityOf(partition)),
      onLimited: () => turns.giveBack(order),
    }
  }

  /** A shared counter would give a subscription the same partition each time if workers poll several in turn. */
  #rotate(key: string): number {
    const rotation = this.#rotations.get(key) ?? this.#askCount
    this.#askCount++
    if (this.#rotations.size >= MAX_SUBSCRIPTIONS) this.#rotations.clear()
    this.#rotations.set(key, rotation + 1)
    return rotation
  }
}

function byLeader({ partitions }: TopicImage, indexes: readonly number[], firstId: number): [number, number[]][] {
  const groups = new Map<number, number[]>([[firstId, []]])
  for (const index of indexes) groups.getOrInsertComputed(partitions[index]!.leader, () => []).push(index)
  return [...groups].filter(([, led]) => led.length > 0)
}

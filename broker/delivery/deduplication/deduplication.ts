// De-duplication of sends to queues. All messages with one id go to one partition, whose leader decides.
//
//   sender.ts ── AppendUnique ──▶ this file ─▶ partition-ids.ts ─▶ the partition's log
//   (any node)                    (the partition's leader)  └── AppendInSession ──▶ log-sessions.ts ─▶ another log
//
// This file holds the indexes of the partitions that this broker leads, and limits their size. A partition has none
// until a message with an id is sent to it, and no other way into a log looks at ids.

import { Task } from '../../../host/scheduling/task.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { StateUse } from '../../network/clients/state-limit.ts'
import type { Partition } from '../../replication/partition.ts'
import { AppendUnique, FreeIds, failed, type Outcome, type Target, type UniqueMessage } from './calls.ts'
import { serveLogSessions } from './log-sessions.ts'
import { PartitionIds } from './partition-ids.ts'
import type { DeduplicationParts } from './parts.ts'
import { UniqueSender } from './sender.ts'
import { ledPartition } from './signed-id-log.ts'

const MAX_IDS = 'milena.queues.max.deduplication.ids'
const SWEEP_MS = 1_000

export class Deduplication {
  readonly sender: UniqueSender
  readonly #parts: DeduplicationParts
  readonly #partitions = new Map<Partition, PartitionIds>()
  /** The ids at the last sweep and those admitted since, in all, by project and by the id of the queue's topic. */
  #count = 0
  readonly #countByOwner = new Map<string, number>()
  readonly #countByTopic = new Map<string, number>()
  #refusalCount = 0
  readonly #sweeps: Task

  constructor(parts: DeduplicationParts) {
    this.#parts = parts
    this.#sweeps = new Task(parts.host, () => this.#sweep())
    this.sender = new UniqueSender(parts)
    serveLogSessions(parts)
    parts.calls.serve(AppendUnique, async ({ messages, ...target }) => ({
      outcomes: await this.#append(target, messages.map(copyOf)),
    }))
    parts.calls.serve(FreeIds, async ({ topicId, index, signedIds }) => {
      const partition = ledPartition(parts, topicId, index)
      if (partition === null) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
      return { errorCode: (await this.#partitions.get(partition)?.free(signedIds)) ?? ErrorCode.NONE }
    })
  }

  /** That of the queue which is nearest to its limit. */
  get use(): StateUse {
    let [most, topic] = [0, '']
    for (const [partition, { target }] of this.#partitions) {
      if (this.#weightOf(target) > most) [most, topic] = [this.#weightOf(target), partition.topic]
    }
    const usage = most / this.#parts.config.get(MAX_IDS)
    const largest = () => (most === 0 ? null : `topic ${topic}`)
    return { kind: 'deduplication', usage, refusalCount: this.#refusalCount, creators: null, largest }
  }

  close(): void {
    this.#sweeps.stop()
    this.sender.close()
    for (const ids of this.#partitions.values()) ids.giveUp()
  }

  async #append(target: Target, messages: readonly UniqueMessage[]): Promise<Outcome[]> {
    const partition = this.#sweeps.isStopped ? null : ledPartition(this.#parts, target.topicId, target.index)
    if (partition === null) return messages.map(() => failed(ErrorCode.NOT_LEADER_OR_FOLLOWER))
    let ids = this.#partitions.get(partition)
    if (!ids?.isValid || ids.target.windowMs !== target.windowMs || ids.target.secret !== target.secret) {
      ids?.giveUp()
      ids = new PartitionIds(this.#parts, partition, target)
      this.#partitions.set(partition, ids)
    }
    this.#sweeps.schedule(SWEEP_MS)
    return await ids.append(messages, (count) => this.#admit(target, count))
  }

  #admit(target: Target, count: number): string | null {
    const limit = this.#parts.config.get(MAX_IDS)
    if (this.#weightOf(target) + 2 * count <= limit) {
      this.#charge(target, count)
      return null
    }
    this.#refusalCount++
    const held = this.#countByTopic.get(target.topicId) ?? 0
    const remedy = 'send larger requests, or shorten its deduplication_window'
    return `the queue has ${held} de-duplication ids on one node, which is its share of ${MAX_IDS}=${limit}; ${remedy}`
  }

  /**
   * What the limit is compared with. A queue's own ids count twice, and the others of its project one and a half times.
   * So the largest queue is refused first, and leaves room for the smaller ones and for other projects.
   */
  #weightOf({ owner, topicId }: Target): number {
    return this.#count + ((this.#countByOwner.get(owner) ?? 0) + (this.#countByTopic.get(topicId) ?? 0)) / 2
  }

  #charge({ owner, topicId }: Target, count: number): void {
    this.#count += count
    this.#countByOwner.set(owner, (this.#countByOwner.get(owner) ?? 0) + count)
    this.#countByTopic.set(topicId, (this.#countByTopic.get(topicId) ?? 0) + count)
  }

  /** An empty index is kept, because it saves reading the log again. */
  #sweep(): number | null {
    this.#count = 0
    this.#countByOwner.clear()
    this.#countByTopic.clear()
    for (const [partition, ids] of this.#partitions) {
      if (ids.isValid) {
        ids.expire()
        this.#charge(ids.target, ids.index.count)
      } else this.#partitions.delete(partition)
    }
    return this.#partitions.size === 0 ? null : SWEEP_MS
  }
}

/** The bytes of a request are reused after the first wait. */
const copyOf = (message: UniqueMessage): UniqueMessage => ({
  ...message,
  key: message.key && Buffer.from(message.key),
  value: message.value && Buffer.from(message.value),
  encodedHeaders: Buffer.from(message.encodedHeaders),
})

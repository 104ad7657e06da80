// De-duplication of sends to queues. All messages with one id go to one partition, whose leader decides.
//
//   sender.ts ── AppendUnique ──▶ this file ─▶ partition-ids.ts ─▶ the partition's log
//   (any node)                    (the partition's leader)  └── AppendToInlet ──▶ inlet-sessions.ts ─▶ the inlet's log
//
// This file holds the indexes of the partitions that this broker leads, and limits their size. A partition has none
// until a message with an id is sent to it, and no other way into a log looks at ids.

import { Task } from '../../../host/scheduling/task.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Partition } from '../../replication/partition.ts'
import { AppendUnique, failed, type Outcome, type Target, type UniqueMessage } from './calls.ts'
import { serveInletSessions } from './inlet-sessions.ts'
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
  /** The ids at the last sweep and those admitted since, in all and by project. */
  #count = 0
  readonly #countByOwner = new Map<string, number>()
  readonly #sweeps: Task

  constructor(parts: DeduplicationParts) {
    this.#parts = parts
    this.#sweeps = new Task(parts.host, () => this.#sweep())
    this.sender = new UniqueSender(parts)
    serveInletSessions(parts)
    parts.calls.serve(AppendUnique, async ({ messages, ...target }) => ({
      outcomes: await this.#append(target, messages.map(copyOf)),
    }))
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
    return await ids.append(messages, (count) => this.#admit(target.owner, count))
  }

  /** A project may hold as many ids as it leaves free, so it never takes all the room. */
  #admit(owner: string, count: number): string | null {
    const limit = this.#parts.config.get(MAX_IDS)
    const held = this.#countByOwner.get(owner) ?? 0
    if (held + count > limit - this.#count - count) {
      return `the project has ${held} de-duplication ids on one node, which is its share of ${MAX_IDS}=${limit}`
    }
    this.#charge(owner, count)
    return null
  }

  #charge(owner: string, count: number): void {
    this.#count += count
    this.#countByOwner.set(owner, (this.#countByOwner.get(owner) ?? 0) + count)
  }

  /** An empty index is kept, because it saves reading the log again. */
  #sweep(): number | null {
    this.#count = 0
    this.#countByOwner.clear()
    for (const [partition, ids] of this.#partitions) {
      if (ids.isValid) {
        ids.expire()
        this.#charge(ids.target.owner, ids.index.count)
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

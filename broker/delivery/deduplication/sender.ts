// Takes messages with de-duplication ids to their partition's leader. A partition has one call in flight, and the sends
// that arrive meanwhile share the next one, so they also share its fsync. The ids make every retry safe.

import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import { AppendUnique, CALL_TIMEOUT_MS, failed, type Outcome, type Target, type UniqueMessage } from './calls.ts'
import type { DeduplicationParts } from './parts.ts'

const TIMEOUT_MS = 15_000
/**
 * For all sends that are queued or in flight. Those for the same partition count twice, so that a slow one leaves room.
 * More are refused with THROTTLING_QUOTA_EXCEEDED.
 */
const MAX_PENDING_SIZE = 32 * 1024 * 1024
const MAX_CALL_SIZE = 1024 * 1024
/** More than a record's framing and the two headers that the leader adds. */
const RECORD_OVERHEAD = 160
const FIRST_RETRY_MS = 5
const MAX_RETRY_MS = 250

const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.OFFSET_NOT_AVAILABLE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
])

interface Send {
  readonly target: Target
  readonly messages: readonly UniqueMessage[]
  readonly size: number
  /** On the monotonic clock. */
  readonly deadlineMs: number
  readonly resolve: (outcomes: Outcome[]) => void
}

interface SendQueue {
  readonly sends: Send[]
  /** Including those in flight. */
  size: number
}

export class UniqueSender {
  readonly #parts: DeduplicationParts
  /** By topic id and partition, while a call is in flight or about to be made. */
  readonly #queues = new Map<string, SendQueue>()
  #pendingSize = 0
  #isClosed = false

  constructor(parts: DeduplicationParts) {
    this.#parts = parts
  }

  send(target: Target, messages: readonly UniqueMessage[]): Promise<Outcome[]> {
    const { clock, timers } = this.#parts.host
    const size = messages.reduce((sum, message) => sum + sizeOf(message), 0)
    return new Promise((resolve) => {
      const name = `${target.topicId} ${target.index}`
      const queue = this.#queues.get(name) ?? { sends: [], size: 0 }
      if (this.#pendingSize + queue.size + size > MAX_PENDING_SIZE) {
        return resolve(messages.map(() => failed(ErrorCode.THROTTLING_QUOTA_EXCEEDED)))
      }
      this.#pendingSize += size
      queue.size += size
      if (!this.#queues.has(name)) timers.endOfTurn(() => void this.#drain(name, queue))
      this.#queues.set(name, queue)
      queue.sends.push({ target, messages, size, deadlineMs: clock.monotonic() + TIMEOUT_MS, resolve })
    })
  }

  close(): void {
    this.#isClosed = true
  }

  async #drain(name: string, queue: SendQueue): Promise<void> {
    while (queue.sends.length > 0) {
      const sends = this.#takeCall(queue.sends)
      const { target, deadlineMs } = sends.at(-1)!
      const messages = sends.flatMap((send) => send.messages)
      const outcomes = await this.#deliver(target, messages, deadlineMs)
      let at = 0
      for (const { messages, size, resolve } of sends) {
        this.#pendingSize -= size
        queue.size -= size
        resolve(outcomes.slice(at, at + messages.length))
        at += messages.length
      }
    }
    this.#queues.delete(name)
  }

  #takeCall(queue: Send[]): Send[] {
    const { config, metadata } = this.#parts
    const topic = metadata.image.topics.byId(queue[0]!.target.topicId)
    let left = topic ? Math.min(MAX_CALL_SIZE, config.logConfigFor(topic.name).maxMessageBytes) - RECORDS : 0
    let count = 0
    while (count < queue.length && (count === 0 || queue[count]!.size <= left)) left -= queue[count++]!.size
    return queue.splice(0, count)
  }

  async #deliver(target: Target, messages: readonly UniqueMessage[], deadlineMs: number): Promise<Outcome[]> {
    const { clock, timers } = this.#parts.host
    const outcomes = messages.map(() => failed(ErrorCode.REQUEST_TIMED_OUT))
    let open = [...messages.keys()]
    let retryMs = FIRST_RETRY_MS
    while (!this.#isClosed && clock.monotonic() < deadlineMs) {
      const attempted = open.map((at) => messages[at]!)
      const results = await this.#attempt(target, attempted).catch((error: unknown) => this.#onBug(error))
      for (const [position, at] of open.entries()) {
        outcomes[at] = typeof results === 'number' ? failed(results) : results[position]!
      }
      // The leader needs a request's part whole.
      const unitAt = (at: number) => messages[at]!.part || at
      const retried = new Set(open.filter((at) => RETRIED.has(outcomes[at]!.errorCode)).map(unitAt))
      open = open.filter((at) => retried.has(unitAt(at)))
      if (open.length === 0) break
      await sleep(timers, retryMs)
      retryMs = Math.min(MAX_RETRY_MS, retryMs * 2)
    }
    return outcomes
  }

  /** Resolves to the outcomes, or to one error code for all. */
  async #attempt(target: Target, messages: UniqueMessage[]): Promise<readonly Outcome[] | number> {
    const { calls, metadata } = this.#parts
    const partition = metadata.image.topics.byId(target.topicId)?.partitions[target.index]
    if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const response = await calls.toBroker(partition.leader, AppendUnique, { ...target, messages }, CALL_TIMEOUT_MS)
    return response?.outcomes ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  #onBug(error: unknown): number {
    const stack = error instanceof Error ? error.stack : String(error)
    this.#parts.host.logger.error('a send with de-duplication ids failed', { error: stack })
    return ErrorCode.UNKNOWN_SERVER_ERROR
  }
}

const sizeOf = ({ key, value, encodedHeaders }: UniqueMessage): number =>
  (key?.length ?? 0) + (value?.length ?? 0) + encodedHeaders.length + RECORD_OVERHEAD

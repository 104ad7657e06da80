// Stores the message of each due time once, with the idempotency tokens of broker/delivery/copy.
//
//   get a token ──▶ commit it in the schedules' progress ──▶ append with it ──▶ commit that the time is done
//
// Whoever finds a token in the progress closes it first, which makes it unusable and tells whether its batch is
// stored. All writes are conditional, so of two leaders only one gets to append. De-duplication ids would not do,
// because an outage can outlast their window.

import { ABSENT, check, type Entry, put } from '../../../broker/coordinator/catalog/entries.ts'
import { inletName } from '../../../broker/metadata/derived-topics.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { KeyUnavailable } from '../../../storage/log-cipher.ts'
import { ServiceError, unavailable } from '../../errors.ts'
import { newMessageId } from '../../uuid.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { kafkaFailure } from '../errors.ts'
import type { Prepared } from '../outgoing.ts'
import { Placement } from '../priorities.ts'
import { prepare } from '../send.ts'
import { sendInOrder } from '../send-in-order.ts'
import { settingsOf } from '../settings.ts'
import { BatchedWrites } from './batched-writes.ts'
import { NO_PROGRESS, PROGRESS, type Progress, SCHEDULES, type Schedule } from './entries.ts'
import { readMessage, recordOf, sizeRefusal } from './message.ts'
import { auditRefusal, ownerRefusal } from './owner.ts'

/** So many messages of the largest size fit into a batch of any queue. */
export const MAX_SENT_TOGETHER = 100
const MAX_FAILURE_LENGTH = 300
const NOT_STORED = 'The message cannot be stored'

/** A due time, with the entries from which it was derived. Nothing is sent if one of them has changed since. */
export interface Due {
  readonly schedule: Entry<Schedule>
  readonly progress: Entry<Progress> | undefined
  readonly dueMs: number
}

type Ready = Due & { readonly message: Prepared }

export class Sender {
  readonly #node: QueueNode
  readonly #writes: BatchedWrites

  constructor(node: QueueNode) {
    this.#node = node
    this.#writes = new BatchedWrites(node.services.catalog)
  }

  /** Sends or skips up to MAX_SENT_TOGETHER times. Their progress shows what is left to do, also after a rejection. */
  async send(queue: Queue, dues: readonly Due[]): Promise<void> {
    try {
      await this.#node.access.whenReady(queue)
      const ready = await this.#compose(queue, dues)
      if (ready.length === 0) return
      const messages = ready.map(({ message }) => message)
      const store = (placed: readonly Prepared[]) =>
        this.#appendAll(
          queue,
          ready.map((due, at) => ({ ...due, message: placed[at]! })),
        )
      if (queue.mode !== 'FIFO') await store(messages)
      else await sendInOrder(this.#node, topicOf(queue), settingsOf(queue).delayMs, messages, store)
    } catch (error) {
      if (error instanceof ServiceError || error instanceof KeyUnavailable) await this.#noteFailure(dues, error)
      throw error
    }
  }

  /** Finds out what has become of the attempt that the schedules with these keys share. */
  async recover(token: string, keys: readonly string[]): Promise<void> {
    const isStored = await this.#node.services.shares.copySender.close(token)
    if (isStored === null) throw unavailable('The queue cannot tell at present whether it has a scheduled message.')
    await this.#endAttempt(token, keys, isStored)
  }

  /** Skips the times whose messages may not be sent. */
  async #compose(queue: Queue, dues: readonly Due[]): Promise<Ready[]> {
    const { services } = this.#node
    const budget = new TimeBudget(services.host, 'bulk', 'composing scheduled messages')
    const settings = settingsOf(queue)
    const ready: Ready[] = []
    const skips = []
    for (const due of dues) {
      const { key, value: schedule } = due.schedule
      const message = await readMessage(services, key, schedule.message)
      const record = recordOf(message, schedule.name, due.dueMs, newMessageId(services.host))
      const refusal = ownerRefusal(this.#node, queue, schedule)
      if (refusal !== null) auditRefusal(this.#node, queue, schedule)
      const failure = refusal ?? sizeRefusal(queue, record)?.message
      if (failure === undefined) ready.push({ ...due, message: prepare({ record }, settings) })
      else skips.push(...changesOf(due, { doneMs: due.dueMs, failure }))
      if (failure !== undefined && failure !== due.progress?.value.failure) {
        services.host.logger.warn('queues: a schedule skips its due times', { schedule: key, reason: failure })
      }
      if (budget.isOver) await budget.next()
    }
    if (skips.length > 0) await this.#writes.write(skips)
    return ready
  }

  #appendAll(queue: Queue, all: readonly Ready[]): Promise<void> {
    const placement = new Placement(this.#node, queue)
    const { topic } = placement
    const placeOf = ({ message: { record, delayMs, priority } }: Ready) => ({
      topic: delayMs > 0 ? inletName(topic.name) : topic.name,
      index: placement.partitionOf(priority, record.key),
    })
    const batches = Map.groupBy(all, (ready) => Object.values(placeOf(ready)).join())
    return allEnded(Array.from(batches.values(), (batch) => this.#append(queue, placeOf(batch[0]!), batch)))
  }

  async #append({ id }: Queue, place: { topic: string; index: number }, all: readonly Ready[]): Promise<void> {
    const { services, store } = this.#node
    const { copySender } = services.shares
    const records = all.map(({ message }) => message.record)
    const copy = { ...place, batch: buildBatch({ records, timestamp: services.host.clock.now() }), isOversized: false }
    const token = await copySender.issue(copy)
    if (typeof token === 'number') throw kafkaFailure(NOT_STORED, token)
    const attempts = all.flatMap((due) => changesOf(due, { attempt: { dueMs: due.dueMs, ticket: token } }))
    if (!(await this.#writes.write(attempts))) return
    // The write has brought this node's view up to date, and a right may have ended meanwhile.
    const queue = store.get(id)
    if (queue === undefined || all.some(({ schedule }) => ownerRefusal(this.#node, queue, schedule.value))) return
    const { errorCode, errorMessage } = await copySender.append(token, copy)
    if (errorCode !== ErrorCode.NONE) throw kafkaFailure(NOT_STORED, errorCode, errorMessage)
    const keys = all.map(({ schedule }) => schedule.key)
    await this.#endAttempt(token, keys, true)
  }

  async #endAttempt(token: string, keys: readonly string[], isStored: boolean): Promise<void> {
    const changes = keys.flatMap((key) => {
      const entry = this.#node.services.catalog.get(PROGRESS, key)
      if (entry?.value.attempt?.ticket !== token) return []
      const { dueMs } = entry.value.attempt
      const sent = { ...NO_PROGRESS, doneMs: dueMs, sentMs: dueMs }
      return put(PROGRESS, key, isStored ? sent : { ...entry.value, attempt: undefined }, entry.revision)
    })
    if (changes.length > 0) await this.#writes.write(changes)
  }

  async #noteFailure(dues: readonly Due[], error: Error): Promise<void> {
    const failure = error.message.slice(0, MAX_FAILURE_LENGTH)
    const changes = dues.flatMap((due) => {
      const progress = this.#node.services.catalog.get(PROGRESS, due.schedule.key)
      const { doneMs, failure: known } = progress?.value ?? NO_PROGRESS
      const isNoted = known === failure && (progress?.revision ?? ABSENT) > due.schedule.revision
      return doneMs >= due.dueMs || isNoted ? [] : changesOf({ ...due, progress }, { failure })
    })
    if (changes.length > 0) await this.#writes.write(changes)
  }
}

const changesOf = ({ schedule: { key, revision }, progress }: Due, change: Partial<Progress>) => [
  check(SCHEDULES, key, revision),
  put(PROGRESS, key, { ...(progress?.value ?? NO_PROGRESS), ...change }, progress?.revision ?? ABSENT),
]

/** Rejects only once all have ended, so that a retry does not close the token of an append that is in flight. */
export async function allEnded(work: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(work)
  await Promise.all(work)
}

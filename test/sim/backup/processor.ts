// An application that reads numbers from one topic and writes to others, exactly once or at least once. After any
// error it begins anew from its committed position.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { type ClientSetting, LastingClient, Setback } from '../lasting-client.ts'
import type { Requester } from '../routing-client.ts'
import { call, fetchFrom, offsetOf, type ReadRecord, TIMESTAMP } from './workload.ts'

const TRANSACTION_TIMEOUT_MS = 5000
const MAX_RECORDS = 6

export type Written = Omit<ReadRecord, 'offset'>

export interface Task {
  /** The id of the group, and the transactional id. */
  readonly name: string
  readonly input: string
  readonly outputs: Readonly<Record<string, (record: ReadRecord) => Written>>
  readonly isTransactional: boolean
  /** It deletes the input that it has committed, as Kafka Streams does in a repartition topic. */
  readonly isTrimming: boolean
}

/** `count` is the number of processed records. It is committed as the offset's text, which no restore lowers. */
export async function positionOf(client: Requester, { name: groupId, input }: Task) {
  const topics = [{ name: input, partitionIndexes: [0] }]
  const response = await call(client, 'OffsetFetch', 7, { groupId, topics, requireStable: true })
  const { committedOffset, metadata } = response.topics[0]!.partitions[0]!
  return { offset: Math.max(0, Number(committedOffset)), count: Number(metadata) }
}

export class Processor extends LastingClient {
  /** As of the last commit that it knows. */
  count = 0
  offset = 0
  readonly #task: Task
  readonly #random: SeededRandom
  #producer = { producerId: -1n, producerEpoch: -1 }

  constructor(setting: ClientSetting, task: Task, random: SeededRandom) {
    super(setting)
    this.#task = task
    this.#random = random
  }

  protected onConnected(client: Requester): void {
    this.#work(client).catch((error: unknown) => {
      if (!(error instanceof Setback)) this.fault ??= error
      this.reconnect(client)
    })
  }

  async #work(client: Requester): Promise<void> {
    const { name: transactionalId, input, isTransactional, isTrimming } = this.#task
    if (isTransactional) {
      this.#producer = await call(client, 'InitProducerId', 4, {
        transactionalId,
        transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
      })
    }
    const position = await positionOf(client, this.#task)
    this.count = position.count
    // As with auto.offset.reset=earliest.
    this.offset = Math.max(position.offset, await offsetOf(client, input, TIMESTAMP.earliest))
    for (; !this.isStopped; await this.#maybePause(0.3)) {
      const fetched = await fetchFrom(client, input, this.offset)
      const records = fetched.records.slice(0, this.pace && this.#random.between(1, MAX_RECORDS))
      const nextOffset = fetched.records[records.length]?.offset ?? fetched.nextOffset
      if (records.length > 0 && !(await this.#process(client, records, nextOffset))) continue
      this.offset = nextOffset
      this.count += records.length
      if (!isTrimming || records.length === 0) continue
      const topics = [{ name: input, partitions: [{ partitionIndex: 0, offset: BigInt(nextOffset) }] }]
      await client.send('DeleteRecords', 2, { topics, timeoutMs: 10 })
    }
  }

  /** Resolves to false if it has aborted. Transactions are of version 2, so each has an epoch of its own. */
  async #process(client: Requester, records: readonly ReadRecord[], nextOffset: number): Promise<boolean> {
    const { name, input, outputs, isTransactional } = this.#task
    for (const [topic, transform] of Object.entries(outputs)) await this.#write(client, topic, records.map(transform))
    const position = { committedOffset: BigInt(nextOffset), committedMetadata: String(this.count + records.length) }
    const commit = { groupId: name, topics: [{ name: input, partitions: [{ partitionIndex: 0, ...position }] }] }
    if (!isTransactional) {
      await call(client, 'OffsetCommit', 8, { ...commit, generationIdOrMemberEpoch: -1, memberId: '' })
      return true
    }
    const identity = { ...this.#producer, transactionalId: name }
    await call(client, 'TxnOffsetCommit', 5, { ...identity, ...commit })
    await this.#maybePause(0.5)
    const committed = this.#random.chance(0.9)
    this.#producer = await call(client, 'EndTxn', 5, { ...identity, committed })
    return committed
  }

  async #write(client: Requester, topic: string, written: readonly Written[]): Promise<void> {
    const { name, isTransactional } = this.#task
    const bytesOf = (text: string | null) => (text === null ? null : Buffer.from(text))
    const records = buildBatch({
      timestamp: this.host.clock.now(),
      records: written.map(({ key, value }) => ({ key: bytesOf(key), value: bytesOf(value) })),
      ...(isTransactional && { ...this.#producer, transactional: true, baseSequence: 0 }),
    })
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    const transactionalId = isTransactional ? name : null
    await call(client, 'Produce', 12, { acks: -1, timeoutMs: 30_000, transactionalId, topicData })
  }

  async #maybePause(chance: number): Promise<void> {
    if (this.#random.chance(chance)) await new Promise<void>((resolve) => this.later(resolve))
  }
}

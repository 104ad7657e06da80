// An idempotent producer that loses the responses to its writes. It learns what is stored only by retries on a second
// connection, with more later batches in the log than a partition retains. Its sequences begin above 0, and wrap.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { fetchedRecords } from '../fetched.ts'
import { type ClientSetting, LastingClient } from '../lasting-client.ts'
import { connectTo, type Requester } from '../routing-client.ts'
import { clientSetting, createTopics, type Stage, type Workload } from './workload.ts'

const TOPIC = 'retried'
const SEQUENCE_COUNT = 2 ** 31
const FIRST_SEQUENCE = SEQUENCE_COUNT - 50
/** Three more than a partition retains. */
const BURST_COUNT = 8
const NEVER_WRITTEN = -1

/** Batch number N has one record, with the value N. */
class RetryingProducer extends LastingClient {
  /** The batches below this number were reported as stored. */
  confirmedCount = 0
  sentCount = 0
  oldDuplicateCount = 0
  /** By the number of the batch: a retry has the same bytes as the original. */
  readonly #timestamps = new Map<number, number>()
  wantsMore = true
  readonly #setting: ClientSetting

  constructor(setting: ClientSetting) {
    super(setting)
    this.#setting = setting
  }

  protected onConnected(client: Requester): void {
    if (this.isStopped) return
    this.#round(client).then(
      () => this.reconnect(client),
      (error: unknown) => {
        this.fault ??= error
      },
    )
  }

  async #round(client: Requester): Promise<void> {
    // A partition accepts any sequence from an unknown producer, so the first batch goes alone.
    if (this.wantsMore && this.confirmedCount === this.sentCount) this.sentCount += this.sentCount ? BURST_COUNT : 1
    const { confirmedCount: first, sentCount: end } = this
    if (first === end) return
    const writer = await connectTo(this.host, this.#setting.broker, this.name)
    for (let number = first; number < end; number++) void this.#send(writer, number)
    const errorCode = await this.#confirm(client, first)
    assert.notEqual(errorCode, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, `batch ${first} is either stored or the next`)
    if (isSuccess(errorCode)) await this.#confirm(client, end - 1)
    writer.close()
    if (this.confirmedCount < end || first <= BURST_COUNT) return
    await this.#send(client, this.host.random.below(first))
    assert.ok(!isSuccess(await this.#send(client, NEVER_WRITTEN)), 'a batch before the first is not reported as stored')
  }

  async #confirm(client: Requester, number: number): Promise<number | undefined> {
    const errorCode = await this.#send(client, number)
    if (isSuccess(errorCode)) this.confirmedCount = number + 1
    if (errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) this.oldDuplicateCount++
    return errorCode
  }

  /** Resolves to undefined if the connection is lost. */
  async #send(client: Requester, number: number): Promise<number | undefined> {
    const timestamp = this.#timestamps.get(number) ?? this.host.clock.now()
    this.#timestamps.set(number, timestamp)
    const records = buildBatch({
      timestamp,
      records: [{ key: null, value: Buffer.from(String(number)) }],
      producerId: 1_000_000n,
      producerEpoch: 0,
      baseSequence: (FIRST_SEQUENCE + number) % SEQUENCE_COUNT,
    })
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    const response = await client.send('Produce', 9, { acks: -1, timeoutMs: 120_000, topicData })
    return response?.responses[0]?.partitionResponses[0]?.errorCode
  }
}

function isSuccess(errorCode: number | undefined): boolean {
  return errorCode === ErrorCode.NONE || errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER
}

export async function startRetries(stage: Stage): Promise<Workload> {
  await createTopics(stage, { [TOPIC]: 1 })
  const producer = new RetryingProducer(clientSetting(stage, 'retrier'))
  producer.start()
  const check = () => {
    if (producer.fault !== null) throw producer.fault
  }
  return {
    eventsPerOperation: 100,
    check,
    async drain() {
      const { confirmedCount } = producer
      await stage.cluster.runUntil(() => producer.fault !== null || producer.confirmedCount > confirmedCount)
      producer.wantsMore = false
      await stage.cluster.runUntil(() => producer.fault !== null || producer.confirmedCount === producer.sentCount)
      producer.stop()
      check()
    },
    verify(logs) {
      const stored = fetchedRecords(logs.get(`${TOPIC}-0`)!).map(({ value }) => Buffer.from(value ?? []).toString())
      const confirmed = Array.from({ length: producer.confirmedCount }, (_, number) => String(number))
      assert.deepEqual(stored, confirmed, 'the log holds each batch that was reported as stored, once')
      return { records: stored.length, oldDuplicates: producer.oldDuplicateCount }
    },
  }
}

// A compacted topic whose tombstones expire at once. One client puts and deletes keys, and another does so in
// transactions that commit or abort. Keys go out of use, so that a later write cannot hide a deletion that was undone.
// In the end each key holds its last acknowledged write, or a write whose outcome its client never learned.

import { strict as assert } from 'node:assert'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { LastingClient, Setback } from '../lasting-client.ts'
import { creatableTopic } from '../placement.ts'
import type { Requester } from '../routing-client.ts'
import { type Contents, contentsOf } from './compacted-log.ts'
import { clientSetting, createTopics, type Stage, type StartWorkload, type Workload } from './workload.ts'

const TOPIC = 'table'
/** How many keys are in use at a time, and after how many writes the oldest is replaced. */
const KEYS_IN_USE = 6
const WRITES_PER_KEY = 4

const EXPECTED: ReadonlySet<number | undefined> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  // The transaction has timed out, or a delayed InitProducerId of the same client has ended it.
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
])

interface Write {
  readonly key: string
  readonly value: string | null
  /** null until the write is acknowledged. */
  offset: number | null
  outcome: 'unknown' | 'applied' | 'aborted'
}

class History {
  readonly writes: Write[] = []
  readonly #random: SeededRandom

  constructor(random: SeededRandom) {
    this.#random = random
  }

  next(outcome: Write['outcome']): Write[] {
    return Array.from({ length: this.#random.between(1, 3) }, () => {
      const { length } = this.writes
      const age = this.#random.below(KEYS_IN_USE)
      const key = `key${Math.floor(length / WRITES_PER_KEY) + KEYS_IN_USE - age}`
      const value = this.#random.chance(age / KEYS_IN_USE) ? null : `value${length}`
      const write = { key, value, offset: null, outcome }
      this.writes.push(write)
      return write
    })
  }

  verify(contents: Contents): void {
    const byKey = Map.groupBy(this.writes, ({ key }) => key)
    for (const key of contents.keys()) assert.ok(byKey.has(key), `${key} was written`)
    for (const [key, writes] of byKey) {
      const applied = writes.filter(({ outcome }) => outcome === 'applied')
      const last = applied.sort((a, b) => a.offset! - b.offset!).at(-1)
      const stored = contents.get(key)
      const isLater = (offset: number | null) => offset === null || offset > (last?.offset ?? -1)
      const isPossible = ({ outcome, value, offset }: Write) =>
        outcome === 'unknown' && value === (stored?.value ?? null) && isLater(stored?.offset ?? offset)
      const isLast = stored === undefined ? (last?.value ?? null) === null : stored.offset === last?.offset
      const what = `${key} holds ${JSON.stringify(stored)}, and its last acknowledged write is ${JSON.stringify(last)}`
      assert.ok(isLast || writes.some(isPossible), what)
      if (isLast) assert.equal(stored?.value ?? null, last?.value ?? null, what)
    }
  }
}

interface Identity {
  readonly transactionalId: string
  readonly producerId: bigint
  readonly producerEpoch: number
}

class Writer extends LastingClient {
  /** Acknowledged batches, or transactions that have ended. */
  count = 0
  isDone = false
  readonly #history: History
  readonly #random: SeededRandom
  readonly #isTransactional: boolean
  #lastCount = Number.POSITIVE_INFINITY

  constructor(stage: Stage, history: History, isTransactional: boolean) {
    super(clientSetting(stage, isTransactional ? 'transactor' : 'writer'))
    this.#history = history
    this.#random = stage.cluster.simulation.random.fork()
    this.#isTransactional = isTransactional
  }

  /** The writer ends after one more success. */
  finish(): void {
    this.#lastCount = this.count + 1
  }

  protected onConnected(client: Requester): void {
    this.#work(client).catch((error: unknown) => {
      if (!(error instanceof Setback)) this.fault ??= error
      this.reconnect(client)
    })
  }

  async #work(client: Requester): Promise<void> {
    let identity = this.#isTransactional ? await this.#begin(client) : null
    for (; this.count < this.#lastCount; this.count++) {
      await this.#pause()
      if (identity !== null) identity = await this.#transact(client, identity)
      else for (const write of await this.#produce(client, null)) write.outcome = 'applied'
    }
    this.isDone = true
    this.stop()
  }

  async #begin(client: Requester): Promise<Identity> {
    const request = { transactionalId: this.name, transactionTimeoutMs: 3000 }
    const { errorCode, producerId, producerEpoch } = await this.responseOf(client, 'InitProducerId', 4, request)
    this.#check('InitProducerId', errorCode)
    return { transactionalId: this.name, producerId, producerEpoch }
  }

  async #transact(client: Requester, identity: Identity): Promise<Identity> {
    const writes = await this.#produce(client, identity)
    // A fault is likely to find the transaction open.
    await this.#pause()
    const committed = this.#random.chance(0.6)
    if (committed) for (const write of writes) write.outcome = 'unknown'
    const response = await this.responseOf(client, 'EndTxn', 5, { ...identity, committed })
    this.#check('EndTxn', response.errorCode)
    if (committed) for (const write of writes) write.outcome = 'applied'
    return { ...identity, producerId: response.producerId, producerEpoch: response.producerEpoch }
  }

  async #produce(client: Requester, identity: Identity | null): Promise<Write[]> {
    const writes = this.#history.next(identity === null ? 'unknown' : 'aborted')
    const records = buildBatch({
      timestamp: this.host.clock.now(),
      ...(identity && { ...identity, transactional: true, baseSequence: 0 }),
      records: writes.map(({ key, value }) => ({
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
      })),
    })
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
    const request = { acks: -1, timeoutMs: 30_000, transactionalId: identity?.transactionalId ?? null, topicData }
    const result = (await this.responseOf(client, 'Produce', 12, request)).responses[0]?.partitionResponses[0]
    this.#check('Produce', result?.errorCode)
    for (const [index, write] of writes.entries()) write.offset = Number(result!.baseOffset) + index
    return writes
  }

  #check(api: string, errorCode: number | undefined): void {
    if (errorCode === ErrorCode.NONE) return
    assert.ok(EXPECTED.has(errorCode), `${this.name}: ${api} fails with ${errorName(errorCode ?? -1)}`)
    throw new Setback(api)
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => this.later(resolve))
  }
}

export const startCompacted: StartWorkload = Object.assign(start, { properties: { 'log.cleaner.backoff.ms': '200' } })

async function start(stage: Stage): Promise<Workload> {
  const { cluster } = stage
  const random = cluster.simulation.random.fork()
  await createTopics(stage, { __transaction_state: 1 })
  await createTable(stage, {
    'cleanup.policy': random.pick(['compact', 'compact', 'compact,delete']),
    'delete.retention.ms': random.pick(['0', '300']),
    'min.cleanable.dirty.ratio': random.pick(['0', '0', '0.3']),
    'retention.ms': '-1',
    'segment.ms': random.pick(['1', '300']),
  })
  const history = new History(random)
  const writers = [false, true].map((isTransactional) => new Writer(stage, history, isTransactional))
  for (const writer of writers) writer.start()
  const check = () => {
    for (const { fault } of writers) if (fault !== null) throw fault
  }
  const hasFailed = () => writers.some(({ fault }) => fault !== null)
  await cluster.runUntil(() => hasFailed() || writers.every(({ count }) => count > 0))
  return {
    eventsPerOperation: 400,
    check,
    async drain() {
      for (const writer of writers) writer.finish()
      await cluster.runUntil(() => hasFailed() || writers.every(({ isDone }) => isDone))
    },
    verify(logs) {
      history.verify(contentsOf([logs.get(`${TOPIC}-0`)!]))
      return { keyWrites: history.writes.length }
    },
  }
}

async function createTable({ cluster, placement }: Stage, values: Record<string, string>): Promise<void> {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value }))
  const topics = [{ ...creatableTopic(TOPIC, 1, placement), configs }]
  const client = await cluster.connect(1)
  const response = await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  client.close()
  assert.equal(response.topics[0]?.errorCode, ErrorCode.NONE, `${TOPIC} is created`)
}

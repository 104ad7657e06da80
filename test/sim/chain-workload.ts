// Chains that consume, transform and produce while their broker crashes, and what must hold in the end: each input has
// become one output, in order, and nobody who reads committed records has ever seen anything else.

import { strict as assert } from 'node:assert'
import type { Host } from '../../host/host.ts'
import type { SeededRandom } from '../../host/simulated/random.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { INPUT, LastingChain, OUTPUT, OUTPUT_PARTITIONS, transformed } from './chain.ts'
import { CommittedConsumer } from './committed-consumer.ts'
import type { ClientSetting, LastingClient, Pace } from './lasting-client.ts'
import { creatableTopic, type Placement } from './placement.ts'
import { LastingProducer } from './producer.ts'
import { type Bootstrap, connectTo } from './routing-client.ts'

export interface ChainReport {
  readonly inputs: number
  readonly transactions: number
  readonly setbacks: number
  readonly aborted: number
}

export class ChainWorkload {
  readonly #hostOf: (name: string) => Host
  readonly #broker: Bootstrap
  readonly #setting: (name: string) => ClientSetting
  readonly #source: LastingProducer
  readonly #chains: readonly LastingChain[]
  readonly #consumers: CommittedConsumer[] = []
  readonly #clients: LastingClient[]

  /** `hasChains` false: they run elsewhere. `mayBeKafka`: see ClientSetting. */
  constructor(
    hostOf: (name: string) => Host,
    broker: Bootstrap,
    random: SeededRandom,
    hasChains = true,
    mayBeKafka = false,
    pace?: Pace,
  ) {
    this.#hostOf = hostOf
    this.#broker = broker
    const setting = (name: string) => ({ name, host: hostOf(name), broker, mayBeKafka, pace })
    this.#setting = setting
    const source = { topic: INPUT, partition: 0, isIdempotent: true, sizes: [1, 50] }
    this.#source = new LastingProducer({ ...setting('source'), ...source, random: random.fork() })
    const isClassic = random.chance(0.4)
    // Now and then two, which shut out each other; by the same rules, as two of one application are.
    const count = hasChains ? (random.chance(0.3) ? 2 : 1) : 0
    this.#chains = Array.from({ length: count }, (_, index) => {
      return new LastingChain({
        ...setting(`chain${index}`),
        transactionalId: 'chain',
        isClassic,
        isContended: count > 1,
        random: random.fork(),
      })
    })
    this.#clients = [this.#source, ...this.#chains]
    this.#addConsumers('reader')
  }

  #addConsumers(name: string): CommittedConsumer[] {
    const added = Array.from({ length: OUTPUT_PARTITIONS }, (_, partition) => {
      return new CommittedConsumer({ ...this.#setting(`${name}${partition}`), topic: OUTPUT, partition })
    })
    this.#consumers.push(...added)
    this.#clients.push(...added)
    return added
  }

  /** Starts further consumers from the first offset, which notice a loss of what the others have already seen. */
  readAgain(): void {
    for (const consumer of this.#addConsumers('rereader')) consumer.start()
  }

  async start(placement?: Placement): Promise<void> {
    const client = await connectTo(this.#hostOf('creator'), this.#broker, 'creator')
    const topics = [creatableTopic(INPUT, 1, placement), creatableTopic(OUTPUT, OUTPUT_PARTITIONS, placement)]
    const response = await client.send('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
    for (const { errorCode } of response?.topics ?? []) assert.equal(errorCode, ErrorCode.NONE, 'topics are created')
    client.close()
    for (const one of this.#clients) one.start()
  }

  check(): void {
    for (const { name, fault } of this.#clients) {
      if (fault !== null) throw fault instanceof Error ? fault : new Error(`${name}: ${fault}`)
    }
  }

  /** Until `release`, chains work on amid their transactions, but end none. */
  hold(): void {
    for (const chain of this.#chains) chain.isHeld = true
  }

  release(): void {
    for (const chain of this.#chains) chain.isHeld = false
  }

  /** Chains call it, and wait for it, once they have written a whole transaction. */
  set beforeEnd(wait: (() => Promise<void>) | null) {
    for (const chain of this.#chains) chain.beforeEnd = wait
  }

  /** Ends that were asked for are answered: the coordinator knows of them. */
  get isHeld(): boolean {
    return this.#chains.every(({ isHeld, isEnding }) => isHeld && !isEnding)
  }

  finish(): void {
    this.#source.finish()
  }

  /** Everything that was put in has come out. */
  get isDone(): boolean {
    if (this.#clients.some(({ fault }) => fault !== null)) return true
    if (!this.#source.isDone) return false
    const inputCount = this.#source.acknowledged.reduce((sum, { values }) => sum + values.length, 0)
    return this.#consumers.every(({ seen, partition }) => seen.length >= (inputCount - partition) / OUTPUT_PARTITIONS)
  }

  /** The number of outputs that the consumers have seen, counted once for each consumer. */
  get seenCount(): number {
    return this.#consumers.reduce((sum, { seen }) => sum + seen.length, 0)
  }

  /** Committed by the chains, so far. */
  get transactions(): number {
    return this.#chains.reduce((sum, { transactions }) => sum + transactions, 0)
  }

  get #inputs(): string[] {
    return this.#source.acknowledged.flatMap(({ values }) => values)
  }

  /** After `isDone`, and a while in which more could have come. */
  verify(): ChainReport {
    this.check()
    const inputs = this.#inputs
    for (const { partition, seen, name } of this.#consumers) {
      const expected = inputs.map((value, offset) => transformed(offset, value))
      const own = expected.filter((_, offset) => offset % OUTPUT_PARTITIONS === partition)
      assert.deepEqual(seen, own, `what ${name} has seen`)
    }
    for (const one of this.#clients) one.stop()
    return {
      inputs: inputs.length,
      transactions: this.transactions,
      setbacks: this.#chains.reduce((sum, { setbacks }) => sum + setbacks, 0),
      aborted: this.#consumers.reduce((sum, { skipped }) => sum + skipped, 0),
    }
  }
}

// The applications of a simulated move. They note what they were told, and checks.ts judges it.

import { strict as assert } from 'node:assert'
import { checked } from '../../../client/errors.ts'
import type { TopicPartition } from '../../../client/partitions.ts'
import type { ApiName, RequestInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { connectTo, type Requester } from '../routing-client.ts'
import { EVENTS, GROUP, nameOf, pause, persist, retryUnless, TABLE, TRIMMED, type World } from './world.ts'

const KEY_COUNT = 6

export interface Write {
  readonly place: TopicPartition
  readonly key: string
  readonly value: string | null
  /** It is in a header, which a tombstone has too. */
  readonly id: string
  readonly isAborted: boolean
  /** Both are set by the acknowledgement. */
  offset?: number
  acknowledgedAtMs?: number
}

/** A connection to one cluster, which is replaced after every error. */
export class Session {
  readonly #world: World
  readonly #cluster: FaultyCluster
  #client: Requester | null = null

  constructor(world: World, cluster: FaultyCluster) {
    this.#world = world
    this.#cluster = cluster
  }

  /** Repeats the step until it succeeds. */
  run<Result>(step: () => Promise<Result>): Promise<Result> {
    return persist(this.#world, this.#cluster, async () => {
      this.#client ??= await connectTo(this.#cluster.clientHost, this.#cluster.bootstrap, 'application')
      return await step().catch((error) => {
        this.#client?.close()
        this.#client = null
        throw error
      })
    })
  }

  async send<Name extends ApiName>(name: Name, version: number, request: RequestInputOf<Name>) {
    const response = await this.#client!.send(name, version, request)
    retryUnless(response !== null, `no response to ${name}`)
    return response
  }
}

/** The producers of one cluster, and at the source also a group and the deletion of records. */
export class Applications {
  readonly writes: Write[] = []
  readonly commits: { readonly offset: number; acknowledgedAtMs?: number }[] = []
  /** No request has asked to delete this offset of TRIMMED, or a later one. */
  keptOffset = 0
  readonly #world: World
  readonly #cluster: FaultyCluster
  readonly #loops: Promise<void>[] = []
  #isStopping = false
  #held: Promise<void> | null = null

  constructor(world: World, cluster: FaultyCluster) {
    this.#world = world
    this.#cluster = cluster
  }

  /** Resolves once each client has completed its current step. */
  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#loops)
  }

  /** The producers of `producer` send nothing, not even retries, until the returned function is called. */
  holdProducers(): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#held = promise
    return () => {
      this.#held = null
      resolve()
    }
  }

  /** Resolves to a function that sends one batch of an idempotent producer until it is acknowledged. */
  async producer(): Promise<(place: TopicPartition) => Promise<void>> {
    const session = new Session(this.#world, this.#cluster)
    let identity = await session.run(() => initProducer(session, null))
    const sequences = new Map<TopicPartition, number>()
    return async (place) => {
      const writes = this.#next(place, false)
      await session.run(async () => {
        if (this.#held !== null) await this.#held
        const baseSequence = sequences.get(place) ?? 0
        const result = await this.#produce(session, writes, { ...identity, baseSequence })
        if (result.errorCode === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) {
          // Only the deletion of a producer's batches lets a partition forget them.
          assert.ok(place === TRIMMED && this.keptOffset > 0, `${nameOf(place)} refuses sequence ${baseSequence}`)
          identity = await initProducer(session, null)
          sequences.clear()
        }
        checked(result, nameOf(place))
        sequences.set(place, baseSequence + writes.length)
      })
    }
  }

  repeat(step: () => Promise<void>): void {
    const run = async () => {
      for (; !this.#isStopping; await pause(this.#world)) await step()
    }
    this.#loops.push(run())
    this.#cluster.watch(this.#loops.at(-1)!)
  }

  /** `places` may grow. */
  startTransactions(transactionalId: string, places: readonly TopicPartition[]): void {
    const { random } = this.#world
    const session = new Session(this.#world, this.#cluster)
    let next: Identity | null = null
    const transact = async () => {
      const identity = next ?? (await initProducer(session, transactionalId))
      next = null
      const committed = random.chance(0.6)
      for (const place of new Set([random.pick(places), random.pick(places)])) {
        const options = { ...identity, transactional: true, baseSequence: 0 }
        checked(await this.#produce(session, this.#next(place, !committed), options), nameOf(place))
      }
      await pause(this.#world)
      const ended = checked(await session.send('EndTxn', 5, { ...identity, transactionalId, committed }), 'EndTxn')
      next = { transactionalId, producerId: ended.producerId, producerEpoch: ended.producerEpoch }
    }
    this.repeat(() => session.run(transact))
  }

  startGroup(): void {
    const session = new Session(this.#world, this.#cluster)
    const commit = async () => {
      const sent: (typeof this.commits)[number] = { offset: this.#lastOffset(EVENTS) + 1 }
      this.commits.push(sent)
      const topics = [
        {
          name: EVENTS.topic,
          partitions: [{ partitionIndex: 0, committedOffset: BigInt(sent.offset), committedMetadata: '' }],
        },
      ]
      const request = { groupId: GROUP.id, generationIdOrMemberEpoch: -1, memberId: '', topics }
      checked((await session.send('OffsetCommit', 8, request)).topics[0]!.partitions[0]!, 'OffsetCommit')
      sent.acknowledgedAtMs = this.#cluster.simulation.nowMs
    }
    this.repeat(async () => {
      if (this.#lastOffset(EVENTS) + 1 !== this.commits.at(-1)?.offset) await session.run(commit)
    })
  }

  startDeletions(): void {
    const session = new Session(this.#world, this.#cluster)
    this.repeat(async () => {
      const offset = this.#lastOffset(TRIMMED) + 1 - this.#world.random.below(12)
      if (offset <= this.keptOffset) return
      this.keptOffset = offset
      const topics = [{ name: TRIMMED.topic, partitions: [{ partitionIndex: 0, offset: BigInt(offset) }] }]
      await session.run(() => session.send('DeleteRecords', 2, { topics, timeoutMs: 100 }))
    })
  }

  #lastOffset(place: TopicPartition): number {
    return Math.max(-1, ...this.writes.flatMap((write) => (write.place === place ? (write.offset ?? []) : [])))
  }

  #next(place: TopicPartition, isAborted: boolean): Write[] {
    const { random, source } = this.#world
    const sharesKeys = place === TABLE && this.#cluster === source
    return Array.from({ length: random.between(1, 4) }, () => {
      const id = `${this.#cluster === source ? 'source' : 'target'}:${this.writes.length}`
      const key = sharesKeys ? `key${(this.writes.length >> 5) + random.below(KEY_COUNT)}` : id
      const value = sharesKeys && random.chance(0.2) ? null : id.padEnd(random.below(60), '.')
      this.writes.push({ place, id, key, value, isAborted })
      return this.writes.at(-1)!
    })
  }

  async #produce(session: Session, writes: readonly Write[], options: Identity & { baseSequence: number }) {
    const { clientHost, simulation } = this.#cluster
    const records = writes.map(({ id, key, value }) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      headers: [{ key: 'id', value: Buffer.from(id) }],
    }))
    const { topic: name, partition: index } = writes[0]!.place
    const batch = buildBatch({ ...options, timestamp: clientHost.clock.now(), records })
    const topicData = [{ name, partitionData: [{ index, records: batch }] }]
    const request = { transactionalId: options.transactionalId, acks: -1, timeoutMs: 3000, topicData }
    const result = (await session.send('Produce', 12, request)).responses[0]!.partitionResponses[0]!
    for (const [delta, write] of result.errorCode === ErrorCode.NONE ? writes.entries() : []) {
      write.offset = Number(result.baseOffset) + delta
      write.acknowledgedAtMs = simulation.nowMs
    }
    return result
  }
}

type Identity = Awaited<ReturnType<typeof initProducer>>

async function initProducer(session: Session, transactionalId: string | null) {
  const response = await session.send('InitProducerId', 4, { transactionalId, transactionTimeoutMs: 3000 })
  const { producerId, producerEpoch } = checked(response, 'InitProducerId')
  return { transactionalId, producerId, producerEpoch }
}

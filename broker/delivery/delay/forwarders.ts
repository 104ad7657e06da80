// Runs a forwarder for each inlet partition that this node leads, and for each view of each source partition that it
// leads.

import { MemoryPool } from '../../../host/memory/memory-pool.ts'
import { Latencies } from '../../../host/metrics/latencies.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { heapLimit } from '../../config/state-limits.ts'
import { moveKey } from '../../coordinator/moves/progress.ts'
import { DELAY_TARGET_ID, VIEW_SOURCE_ID } from '../../metadata/derived-topics.ts'
import { RESOURCE, type TopicImage } from '../../metadata/image.ts'
import { restoreProgress } from '../../metadata/restore-progress.ts'
import type { Partition } from '../../replication/partition.ts'
import { RecordFilter } from '../share/selection.ts'
import { CountWaiting, DiscardWaiting } from './calls.ts'
import { MINUTE_MS } from './due-index.ts'
import { Forwarder, type Move } from './forwarder.ts'
import { InletSelector } from './inlet-selector.ts'
import type { DelayParts } from './parts.ts'
import { stableEnd } from './source-log.ts'
import { ViewSelector } from './view-selector.ts'

const INDEXING = { firstMs: 2, maxMs: 100, limitMs: 1500 }

/** What /metrics shows of one forwarder. */
export interface ForwarderReport {
  /** The topic that is written to. */
  readonly topic: string
  /** The partition that is read. */
  readonly partition: number
  /** null for a view. */
  readonly waiting: number | null
  readonly unread: number
  readonly isRetrying: boolean
}

export interface DelayReport {
  readonly lateness: Latencies
  reports(): Iterable<ForwarderReport>
}

export class Forwarders implements DelayReport {
  readonly lateness = new Latencies()
  /** For the indexes and the waiting keys of all inlets. */
  readonly memory: MemoryPool
  readonly #parts: DelayParts
  /** By the name of the inlet or the view, and then by `moveKey`. */
  readonly #forwarders = new Map<string, Map<string, Forwarder>>()
  readonly #views = new Set<string>()
  /** Those that were created or deleted, or whose leaders have changed, since the last update. */
  readonly #changedTopics = new Set<string>()
  #isUpdateDue = false
  #isClosed = false

  constructor(parts: DelayParts) {
    const { replicas, metadata, calls } = parts
    this.#parts = parts
    this.memory = new MemoryPool(heapLimit(parts.host, 'delays'))
    calls.serve(CountWaiting, ({ inletId, partitions, bucketMinutes }) =>
      this.#count(inletId, partitions, bucketMinutes),
    )
    calls.serve(DiscardWaiting, ({ inletId, index, endOffset }) => {
      const forwarder = this.inletForwarder(inletId, index)
      if (forwarder === undefined) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }
      return { errorCode: forwarder.discardBefore(Number(endOffset)) ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT }
    })
    for (const [{ type, name }, values] of metadata.image.configs) {
      if (type === RESOURCE.topic && values.has(VIEW_SOURCE_ID)) this.#views.add(name)
    }
    replicas.onLeaderChange((topic) => {
      this.#changedTopics.add(topic)
      this.#updateSoon()
    })
    metadata.subscribe(({ configs }, { createdTopics, deletedTopics }) => {
      for (const { name } of [...deletedTopics, ...createdTopics]) {
        if (configs.of(RESOURCE.topic, name).has(VIEW_SOURCE_ID)) this.#views.add(name)
        else this.#views.delete(name)
        this.#changedTopics.add(name)
      }
      if (this.#changedTopics.size > 0) this.#updateSoon()
    })
  }

  *reports(): Generator<ForwarderReport> {
    for (const { move, selector, isRetrying } of this.#allForwarders()) {
      const { source, target } = move
      const waiting = selector instanceof InletSelector ? selector.index.count : null
      const unread = Math.max(0, source.highWatermark - Math.max(selector.cursor.seen, source.log.earliestOffset))
      yield { topic: target.name, partition: source.index, waiting, unread, isRetrying }
    }
  }

  close(): void {
    this.#isClosed = true
    for (const forwarder of this.#allForwarders()) forwarder.stop()
  }

  #updateSoon(): void {
    if (this.#isUpdateDue) return
    this.#isUpdateDue = true
    this.#parts.host.timers.endOfTurn(() => {
      this.#isUpdateDue = false
      // A restore writes the forwarders' progress in its last step.
      if (!this.#isClosed && restoreProgress(this.#parts.metadata.image) === null) this.#update()
    })
  }

  /** A view's forwarders depend on its source, which does not know its views, so every view is looked at. */
  #update(): void {
    const names = new Set([...this.#changedTopics, ...this.#views])
    this.#changedTopics.clear()
    for (const name of names) this.#updateTopic(name)
  }

  #updateTopic(name: string): void {
    const forwarders = this.#forwarders.get(name) ?? new Map<string, Forwarder>()
    const wanted = new Map<string, Move>()
    for (const move of this.#movesOf(name)) {
      wanted.set(moveKey(move.source.topicId, move.source.index, move.target.id), move)
    }
    for (const [key, forwarder] of forwarders) {
      const source = wanted.get(key)?.source
      if (source === forwarder.move.source && source.leaderEpoch === forwarder.leaderEpoch) continue
      forwarder.stop()
      forwarders.delete(key)
    }
    for (const [key, move] of wanted) {
      if (!forwarders.has(key)) forwarders.set(key, new Forwarder(this.#parts, move, this.memory))
    }
    if (forwarders.size > 0) this.#forwarders.set(name, forwarders)
    else this.#forwarders.delete(name)
  }

  /** None unless the topic is an inlet or a view. */
  *#movesOf(name: string): Generator<Move> {
    const { configs, topics } = this.#parts.metadata.image
    const topic = topics.byName(name)
    if (topic === undefined) return
    const values = configs.of(RESOURCE.topic, name)
    const target = topics.byId(values.get(DELAY_TARGET_ID) ?? '')
    if (target !== undefined) yield* this.#led(topic).map((inlet) => this.#release(inlet, target))
    const source = topics.byId(values.get(VIEW_SOURCE_ID) ?? '')
    if (source !== undefined) yield* this.#led(source).map((partition) => this.#fill(partition, topic))
  }

  *#allForwarders(): Generator<Forwarder> {
    for (const forwarders of this.#forwarders.values()) yield* forwarders.values()
  }

  #led({ id, partitions }: TopicImage): Partition[] {
    return partitions.flatMap((_state, index) => {
      const partition = this.#parts.replicas.partitionById(id, index)
      return partition?.isLeader ? [partition] : []
    })
  }

  #release(source: Partition, { name, id }: TopicImage): Move {
    const { host } = this.#parts
    return {
      source,
      target: { name, id, index: source.index },
      newSelector: (memory) => new InletSelector(host, source, this.#parts.shares.cancelledIn(source), memory),
      onMoved: ({ dueTimes }) => {
        const [now, monotonic] = [host.clock.now(), host.clock.monotonic()]
        for (const due of dueTimes) this.lateness.record(Math.max(0, now - due), monotonic)
      },
    }
  }

  /** A view cannot grow, so the target of a source partition never changes. */
  #fill(source: Partition, { name, id, partitions }: TopicImage): Move {
    const { config } = this.#parts
    const newSelector = () => {
      const values = config.topicValues(config.topicConfigs(name))
      const needsAll = values['milena.view.labels.match'] === 'and'
      return new ViewSelector(source, new RecordFilter('', [...new Set(values['milena.view.labels'])], needsAll))
    }
    return { source, target: { name, id, index: source.index % partitions.length }, newSelector, onMoved: () => {} }
  }

  inletForwarder(inletId: string, index: number): Forwarder | undefined {
    const { configs, topics } = this.#parts.metadata.image
    const name = topics.byId(inletId)?.name ?? ''
    const targetId = configs.of(RESOURCE.topic, name).get(DELAY_TARGET_ID) ?? ''
    return this.#forwarders.get(name)?.get(moveKey(inletId, index, targetId))
  }

  /** Waits for a limited time, so that a count includes the records that were confirmed before it. */
  async #whenIndexed(forwarder: Forwarder): Promise<void> {
    const { clock, timers } = this.#parts.host
    const end = stableEnd(forwarder.move.source)
    const endMs = clock.monotonic() + INDEXING.limitMs
    const isBehind = () => forwarder.selector instanceof InletSelector && !forwarder.selector.hasIndexed(end)
    for (const backoff = new Backoff(INDEXING); isBehind() && clock.monotonic() < endMs;) {
      await sleep(timers, backoff.next())
    }
  }

  async #count(inletId: string, indexes: readonly number[], bucketMinutes: number) {
    const forwarders = indexes.flatMap((index) => this.inletForwarder(inletId, index) ?? [])
    await Promise.all(forwarders.map((forwarder) => this.#whenIndexed(forwarder)))
    const selectors = indexes
      .map((index) => this.inletForwarder(inletId, index)?.selector)
      .filter((selector) => selector instanceof InletSelector)
    const buckets = new Map<number, number>()
    for (const { index } of bucketMinutes > 0 ? selectors : []) {
      for (const [minute, count] of index.countsByMinute) {
        const startMs = (minute - (minute % bucketMinutes)) * MINUTE_MS
        buckets.set(startMs, (buckets.get(startMs) ?? 0) + count)
      }
    }
    return {
      count: BigInt(selectors.reduce((sum, { index }) => sum + index.count, 0)),
      isExact: selectors.length === indexes.length && selectors.every(({ hasIndexedAll }) => hasIndexedAll),
      buckets: [...buckets].map(([startMs, count]) => ({ startMs: BigInt(startMs), count: BigInt(count) })),
    }
  }
}

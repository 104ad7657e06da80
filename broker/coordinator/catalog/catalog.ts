// The catalog: small, durable, cluster-wide state for which Kafka's metadata has no record type. It is the compacted
// topic `__milena_catalog`, which the first write creates and every node then follows into memory. Until then this
// object does no I/O and has no timer.
//
//   write ──▶ leader.ts: compare revisions, append, commit ──▶ follower.ts on every node ──▶ get, list, subscribe
//
//   const USERS = catalogKind<{ role: string }>('user')
//   const isWritten = await catalog.write([put(USERS, 'ada', { role: 'admin' }, ABSENT)])

import type { Host } from '../../../host/host.ts'
import { randomUuid } from '../../../host/random/random-uuid.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { isFurtherCore } from '../../../protocol/broker-ids.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { takesReplicas } from '../../controller/partitions/placement.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { catalogConfigs } from '../../metadata/reserved-topic-configs.ts'
import { stateOnOneNode } from '../../metadata/restore-progress.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import { type CreateTopics, InternalTopic, type InternalTopicConfig } from '../runtime/internal-topic.ts'
import { ReadCatalog, WriteCatalog } from './calls.ts'
import { ANY_REVISION, CatalogUnavailable, type Change, type Entry, isOfBucket, type Kind } from './entries.ts'
import { CatalogFollower } from './follower.ts'
import { encodeWrite, MAX_WRITE_SIZE } from './format.ts'
import { CatalogLeader } from './leader.ts'
import { Term } from './term.ts'
import type { EntryName } from './view.ts'

const DEFAULT_TIMEOUT_MS = 10_000
const RETRY = { firstMs: 2, maxMs: 200 }
const WANTED_REPLICAS = 3
const MAX_KEY_LENGTH = 1024

export interface CatalogOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe' | 'catchUp'>
  readonly replicas: Pick<ReplicaManager, 'partition' | 'onLeaderChange'>
  readonly calls: PrivateCalls
  readonly createTopics: CreateTopics
}

export class Catalog {
  readonly #options: CatalogOptions
  readonly #topic: InternalTopic
  readonly #follower: CatalogFollower
  readonly #leader: CatalogLeader
  readonly #subscribers = new Set<(names: readonly EntryName[]) => void>()
  readonly #statusListeners: (() => void)[] = []
  readonly #attempts = { count: 0 }
  #status = { isLoaded: false, isLeader: false }

  constructor(options: CatalogOptions) {
    const { host, config, metadata, replicas, calls, createTopics } = options
    this.#options = options
    this.#topic = new InternalTopic(
      CATALOG_TOPIC,
      host.logger,
      () => catalogTopicConfig(config, metadata.image),
      createTopics,
    )
    this.#follower = new CatalogFollower({ host, metadata, calls, onChange: (names) => this.#onChange(names) })
    this.#leader = new CatalogLeader({ host, replicas, follower: this.#follower })
    calls.serve(ReadCatalog, (request) => this.#leader.read(request))
    calls.serve(WriteCatalog, (request) => this.#leader.write(request))
    const follow = (): void => {
      if (this.exists) this.#follower.start()
    }
    follow()
    metadata.subscribe(follow)
    replicas.onLeaderChange((topic, _index, isLeader) => {
      if (topic !== CATALOG_TOPIC) return
      this.#leader.wakeAll()
      this.#noteStatus()
      // Loads the view without waiting for the follower's next retry.
      if (isLeader) void this.#follower.pull(0)
    })
  }

  /** Whether the topic exists, as far as this node knows. */
  get exists(): boolean {
    return this.#options.metadata.image.topics.byName(CATALOG_TOPIC) !== undefined
  }

  /** The view has been current at least once. Before that it is empty, and an absent entry means nothing. */
  get isLoaded(): boolean {
    return this.#follower.view.topicId !== null
  }

  /** Why the view is not loaded or not current, for error messages. */
  get problem(): string {
    return `the catalog is unavailable: ${this.#follower.problem}`
  }

  /**
   * For reconcilers, which should run on one node. Two nodes may both believe it for a moment, and a new leader's view
   * may lag: take a `term` and call `sync` first, and make writes conditional.
   */
  get isLeader(): boolean {
    return this.isLoaded && this.#leader.partition !== null
  }

  /** For the requests that the leader sends outside the catalog. null unless this node leads. */
  term(): Term | null {
    const { partition } = this.#leader
    return partition && new Term(partition.leaderEpoch, this.#attempts)
  }

  /** Also those of parts that this node has not loaded, and of later releases. */
  kinds(): Kind<unknown>[] {
    return this.#follower.view.kindNames.map((name) => ({ name }))
  }

  // A kind's name ties its entries to their type. In the view that link is lost, hence the casts.

  get<Value>(kind: Kind<Value>, key: string): Entry<Value> | undefined {
    return this.#follower.view.entriesOf(kind.name).get(key) as Entry<Value> | undefined
  }

  /** In no defined order. With a prefix it still looks at every entry of the kind. */
  list<Value>(kind: Kind<Value>, keyPrefix = ''): Entry<Value>[] {
    const entries = [...this.#follower.view.entriesOf(kind.name).values()] as Entry<Value>[]
    return keyPrefix === '' ? entries : entries.filter(({ key }) => key.startsWith(keyPrefix))
  }

  /**
   * Calls `listener` for each entry that is loaded, written or removed (undefined) from now on, when the view holds the
   * whole write. It may see only the last of several quick changes. Returns the function that ends the subscription.
   */
  subscribe<Value>(kind: Kind<Value>, listener: (key: string, entry: Entry<Value> | undefined) => void): () => void {
    const subscriber = (names: readonly EntryName[]): void => {
      for (const name of names) if (name.kind === kind.name) listener(name.key, this.get(kind, name.key))
    }
    this.#subscribers.add(subscriber)
    return () => void this.#subscribers.delete(subscriber)
  }

  /** Calls `listener` when `isLoaded` or `isLeader` has changed. */
  onStatusChange(listener: () => void): void {
    this.#statusListeners.push(listener)
  }

  /**
   * Resolves when the view holds every write that the leader had acknowledged at the call. It creates no topic.
   * @throws {CatalogUnavailable}
   */
  async sync(timeoutMs = DEFAULT_TIMEOUT_MS): Promise<void> {
    const retry = this.#retries(timeoutMs)
    if (!this.exists && !(await this.#options.metadata.catchUp(timeoutMs))) {
      throw new CatalogUnavailable('the catalog is unavailable: the controller does not respond')
    }
    if (!this.exists) return
    for (let pulled = await this.#follower.pull(0); pulled !== 'current'; pulled = await this.#follower.pull(0)) {
      if (pulled === 'failed') await retry(this.#follower.problem)
    }
  }

  /**
   * Makes all changes or none. Resolves to false if an entry does not have its expected revision. Either way this
   * node's view then holds what the leader decided on.
   * @throws {CatalogUnavailable} the write may have taken effect.
   * @throws {RangeError} a key exceeds 1,024 characters or is not well-formed Unicode, or the write exceeds 1 MiB.
   */
  async write(changes: readonly Change[], timeoutMs = DEFAULT_TIMEOUT_MS): Promise<boolean> {
    const { host, calls } = this.#options
    if (changes.some(({ key }) => key.length > MAX_KEY_LENGTH || !key.isWellFormed())) {
      throw new RangeError(`a catalog key must be well-formed Unicode of at most ${MAX_KEY_LENGTH} characters`)
    }
    const writeId = randomUuid(host.random)
    const batch = encodeWrite(changes, writeId, host.clock.now())
    if (batch !== null && batch.length > MAX_WRITE_SIZE) {
      throw new RangeError(`a catalog write of ${batch.length} bytes exceeds ${MAX_WRITE_SIZE}`)
    }
    const conditions = changes
      .filter(({ expectedRevision }) => expectedRevision !== ANY_REVISION)
      .map(({ kind, key, expectedRevision }) => ({ kind, key, revision: BigInt(expectedRevision) }))
    const deadline = host.clock.monotonic() + timeoutMs
    const retry = this.#retries(timeoutMs)
    for (;;) {
      if (stateOnOneNode(this.#options.metadata.image) !== null && !changes.every(({ kind }) => isOfBucket(kind))) {
        await retry('the restore waits for a second node')
        continue
      }
      if (!this.exists) void this.#topic.create()
      const leftMs = Math.max(1, Math.ceil(deadline - host.clock.monotonic()))
      const request = { writeId, timeoutMs: leftMs, conditions, batch }
      const response = await calls.toLeader(CATALOG_TOPIC, 0, WriteCatalog, request, leftMs)
      if (response?.errorCode === ErrorCode.NONE) {
        while (!this.isLoaded || this.#follower.view.endOffset < Number(response.endOffset)) {
          const pulled = await this.#follower.pull(0)
          const isBehind = this.#follower.view.endOffset < Number(response.endOffset)
          if (pulled === 'failed' || (pulled === 'current' && isBehind)) await retry(this.#follower.problem)
        }
        return !response.isConflict
      }
      const silence = this.exists ? 'it has no leader that responds' : 'its topic could not be created'
      await retry(response === null ? silence : `its leader says ${errorName(response.errorCode)}`)
    }
  }

  close(): void {
    this.#follower.stop()
    this.#leader.wakeAll()
  }

  /** Returns a function that waits before the next attempt, or throws once the time is up. */
  #retries(timeoutMs: number): (problem: string) => Promise<void> {
    const { clock, timers } = this.#options.host
    const deadline = clock.monotonic() + timeoutMs
    const backoff = new Backoff(RETRY)
    return async (problem) => {
      if (this.#follower.isEnded) throw new CatalogUnavailable(this.problem)
      if (clock.monotonic() >= deadline) throw new CatalogUnavailable(`the catalog is unavailable: ${problem}`)
      await sleep(timers, backoff.next())
    }
  }

  #onChange(names: readonly EntryName[]): void {
    for (const subscriber of this.#subscribers) this.#notify(() => subscriber(names))
    this.#noteStatus()
  }

  #noteStatus(): void {
    const { isLoaded, isLeader } = this
    if (isLoaded === this.#status.isLoaded && isLeader === this.#status.isLeader) return
    this.#status = { isLoaded, isLeader }
    for (const listener of this.#statusListeners) this.#notify(listener)
  }

  /** A bug in one listener must not stop the view for the others. */
  #notify(listener: () => void): void {
    try {
      listener()
    } catch (error) {
      const stack = error instanceof Error ? error.stack : String(error)
      this.#options.host.logger.error('catalog: a listener failed', { error: stack })
    }
  }
}

/** The catalog holds keys without which data is lost, so it takes three replicas wherever there are three nodes. */
export function catalogTopicConfig(config: BrokerConfig, image: MetadataImage): InternalTopicConfig {
  const nodes = [...image.brokers.values()].filter((broker) => !isFurtherCore(broker.id) && takesReplicas(broker))
  const own = nodes.filter(isMilena).sort((a, b) => Number(a.fenced) - Number(b.fenced))
  const wanted = Math.max(config.get('offsets.topic.replication.factor'), Math.min(WANTED_REPLICAS, own.length))
  // A Kafka broker could not serve the catalog as its leader.
  const isMixed = own.length < nodes.length
  const replicationFactor = isMixed ? Math.min(wanted, own.length) : wanted
  return {
    partitionCount: 1,
    replicationFactor,
    ...(isMixed && { brokerIds: own.slice(0, replicationFactor).map(({ id }) => id) }),
    configs: catalogConfigs(replicationFactor >= WANTED_REPLICAS ? 2 : 1),
  }
}

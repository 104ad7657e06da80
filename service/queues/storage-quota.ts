// milena.queues.max.bytes.per.project: the limit for the logs of a project's queues, with their delayed messages,
// dead letters and results. One replica of each partition counts, with its records in tiered storage, and its leader
// refuses batches. No unfinished message is deleted.
//
// A node adds the batches that it admits to its last measurement, for which it asks all brokers. It measures once an
// interval while batches arrive or a project is full, so the quota can be exceeded by what others admit within one.

import {
  type BrokerConfig,
  type Catalog,
  isMilena,
  type PrivateCalls,
  privateCall,
  type QueueStorage,
  type ReplicaManager,
  type TopicQuota,
} from '../../broker/api/service-port.ts'
import { inletName, resultsName } from '../../broker/metadata/derived-topics.ts'
import type { MetadataImage } from '../../broker/metadata/image.ts'
import type { Host, Timer } from '../../host/host.ts'
import { RateLimitedLog } from '../../host/logging/rate-limited-log.ts'
import { array, float64, string, versions } from '../../protocol/schema.ts'
import { sizeOfBothTiers } from '../../storage/log/remote-tier.ts'
import { QUEUES, topicOf } from './definition.ts'

export const STORAGE_QUOTA = 'milena.queues.max.bytes.per.project'

const INTERVAL_MS = 1000
/** Nodes that disagree on a full project make each other measure, but not more often than this. */
const MIN_INTERVAL_MS = 50
const NEARLY_FULL_SHARE = 3 / 4
const CALL_TIMEOUT_MS = 2000

/** The response has the sizes of the partitions that the receiver leads. */
const MeasureQueues = privateCall(
  'MeasureQueues',
  versions(0, 0, { flexible: 0 }),
  { fullProjectIds: array(string()) },
  { projects: array({ id: string(), size: float64() }) },
)

export interface StorageQuotaOptions {
  readonly host: Host
  readonly nodeId: number
  readonly config: BrokerConfig
  readonly metadata: { readonly image: MetadataImage }
  readonly replicas: Pick<ReplicaManager, 'partition'>
  readonly catalog: Catalog
  readonly calls: PrivateCalls
}

interface Owner {
  readonly projectId: string
  readonly holds: 'messages' | 'dead letters' | 'results'
}

/** Bytes by project id. */
type Sizes = Map<string, number>

export class StorageQuota implements TopicQuota, QueueStorage {
  readonly #options: StorageQuotaOptions
  /** By topic. null after a change of a queue. */
  #owners: Map<string, Owner> | null = null
  #sizes: Sizes = new Map()
  /** By broker id. The last response stands in for a missing one until the broker is fenced and others lead. */
  #reports = new Map<number, Sizes>()
  #startedAtMs = Number.NEGATIVE_INFINITY
  #measurement: Promise<void> | null = null
  /** Set while a project is full, so that it is served again as soon as it has room. */
  #timer: Timer | null = null
  #log: RateLimitedLog | null = null
  #isStopped = false

  constructor(options: StorageQuotaOptions) {
    this.#options = options
    options.catalog.subscribe(QUEUES, (_id, entry) => {
      this.#owners = null
      if (this.#timer !== null && entry?.value.isDeleted) void this.#measure()
    })
    options.calls.serve(MeasureQueues, ({ fullProjectIds }) => {
      const isNews = fullProjectIds.some((id) => (this.#sizes.get(id) ?? 0) < this.#quota)
      if (isNews && this.#ageMs >= MIN_INTERVAL_MS) void this.#measure()
      return { projects: Array.from(this.#ledSizes(), ([id, size]) => ({ id, size })) }
    })
  }

  admit(topic: string, size: number): string | null {
    const owner = this.#ownersByTopic().get(topic)
    if (owner === undefined) return null
    if (this.#ageMs >= INTERVAL_MS) void this.#measure()
    const quota = this.#quota
    const used = this.#sizes.get(owner.projectId) ?? 0
    const limit = owner.holds === 'messages' ? quota : this.#deadLetterLimit
    // Results have passed `hasRoomForResults`, or else only say that there was no room.
    if (used >= limit && owner.holds !== 'results') return this.#refuse(owner.projectId)
    this.#sizes.set(owner.projectId, used + size)
    if (used < quota && used + size >= quota) void this.#measure()
    return null
  }

  hasRoomForResults(projectId: string): boolean {
    if (this.#ageMs >= INTERVAL_MS) void this.#measure()
    return (this.#sizes.get(projectId) ?? 0) < this.#deadLetterLimit
  }

  async usedBy(projectId: string): Promise<number> {
    await this.#measurement
    await this.#measure()
    return this.#sizes.get(projectId) ?? 0
  }

  async nearlyFull(maxAgeMs: number): Promise<Map<string, number>> {
    if (this.#ageMs > maxAgeMs) await this.#measure()
    const quota = this.#quota
    const large = [...this.#sizes].filter(([, size]) => size > 0 && size >= quota * NEARLY_FULL_SHARE)
    return new Map(large.map(([id, size]) => [id, size / quota]))
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#log?.flush()
  }

  get #quota(): number {
    return this.#options.config.get(STORAGE_QUOTA)
  }

  /**
   * Consumers must go on in a full project, so every group has room for a dead letter of every message. Only resets,
   * which let the same messages fail again, can reach this limit. A refused letter stays in its queue and is retried.
   */
  get #deadLetterLimit(): number {
    return this.#quota * (1 + this.#options.config.get('milena.queues.max.groups'))
  }

  get #ageMs(): number {
    return this.#options.host.clock.monotonic() - this.#startedAtMs
  }

  #refuse(projectId: string): string {
    const { logger, timers } = this.#options.host
    const quota = this.#quota
    this.#log ??= new RateLimitedLog(logger, timers)
    this.#log.write('warn', 'queues: a project has reached its storage quota', projectId, { projectId, quota })
    // The quota may have been lowered since the last measurement.
    if (this.#timer === null) void this.#measure()
    return (
      `the project's queues have reached their storage quota of ${quota} bytes (${STORAGE_QUOTA}); ` +
      'milena problems names the groups and queues that hold it'
    )
  }

  /** Concurrent calls share one measurement. */
  #measure(): Promise<void> {
    this.#measurement ??= this.#askBrokers().finally(() => {
      this.#measurement = null
    })
    return this.#measurement
  }

  async #askBrokers(): Promise<void> {
    const { host, nodeId, metadata, calls } = this.#options
    this.#startedAtMs = host.clock.monotonic()
    // After a start or a pause, this node's own logs are a lower bound that needs no waiting.
    for (const [id, size] of this.#ledSizes()) this.#sizes.set(id, Math.max(size, this.#sizes.get(id) ?? 0))
    const request = { fullProjectIds: this.#fullProjectIds() }
    const others = [...metadata.image.brokers.values()].filter((one) => one.id !== nodeId && !one.fenced)
    const reports = others.filter(isMilena).map(async ({ id }): Promise<[number, Sizes]> => {
      const response = await calls.toBroker(id, MeasureQueues, request, CALL_TIMEOUT_MS)
      const sizes = response && new Map(response.projects.map((project) => [project.id, project.size]))
      return [id, sizes ?? this.#reports.get(id) ?? new Map()]
    })
    this.#reports = new Map(await Promise.all(reports))
    if (this.#isStopped) return
    this.#sizes = this.#ledSizes()
    for (const report of this.#reports.values()) for (const [id, size] of report) add(this.#sizes, id, size)
    this.#timer?.cancel()
    const isAnyFull = this.#fullProjectIds().length > 0
    this.#timer = isAnyFull ? host.timers.after(INTERVAL_MS, () => void this.#measure()) : null
  }

  #fullProjectIds(): string[] {
    const quota = this.#quota
    return [...this.#sizes].flatMap(([id, size]) => (size >= quota ? id : []))
  }

  #ledSizes(): Sizes {
    const { metadata, replicas } = this.#options
    const sizes: Sizes = new Map()
    for (const [topic, { projectId }] of this.#ownersByTopic()) {
      for (const index of metadata.image.topics.byName(topic)?.partitions.keys() ?? []) {
        const partition = replicas.partition(topic, index)
        if (partition?.isLeader) add(sizes, projectId, sizeOfBothTiers(partition.log))
      }
    }
    return sizes
  }

  #ownersByTopic(): ReadonlyMap<string, Owner> {
    if (this.#owners !== null) return this.#owners
    const owners = new Map<string, Owner>()
    for (const { value: queue } of this.#options.catalog.list(QUEUES)) {
      if (queue.isDeleted) continue
      const owner: Owner = { projectId: queue.projectId, holds: 'messages' }
      owners.set(topicOf(queue), owner).set(inletName(topicOf(queue)), owner)
      for (const { id, deadLetters, hasResults } of queue.groups) {
        if (deadLetters !== null) owners.set(deadLetters, { ...owner, holds: 'dead letters' })
        if (hasResults) owners.set(resultsName(id), { ...owner, holds: 'results' })
      }
    }
    this.#owners = owners
    return owners
  }
}

function add(sizes: Sizes, projectId: string, size: number): void {
  sizes.set(projectId, (sizes.get(projectId) ?? 0) + size)
}

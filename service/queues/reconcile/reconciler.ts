// Decides when the catalog's leader applies which queue: a queue when its definition changes, and all of them when this
// node becomes the leader or users, roles or the metadata change. A failure is retried until it passes.

import type { LocalClient, ServicePort } from '../../../broker/api/service-port.ts'
import { CatalogUnavailable, type Kind } from '../../../broker/coordinator/catalog/entries.ts'
import type { Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { PROJECTS, USERS } from '../../identity/user-store.ts'
import { QUEUES, topicOf } from '../definition.ts'
import { Admin, AdminFailure } from './admin.ts'
import { type ApplyContext, applyQueue } from './apply.ts'

const RETRY = { firstMs: 20, maxMs: 5000 }
/** A coordinator that is still loading explains shorter failures. */
const LOG_FROM_RETRY_MS = 1000
/** Changes of users and of the metadata come in bursts, and each look at all queues has a cost. */
const USERS_DELAY_MS = 20
const METADATA_DELAY_MS = 5000
/** With thousands of queues, the checks would otherwise keep the node busy for as long as the metadata changes. */
const METADATA_DELAY_PER_THOUSAND_MS = 20_000
const MAX_CONCURRENT = 8
/** One config depends on which brokers are running (standstill.ts). */
const WATCHED_METADATA = ['topics', 'configs', 'acls', 'brokers'] as const

export class Reconciler {
  readonly #context: Omit<ApplyContext, 'admin'>
  readonly #client: LocalClient
  readonly #errors: LogRateLimiter
  /** Queue ids. Those whose definitions have changed come before those that are only checked. */
  readonly #changed = new Set<string>()
  readonly #unchecked = new Set<string>()
  readonly #running = new Set<string>()
  readonly #retries = new Map<string, { readonly backoff: Backoff; readonly timer: Timer }>()
  /** By their delays. */
  readonly #checkTimers = new Map<number, Timer>()
  /** The controller refuses this node's requests of earlier attempts. */
  #fencedAttempt = 0
  #isStopped = false

  constructor(services: ServicePort, client: LocalClient) {
    const { catalog, metadata, host, authorizer } = services
    this.#context = { services, started: new Map() }
    this.#client = client
    this.#errors = new LogRateLimiter(host.clock)
    catalog.subscribe(QUEUES, (id) => this.#enqueue(id))
    catalog.onStatusChange(() => this.#onLeaderChange())
    if (authorizer.isEnabled) {
      this.#checkOnChange(USERS, ({ name, isEnabled, isLinked, grants }) => [name, isEnabled, isLinked, grants])
      this.#checkOnChange(PROJECTS, ({ isEnabled }) => isEnabled)
    }
    let seen = metadata.image
    metadata.subscribe((image) => {
      const isSame = WATCHED_METADATA.every((part) => image[part] === seen[part])
      const thousands = Math.floor(this.#context.started.size / 1000)
      if (!isSame) this.#checkAllAfter(METADATA_DELAY_MS + thousands * METADATA_DELAY_PER_THOUSAND_MS)
      seen = image
    })
    this.#onLeaderChange()
  }

  stop(): void {
    this.#isStopped = true
    for (const { timer } of this.#retries.values()) timer.cancel()
    for (const timer of this.#checkTimers.values()) timer.cancel()
  }

  get #isActive(): boolean {
    return !this.#isStopped && this.#context.services.catalog.isLeader
  }

  /** `relevant` picks what ACLs depend on. Entries are also rewritten for tokens and for new queues. */
  #checkOnChange<Value>(kind: Kind<Value>, relevant: (value: Value) => unknown): void {
    const seen = new Map<string, string>()
    this.#context.services.catalog.subscribe(kind, (key, entry) => {
      const text = entry && JSON.stringify(relevant(entry.value))
      if (text === undefined || text !== seen.get(key)) this.#checkAllAfter(USERS_DELAY_MS)
      if (text === undefined) seen.delete(key)
      else seen.set(key, text)
    })
  }

  #onLeaderChange(): void {
    this.#context.started.clear()
    this.#checkAllAfter(1)
  }

  #checkAllAfter(delayMs: number): void {
    if (!this.#isActive || this.#checkTimers.has(delayMs)) return
    const { catalog, host } = this.#context.services
    const timer = host.timers.after(delayMs, () => {
      this.#checkTimers.delete(delayMs)
      for (const { key } of catalog.list(QUEUES)) this.#unchecked.add(key)
      this.#startWorkers()
    })
    this.#checkTimers.set(delayMs, timer)
  }

  #enqueue(id: string): void {
    if (!this.#isActive) return
    this.#changed.add(id)
    this.#startWorkers()
  }

  #startWorkers(): void {
    for (const waiting of [this.#changed, this.#unchecked]) {
      for (const id of waiting) {
        if (this.#running.size >= MAX_CONCURRENT || !this.#isActive) return
        if (this.#running.has(id)) continue
        waiting.delete(id)
        this.#running.add(id)
        void this.#run(id)
      }
    }
  }

  async #run(id: string): Promise<void> {
    const { host, catalog } = this.#context.services
    const last = this.#retries.get(id)
    last?.timer.cancel()
    this.#retries.delete(id)
    const backoff = last?.backoff ?? new Backoff(RETRY)
    const delayMs = backoff.next()
    let isDone = false
    try {
      isDone = await this.#apply(id)
    } catch (error) {
      const queue = catalog.get(QUEUES, id)?.value
      host.failures?.repeated('applying the settings of a queue', error, RETRY.maxMs, queue && topicOf(queue))
      const isExpected = error instanceof AdminFailure || error instanceof CatalogUnavailable
      if (this.#isActive && (!isExpected || delayMs >= LOG_FROM_RETRY_MS) && this.#errors.take()) {
        const text = error instanceof Error ? (isExpected ? error.message : error.stack) : String(error)
        host.logger.error('queues: the resources of a queue cannot be updated; retrying', { queue: id, error: text })
      }
    }
    if (!isDone && this.#isActive) {
      this.#retries.set(id, { backoff, timer: host.timers.after(delayMs, () => this.#enqueue(id)) })
    }
    this.#running.delete(id)
    this.#startWorkers()
  }

  async #apply(id: string): Promise<boolean> {
    const { services } = this.#context
    const { catalog, metadata, host } = services
    // A check that finds nothing to do never waits, and thousands of them would block the event loop.
    await new TimeBudget(host, 'background', 'reconciling queues').next()
    const term = catalog.term()
    if (term === null) return true
    const admin = new Admin(services, this.#client, term)
    // If the definition has changed back since a request was abandoned, this pass may send no other that fences it.
    const { attempt } = term
    if (attempt > this.#fencedAttempt) await admin.fenceAbandoned()
    this.#fencedAttempt = Math.max(this.#fencedAttempt, attempt)
    await catalog.sync()
    await admin.catchUp()
    const entry = catalog.get(QUEUES, id)
    if (entry === undefined || !this.#isActive) return true
    const topicId = () => metadata.image.topics.byName(topicOf(entry.value))?.id
    const formerTopicId = topicId()
    const isDone = await applyQueue({ ...this.#context, admin }, entry)
    if (entry.value.isDeleted || catalog.get(QUEUES, id) !== undefined) return isDone
    await admin.catchUp()
    // A deletion removes the topic before the entry. If the topic is still there, the catalog has lost the entry.
    if (formerTopicId !== undefined && topicId() === formerTopicId) return true
    // Another leader has deleted the queue meanwhile. A controller that knows no fencing tokens may have let this one
    // create some of its resources again.
    return await applyQueue({ ...this.#context, admin }, { ...entry, value: { ...entry.value, isDeleted: true } })
  }
}

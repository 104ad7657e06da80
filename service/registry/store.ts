// Reads and changes the registry's state, on any node. There is no leader among the registries:
//
//   pull to the end offset ─▶ plan records ─▶ append them at that offset ─▶ pull ─▶ are they in the log?
//        ▲                                                                               │ no
//        └───────────────────────────────────────────────────────────────────────────────┘
//
// The partition's leader takes one batch for each offset (topic.ts). A batch is therefore in the log only if its plan
// has seen every earlier change, however late it arrives, and so no id or version is issued twice.
//
// Another registry's records do not take part in that check. If one of them has got in between and has taken the same
// id or version, the change is undone before any client learns of it, and planned again.

import type { LocalClient, ServicePort } from '../../broker/api/service-port.ts'
import { registryLimit } from '../../broker/api/service-port.ts'
import { FairQueue } from '../../host/scheduling/fair-queue.ts'
import { retry } from '../../host/scheduling/retry.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { withLostDeleted } from '../../schemas/redpanda-races.ts'
import { type StoredVersion, schemaRecord, type TopicRecord } from '../../schemas/topic-records.ts'
import { CommonError, throttled, unavailable } from '../errors.ts'
import { RegistryError } from './errors.ts'
import { Follower } from './follower.ts'
import { ReservedIds } from './reserved-ids.ts'
import type { RegistryState } from './state.ts'
import { SchemasTopic } from './topic.ts'

/** Longer than a failover, and shorter than the 30 s after which clients commonly give up. */
const TIMEOUT_MS = 20_000
/** How long a read waits for the leader before it uses the state that it has. It outlasts one lost request. */
const READ_TIMEOUT_MS = 4_000
/** An id never changes its schema, so only a permanent deletion can be missed for this long. */
const MAX_AGE_BY_ID_MS = 1_000
/** Reads reserve the ids that another registry has issued, at most this often. */
const RESERVATION_INTERVAL_MS = 10_000
const RETRY = { firstMs: 5, maxMs: 250 }
const MAX_PENDING_CHANGES = 1_000
/** A node that writes without a pause would always be ahead of the others, which need a round trip more. */
const BURST = { ms: 250, pauseMs: 25 }

export interface Planned<Result> {
  /** None if nothing has to change. */
  readonly records: readonly TopicRecord[]
  readonly result: Result
}

export type Plan<Result> = (state: RegistryState) => Planned<Result> | Promise<Planned<Result>>

type Look<Result> = (state: RegistryState) => Result | Promise<Result>

/** A version that this node has written over, or beside, another registry's, and the record that undoes it. */
interface Collision {
  readonly written: StoredVersion
  readonly undo: TopicRecord
}

const isUnavailable = (error: unknown): error is CommonError =>
  error instanceof CommonError && error.reason === 'unavailable'

/** Clients do not retry these errors, so an outdated state must not cause one. */
const isAbsence = (error: unknown): boolean => error instanceof RegistryError && /^(unknown|no)-/.test(error.reason)

export class RegistryStore {
  readonly #services: ServicePort
  readonly #topic: SchemasTopic
  readonly #follower: Follower
  readonly #ids: ReservedIds
  readonly #changes: FairQueue
  #nextReservationMs = 0
  #burst = { startMs: 0, lastWriteMs: Number.NEGATIVE_INFINITY }
  #isClosed = false

  constructor(services: ServicePort, client: LocalClient) {
    this.#services = services
    this.#changes = new FairQueue(services.host)
    this.#topic = new SchemasTopic(services, client)
    this.#ids = new ReservedIds(services, this.#topic.name)
    this.#follower = new Follower(services, this.#topic)
  }

  /** The state, if it is recent enough to find a schema by its id, or is the best that there is. */
  get recent(): RegistryState | null {
    const { state, currentAtMs, failingSinceMs } = this.#follower
    if (this.#nowMs() - currentAtMs < MAX_AGE_BY_ID_MS) return state
    if (failingSinceMs === null) return null
    // The follower notes the outcome, and the next read that needs the leader reports it.
    this.#follower.pull().catch(() => {})
    return state
  }

  /**
   * Looks at a current state. Without a leader it looks at the last known one, but does not report that something is
   * absent from it.
   */
  async read<Result>(look: Look<Result>): Promise<Result> {
    const { state, failingSinceMs } = this.#follower
    const deadline = state === null ? this.#nowMs() + TIMEOUT_MS : (failingSinceMs ?? this.#nowMs()) + READ_TIMEOUT_MS
    try {
      return await this.#retry(deadline, () => this.#lookAtCurrent(look))
    } catch (outage) {
      if (!isUnavailable(outage) || this.#follower.state === null) throw outage
      try {
        return await look(this.#follower.state)
      } catch (error) {
        throw isAbsence(error) ? outage : error
      }
    }
  }

  /** Makes one attempt to read a current state. Only a confirmed one shows that something is absent. */
  async pull(isConfirmed: boolean): Promise<RegistryState> {
    if (this.#isClosed) throw unavailable('The node is stopping.')
    const state = await this.#follower.pull()
    if (isConfirmed) await this.#follower.confirm(state)
    return state
  }

  /** What `plan` would do to a current state. */
  preview<Result>(plan: Plan<Result>): Promise<Planned<Result>> {
    const confirmed = async (state: RegistryState) => {
      const planned = await plan(state)
      // No write will show that the state was current.
      if (planned.records.length === 0) await this.#follower.confirm(state)
      return planned
    }
    return this.#retry(this.#nowMs() + TIMEOUT_MS, () => this.#lookAtCurrent(confirmed))
  }

  /** Resolves once the planned records are committed, and in this node's state. `plan` may run several times. */
  async change<Result>(user: string, plan: Plan<Result>): Promise<Result> {
    if (this.#changes.pendingCount >= MAX_PENDING_CHANGES) throw throttled('Too many changes of schemas are waiting.')
    const deadline = this.#nowMs() + TIMEOUT_MS
    return await this.#changes.run(user, async () => {
      await this.#letOthersWrite()
      return await this.#commit(plan, deadline)
    })
  }

  close(): void {
    this.#isClosed = true
    this.#follower.close()
  }

  async #lookAtCurrent<Result>(look: Look<Result>): Promise<Result> {
    const state = await this.#follower.pull()
    if (state.highestId > 0 && this.#nowMs() >= this.#nextReservationMs) this.#reserveInBackground(state)
    try {
      return await look(state)
    } catch (error) {
      if (isAbsence(error)) await this.#follower.confirm(state)
      throw error
    }
  }

  async #reserve(state: RegistryState): Promise<RegistryState> {
    const { term } = this.#follower
    const lastId = term === null ? 0 : await this.#ids.reserve(term.topicId, state.highestId)
    state.highestId = Math.max(state.highestId, lastId)
    return state
  }

  #reserveInBackground(state: RegistryState): void {
    this.#nextReservationMs = this.#nowMs() + RESERVATION_INTERVAL_MS
    this.#reserve(state).catch((error: unknown) => {
      this.#services.host.logger.info('registry: the ids in use are reserved later', { error })
    })
  }

  async #commit<Result>(plan: Plan<Result>, deadline: number): Promise<Result> {
    const { timers, random, logger } = this.#services.host
    while (this.#nowMs() < deadline && !this.#isClosed) {
      await this.#retry(deadline, () => this.#topic.prepare())
      const state = await this.#retry(deadline, async () => this.#reserve(await this.#follower.pull()))
      const { endOffset } = state
      const { records, result } = await plan(state)
      if (records.length === 0) return result
      await this.#topic.takeOver()
      // A read has pulled more records while the plan waited.
      if (state !== this.#follower.state || state.endOffset !== endOffset) continue
      const outcome = await this.#write(withLostDeleted(records, state.lost), endOffset, deadline)
      if (outcome === 'written') {
        // An import brings an id of its own.
        this.#reserveInBackground(state)
        return result
      }
      if (outcome === 'lost') await sleep(timers, 1 + random.below(RETRY.firstMs))
      else {
        logger.warn('registry: another registry has taken the same id or version; the change is repeated', {
          topic: this.#topic.name,
          subject: outcome.written.subject,
        })
        await this.#commit(undoing(outcome), this.#nowMs() + TIMEOUT_MS)
      }
    }
    throw unavailable(`The change could not be written to ${this.#topic.name} in time.`)
  }

  async #write(records: readonly TopicRecord[], endOffset: number, deadline: number) {
    const { term } = this.#follower
    const missing = new Map(records.map(({ key, value }) => [key, value]))
    // Assigned in a closure, which type narrowing does not follow.
    let collision = null as Collision | null
    this.#follower.watcher = ({ key, value }, offset, event, state) => {
      if (offset < endOffset || missing.get(key) !== value) return
      missing.delete(key)
      if (event.kind === 'SCHEMA' && event.stored !== null) collision ??= collisionOf(event.stored, state, endOffset)
    }
    try {
      await this.#retry(deadline, () => this.#topic.appendAt(term, endOffset, records))
      await this.#retry(deadline, () => this.#follower.pull())
    } catch (error) {
      if (!isUnavailable(error)) throw error
      throw new RegistryError('timeout', `${error.message} The change may still take effect.`)
    } finally {
      this.#follower.watcher = null
      this.#burst.lastWriteMs = this.#nowMs()
    }
    return collision ?? (missing.size === 0 ? 'written' : 'lost')
  }

  /** Throws unless this many bytes can be added to the state. */
  checkRoom(state: RegistryState, size: number): void {
    if (size === 0) return
    this.#topic.checkNotMirrored()
    const limit = registryLimit(this.#services)
    if (state.size + size <= limit) return
    const advice = 'delete schemas permanently, or raise milena.registry.max.bytes'
    throw new RegistryError('too-large', `The registry is full at ${limit} bytes; ${advice}.`)
  }

  async #letOthersWrite(): Promise<void> {
    const { host, metadata } = this.#services
    const nowMs = this.#nowMs()
    if (nowMs - this.#burst.lastWriteMs >= BURST.pauseMs) this.#burst.startMs = nowMs
    if (nowMs - this.#burst.startMs < BURST.ms || metadata.image.brokers.size === 1) return
    await sleep(host.timers, BURST.pauseMs)
    this.#burst.startMs = this.#nowMs()
  }

  /** Makes at least one attempt. */
  #retry<Result>(deadlineMs: number, attempt: () => Promise<Result>): Promise<Result> {
    let stopping: Error | undefined
    const isRetried = (error: unknown) => error !== stopping && isUnavailable(error)
    return retry(this.#services.host, { ...RETRY, deadlineMs, isRetried }, () => {
      if (!this.#isClosed) return attempt()
      stopping = unavailable('The node is stopping.')
      throw stopping
    })
  }

  #nowMs(): number {
    return this.#services.host.clock.monotonic()
  }
}

/** `state` is the one just before `written`, whose plan has seen the records below `plannedAt`. */
function collisionOf(written: StoredVersion, state: RegistryState, plannedAt: number): Collision | null {
  const { subject, version, id, context, digest } = written
  const replaced = state.version(subject, version)
  const collides = [replaced, state.schemaOf(id, context)].some(
    (other) => other !== undefined && other.offset >= plannedAt && (other.id !== id || other.digest !== digest),
  )
  return collides ? { written, undo: schemaRecord(subject, version, replaced?.members ?? null) } : null
}

const undoing =
  ({ written, undo }: Collision): Plan<void> =>
  (state) => {
    const current = state.version(written.subject, written.version)
    const isInPlace = current?.id === written.id && current.digest === written.digest
    return { records: isInPlace ? [undo] : [], result: undefined }
  }

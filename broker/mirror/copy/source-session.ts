// The fetch session with one broker of the source. A round visits only the active partitions. One that has caught up is
// idle until a response names it, or its route or its replica changes.
//
// An incremental response leaves out what it would only repeat. An active partition then gets its last result again, so
// a copy sees the same results with a session as without one.

import type { Clock } from '../../../host/host.ts'
import type { ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { INITIAL_EPOCH } from '../../data/fetch/session-epochs.ts'
import { FollowerSession, type SessionRequest } from '../../replication/follower/follower-session.ts'
import { nameOf } from '../../replication/role.ts'
import type { PartitionWatcher } from '../../replication/waiting/watchers.ts'
import { type Asked, isCurrent, type Results, resultsOf } from './fetch-messages.ts'
import { type Fetched, type PartitionCopy, type Route, UNWATCHED_MS } from './partition-copy.ts'

interface Member extends PartitionWatcher {
  readonly key: string
  readonly copy: PartitionCopy
  readonly route: Route
  /** What the session last said about the partition, without records. */
  last: Fetched | null
}

export class SourceSession {
  readonly #clock: Clock
  readonly #session = new FollowerSession<Asked>()
  /** By partition name. */
  readonly #members = new Map<string, Member>()
  readonly #active = new Set<Member>()
  /** By the source's topic ids, as of the opening of the session. */
  #topicNames = new Map<string, string>()
  #mustReopen = false
  /** The time of the last response, on the monotonic clock and on the wall clock. */
  #confirmed = { monotonicMs: 0, wallMs: 0 }

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get size(): number {
    return this.#members.size
  }

  /** The partitions that do not wait for this cluster, as of the last `update`. */
  get askedCount(): number {
    return this.#session.size
  }

  get lacksIds(): boolean {
    return this.#topicNames.has(ZERO_UUID)
  }

  /** Nothing that the source has said counts for a new route, and its topic id may differ, so the session reopens. */
  add(copy: PartitionCopy, route: Route): void {
    const key = nameOf(copy.partition)
    const former = this.#members.get(key)
    if (former !== undefined) this.#remove(former)
    const member: Member = { key, copy, route, last: null, waitIndex: -1, onProgress: () => this.#wake(member) }
    this.#members.set(key, member)
    this.#active.add(member)
    this.#mustReopen = true
  }

  /** Brings the positions up to date for the next request. */
  update(): void {
    const nowMs = this.#clock.monotonic()
    if (this.#mustReopen) this.#reopen()
    else if (nowMs - this.#confirmed.monotonicMs > UNWATCHED_MS) this.#wakeAll()
    for (const member of this.#active) {
      const { key, copy, route } = member
      if (!isCurrent(member)) {
        this.#remove(member)
        continue
      }
      const offset = copy.nextOffset(nowMs)
      if (offset === null) this.#session.set(key, null)
      else if (offset !== this.#session.get(key)?.offset) this.#session.set(key, { copy, route, offset })
    }
  }

  /** To be followed by `take` or `abandon`. */
  nextRequest(): SessionRequest<Asked> {
    return this.#session.nextRequest()
  }

  /** The results of the active partitions, which include all that the response names. */
  take({ sessionEpoch }: SessionRequest<Asked>, response: ResponseOf<'Fetch'>): Results {
    this.#session.onResponse(response.sessionId)
    if (response.sessionId === 0) this.#mustReopen = true
    for (const { topic: name, topicId, partitions } of response.responses) {
      const topic = topicId === ZERO_UUID ? name : (this.#topicNames.get(topicId) ?? '')
      for (const { partitionIndex: index } of partitions) {
        const member = this.#members.get(nameOf({ topic, index }))
        if (member !== undefined) this.#wake(member)
      }
    }
    // Kafka leaves all partitions out of a response that exceeds a quota.
    const confirmsRest = sessionEpoch === INITIAL_EPOCH || (response.sessionId !== 0 && response.throttleTimeMs <= 0)
    if (confirmsRest) this.#confirmed = { monotonicMs: this.#clock.monotonic(), wallMs: this.#clock.now() }
    const results = resultsOf(this.#activePositions(), response)
    for (const [asked, fetched] of results) {
      const member = this.#members.get(nameOf(asked.copy.partition))!
      if (fetched !== null) member.last = fetched.errorCode === ErrorCode.NONE ? { ...fetched, records: null } : null
      else if (confirmsRest) results.set(asked, member.last)
    }
    return results
  }

  /** The copy has just taken a result of this session. */
  onTaken({ copy }: Asked): void {
    const member = this.#members.get(nameOf(copy.partition))
    if (member === undefined || this.#mustReopen || !this.#isIdle(member)) return
    this.#active.delete(member)
    member.copy.partition.idleWatchers.add(member)
  }

  /** The request has failed. Returns all the partitions that it stood for. */
  abandon(): Asked[] {
    this.#mustReopen = true
    this.#wakeAll()
    return this.#activePositions()
  }

  /** Compares the active partitions with a scan of all (Host.verify). */
  verify(): void {
    for (const member of this.#members.values()) {
      if (this.#active.has(member) || this.#isIdle(member)) continue
      throw new Error(`assertion: a mirror's fetcher has missed a change of ${member.key}`)
    }
  }

  #isIdle(member: Member): boolean {
    const { key, copy, last } = member
    const offset = Number(last?.highWatermark ?? -1)
    return isCurrent(member) && this.#session.get(key)?.offset === offset && copy.isIdleAt(offset)
  }

  #activePositions(): Asked[] {
    return [...this.#active].flatMap(({ key }) => this.#session.get(key) ?? [])
  }

  #reopen(): void {
    this.#mustReopen = false
    this.#session.reset()
    this.#wakeAll()
    this.#topicNames = new Map()
    for (const member of this.#members.values()) {
      member.last = null
      if (isCurrent(member)) this.#topicNames.set(member.route.topicId, member.copy.partition.topic)
    }
  }

  #wake(member: Member): void {
    if (this.#active.has(member)) return
    this.#active.add(member)
    member.copy.partition.idleWatchers.remove(member)
    member.copy.wasCaughtUpAt(this.#confirmed)
  }

  #wakeAll(): void {
    for (const member of this.#members.values()) this.#wake(member)
  }

  #remove(member: Member): void {
    member.copy.partition.idleWatchers.remove(member)
    this.#active.delete(member)
    this.#members.delete(member.key)
    this.#session.set(member.key, null)
  }
}

// Incremental fetch sessions (KIP-227): a client lists its partitions once; later requests and responses carry only
// what has changed. Kafka: FetchSession, FetchManager.
//
//   id 0, epoch  0   full fetch; a session is opened if there is room
//   id 0, epoch -1   full fetch, no session
//   id n, epoch  0   closes n, then as for id 0
//   id n, epoch -1   closes n, full fetch, no session
//   id n, epoch  k   the k-th incremental fetch of session n; closes n where it leaves no partition
//
// One fetch uses a session's targets at a time. If a second fetch starts before the first has ended (after an unnoticed
// connection loss, for example), the second works on copies, and the first responds early.
//
// A follower that finds no room takes that of consumers, and a consumer can neither use nor close a follower's session.

import type { Clock, Random } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type AskedTopic, FetchTarget } from './fetch-target.ts'
import { FINAL_EPOCH, INITIAL_EPOCH, MAX_EPOCH, nextEpoch } from './session-epochs.ts'
import { type ForgottenTopic, SessionTargets, sortByRank, targetSize } from './session-targets.ts'

/** A session unused for this long may give its slot to another (Kafka: min.incremental.fetch.session.eviction.ms). */
const EVICTION_MS = 120_000
/** For all sessions together, however large the heap is. Beyond their limit, fetches get no session. */
const MAX_SIZE = 512 * 1024 * 1024

/** Fields as in FetchRequest. */
export interface FetchSessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly topics: readonly AskedTopic[]
  readonly forgottenTopicsData: readonly ForgottenTopic[]
}

const NO_TARGETS: FetchTarget[] = []

/** The partitions that a request covers, and which of them its response includes. */
export class FetchContext {
  readonly errorCode: number
  /** Of a session, only the active targets. Those that wake during the fetch are appended. */
  readonly targets: readonly FetchTarget[]
  readonly session: SessionTargets | null
  /** 0: without a session. */
  readonly sessionId: number
  readonly #isFull: boolean
  #isEnded = false

  constructor(
    errorCode: number,
    targets: readonly FetchTarget[],
    session: FetchSession | null = null,
    isFull: boolean = true,
  ) {
    this.errorCode = errorCode
    this.targets = targets
    this.session = session?.targets ?? null
    this.sessionId = session?.id ?? 0
    this.#isFull = isFull
    if (session !== null) session.targets.isBusy = true
  }

  /** The request listed all its partitions. */
  get isFull(): boolean {
    return this.#isFull
  }

  /** The targets that the response includes. Called once, when every target has its result. */
  responseTargets(): readonly FetchTarget[] {
    if (this.session === null) return unknownLast(this.targets)
    let included = NO_TARGETS
    for (const target of this.targets) {
      if (!recordSent(target) && !this.#isFull) continue
      if (included === NO_TARGETS) included = [target]
      else included.push(target)
    }
    return unknownLast(sortByRank(included))
  }

  /** Releases the targets, after the response is encoded or the fetch is cancelled. Idempotent. */
  end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.session?.endFetch(this.#isFull)
  }
}

interface FetchSession {
  readonly id: number
  readonly isFollower: boolean
  /** The epoch that the next request must carry. */
  epoch: number
  lastUsed: number
  targets: SessionTargets
}

export class FetchSessions {
  readonly #maxSessions: number
  readonly #maxSize: number
  readonly #clock: Clock
  readonly #random: Random
  /** In order of last use. */
  readonly #sessions = new Map<number, FetchSession>()
  /** What the targets of all sessions take in the heap, in bytes. */
  #size = 0

  /** `maxSessions`: max.incremental.fetch.session.cache.slots. */
  constructor(maxSessions: number, clock: Clock, random: Random, maxSize = MAX_SIZE) {
    this.#maxSessions = maxSessions
    this.#maxSize = Math.min(maxSize, MAX_SIZE)
    this.#clock = clock
    this.#random = random
  }

  get count(): number {
    return this.#sessions.size
  }

  /** `isFollower`: the request names a replica, and its sender may act as one. */
  resolve(request: FetchSessionRequest, usesTopicIds: boolean, isFollower = false): FetchContext {
    const { sessionId, sessionEpoch, topics } = request
    const found = this.#sessions.get(sessionId)
    const session = found?.isFollower && !isFollower ? undefined : found
    if (sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH) {
      if (session !== undefined) this.#forget(sessionId)
      if (sessionEpoch === FINAL_EPOCH) return sessionless(topics)
      if (isFollower) this.#forgetAbandoned()
      const size = topics.reduce((sum, { topic, partitions }) => sum + partitions.length * targetSize(topic), 0)
      return this.#makeRoom(1, size, isFollower) ? this.#open(topics, usesTopicIds, isFollower) : sessionless(topics)
    }
    if (session === undefined) return refused(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    if (session.epoch !== sessionEpoch) return refused(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
    if (session.targets.usesTopicIds !== usesTopicIds) return refused(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
    return this.#continue(session, request)
  }

  /** Closes a session whose id the client will never receive. */
  close(context: FetchContext): void {
    this.#forget(context.sessionId)
  }

  #forget(id: number): void {
    const session = this.#sessions.get(id)
    if (session === undefined) return
    session.targets.abandon()
    this.#size -= session.targets.size
    this.#sessions.delete(id)
  }

  /** A follower that gives up a full fetch never learns the id of its session, which holds all its partitions. */
  #forgetAbandoned(): void {
    const staleBeforeMs = this.#clock.monotonic() - EVICTION_MS
    for (const { id, isFollower, lastUsed } of this.#sessions.values()) {
      if (lastUsed > staleBeforeMs) return
      if (isFollower) this.#forget(id)
    }
  }

  #open(topics: readonly AskedTopic[], usesTopicIds: boolean, isFollower: boolean): FetchContext {
    const targets = new SessionTargets(usesTopicIds)
    const lastUsed = this.#clock.monotonic()
    const session = { id: this.#newId(), isFollower, epoch: nextEpoch(INITIAL_EPOCH), lastUsed, targets }
    targets.ask(topics)
    this.#sessions.set(session.id, session)
    this.#size += targets.size
    return new FetchContext(ErrorCode.NONE, targets.active, session)
  }

  #continue(session: FetchSession, request: FetchSessionRequest): FetchContext {
    session.epoch = nextEpoch(session.epoch)
    session.lastUsed = this.#clock.monotonic()
    this.#sessions.delete(session.id)
    this.#sessions.set(session.id, session)
    if (session.targets.isBusy) session.targets = session.targets.copy()
    const { targets } = session
    const before = targets.size
    targets.ask(request.topics)
    if (request.forgottenTopicsData.length > 0) targets.forget(request.forgottenTopicsData)
    this.#size += targets.size - before
    if (targets.count === 0) {
      this.#forget(session.id)
      return sessionless(request.topics)
    }
    if (targets.size > before && !this.#makeRoom(0, 0, session.isFollower)) {
      // The client starts over without a session.
      this.#forget(session.id)
      return refused(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    }
    return new FetchContext(ErrorCode.NONE, targets.active, session, false)
  }

  /** Evicts sessions, the least recently used first, until so many further sessions and bytes fit in. */
  #makeRoom(sessionCount: number, size: number, isFollower: boolean): boolean {
    if (size > this.#maxSize) return false
    const hasRoom = () => this.#sessions.size + sessionCount <= this.#maxSessions && this.#size + size <= this.#maxSize
    for (const [id, session] of this.#sessions) {
      if (hasRoom()) return true
      const isStale = this.#clock.monotonic() - session.lastUsed >= EVICTION_MS
      if (!isStale && !isFollower) return false
      if (isStale || !session.isFollower) this.#forget(id)
    }
    return hasRoom()
  }

  #newId(): number {
    for (;;) {
      const id = 1 + this.#random.below(MAX_EPOCH)
      if (!this.#sessions.has(id)) return id
    }
  }
}

function sessionless(topics: readonly AskedTopic[]): FetchContext {
  const targets: FetchTarget[] = []
  for (const { topic, topicId, partitions } of topics) {
    for (const asked of partitions) {
      const target = new FetchTarget(topic, topicId, asked.partition)
      target.ask(asked)
      targets.push(target)
    }
  }
  return new FetchContext(ErrorCode.NONE, targets)
}

function refused(errorCode: number): FetchContext {
  return new FetchContext(errorCode, NO_TARGETS)
}

/** Records what the response reports for a partition. False if nothing has changed since the last response. */
function recordSent(target: FetchTarget): boolean {
  if (target.errorCode !== ErrorCode.NONE) {
    target.sentHighWatermark = -1
    return true
  }
  const isNews =
    target.recordsSize > 0 ||
    target.divergingEpoch !== undefined ||
    target.preferredReadReplica >= 0 ||
    target.sentHighWatermark !== target.highWatermark ||
    target.sentLogStartOffset !== target.logStartOffset
  target.sentHighWatermark = target.highWatermark
  target.sentLogStartOffset = target.logStartOffset
  return isNews
}

const isHere = ({ partition }: FetchTarget): boolean => partition !== null

/** Unknown partitions come last, as in Kafka's responses and sessions. */
function unknownLast<Targets extends readonly FetchTarget[]>(targets: Targets): Targets | FetchTarget[] {
  if (targets.every(isHere)) return targets
  return [...targets.filter(isHere), ...targets.filter((target) => !isHere(target))]
}

// Incremental fetch sessions (KIP-227): a client lists its partitions once; later requests and responses carry only
// what has changed. Kafka: FetchSession, FetchManager.
//
//   id 0, epoch  0   full fetch; a session is opened if there is room
//   id 0, epoch -1   full fetch, no session
//   id n, epoch  0   closes n, then as for id 0
//   id n, epoch -1   closes n, full fetch, no session
//   id n, epoch  k   the k-th incremental fetch of session n; closes n where it leaves no partition
//
// A session keeps its targets in read order. Those that had records in an incremental fetch move to the end, so that
// none starves under a byte limit. One fetch uses the targets at a time. If a second fetch of the session starts before
// the first has ended (after an unnoticed connection loss, for example), the second works on copies.

import type { Clock, Random } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type AskedTopic, FetchTarget } from './fetch-target.ts'
import { FINAL_EPOCH, INITIAL_EPOCH, MAX_EPOCH, nextEpoch } from './session-epochs.ts'

/** A session unused for this long may give its slot to another (Kafka: min.incremental.fetch.session.eviction.ms). */
const EVICTION_MS = 120_000
/** The limit on partitions in all sessions together, about 250 bytes each. Further fetches get no session. */
const MAX_TARGETS = 1_000_000

export interface ForgottenTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: readonly number[]
}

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
  readonly targets: readonly FetchTarget[]
  readonly #session: FetchSession | null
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
    this.#session = session
    this.#isFull = isFull
    if (session !== null) session.isBusy = true
  }

  /** The request listed all its partitions. */
  get isFull(): boolean {
    return this.#isFull
  }

  /** 0: without a session. */
  get sessionId(): number {
    return this.#session?.id ?? 0
  }

  /** The targets that the response includes. Called once, when every target has its result. */
  responseTargets(): readonly FetchTarget[] {
    if (this.#session === null) return unknownLast(this.targets)
    let included = NO_TARGETS
    for (const target of this.targets) {
      if (!recordSent(target) && !this.#isFull) continue
      if (included === NO_TARGETS) included = [target]
      else included.push(target)
    }
    return unknownLast(included)
  }

  /** Releases the targets, after the response is encoded or the fetch is cancelled. Idempotent. */
  end(): void {
    const session = this.#session
    if (this.#isEnded) return
    this.#isEnded = true
    if (session === null || session.targets !== this.targets) return
    session.isBusy = false
    session.targets = this.#isFull ? unknownLast(session.targets) : rotateServed(session.targets)
  }
}

class FetchSession {
  readonly id: number
  readonly usesTopicIds: boolean
  /** The epoch that the next request must carry. */
  epoch = INITIAL_EPOCH + 1
  lastUsed = 0
  targets: FetchTarget[] = []
  /** A fetch is using the targets. */
  isBusy = false
  /** The same targets, keyed by topic name and id, then by partition index. */
  readonly #byTopic = new Map<string, Map<number, FetchTarget>>()

  constructor(id: number, usesTopicIds: boolean) {
    this.id = id
    this.usesTopicIds = usesTopicIds
  }

  ask(topics: readonly AskedTopic[]): void {
    for (const { topic, topicId, partitions } of topics) {
      const key = this.usesTopicIds ? topicId : topic
      let byIndex = this.#byTopic.get(key)
      if (byIndex === undefined) {
        byIndex = new Map()
        this.#byTopic.set(key, byIndex)
      }
      for (const asked of partitions) {
        let target = byIndex.get(asked.partition)
        if (target === undefined) {
          target = new FetchTarget(topic, topicId, asked.partition)
          byIndex.set(asked.partition, target)
          this.targets.push(target)
        }
        target.ask(asked)
      }
    }
  }

  forget(topics: readonly ForgottenTopic[]): void {
    const gone = new Set<FetchTarget>()
    for (const { topic, topicId, partitions } of topics) {
      const key = this.usesTopicIds ? topicId : topic
      const byIndex = this.#byTopic.get(key)
      if (byIndex === undefined) continue
      for (const index of partitions) {
        const target = byIndex.get(index)
        if (target === undefined) continue
        byIndex.delete(index)
        gone.add(target)
      }
      if (byIndex.size === 0) this.#byTopic.delete(key)
    }
    if (gone.size > 0) this.targets = this.targets.filter((target) => !gone.has(target))
  }

  /** Replaces the targets with copies, and leaves the originals to the fetch that is using them. */
  takeCopies(): void {
    this.isBusy = false
    this.targets = this.targets.map((target) => target.copy())
    for (const target of this.targets) {
      this.#byTopic.get(this.usesTopicIds ? target.topicId : target.topic)?.set(target.partitionIndex, target)
    }
  }
}

export class FetchSessions {
  readonly #maxSessions: number
  readonly #maxTargets: number
  readonly #clock: Clock
  readonly #random: Random
  /** In order of last use. */
  readonly #sessions = new Map<number, FetchSession>()
  /** The number of targets in all sessions. */
  #targetCount = 0

  /** `maxSessions`: max.incremental.fetch.session.cache.slots. */
  constructor(maxSessions: number, clock: Clock, random: Random, maxTargets = MAX_TARGETS) {
    this.#maxSessions = maxSessions
    this.#maxTargets = maxTargets
    this.#clock = clock
    this.#random = random
  }

  get count(): number {
    return this.#sessions.size
  }

  resolve(request: FetchSessionRequest, usesTopicIds: boolean): FetchContext {
    const { sessionId, sessionEpoch } = request
    if (sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH) {
      this.#forget(sessionId)
      if (sessionEpoch === FINAL_EPOCH || !this.#makeRoom(request.topics)) return sessionless(request.topics)
      return this.#open(request.topics, usesTopicIds)
    }
    const session = this.#sessions.get(sessionId)
    if (session === undefined) return refused(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    if (session.epoch !== sessionEpoch) return refused(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
    if (session.usesTopicIds !== usesTopicIds) return refused(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)
    return this.#continue(session, request)
  }

  /** Closes a session whose id the client will never receive. */
  close(context: FetchContext): void {
    this.#forget(context.sessionId)
  }

  #forget(id: number): void {
    this.#targetCount -= this.#sessions.get(id)?.targets.length ?? 0
    this.#sessions.delete(id)
  }

  #open(topics: readonly AskedTopic[], usesTopicIds: boolean): FetchContext {
    const session = new FetchSession(this.#newId(), usesTopicIds)
    session.lastUsed = this.#clock.monotonic()
    session.ask(topics)
    this.#sessions.set(session.id, session)
    this.#targetCount += session.targets.length
    return new FetchContext(ErrorCode.NONE, session.targets, session)
  }

  #continue(session: FetchSession, request: FetchSessionRequest): FetchContext {
    session.epoch = nextEpoch(session.epoch)
    session.lastUsed = this.#clock.monotonic()
    this.#sessions.delete(session.id)
    this.#sessions.set(session.id, session)
    if (session.isBusy) session.takeCopies()
    const before = session.targets.length
    session.ask(request.topics)
    if (request.forgottenTopicsData.length > 0) session.forget(request.forgottenTopicsData)
    this.#targetCount += session.targets.length - before
    if (session.targets.length === 0) {
      this.#forget(session.id)
      return sessionless(request.topics)
    }
    if (session.targets.length > before && this.#targetCount > this.#maxTargets) {
      // The client starts over without a session.
      this.#forget(session.id)
      return refused(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    }
    return new FetchContext(ErrorCode.NONE, session.targets, session, false)
  }

  #makeRoom(topics: readonly AskedTopic[]): boolean {
    const wanted = topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
    const hasRoom = () => this.#sessions.size < this.#maxSessions && this.#targetCount + wanted <= this.#maxTargets
    for (const [id, session] of this.#sessions) {
      if (hasRoom()) return true
      if (this.#clock.monotonic() - session.lastUsed < EVICTION_MS) return false
      this.#forget(id)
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

/** Moves the targets that had records to the end. Returns a new array, because the old one may still be in use. */
function rotateServed(targets: FetchTarget[]): FetchTarget[] {
  const count = targets.length
  let withRecords = 0
  for (const target of targets) if (target.recordsSize > 0) withRecords++
  if (withRecords === 0 || withRecords === count) return targets
  const next = targets.filter(({ recordsSize }) => recordsSize === 0)
  for (const target of targets) if (target.recordsSize > 0) next.push(target)
  return next
}

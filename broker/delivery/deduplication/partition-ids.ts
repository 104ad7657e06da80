// The ids that one partition has seen, for as long as this broker leads it in one epoch. They include those of its
// inlet and, in a queue with priorities, those of the corresponding high and low partitions and of their inlets.
//
// The index says exactly what these logs hold. Whenever that is in doubt, because an append has failed or its outcome
// is unknown, this object is given up, and its successor reads the logs again.

import { earliestTime } from '../../../host/earliest-time.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { normalPartitionOf } from '../../../protocol/priorities.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { editHeaders } from '../../../protocol/records/headers.ts'
import { ID_HEADER, SIGNED_ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { Appended } from '../../data/produce/produce-to-leader.ts'
import { hasInlet, inletName } from '../../metadata/derived-topics.ts'
import { awaitsUpgrade } from '../../metadata/features.ts'
import { CLOCK_TOLERANCE_MS } from '../../network/peers/clock/cluster-clock.ts'
import type { Partition } from '../../replication/partition.ts'
import {
  AppendInSession,
  CALL_TIMEOUT_MS,
  failed,
  type LogSession,
  OpenSession,
  type Outcome,
  ReadSessionIds,
  type StoredSignedId,
  type Target,
  type UniqueMessage,
} from './calls.ts'
import { type First, IdIndex } from './id-index.ts'
import type { DeduplicationParts } from './parts.ts'
import { idAtPlace, sign, verify } from './signed-id.ts'
import { append, inTime, readSignedIds, recentRange, unreadable, whenCommitted } from './signed-id-log.ts'

const NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER
const TOO_OLD = failed(
  ErrorCode.INVALID_TIMESTAMP,
  "the request may be older than the queue's deduplication_window, and may have been repeated meanwhile",
)

const logName = (index: number, isInlet: boolean): string => `${index}${isInlet ? ' inlet' : ''}`

/** Returns why so many more ids cannot be held, or null. */
export type Admit = (count: number) => string | null

/** The messages that take one id, by their places: a request's part, or a single message. */
interface Unit {
  readonly fingerprint: string
  readonly messages: UniqueMessage[]
  readonly first: First | null
  /** That of the message at place 0. */
  outcome: Outcome
}

/** A new message, in the order of the call. */
interface Placed {
  readonly message: UniqueMessage
  readonly unit: Unit
  readonly place: number
}

export class PartitionIds {
  readonly index = new IdIndex()
  readonly target: Target
  readonly #parts: DeduplicationParts
  readonly #partition: Partition
  readonly #leaderEpoch: number
  /** Resolves to an error code. */
  readonly #loading: Promise<number>
  #isLoaded = false
  #isInDoubt = false
  /** With all logs but the partition's own, by `logName`. */
  readonly #sessions = new Map<string, LogSession>()
  /** The end of this object's last append to the partition. All that it has loaded is committed. */
  #appendedEnd = 0
  /** The appends to other logs that are in flight, by the fingerprints in them. */
  readonly #inFlight = new Map<string, Promise<unknown>>()
  /** The messages that were sent until this time have ids of version 4, as releases up to 0.7 have stored them. */
  #untimedUntilMs = Number.NEGATIVE_INFINITY

  constructor(parts: DeduplicationParts, partition: Partition, target: Target) {
    this.target = target
    this.#parts = parts
    this.#partition = partition
    this.#leaderEpoch = partition.leaderEpoch
    this.#loading = this.#load()
      .catch((error: unknown) => unreadable(parts, partition, error))
      .then((errorCode) => {
        if (errorCode === ErrorCode.NONE) this.#isLoaded = true
        else this.#isInDoubt = true
        return errorCode
      })
  }

  get isValid(): boolean {
    return !this.#isInDoubt && this.#partition.isLeader && this.#partition.leaderEpoch === this.#leaderEpoch
  }

  giveUp(): void {
    this.#isInDoubt = true
  }

  expire(): void {
    this.index.deferLaterThan(this.#parts.host.clock.now())
    this.index.expire(this.#expiredUntilMs)
  }

  async append(messages: readonly UniqueMessage[], admit: Admit): Promise<Outcome[]> {
    const errorCode = this.#isLoaded ? ErrorCode.NONE : await inTime(this.#parts, this.#loading)
    if (errorCode !== ErrorCode.NONE) return messages.map(() => failed(errorCode))
    for (let other = this.#inFlightWith(messages); other !== undefined; other = this.#inFlightWith(messages))
      await other
    if (!this.isValid) return messages.map(() => failed(NOT_LEADER))

    // Nothing waits from here until the new ids are in the index or in flight.
    const expiredUntilMs = this.#expiredUntilMs
    this.index.expire(expiredUntilMs)
    const placed = this.#place(messages, expiredUntilMs)
    const known = placed.filter(({ unit }) => unit.first !== null)
    // An earlier attempt at such a request may have been forgotten. The time comes from the clock of another node.
    const tooOldMs = Math.min(expiredUntilMs, this.#parts.host.clock.now() - CLOCK_TOLERANCE_MS)
    const fresh = placed.filter(({ message, unit, place }) => {
      if (unit.first !== null || (message.requestedAtMs > 0 && message.requestedAtMs <= tooOldMs)) return false
      unit.messages[place] ??= message
      return unit.messages[place] === message
    })
    const refusal = fresh.length === 0 ? null : admit(fresh.filter(({ place }) => place === 0).length)
    if (refusal !== null)
      for (const { unit } of fresh) unit.outcome = failed(ErrorCode.THROTTLING_QUOTA_EXCEEDED, refusal)
    const admitted = refusal === null ? fresh : []
    const { index } = this.#partition
    const byLog = Map.groupBy(admitted, ({ message: { partition, isDelayed } }) =>
      logName(partition < 0 ? index : partition, isDelayed),
    )
    await Promise.all([
      known.length > 0 && this.#confirm(known),
      ...Array.from(byLog, ([name, ofLog]) =>
        name === logName(index, false) ? this.#appendHere(ofLog) : this.#appendInSession(name, ofLog),
      ),
    ])
    return placed.map(({ message, unit: { outcome, messages }, place }) => ({
      ...outcome,
      isDuplicate: messages[place] !== message,
      messageId: place === 0 || outcome.messageId === '' ? outcome.messageId : idAtPlace(outcome.messageId, place),
    }))
  }

  /** Resolves to an error code. An object that is given up meanwhile has a successor that reads the cancellations. */
  async free(signedIds: readonly string[]): Promise<number> {
    const errorCode = await inTime(this.#parts, this.#loading)
    for (const signedId of signedIds.flatMap((text) => verify(this.target, text) ?? [])) {
      await this.#inFlight.get(signedId.fingerprint)
      this.index.free(signedId)
    }
    return this.isValid ? errorCode : ErrorCode.NONE
  }

  get #expiredUntilMs(): number {
    return Math.max(this.target.expiredUntilMs, earliestTime(this.#parts.host.clock) - this.target.windowMs)
  }

  #inFlightWith(messages: readonly UniqueMessage[]): Promise<unknown> | undefined {
    if (this.#inFlight.size === 0) return undefined
    const fingerprints = messages.flatMap(({ fingerprint, part }) => [fingerprint, part])
    return this.#inFlight.get(fingerprints.find((one) => this.#inFlight.has(one)) ?? '')
  }

  /**
   * Finds each message's unit. A leader of release 0.8 knows no parts, so they are stored only once all nodes do, and
   * a request whose messages were stored one by one is recognized in that form.
   */
  #place(messages: readonly UniqueMessage[], expiredUntilMs: number): Placed[] {
    const find = (fingerprint: string, isWanted = (_first: First) => true) =>
      this.index.find(fingerprint, (first) => first.sentAtMs > expiredUntilMs && isWanted(first))
    const firstOf = (fingerprint: string, tag: number) =>
      tag === 0
        ? find(fingerprint)
        : (find(fingerprint, ({ requestTag }) => requestTag === tag) ?? find(fingerprint, ({ isFreed }) => !isFreed))
    const storesParts = !awaitsUpgrade(this.#parts.metadata.image.brokers, 'requestParts')
    const units = new Map<string, Unit>()
    const splitParts = new Set(
      messages.filter(({ part, fingerprint }) => part && (!storesParts || find(fingerprint))).map(({ part }) => part),
    )
    for (const part of splitParts) if (find(part) !== null) splitParts.delete(part)
    return messages.map((message) => {
      const isInPart = message.part !== '' && !splitParts.has(message.part)
      const fingerprint = isInPart ? message.part : message.fingerprint
      const first = isInPart && units.has(fingerprint) ? null : firstOf(fingerprint, message.requestTag)
      // The repeat of a cancelled message and its replacement can be in one call.
      const key = isInPart || first === null ? fingerprint : `${fingerprint} ${first.sentAtMs}`
      const unit = units.getOrInsertComputed(key, () => ({ fingerprint, messages: [], first, outcome: TOO_OLD }))
      return { message, unit, place: isInPart ? message.place : 0 }
    })
  }

  /** A duplicate succeeds only once its first is committed. */
  async #confirm(known: readonly Placed[]): Promise<void> {
    const errorCode = await whenCommitted(this.#parts, this.#partition, this.#appendedEnd)
    for (const unit of new Set(known.map(({ unit }) => unit))) {
      const { sentAtMs, offset } = unit.first!
      const { messageId } = sign(this.target, { fingerprint: unit.fingerprint, sentAtMs }, this.#idVersionAt(sentAtMs))
      unit.outcome = { ...failed(errorCode), messageId, offset }
    }
  }

  async #appendHere(messages: readonly Placed[]): Promise<void> {
    const prepared = this.#sign(messages)
    const result = append(this.#parts, this.#partition, prepared.batch)
    let { errorCode } = result
    if (errorCode === ErrorCode.NONE) {
      prepared.addToIndex(result.baseOffset)
      this.#appendedEnd = result.lastOffset + 1
      const committed = new Promise<number>((resolve) => {
        const onOffset = (code: number): void => {
          // A failed write takes the records out of the log at once, so the next send must not find their ids.
          if (code !== ErrorCode.NONE) this.giveUp()
          resolve(code)
        }
        this.#partition.whenCommitted(this.#appendedEnd, { onOffset })
      })
      errorCode = await inTime(this.#parts, committed)
    }
    prepared.report({ ...result, errorCode })
  }

  /** A log that is newer than this object has no session, so the sender's retry finds its successor. */
  async #appendInSession(name: string, messages: readonly Placed[]): Promise<void> {
    const session = this.#sessions.get(name)
    const prepared = this.#sign(messages)
    const request = session && { ...session, batch: prepared.batch }
    const settled = Promise.withResolvers<void>()
    for (const { unit } of messages) this.#inFlight.set(unit.fingerprint, settled.promise)
    let result: Appended & { isRefused: boolean } = {
      errorCode: NOT_LEADER,
      errorMessage: null,
      isRefused: false,
      baseOffset: -1,
    }
    try {
      const { calls } = this.#parts
      result =
        (request && (await calls.toBroker(this.#leaderOf(request), AppendInSession, request, CALL_TIMEOUT_MS))) ??
        result
    } finally {
      if (result.errorCode === ErrorCode.NONE) prepared.addToIndex(result.baseOffset)
      else if (!result.isRefused || result.errorCode === NOT_LEADER) this.giveUp()
      for (const { unit } of messages) this.#inFlight.delete(unit.fingerprint)
      settled.resolve()
    }
    prepared.report(result)
  }

  /** The batch of new messages, and what to do when it has been appended. */
  #sign(messages: readonly Placed[]) {
    const sentAtMs = Math.floor(this.#parts.host.clock.now())
    const idVersion = this.#idVersionAt(sentAtMs)
    const firsts = new Map<Unit, { readonly at: number; readonly text: string; readonly messageId: string }>()
    const records = messages.map(({ message: { key, value, encodedHeaders }, unit, place }, at) => {
      const { fingerprint } = unit
      if (place === 0) firsts.set(unit, { at, ...sign(this.target, { fingerprint, sentAtMs }, idVersion) })
      const { text, messageId } = firsts.get(unit)!
      const added = [{ key: ID_HEADER, value: Buffer.from(idAtPlace(messageId, place)) }]
      if (place === 0) added.push({ key: SIGNED_ID_HEADER, value: Buffer.from(text) })
      return { key, value, encodedHeaders: editHeaders(encodedHeaders, [], added) }
    })
    return {
      batch: buildBatch({ records, timestamp: sentAtMs }),
      addToIndex: (baseOffset: number): void => {
        for (const [{ fingerprint, messages }, { at }] of firsts) {
          this.index.add({ fingerprint, sentAtMs }, baseOffset + at, messages[0]!.requestTag)
        }
      },
      report({ errorCode, errorMessage, baseOffset }: Appended): void {
        for (const [unit, { at, messageId }] of firsts) {
          unit.outcome = { ...failed(errorCode, errorMessage), messageId, offset: baseOffset + at }
        }
      },
    }
  }

  #idVersionAt(sentAtMs: number): 4 | 7 {
    return sentAtMs > this.#untimedUntilMs ? 7 : 4
  }

  /** An inlet is read first: it deletes a record only after the record has been committed in its partition. */
  async #load(): Promise<number> {
    const sinceMs = this.#expiredUntilMs
    for (const { name, ...log } of this.#otherLogs()) {
      const errorCode = await this.#loadInSession(name, log, sinceMs)
      if (errorCode !== ErrorCode.NONE) return errorCode
    }
    const { errorCode, from, end } = await recentRange(this.#parts, this.#partition, sinceMs)
    for (let offset = from; offset < end && this.isValid;) {
      const { next, signedIds } = await readSignedIds(this.#parts, this.#partition, offset, end)
      this.#restore(signedIds)
      offset = next
    }
    return errorCode
  }

  *#otherLogs() {
    const { configs, topics } = this.#parts.metadata.image
    const { topic, topicId, index: own } = this.#partition
    const layout = this.#parts.config.logConfigFor(topic)
    const inlet = hasInlet(configs, topic) ? topics.byName(inletName(topic)) : undefined
    for (const index of topics.byId(topicId)?.partitions.keys() ?? []) {
      if (normalPartitionOf(layout, index) !== own) continue
      if (inlet !== undefined) yield { name: logName(index, true), topicId: inlet.id, index }
      if (index !== own) yield { name: logName(index, false), topicId, index }
    }
  }

  async #loadInSession(name: string, log: Omit<LogSession, 'sessionId'>, sinceMs: number): Promise<number> {
    const { calls, host } = this.#parts
    const session = { ...log, sessionId: Buffer.from(host.random.fill(new Uint8Array(16))).toString('hex') }
    const leader = this.#leaderOf(session)
    const request = { ...session, targetLeaderEpoch: this.#leaderEpoch, sinceMs }
    const opened = await calls.toBroker(leader, OpenSession, request, CALL_TIMEOUT_MS)
    if (opened?.errorCode !== ErrorCode.NONE) return opened?.errorCode ?? NOT_LEADER
    for (let { from, end } = opened; from < end && this.isValid;) {
      const read = await calls.toBroker(leader, ReadSessionIds, { ...session, from, end }, CALL_TIMEOUT_MS)
      if (read?.errorCode !== ErrorCode.NONE) return read?.errorCode ?? NOT_LEADER
      this.#restore(read.signedIds)
      from = read.next
    }
    this.#sessions.set(name, session)
    return ErrorCode.NONE
  }

  #leaderOf({ topicId, index }: LogSession): number {
    return this.#parts.metadata.image.topics.byId(topicId)?.partitions[index]?.leader ?? -1
  }

  /** A signed id occurs again in a released message and in a resent dead letter, and counts once. */
  #restore(signedIds: readonly StoredSignedId[]): void {
    const expiredUntilMs = this.#expiredUntilMs
    for (const { text, offset, hasTimedId, requestTag, isCancelled } of signedIds) {
      const signedId = verify(this.target, text)
      if (signedId === null || signedId.sentAtMs <= expiredUntilMs) continue
      if (!hasTimedId) this.#untimedUntilMs = Math.max(this.#untimedUntilMs, signedId.sentAtMs)
      const isKnown = this.index.find(signedId.fingerprint, ({ sentAtMs }) => sentAtMs === signedId.sentAtMs) !== null
      if (!isKnown) this.index.add(signedId, offset, requestTag)
      if (isCancelled) this.index.free(signedId)
    }
  }
}

// The ids that one partition and its inlet have seen, for as long as this broker leads the partition in one epoch.
//
// The index says exactly what the two logs hold. Whenever that is in doubt, because an append has failed or its outcome
// is unknown, this object is given up, and its successor reads the logs again.

import { earliestTime } from '../../../host/earliest-time.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { editHeaders } from '../../../protocol/records/headers.ts'
import { ID_HEADER, SIGNED_ID_HEADER } from '../../../protocol/records/queue-headers.ts'
import type { Appended } from '../../data/produce/produce-to-leader.ts'
import { hasInlet, inletName } from '../../metadata/derived-topics.ts'
import type { Partition } from '../../replication/partition.ts'
import {
  AppendToInlet,
  CALL_TIMEOUT_MS,
  failed,
  type InletSession,
  OpenInlet,
  type Outcome,
  ReadInletSignedIds,
  type Target,
  type UniqueMessage,
} from './calls.ts'
import { type First, IdIndex } from './id-index.ts'
import type { DeduplicationParts } from './parts.ts'
import { sign, verify } from './signed-id.ts'
import {
  append,
  inTime,
  readSignedIds,
  recentRange,
  type StoredSignedId,
  unreadable,
  whenCommitted,
} from './signed-id-log.ts'

const NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER

/** Returns why so many more ids cannot be held, or null. */
export type Admit = (count: number) => string | null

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
  #inlet: InletSession | null = null
  /** The end of this object's last append to the partition. All that it has loaded is committed. */
  #appendedEnd = 0
  /** The appends to the inlet that are in flight, by the fingerprints in them. */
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
    const outcomes = new Map<string, Outcome>()
    const fresh = new Map<string, UniqueMessage>()
    const known = new Map<string, First>()
    const expiredUntilMs = this.#expiredUntilMs
    this.index.expire(expiredUntilMs)
    for (const message of messages) {
      const first = this.index.find(message.fingerprint)
      if (first !== null && first.sentAtMs > expiredUntilMs) known.set(message.fingerprint, first)
      else if (!fresh.has(message.fingerprint)) fresh.set(message.fingerprint, message)
    }
    const refusal = fresh.size === 0 ? null : admit(fresh.size)
    const admitted = refusal === null ? [...fresh.values()] : []
    const immediate = admitted.filter(({ isDelayed }) => !isDelayed)
    const delayed = admitted.filter(({ isDelayed }) => isDelayed)
    await Promise.all([
      known.size > 0 && this.#confirm(known, outcomes),
      immediate.length > 0 && this.#appendHere(immediate, outcomes),
      delayed.length > 0 && this.#appendToInlet(delayed, outcomes),
    ])
    return messages.map((message) => {
      const outcome = outcomes.get(message.fingerprint) ?? failed(ErrorCode.THROTTLING_QUOTA_EXCEEDED, refusal)
      return fresh.get(message.fingerprint) === message ? outcome : { ...outcome, isDuplicate: true }
    })
  }

  get #expiredUntilMs(): number {
    return Math.max(this.target.expiredUntilMs, earliestTime(this.#parts.host.clock) - this.target.windowMs)
  }

  #inFlightWith(messages: readonly UniqueMessage[]): Promise<unknown> | undefined {
    const message = messages.find(({ fingerprint }) => this.#inFlight.has(fingerprint))
    return message && this.#inFlight.get(message.fingerprint)
  }

  /** A duplicate succeeds only once its first is committed. */
  async #confirm(known: ReadonlyMap<string, First>, outcomes: Map<string, Outcome>): Promise<void> {
    const errorCode = await whenCommitted(this.#parts, this.#partition, this.#appendedEnd)
    for (const [fingerprint, { sentAtMs, offset }] of known) {
      const { messageId } = sign(this.target, { fingerprint, sentAtMs }, this.#idVersionAt(sentAtMs))
      outcomes.set(fingerprint, { ...failed(errorCode), messageId, offset })
    }
  }

  async #appendHere(messages: readonly UniqueMessage[], outcomes: Map<string, Outcome>): Promise<void> {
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
    prepared.report(outcomes, { ...result, errorCode })
  }

  async #appendToInlet(messages: readonly UniqueMessage[], outcomes: Map<string, Outcome>): Promise<void> {
    const { topic, index } = this.#partition
    const prepared = this.#sign(messages)
    const request = this.#inlet && { ...this.#inlet, batch: prepared.batch }
    const settled = Promise.withResolvers<void>()
    for (const { fingerprint } of messages) this.#inFlight.set(fingerprint, settled.promise)
    let result: Appended & { isRefused: boolean } = {
      errorCode: NOT_LEADER,
      errorMessage: null,
      isRefused: false,
      baseOffset: -1,
    }
    try {
      const { calls } = this.#parts
      result =
        (request && (await calls.toLeader(inletName(topic), index, AppendToInlet, request, CALL_TIMEOUT_MS))) ?? result
    } finally {
      if (result.errorCode === ErrorCode.NONE) prepared.addToIndex(result.baseOffset)
      else if (!result.isRefused || result.errorCode === NOT_LEADER) this.giveUp()
      for (const { fingerprint } of messages) this.#inFlight.delete(fingerprint)
      settled.resolve()
    }
    prepared.report(outcomes, result)
  }

  /** The batch of new messages, and what to do when it has been appended. */
  #sign(messages: readonly UniqueMessage[]) {
    const sentAtMs = Math.floor(this.#parts.host.clock.now())
    const idVersion = this.#idVersionAt(sentAtMs)
    const signed = messages.map(({ fingerprint }) => sign(this.target, { fingerprint, sentAtMs }, idVersion))
    const records = messages.map(({ key, value, encodedHeaders }, at) => {
      const added = [
        { key: ID_HEADER, value: Buffer.from(signed[at]!.messageId) },
        { key: SIGNED_ID_HEADER, value: Buffer.from(signed[at]!.text) },
      ]
      return { key, value, encodedHeaders: editHeaders(encodedHeaders, [], added) }
    })
    return {
      batch: buildBatch({ records, timestamp: sentAtMs }),
      addToIndex: (baseOffset: number): void => {
        for (const [at, { fingerprint }] of messages.entries())
          this.index.add({ fingerprint, sentAtMs }, baseOffset + at)
      },
      report(outcomes: Map<string, Outcome>, { errorCode, errorMessage, baseOffset }: Appended): void {
        for (const [at, { fingerprint }] of messages.entries()) {
          const { messageId } = signed[at]!
          outcomes.set(fingerprint, { ...failed(errorCode, errorMessage), messageId, offset: baseOffset + at })
        }
      },
    }
  }

  #idVersionAt(sentAtMs: number): 4 | 7 {
    return sentAtMs > this.#untimedUntilMs ? 7 : 4
  }

  /** The inlet is read first: it deletes a record only after the record has been committed in the partition. */
  async #load(): Promise<number> {
    const sinceMs = this.#expiredUntilMs
    const inletError = await this.#loadInlet(sinceMs)
    if (inletError !== ErrorCode.NONE) return inletError
    const { errorCode, from, end } = await recentRange(this.#parts, this.#partition, sinceMs)
    for (let offset = from; offset < end && this.isValid;) {
      const { next, signedIds } = await readSignedIds(this.#parts, this.#partition, offset, end)
      this.#restore(signedIds)
      offset = next
    }
    return errorCode
  }

  async #loadInlet(sinceMs: number): Promise<number> {
    const { calls, host, metadata } = this.#parts
    const { topic, index } = this.#partition
    const { configs, topics } = metadata.image
    const inlet = hasInlet(configs, topic) ? topics.byName(inletName(topic)) : undefined
    if (inlet === undefined) return ErrorCode.NONE
    const sessionId = Buffer.from(host.random.fill(new Uint8Array(16))).toString('hex')
    const session = { topicId: inlet.id, index, sessionId }
    const leader = inlet.partitions[index]?.leader ?? -1
    const request = { ...session, targetLeaderEpoch: this.#leaderEpoch, sinceMs }
    const opened = await calls.toBroker(leader, OpenInlet, request, CALL_TIMEOUT_MS)
    if (opened?.errorCode !== ErrorCode.NONE) return opened?.errorCode ?? NOT_LEADER
    for (let { from, end } = opened; from < end && this.isValid;) {
      const read = await calls.toBroker(leader, ReadInletSignedIds, { ...session, from, end }, CALL_TIMEOUT_MS)
      if (read?.errorCode !== ErrorCode.NONE) return read?.errorCode ?? NOT_LEADER
      this.#restore(read.signedIds)
      from = read.next
    }
    this.#inlet = session
    return ErrorCode.NONE
  }

  /** A signed id occurs again in a released message and in a resent dead letter, and counts once. */
  #restore(signedIds: readonly StoredSignedId[]): void {
    const expiredUntilMs = this.#expiredUntilMs
    for (const { text, offset, hasTimedId } of signedIds) {
      const signedId = verify(this.target, text)
      if (signedId === null || signedId.sentAtMs <= expiredUntilMs) continue
      if (!hasTimedId) this.#untimedUntilMs = Math.max(this.#untimedUntilMs, signedId.sentAtMs)
      if (signedId.sentAtMs > (this.index.find(signedId.fingerprint)?.sentAtMs ?? 0)) this.index.add(signedId, offset)
    }
  }
}

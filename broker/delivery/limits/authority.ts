// Grants the permits of one group on one topic, at the leader of the topic's partition 0. Each partition's leader has
// an account here, which holds its locks and the permits that it has not used yet.
//
//   opening ──every partition has reported, and the windows are known──▶ open ──▶ closed
//      ▲                                                                  │
//      └────────────────────── the limits change ─────────────────────────┘
//
// Nothing depends on an earlier authority's knowing that it was replaced. A leader that has reported here asks no
// other, and it reports only once its own predecessor can deliver nothing more (counted-locks.ts). Only a full report
// replaces an account, so the locks of a leader that has crashed count until its successor has loaded them.

import type { Host, Timer } from '../../../host/host.ts'
import type { PoolHolder } from '../../../host/memory/memory-pool.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Rate } from '../../../protocol/group-limits.ts'
import type { Priority } from '../../../protocol/priorities.ts'
import { NO_KEY } from '../share/order/key-index.ts'
import { type Answer, FULL_REPORT, type Pressure, type Report, refusal, VERDICT } from './calls.ts'
import type { Limits } from './limits.ts'
import { PartitionTurns, WHOLE_GROUP } from './partition-turns.ts'
import { START_LIMIT_MS } from './permits.ts'
import { RateLimit } from './rate-limit.ts'
import type { Starts } from './start-window.ts'
import type { StoredStarts } from './stored-starts.ts'

/** With this many entries in the window of its keys, a group waits until some expire. */
const MAX_ENTRIES = 500_000
/** So many fit however little memory there is. */
const MIN_ENTRIES = 1000
/** What an entry takes in the heap with its key, here and at its coordinator, in bytes. */
const ENTRY_SIZE = 512
/** While others wait, a partition that holds permits and has been silent this long is asked for a report. */
const MAX_SILENCE_MS = 1000
const NOTIFY_AGAIN_MS = 150
const PRESSURE_MS = 5000
/** A longer timer would overflow. */
const MAX_TIMER_MS = 86_400_000

export interface AuthorityOptions {
  readonly host: Host
  readonly memory: PoolHolder
  /** Another authority may have granted permits within the last period. */
  readonly hasPredecessor: boolean
  readonly partitionCount: () => number
  readonly priorityOf: (partition: number) => Priority
  readonly storeOf: (isByKey: boolean) => StoredStarts
  readonly notify: (partition: number, room: number) => void
  readonly onStoreFailed: (errorCode: number) => void
}

/** The entries that a permit counts in, in the window of the group and in that of its key. */
interface Permit {
  readonly ofGroup: Starts | undefined
  readonly ofKey: Starts | undefined
  isRefunded: boolean
}

class Account {
  readonly partition: number
  leaderEpoch = -1
  /** Of the last report. */
  sequence = -1
  heardAtMs = Number.NEGATIVE_INFINITY
  /** The partition has sent a full report under the present limits. */
  isCurrent = false
  /** A job that another authority has permitted may be yet to start. */
  hasForeignGrant = false
  /** The count of locks and permits by key. */
  readonly held = new Map<number, number>()
  /** The grants with a job that may be yet to start, and the others for as long as they can have refunds. */
  readonly grants = new Map<number, Permit[]>()
  readonly startedGrants = new Map<number, Permit[]>()
  waitsForRoom = false
  freedKeys: number[] = []
  notifiedAt = { sequence: -1, ms: Number.NEGATIVE_INFINITY }

  constructor(partition: number) {
    this.partition = partition
  }
}

export class Authority {
  readonly #options: AuthorityOptions
  readonly #accounts = new Map<number, Account>()
  readonly #turns: PartitionTurns
  #limits: Limits
  #rate: RateLimit | null = null
  #keyRate: RateLimit | null = null
  /** The sums of all accounts. */
  #heldCount = 0
  readonly #heldByKey = new Map<number, number>()
  /** For each key at its limit, the partitions that have been refused. */
  readonly #keyWaiters = new Map<number, Set<number>>()
  /** null until the authority knows all accounts and windows. */
  #opensAtMs: number | null = null
  /** The latest time at which a job of an earlier authority can start; null until every partition has reported. */
  #predecessorStartsEndMs: number | null
  /** The latest time at which a job can start that no present limiter knows of. */
  #earlierStartsEndMs = Number.NEGATIVE_INFINITY
  #limitedAtMs = Number.NEGATIVE_INFINITY
  #timer: Timer | null = null
  #timerAtMs = Number.POSITIVE_INFINITY
  #isClosed = false

  constructor(options: AuthorityOptions, limits: Limits) {
    this.#options = options
    this.#turns = new PartitionTurns(options.priorityOf)
    this.#limits = limits
    this.#predecessorStartsEndMs = options.hasPredecessor ? null : Number.NEGATIVE_INFINITY
    this.#applyLimits()
  }

  get pressure(): Pressure {
    return { isLimited: this.#now() - this.#limitedAtMs < PRESSURE_MS, limitedKeyCount: this.#keyWaiters.size }
  }

  /** The starts so far stay in their windows. */
  follow(limits: Limits): void {
    if (limits.signature === this.#limits.signature) return
    this.#limits = limits
    this.#opensAtMs = null
    for (const account of this.#accounts.values()) account.isCurrent = false
    this.#keyWaiters.clear()
    this.#turns.clear()
    this.#applyLimits()
  }

  #applyLimits(): void {
    const { storeOf } = this.#options
    const follow = (limit: RateLimit | null, rate: Rate | null, isByKey: boolean) => {
      if (rate === null) return null
      limit ??= new RateLimit(rate, storeOf(isByKey))
      limit.window.rate = rate
      if (limit.needsLoad) void limit.load().then((errorCode) => this.#onStored(errorCode) && this.#advance())
      return limit
    }
    // A grant must not refer to a window that is gone.
    if (Boolean(this.#rate) > Boolean(this.#limits.rate) || Boolean(this.#keyRate) > Boolean(this.#limits.keyRate)) {
      for (const account of this.#accounts.values()) {
        this.#settleGrants(account, [], this.#now() + START_LIMIT_MS)
        account.startedGrants.clear()
      }
    }
    this.#rate = follow(this.#rate, this.#limits.rate, false)
    this.#keyRate = follow(this.#keyRate, this.#limits.keyRate, true)
  }

  /** The caller has checked that the report has these limits, and comes from no leader that is known to be replaced. */
  async receive(report: Report): Promise<Answer> {
    const account = this.#accountOf(report.partition)
    if (!this.#book(account, report)) return refusal(ErrorCode.FENCED_LEADER_EPOCH)
    this.#expire()
    // A key that is refused below must stay blocked, so these are the keys that were freed before.
    const { freedKeys } = account
    account.freedKeys = []
    const verdicts = report.asks.flatMap((ask) => this.#grant(account, ask, report.hasSessionAsk))
    const [room, isOpening] = [this.#roomFor(report.partition), !this.#isOpen]
    account.waitsForRoom = room === 0 && (report.hasDemand || verdicts.includes(VERDICT.GROUP_FULL))
    if (!report.hasDemand && verdicts.length === 0) this.#turns.leave(WHOLE_GROUP, report.partition)
    const isRefused = account.waitsForRoom && report.hasSessionAsk && verdicts.at(-1) !== VERDICT.GRANTED
    if (isRefused) this.#turns.onRefused(WHOLE_GROUP, report.partition)
    if (account.waitsForRoom && !isOpening) this.#limitedAtMs = this.#now()
    this.#advance()
    if (verdicts.includes(VERDICT.GRANTED)) {
      const errorCodes = await Promise.all(this.#rates.map((limit) => limit.save() ?? ErrorCode.NONE))
      if (!errorCodes.every((errorCode) => this.#onStored(errorCode))) return refusal(ErrorCode.REQUEST_TIMED_OUT)
    }
    return { errorCode: ErrorCode.NONE, isOpening, room, verdicts, freedKeys }
  }

  #accountOf(partition: number): Account {
    return this.#accounts.getOrInsertComputed(partition, () => new Account(partition))
  }

  /** False if the report was overtaken, or adds to one that has not arrived here. */
  #book(account: Account, report: Report): boolean {
    const { leaderEpoch, sequence, follows, keys, unused, openGrants } = report
    const isNewLeader = leaderEpoch > account.leaderEpoch
    if (!isNewLeader && (leaderEpoch < account.leaderEpoch || sequence <= account.sequence)) return false
    if (follows !== FULL_REPORT && (isNewLeader || !account.isCurrent || follows !== account.sequence)) return false
    const startsEndMs = this.#now() + (follows === FULL_REPORT ? report.earlierStartsInMs : 0)
    this.#earlierStartsEndMs = Math.max(this.#earlierStartsEndMs, startsEndMs)
    if (isNewLeader) this.#settleGrants(account, [], startsEndMs)
    account.leaderEpoch = leaderEpoch
    account.sequence = sequence
    account.heardAtMs = this.#now()
    const before = follows === FULL_REPORT ? [...account.held] : []
    for (const key of keys) this.#hold(account, key, follows === FULL_REPORT ? 1 : -1)
    for (const [key, count] of before) this.#hold(account, key, -count)
    for (const { grantId, indexes } of unused) {
      const permits = account.grants.get(grantId) ?? account.startedGrants.get(grantId) ?? []
      for (const index of indexes) this.#refund(permits[index])
    }
    this.#settleGrants(account, openGrants, startsEndMs)
    if (follows === FULL_REPORT) account.startedGrants.clear()
    for (const id of report.endedGrants) account.startedGrants.delete(id)
    account.isCurrent = true
    account.hasForeignGrant = openGrants.some((id) => !account.grants.has(id))
    return true
  }

  #hold(account: Account, key: number, change: number): void {
    this.#heldCount += change
    for (const counts of [account.held, this.#heldByKey]) {
      const count = (counts.get(key) ?? 0) + change
      if (count < 0) throw new Error(`assertion: ${count} permits of the key ${key} are held`)
      if (count === 0) counts.delete(key)
      else counts.set(key, count)
    }
    if (change > 0) return
    this.#turns.onEnded(key, account.partition)
    this.#onEased(key)
  }

  /** The jobs of all grants but these start by `startsEndMs`, or never. */
  #settleGrants({ grants, startedGrants }: Account, openIds: readonly number[], startsEndMs: number): void {
    const open = new Set(openIds)
    for (const [id, permits] of grants) {
      if (open.has(id)) continue
      for (const { ofGroup, ofKey, isRefunded } of permits) {
        if (ofGroup) this.#rate!.window.settle(ofGroup, isRefunded ? null : startsEndMs)
        if (ofKey) this.#keyRate!.window.settle(ofKey, isRefunded ? null : startsEndMs)
      }
      grants.delete(id)
      startedGrants.set(id, permits)
    }
  }

  #refund(permit: Permit | undefined): void {
    if (permit === undefined || permit.isRefunded) return
    permit.isRefunded = true
    if (permit.ofGroup) this.#rate!.refund(permit.ofGroup)
    if (!permit.ofKey) return
    this.#keyRate!.refund(permit.ofKey)
    this.#onEased(permit.ofKey.key)
  }

  #grant(account: Account, { grantId, keys }: Report['asks'][number], hasSession: boolean): number[] {
    const { countsLocks, countsStarts } = this.#limits
    const [{ partition }, turns, nowMs] = [account, this.#turns, this.#now()]
    let room = this.#roomFor(partition)
    const granted = new Set<number>()
    const verdicts = keys.map((key) => {
      if (room === 0) return VERDICT.GROUP_FULL
      if (!this.#hasRoom(key) || turns.mustWait(key, partition)) {
        this.#keyWaiters.getOrInsertComputed(key, () => new Set()).add(partition)
        if (hasSession) turns.onRefused(key, partition)
        return VERDICT.KEY_FULL
      }
      room--
      granted.add(key)
      if (countsLocks) this.#hold(account, key, 1)
      if (!countsStarts) return VERDICT.GRANTED
      const [ofGroup, ofKey] = [this.#rate?.take(NO_KEY, nowMs), this.#keyRate?.take(key, nowMs)]
      account.grants.getOrInsertComputed(grantId, () => []).push({ ofGroup, ofKey, isRefunded: false })
      return VERDICT.GRANTED
    })
    if (granted.size > 0) turns.onGranted(WHOLE_GROUP, partition)
    for (const key of granted) if (turns.onGranted(key, partition)) this.#onEased(key)
    return verdicts
  }

  /** The permits that the limits of the whole group have left. */
  #room(): number {
    if (!this.#isOpen) return 0
    const entryCount = this.#keyRate?.window.entryCount ?? 0
    const affordable = Math.floor(this.#options.memory.roomAt(entryCount * ENTRY_SIZE) / ENTRY_SIZE)
    const entries = Math.min(MAX_ENTRIES - entryCount, Math.max(affordable, MIN_ENTRIES - entryCount))
    const starts = this.#rate?.window.roomOf(NO_KEY) ?? Number.POSITIVE_INFINITY
    return Math.max(0, Math.min(entries, starts, this.#limits.concurrency - this.#heldCount))
  }

  #roomFor(partition: number): number {
    return this.#turns.mustWait(WHOLE_GROUP, partition) ? 0 : this.#room()
  }

  #hasRoom(key: number): boolean {
    const starts = this.#keyRate?.window.roomOf(key) ?? 1
    return starts > 0 && (this.#heldByKey.get(key) ?? 0) < this.#limits.keyConcurrency
  }

  #onEased(key: number): void {
    const hasRoom = this.#hasRoom(key)
    this.#turns.follow(key, hasRoom, this.#now())
    const partitions = this.#keyWaiters.get(key)
    if (partitions === undefined || !hasRoom) return
    this.#keyWaiters.delete(key)
    for (const partition of partitions) this.#accounts.get(partition)!.freedKeys.push(key)
  }

  #expire(): void {
    const rates = this.#rates
    if (this.#opensAtMs === null && this.#missingPartitions().length === 0 && !rates.some((one) => one.needsLoad)) {
      const startsEndMs = Math.max(this.#now(), this.#earlierStartsEndMs)
      for (const limit of rates) limit.restore(startsEndMs)
      this.#predecessorStartsEndMs ??= startsEndMs
      const timesMs = rates.map((limit) => limit.successorOpensAtMs(this.#predecessorStartsEndMs!))
      this.#opensAtMs = Math.max(this.#now(), ...timesMs)
    }
    this.#rate?.expire(this.#now(), () => {})
    this.#keyRate?.expire(this.#now(), (key) => this.#onEased(key))
    this.#turns.follow(WHOLE_GROUP, this.#room() > 0, this.#now())
    this.#turns.expire(this.#now(), (key) => this.#onEased(key))
  }

  /** Tells the partitions of what they wait for, asks for the reports that are missing, and sets the timer. */
  #advance(): void {
    if (this.#isClosed) return
    this.#expire()
    const nowMs = this.#now()
    const isAwaited = this.#keyWaiters.size > 0 || this.#accounts.values().some((account) => account.waitsForRoom)
    for (const [partition, account] of this.#accounts) {
      const holdsAny = account.held.size + account.grants.size > 0 || account.hasForeignGrant
      const isOverdue = holdsAny && nowMs - account.heardAtMs >= MAX_SILENCE_MS
      const hasNews = account.freedKeys.length > 0 || (account.waitsForRoom && this.#roomFor(partition) > 0)
      if (hasNews || (isOverdue && isAwaited)) this.#notify(partition)
    }
    for (const partition of this.#opensAtMs === null ? this.#missingPartitions() : []) {
      // A report at once would list the same foreign grant again.
      if (!this.#accounts.get(partition)?.isCurrent) this.#notify(partition)
    }
    const opensAtMs = this.#opensAtMs !== null && this.#opensAtMs > nowMs ? [this.#opensAtMs] : []
    const atMs = Math.min(
      ...opensAtMs,
      this.#turns.nextExpiryMs,
      ...this.#rates.map(({ window }) => window.nextExpiryMs),
    )
    if (atMs >= this.#timerAtMs) return
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = this.#options.host.timers.after(Math.min(Math.ceil(atMs - nowMs), MAX_TIMER_MS), () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY
      this.#advance()
    })
  }

  /** A notification may be lost. The heartbeats of the partitions that wait make the authority repeat it. */
  #notify(partition: number): void {
    const account = this.#accountOf(partition)
    const nowMs = this.#now()
    if (account.notifiedAt.sequence === account.sequence && nowMs - account.notifiedAt.ms < NOTIFY_AGAIN_MS) return
    account.notifiedAt = { sequence: account.sequence, ms: nowMs }
    this.#options.notify(partition, this.#roomFor(partition))
  }

  #missingPartitions(): number[] {
    const partitions = Array.from({ length: this.#options.partitionCount() }, (_, index) => index)
    const isKnown = (account: Account | undefined) => account?.isCurrent && !account.hasForeignGrant
    return partitions.filter((partition) => !isKnown(this.#accounts.get(partition)))
  }

  #onStored(errorCode: number): boolean {
    if (errorCode !== ErrorCode.NONE && !this.#isClosed) this.#options.onStoreFailed(errorCode)
    return !this.#isClosed
  }

  /** The partitions that wait go on to the successor. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#options.memory.close()
    for (const [partition, { waitsForRoom }] of this.#accounts) if (waitsForRoom) this.#options.notify(partition, 0)
  }

  get #rates(): RateLimit[] {
    return [this.#rate, this.#keyRate].filter((limit) => limit !== null)
  }

  get #isOpen(): boolean {
    return this.#opensAtMs !== null && this.#opensAtMs <= this.#now()
  }

  #now(): number {
    return this.#options.host.clock.monotonic()
  }
}

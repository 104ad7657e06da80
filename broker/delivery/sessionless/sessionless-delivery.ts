// Receiving and acknowledging without a share session, at any node. The records are locked in the same share
// partitions that Kafka's share consumers use, so both kinds of consumer can work in one group. The caller authorizes,
// and has initialized the group's offsets.
//
// A call acquires at one leader at a time, because surplus locks would count as deliveries. A leader that has nothing
// sends a notification when it has, so a waiting call holds no connection.

import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { REJECT } from '../../../protocol/share-record-state.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { COORDINATOR_CHANGE_MS } from '../../coordinator/share/share-state-client.ts'
import type { MetadataDelta } from '../../metadata/delta.ts'
import type { MetadataImage, TopicImage } from '../../metadata/image.ts'
import { acrossLeaderChange } from '../../network/peers/leader-change.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { type CopyResult, copyResult } from '../copy/calls.ts'
import type { SharePartitions } from '../share/share-partitions.ts'
import { acquire, claim, confirmSettings } from './acquire.ts'
import type {
  Acquired,
  InFlight,
  InFlightCounts,
  MessageLock,
  ReceiveOptions,
  Settlement,
  Subscription,
} from './calls.ts'
import * as call from './calls.ts'
import { countInFlight, countsError, describeInFlight, inFlightError } from './describe-in-flight.ts'
import { describeKeys, keysError } from './describe-keys.ts'
import { exempt } from './exempt.ts'
import type { LeaderContext } from './leader-context.ts'
import { move } from './move.ts'
import { oldestWaiting } from './oldest-waiting.ts'
import { ReceiveOrder } from './receive-order.ts'
import { EmptyPartitions, Receivers } from './receivers.ts'
import { SessionlessPartitions } from './sessionless-partitions.ts'
import { settle } from './settle.ts'
import { Settler } from './settler.ts'

export interface SessionlessDeliveryOptions extends Omit<LeaderContext, 'partitions'> {
  readonly nodeId: number
  readonly config: BrokerConfig
  readonly calls: PrivateCalls
  readonly shares: SharePartitions
}

/** A notification is lost when its sender crashes, so the leaders are asked again this often. */
const RECHECK_MS = 5000
const RETRY_MS = 100
const CALL_TIMEOUT_MS = 15_000
const DRAIN_CHECK_MS = 5
/** Without a controller no coordinator moves, so a longer wait would only delay the stop of a whole cluster. */
const URGENT_DRAIN_MS = 2000
const NO_LEADER = -1
/** A claim ends with the record that reaches this many bytes, counted after decompression. */
const MAX_CLAIMED_SIZE = 512 * 1024
const UNAVAILABLE = call.acquireError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
const UNKNOWN_TOPIC: Acquired = { errorCode: ErrorCode.UNKNOWN_TOPIC_ID, records: [] }
/** Errors that waiting does not resolve. */
const FINAL: ReadonlySet<number> = new Set([ErrorCode.GROUP_MAX_SIZE_REACHED, ErrorCode.UNKNOWN_SERVER_ERROR])

export class SessionlessDelivery {
  readonly partitions: SessionlessPartitions
  readonly #options: SessionlessDeliveryOptions
  readonly #settler: Settler
  /** The calls in progress here that change locks. A Set of them would keep their results until a full collection. */
  #changeCount = 0
  readonly #receivers = new Map<string, Receivers>()
  readonly #order = new ReceiveOrder()
  #isClosed = false

  constructor(options: SessionlessDeliveryOptions) {
    this.#options = options
    const { host, calls, nodeId, shares } = options
    const leaderOf = (of: Subscription, partition: number) => this.#leaderOf(of, partition)
    this.#settler = new Settler({ host, calls, leaderOf, isClosed: () => this.#isClosed })
    const notify = (brokerId: number, of: Subscription & { partition: number }) => {
      if (!this.#isClosed) void calls.toBroker(brokerId, call.RecordsAvailable, { ...of, brokerId: nodeId })
    }
    this.partitions = new SessionlessPartitions({ ...options, notify })
    const context = { ...options, partitions: this.partitions }
    const serveChange: PrivateCalls['serve'] = (served, handle) =>
      calls.serve(served, (request) => {
        const change = Promise.resolve(handle(request))
        this.#changeCount++
        return change.finally(() => this.#changeCount--)
      })
    const giveBack = this.giveBack.bind(this)
    serveChange(call.AcquireRecords, (request) => acquire(context, request, giveBack))
    serveChange(call.ClaimRecords, (request) => claim(context, request))
    serveChange(call.ChangeLocks, (request) => settle(context, request))
    serveChange(call.RejectRecords, (request) => settle(context, request, REJECT))
    calls.serve(call.MoveRecords, (request) => move(context, request))
    calls.serve(call.ExemptRecords, async (request) => ({ errorCode: await exempt(context, shares, request) }))
    calls.serve(call.CountInFlight, (request) => countInFlight(context, request, request.partition))
    calls.serve(call.DescribeInFlight, (request) => describeInFlight(context, request))
    calls.serve(call.ReadOldestWaiting, (request) => oldestWaiting(context, request, request.partition))
    calls.serve(call.ConfirmSettings, async (request) => ({ errorCode: await confirmSettings(context, request) }))
    calls.serve(call.DescribeKeys, (request) => describeKeys(context, request, request.partition))
    calls.serve(call.ListSubscribers, ({ groupId }) => ({ ids: shares.loadedSubscribers(groupId) }))
    calls.serve(call.RecordsAvailable, (request) => {
      this.#receivers.get(keyOf(request))?.notify(request.brokerId, request.partition)
      return {}
    })
    calls.serve(call.ReloadShareState, ({ groupId, topicId, partitions }) => {
      for (const index of partitions) shares.onStateReplaced(groupId, topicId, index)
      return {}
    })
    options.metadata.subscribe((image, delta) => this.#wakeOnGrowth(image, delta))
  }

  /** No leader announces the records of a partition that a waiting call has never asked for. */
  #wakeOnGrowth(image: MetadataImage, { from, changedPartitions }: MetadataDelta): void {
    for (const topicId of changedPartitions.keys()) {
      const countIn = ({ topics }: MetadataImage) => topics.byId(topicId)?.partitions.length
      if (countIn(image) === countIn(from)) continue
      for (const [key, receivers] of this.#receivers) if (key.startsWith(`${topicId}:`)) receivers.notify(NO_LEADER)
    }
  }

  /** Resolves as soon as there are records, or without any after `waitMs`; then an error code says if that is why. */
  async receive(of: Subscription, options: ReceiveOptions): Promise<Acquired> {
    const key = keyOf(of)
    const receivers = this.#receivers.get(key) ?? new Receivers()
    this.#receivers.set(key, receivers)
    receivers.count++
    try {
      const acquired = await this.#poll(of, options, receivers)
      if (options.signal?.aborted !== true) return acquired
      await this.giveBack(of, acquired.records)
      return { errorCode: ErrorCode.NONE, records: [] }
    } finally {
      if (--receivers.count === 0) this.#receivers.delete(key)
      else receivers.wakeOne()
    }
  }

  async #poll(of: Subscription, options: ReceiveOptions, receivers: Receivers): Promise<Acquired> {
    const { host } = this.#options
    const { clock, timers } = host
    const isOver = () => this.#isClosed || options.signal?.aborted === true
    const mayRepeat = () => !isOver() && !this.#topic(of)?.partitions.some(({ leader }) => leader === NO_LEADER)
    const endMs = clock.monotonic() + options.waitMs
    let empty: EmptyPartitions | null = null
    for (let firstId = NO_LEADER; ; firstId = receivers.notifierId) {
      const { version } = receivers
      const ask = async () => {
        const [topic, nowMs] = [this.#topic(of), clock.monotonic()]
        if (topic === undefined) return UNKNOWN_TOPIC
        const isCurrent = empty?.topic === topic && nowMs < Math.min(empty.sinceMs + RECHECK_MS, endMs)
        if (empty === null || !isCurrent) empty = new EmptyPartitions(receivers, topic, nowMs)
        return await this.#acquireAnywhere(of, options, firstId, empty)
      }
      const acquired = await acrossLeaderChange(host, mayRepeat, ask, COORDINATOR_CHANGE_MS)
      const leftMs = endMs - clock.monotonic()
      if (acquired.records.length > 0 || FINAL.has(acquired.errorCode) || leftMs <= 0 || isOver()) return acquired
      const isHealthy = acquired.errorCode === ErrorCode.NONE
      if (isHealthy && version !== receivers.version) continue
      await receivers.wait(timers, Math.ceil(Math.min(leftMs, isHealthy ? RECHECK_MS : RETRY_MS)), options.signal)
      if (isOver()) return acquired
    }
  }

  async #acquireAnywhere(
    of: Subscription,
    options: ReceiveOptions,
    firstId: number,
    empty: EmptyPartitions,
  ): Promise<Acquired> {
    const { topic, receivers } = empty
    const { calls, config, metadata, nodeId } = this.#options
    const { maxRecords, maxPayloadSize, lockDurationMs } = options
    const asked = {
      maxRecords,
      maxPayloadSize,
      lockDurationMs,
      metadataOffset: metadata.image.offset,
      watcherId: nodeId,
      holder: options.holder ?? '',
      keepsExpiredLastAttempt: options.keepsExpiredLastAttempt ?? false,
      ignoresPause: options.ignoresPause ?? false,
      confirmsStarts: options.confirmsStarts ?? false,
      readsEncodedHeaders: true,
    }
    let errorCode: number = ErrorCode.NONE
    let isLimited = false
    // A move task gives newer records back, so urgent ones would keep it from the others.
    const plan = this.#order.plan(
      keyOf(of),
      topic,
      asked.ignoresPause ? null : config.logConfigFor(topic.name),
      firstId,
    )
    for (const [brokerId, led] of plan.calls) {
      const [partitions, { version }] = [led.filter((index) => !empty.has(index)), receivers]
      if (partitions.length === 0) continue
      const request = { groupId: of.groupId, topicId: of.topicId, partitions, ...asked }
      const acquired = (await calls.toBroker(brokerId, call.AcquireRecords, request, CALL_TIMEOUT_MS)) ?? UNAVAILABLE
      if (acquired.records.length > 0) {
        plan.onEnded?.(partitions[0]!)
        return { errorCode: ErrorCode.NONE, records: acquired.records }
      }
      errorCode ||= acquired.errorCode
      isLimited ||= acquired.isLimited
      if (acquired.isThrottled) break
      if (acquired.errorCode === ErrorCode.NONE && !acquired.isLimited) empty.add(partitions, version)
    }
    if (isLimited) plan.onLimited()
    else plan.onEnded?.(null)
    return { errorCode, records: [] }
  }

  /** Locks the given records of one partition. Those that are completed, locked or deleted are left out. */
  async claim(of: Subscription, partition: number, offsets: readonly number[], lockDurationMs: number) {
    const request = {
      ...of,
      partition,
      offsets: [...offsets],
      lockDurationMs,
      readsEncodedHeaders: true,
      maxSize: MAX_CLAIMED_SIZE,
    }
    const leaderId = this.#leaderOf(of, partition)
    return (
      (await this.#options.calls.toBroker(leaderId, call.ClaimRecords, request)) ?? { ...UNAVAILABLE, unreadCount: 0 }
    )
  }

  /**
   * Resolves to an OUTCOME for each entry, once the changes are durable; settle.ts has the rules. With
   * `needsValidFirst`, an invalid first entry is the outcome of all, and nothing changes.
   */
  acknowledge(of: Subscription, entries: readonly Settlement[], needsValidFirst = true): Promise<number[]> {
    return this.#settler.inOrder(of, entries, false, needsValidFirst)
  }

  /** As `acknowledge`, but no entry affects another. */
  acknowledgeEach(of: Subscription, entries: readonly Settlement[]): Promise<number[]> {
    return this.#settler.each(of, entries)
  }

  /** Releases records without counting their delivery. One that cannot be released returns when its lock expires. */
  async giveBack(of: Subscription, locks: readonly MessageLock[]): Promise<void> {
    const entries = locks.map((lock) => ({ ...lock, status: 'success' as const, isUnstarted: true }))
    await this.#settler.inOrder(of, entries, true)
  }

  /** Outlasts a change of the target's leader. */
  async move(request: call.MoveRequest): Promise<CopyResult> {
    const { calls, host } = this.#options
    for (const endMs = host.clock.monotonic() + CALL_TIMEOUT_MS; ; await sleep(host.timers, RETRY_MS)) {
      const leaderId = this.#leaderOf(request, request.partition)
      const response = await calls.toBroker(leaderId, call.MoveRecords, request, CALL_TIMEOUT_MS)
      const result = response ?? copyResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
      const isOver = this.#isClosed || host.clock.monotonic() >= endMs
      if (result.errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER || isOver) return result
    }
  }

  /** Must precede a purge. Resolves to an error code. */
  async exempt(request: call.ExemptRequest): Promise<number> {
    const leaderId = this.#leaderOf(request, request.partition)
    const response = await this.#options.calls.toBroker(leaderId, call.ExemptRecords, request, CALL_TIMEOUT_MS)
    return response?.errorCode ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  count(of: Subscription, partition: number): Promise<InFlightCounts> {
    return this.#askLeader(of, partition, countsError, (leaderId) =>
      this.#options.calls.toBroker(leaderId, call.CountInFlight, { ...of, partition }, RECHECK_MS),
    )
  }

  /** The age of the oldest available record; null if the leader cannot say. */
  async oldestAgeMs(of: Subscription, partition: number): Promise<number | null> {
    const [leaderId, request] = [this.#leaderOf(of, partition), { ...of, partition }]
    const response = await this.#options.calls.toBroker(leaderId, call.ReadOldestWaiting, request, RECHECK_MS)
    return response?.errorCode === ErrorCode.NONE ? response.ageMs : null
  }

  /** Succeeds once the partition follows the group configs that this broker has. */
  async confirmSettings(of: Subscription, partition: number): Promise<{ errorCode: number }> {
    const { calls, metadata } = this.#options
    const request = { ...of, partition, metadataOffset: metadata.image.offset }
    return (await calls.toBroker(this.#leaderOf(of, partition), call.ConfirmSettings, request)) ?? UNAVAILABLE
  }

  describe(of: Subscription, partition: number, query = call.ALL_RUNS): Promise<InFlight> {
    return this.#askLeader(of, partition, inFlightError, (leaderId) =>
      this.#options.calls.toBroker(leaderId, call.DescribeInFlight, { ...of, partition, ...query }),
    )
  }

  /** The keys with the largest backlog in one partition of a fair group. */
  keys(of: Subscription, partition: number): Promise<call.KeyBacklogs> {
    return this.#askLeader(of, partition, keysError, (leaderId) =>
      this.#options.calls.toBroker(leaderId, call.DescribeKeys, { ...of, partition }, RECHECK_MS),
    )
  }

  /** The subscribers of a broadcast group that may hold locks in a partition; null if its leader does not respond. */
  async activeSubscribers(of: Subscription, partition: number): Promise<string[] | null> {
    const leaderId = this.#leaderOf(of, partition)
    return (await this.#options.calls.toBroker(leaderId, call.ListSubscribers, { groupId: of.groupId }))?.ids ?? null
  }

  /**
   * The group's persisted state was reset or deleted. A leader that misses this call is fenced by its next write. Only
   * queue groups need it: the others have no state in memory while they are empty, which a reset requires.
   */
  async onStateReplaced(of: Subscription, partitions: readonly number[]): Promise<void> {
    const { calls, shares, nodeId } = this.#options
    const leaders = shares.settingsOf(of.groupId).isQueue ? partitions.map((index) => this.#leaderOf(of, index)) : []
    const request = { ...of, partitions: [...partitions] }
    const brokerIds = [...new Set([nodeId, ...leaders])]
    await Promise.all(brokerIds.map((id) => calls.toBroker(id, call.ReloadShareState, request, RECHECK_MS)))
  }

  /**
   * Finishes the calls in progress at this leader, stores its locks, and sends further calls to its successors. It must
   * precede a controlled shutdown: other nodes drop the responses of a fenced broker, so records would stay locked for
   * nobody, and a successor delivers a record again if its lock is not stored.
   */
  async drain(hasController: () => boolean): Promise<void> {
    const { clock, timers } = this.#options.host
    const startMs = clock.monotonic()
    const hasTime = () => clock.monotonic() - startMs < (hasController() ? COORDINATOR_CHANGE_MS : URGENT_DRAIN_MS)
    this.partitions.isDraining = true
    while ((this.#changeCount > 0 || !this.partitions.saveLocks()) && hasTime()) await sleep(timers, DRAIN_CHECK_MS)
  }

  /** Ends the calls that wait. */
  close(): void {
    this.#isClosed = true
    for (const receivers of this.#receivers.values()) receivers.wakeAll()
  }

  #askLeader<Result extends { readonly errorCode: number }>(
    of: Subscription,
    partition: number,
    failure: (errorCode: number) => Result,
    ask: (leaderId: number) => Promise<Result | null>,
  ): Promise<Result> {
    const leaderId = () => this.#leaderOf(of, partition)
    const attempt = async () => (await ask(leaderId())) ?? failure(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    return acrossLeaderChange(this.#options.host, () => !this.#isClosed && leaderId() !== NO_LEADER, attempt)
  }

  #topic({ topicId }: Subscription): TopicImage | undefined {
    return this.#options.metadata.image.topics.byId(topicId)
  }

  #leaderOf(of: Subscription, partition: number): number {
    return this.#topic(of)?.partitions[partition]?.leader ?? NO_LEADER
  }
}

const keyOf = ({ groupId, topicId }: Subscription): string => `${topicId}:${groupId}`

// Keeps a restarted replica from leading while another replica has records that it lacks. A broker cannot know that by
// itself: damage in the last records looks like a torn write, and a directory from a backup like one after a crash.
//
//   start ──▶ in doubt ── joins the ISR of another leader ──────────────────────────▶ trusted
//                └─ elected ──▶ ask the others where their logs end ──▶ copy ──▶ lead ──▶
//
// Until it leads, the replica responds like one that has not learnt of its election yet. The controller takes no part,
// so this works under Kafka's controllers too. log-comparison.ts has the rules.

import { DiskError } from '../../host/disk.ts'
import type { Host, Timer } from '../../host/host.ts'
import { LogRateLimiter } from '../../host/logging/log-rate-limiter.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { isMilena } from '../metadata/features.ts'
import type { MetadataImage, PartitionImage } from '../metadata/image.ts'
import { type PrivateCalls, UNKNOWN_CALL } from '../network/peers/private-calls.ts'
import {
  afterCut,
  type BegunCopy,
  beginCopy,
  type Doubt,
  type Inquiry,
  isEligible,
  knowsOfLoss,
  logAhead,
  neededEndOffset,
  type OtherLog,
  possibleSources,
  waitLimitMs,
} from './log-comparison.ts'
import { type CopyFailure, copyLog, DescribeLogEnds, endOf, serveLogCopies } from './log-copy.ts'
import type { Partition } from './partition.ts'

const POLL_MS = 50
const ASK_TIMEOUT_MS = 2000
const MAX_LOGS_PER_CALL = 2000
/** Each copy holds a response of a megabyte. */
const MAX_COPIES = 16
const COPY_RETRY_MS = 500
/** A wait is logged once it has lasted this long. */
const QUIET_MS = 3000
/** The leaderRecoveryState after an unclean election. */
const RECOVERING = 1

export interface LeaderRecoveryOptions {
  readonly nodeId: number
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: { readonly image: MetadataImage }
  readonly calls: PrivateCalls
  readonly directories: readonly LogDirectory[]
  readonly isControllerKafka: () => boolean
  readonly find: (topicId: string, index: number) => Partition | undefined
}

interface Doubted {
  readonly doubt: Doubt
  /** As last applied. */
  state: PartitionImage
  /** It outlasts an election and a restart, because so does what the copy has done to the log. */
  copy: BegunCopy | null
}

/** The failures of the copies from one source, since they last brought the log further. */
interface Failures {
  readonly endOffset: number
  readonly firstMs: number
  readonly lastMs: number
}

interface Election {
  readonly partition: Partition
  readonly doubted: Doubted
  readonly leaderEpoch: number
  /** When the wait for the other replicas began; null before. */
  sinceMs: number | null
  readonly answers: Map<number, OtherLog>
  /** Replicas that run an older release, or whose records are damaged. */
  readonly useless: Set<number>
  /** By source. */
  readonly failures: Map<number, Failures>
  isCopying: boolean
  /** The last copy has succeeded, so only a log that extends its result is copied next. */
  hasCopied: boolean
  /** The copies that have ended, with or without success. */
  endedCopies: number
  retryAtMs: number
}

export class LeaderRecovery {
  /** Whether the directories are as the previous process of this broker left them at a clean stop. */
  wasCleanRestart = false
  /** Called when a replica may take its role as the leader. */
  onRecovered: (partition: Partition, state: PartitionImage) => void = () => {}
  readonly #options: LeaderRecoveryOptions
  readonly #doubted = new Map<Partition, Doubted>()
  readonly #elections = new Map<Partition, Election>()
  /** The brokers to which a question is in flight. */
  readonly #asked = new Set<number>()
  readonly #warnings: LogRateLimiter
  #copyCount = 0
  #timer: Timer | null = null
  #isStopped = false

  constructor(options: LeaderRecoveryOptions) {
    this.#options = options
    this.#warnings = new LogRateLimiter(options.host.clock)
    serveLogCopies(options.calls, options.find, (partition) => this.#doubted.get(partition)?.doubt === 'lost')
  }

  /** Some replica that may be elected is in doubt. */
  get hasDoubts(): boolean {
    return [...this.#doubted.values()].some(({ state }) => isEligible(state, this.#options.nodeId))
  }

  /** To be called for each replica that the broker had before this start. */
  onOpened(partition: Partition, state: PartitionImage): void {
    const doubt = state.replicas.length > 1 ? this.#doubtAbout(partition) : null
    if (doubt === null) {
      this.#storeCopyEnd(partition, 0)
      return
    }
    const formerEndOffset = this.#directoryOf(partition)?.unfinishedCopyEnd(partition.topic, partition.index) ?? 0
    const copy = formerEndOffset > 0 ? { formerEndOffset, committedEndOffset: 0 } : null
    this.#doubted.set(partition, { doubt, state, copy })
  }

  #directoryOf({ topic, index, log }: Partition): LogDirectory | undefined {
    return this.#options.directories.find((one) => one.log(topic, index) === log)
  }

  /** Returns whether the offset is durable already. */
  #storeCopyEnd(partition: Partition, endOffset: number): boolean {
    return this.#directoryOf(partition)?.setUnfinishedCopyEnd(partition.topic, partition.index, endOffset) ?? false
  }

  #doubtAbout(partition: Partition): Doubt | null {
    const { topic, index, log } = partition
    const directory = this.#directoryOf(partition)
    if (directory?.hasLostRecords(topic, index)) return 'lost'
    if (directory !== undefined && directory.unfinishedCopyEnd(topic, index) > 0) return 'cut'
    const isCut = (log.recoveryReport?.reason ?? null) !== null
    if (!this.wasCleanRestart) return isCut || log.logEndOffset === 0 ? 'cut' : 'crashed'
    const hasChanged = isCut || log.recoveryReport?.hasChangedSinceStop || directory?.isUnaccounted(topic, index)
    return hasChanged ? 'changed' : null
  }

  /** Whether the replica may take its role in `state`. If not, it is the leader, and `onRecovered` will follow. */
  admits(partition: Partition, state: PartitionImage): boolean {
    const doubted = this.#doubted.get(partition)
    if (doubted === undefined) return true
    const { nodeId } = this.#options
    const { leader, leaderEpoch, replicas } = state
    if (replicas.length === 1 || hasJoinedIsr(nodeId, doubted.state, state)) this.#trust(partition)
    doubted.state = state
    if (leader !== nodeId || !this.#doubted.has(partition)) {
      this.#elections.delete(partition)
      return true
    }
    if (this.#elections.get(partition)?.leaderEpoch !== leaderEpoch) {
      const progress = { sinceMs: null, isCopying: false, hasCopied: false, endedCopies: 0, retryAtMs: 0 }
      const others = { answers: new Map(), useless: new Set<number>(), failures: new Map() }
      this.#elections.set(partition, { partition, doubted, leaderEpoch, ...others, ...progress })
      this.#schedule(0)
    }
    return false
  }

  forget(partition: Partition): void {
    this.#doubted.delete(partition)
    this.#elections.delete(partition)
  }

  #trust(partition: Partition): void {
    this.forget(partition)
    this.#storeCopyEnd(partition, 0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    for (const partition of this.#elections.keys()) partition.endCopy()
    this.#elections.clear()
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped || (this.#timer !== null && delayMs > 0)) return
    this.#timer?.cancel()
    this.#timer = this.#options.host.timers.after(delayMs, () => {
      this.#timer = null
      for (const election of this.#elections.values()) this.#guarded(election, () => this.#decide(election))
      if (this.#elections.size > 0) this.#schedule(POLL_MS)
      this.#askAll()
    })
  }

  /** Kafka's brokers cannot be asked. A broker that is not registered has been removed for good. */
  #silentOf({ doubted, answers, useless }: Election) {
    const { nodeId, metadata } = this.#options
    return doubted.state.replicas.flatMap((brokerId) => {
      const broker = metadata.image.brokers.get(brokerId)
      const isAsked = brokerId !== nodeId && !answers.has(brokerId) && !useless.has(brokerId)
      return isAsked && broker !== undefined && isMilena(broker) ? [{ brokerId, isFenced: broker.fenced }] : []
    })
  }

  #askAll(): void {
    const byBroker = new Map<number, Election[]>()
    for (const election of this.#elections.values()) {
      if (election.isCopying) continue
      for (const { brokerId, isFenced } of this.#silentOf(election)) {
        if (isFenced || this.#asked.has(brokerId)) continue
        const elections = byBroker.get(brokerId) ?? []
        byBroker.set(brokerId, elections)
        elections.push(election)
      }
    }
    for (const [brokerId, elections] of byBroker) void this.#ask(brokerId, elections)
  }

  async #ask(brokerId: number, elections: readonly Election[]): Promise<void> {
    this.#asked.add(brokerId)
    for (let first = 0; first < elections.length; first += MAX_LOGS_PER_CALL) {
      if (!(await this.#askAbout(brokerId, elections.slice(first, first + MAX_LOGS_PER_CALL)))) break
    }
    this.#asked.delete(brokerId)
  }

  /** Resolves to false if the broker does not respond. */
  async #askAbout(brokerId: number, elections: readonly Election[]): Promise<boolean> {
    const questions = elections.flatMap((election) => {
      const { topicId, index, log } = election.partition
      const position = this.#guarded(election, () => ({ topicId, index, ...endOf(log) }))
      return position === undefined ? [] : { election, position, endedCopies: election.endedCopies }
    })
    const logs = questions.map(({ position }) => position)
    const response = await this.#options.calls.attempt(brokerId, DescribeLogEnds, { logs }, ASK_TIMEOUT_MS)
    if (response === null) return false
    for (const [place, { election, position, endedCopies }] of questions.entries()) {
      // An answer says how the other log relates to this one as it was. A copy can change it and keep its end offset.
      if (election.isCopying || election.endedCopies !== endedCopies) continue
      if (election.partition.log.writtenEndOffset !== position.endOffset) continue
      const answer = response === UNKNOWN_CALL ? null : response.logs[place]
      if (answer === null) election.useless.add(brokerId)
      else if (answer?.errorCode === ErrorCode.NONE) election.answers.set(brokerId, { ...answer, brokerId })
      this.#guarded(election, () => this.#decide(election))
    }
    return true
  }

  #decide(election: Election): void {
    const { partition, doubted } = election
    const nowMs = this.#options.host.clock.monotonic()
    if (this.#elections.get(partition) !== election || election.isCopying || nowMs < election.retryAtMs) return
    const inquiry = this.#inquiryOf(election)
    if (this.#mustWait(election, inquiry, nowMs)) return
    const failingMs = new Map(Array.from(election.failures, ([id, { firstMs, lastMs }]) => [id, lastMs - firstMs]))
    const extendsOwn = (other: OtherLog) => other.isSuperset && other.endOffset > inquiry.own.endOffset
    const sources = possibleSources(inquiry, failingMs).filter((other) => !election.hasCopied || extendsOwn(other))
    const source = logAhead(doubted.state, inquiry.own, doubted.doubt, sources)
    if (source === undefined && failingMs.size > 0) {
      const fields = { partition: nameOf(partition), replicas: [...failingMs.keys()].join(',') }
      this.#options.host.logger.warn('a restarted replica leads without the records that it could not copy', fields)
    }
    if (source === undefined) this.#finish(election)
    else if (this.#copyCount < MAX_COPIES) void this.#copy(election, source)
  }

  /** Throws DiskError. */
  #inquiryOf(election: Election): Inquiry {
    const { partition, doubted } = election
    return {
      ...doubted,
      own: endOf(partition.log),
      answers: [...election.answers.values()],
      silent: this.#silentOf(election),
      isControllerKafka: this.#options.isControllerKafka(),
      acceptsLoss: this.#acceptsLoss(election),
      maxWaitMs: this.#options.config.get('milena.replica.recovery.wait.ms'),
    }
  }

  #mustWait(election: Election, inquiry: Inquiry, nowMs: number): boolean {
    const { host } = this.#options
    const { partition } = election
    const { silent } = inquiry
    const limitMs = waitLimitMs(inquiry)
    election.sinceMs ??= nowMs
    const waitedMs = nowMs - election.sinceMs
    const isOver = waitedMs >= limitMs
    if (limitMs > QUIET_MS && waitedMs >= QUIET_MS && (isOver || this.#warnings.take())) {
      const fields = { partition: nameOf(partition), replicas: silent.map(({ brokerId }) => brokerId).join(',') }
      if (isOver) host.logger.warn('a restarted replica leads without having compared its log with others', fields)
      else host.logger.warn('a restarted replica does not lead before it has compared its log with others', fields)
    }
    return !isOver
  }

  #acceptsLoss({ partition, doubted }: Election): boolean {
    // Kafka's controllers call the election of the last known leader unclean too.
    const isUnclean = doubted.state.leaderRecoveryState === RECOVERING && !this.#options.isControllerKafka()
    return isUnclean || partition.log.config.uncleanLeaderElectionEnable
  }

  async #copy(election: Election, source: OtherLog): Promise<void> {
    const { host, calls } = this.#options
    const { partition, doubted, answers } = election
    const { brokerId: sourceId, endOffset } = source
    const fields = { partition: nameOf(partition), sourceId, fromOffset: partition.log.logEndOffset, endOffset }
    // A resumed copy prefers the log that is known to restore the most. A longer log may turn out to contain that one.
    const isLast = doubted.copy === null || [...answers.values()].every((other) => other.endOffset <= endOffset)
    doubted.copy = beginCopy(doubted.copy, fields.fromOffset, source)
    const acceptsLoss = this.#acceptsLoss(election)
    const record = () => this.#storeCopyEnd(partition, neededEndOffset(doubted.copy!, acceptsLoss))
    // The write ends before the next response arrives.
    record()
    election.isCopying = true
    this.#copyCount++
    const onMixed = () => host.logger.warn('a damaged replica is copied in part: keys may return or be missing', fields)
    const onCut = (offset: number) => {
      doubted.copy = afterCut(doubted.copy!, partition.log.logEndOffset, offset)
      record()
    }
    const options = { endOffset, isRecorded: record, onMixed, onCut }
    const failure = await copyLog(calls, partition.beginCopy(sourceId), options).catch((error): CopyFailure => {
      if (!(error instanceof DiskError)) throw error
      return { reason: error.message, cause: 'own disk' }
    })
    this.#copyCount--
    election.isCopying = false
    election.endedCopies++
    this.#schedule(0)
    if (this.#elections.get(partition) !== election) return
    partition.endCopy()
    // The answers describe the other logs in relation to the former own one.
    answers.clear()
    election.sinceMs = null
    election.hasCopied = failure === null
    if (failure === null) {
      host.logger.info('an elected replica has copied the records that it lacked', fields)
      election.failures.delete(sourceId)
      if (isLast) this.#finish(election)
      return
    }
    // If this replica led, a damaged source would also remove its sound records beyond the damage.
    const isFinal = failure.cause === 'damage' && this.#guarded(election, () => !knowsOfLoss(this.#inquiryOf(election)))
    const message = 'an elected replica cannot copy the records that it lacks'
    if (isFinal || this.#warnings.take()) host.logger.warn(message, { ...fields, error: failure.reason })
    if (isFinal) election.useless.add(sourceId)
    else if (failure.cause !== 'own disk') this.#noteFailure(election, sourceId)
    election.retryAtMs = host.clock.monotonic() + COPY_RETRY_MS
  }

  #noteFailure({ partition, failures }: Election, sourceId: number): void {
    const nowMs = this.#options.host.clock.monotonic()
    const endOffset = partition.log.logEndOffset
    const earlier = failures.get(sourceId)
    const hasAdvanced = earlier === undefined || endOffset > earlier.endOffset
    failures.set(sourceId, { ...(hasAdvanced ? { endOffset, firstMs: nowMs } : earlier), lastMs: nowMs })
  }

  #finish({ partition, doubted }: Election): void {
    this.#trust(partition)
    this.onRecovered(partition, doubted.state)
  }

  /** Leader epochs are read from disk on first use. After a failure the next poll tries again. */
  #guarded<Result>({ partition }: Election, run: () => Result): Result | undefined {
    try {
      return run()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const fields = { partition: nameOf(partition), error: error.message }
      if (this.#warnings.take()) this.#options.host.logger.warn('a log cannot be compared with others', fields)
      return undefined
    }
  }
}

/** Whether a leader has taken the replica into its ISR. One change of the metadata may also show its election. */
function hasJoinedIsr(id: number, before: PartitionImage, state: PartitionImage): boolean {
  const { leader, isr, leaderRecoveryState } = state
  if (leader < 0 || !isr.includes(id)) return false
  return leader !== id || isr.length > 1 || (!isEligible(before, id) && leaderRecoveryState !== RECOVERING)
}

function nameOf({ topic, index }: Partition): string {
  return `${topic}-${index}`
}

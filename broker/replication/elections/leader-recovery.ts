// Keeps a restarted replica from leading while another replica has records that it lacks. A broker cannot know that by
// itself: damage in the last records looks like a torn write, and a directory from a backup like one after a crash.
//
//   start ──▶ unverified ── joins the ISR of another leader ────────────────────────▶ trusted
//                └─ elected ──▶ ask the others where their logs end ──▶ copy ──▶ lead ──▶
//
// An unclean election makes a replica unverified too. Until it leads, the replica responds like one that has not learnt
// of its election yet. The controller takes no part, so this works under Kafka's controllers too.

import { DiskError } from '../../../host/disk.ts'
import type { Timer } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { directoryOf } from '../../controller/decision.ts'
import { isEligible, RECOVERING } from '../../controller/partitions/partition-change.ts'
import type { PartitionImage } from '../../metadata/image.ts'
import { describeLogEnds } from '../../network/peers/log-ends.ts'
import type { Partition } from '../partition.ts'
import { nameOf } from '../role.ts'
import { Election, type ElectionContext, type UnverifiedLog, type Wait } from './election.ts'
import type { LossReason } from './log-comparison.ts'
import { endOf, MISSING, serveLogEnds } from './log-ends.ts'

const POLL_MS = 50
/** Each holds a response of a megabyte. */
const MAX_CATCH_UPS = 16

export interface LeaderRecoveryOptions extends Omit<ElectionContext, 'warnings' | 'catchUps'> {
  readonly find: (topicId: string, index: number) => Partition | undefined
}

export class LeaderRecovery {
  /** Whether the directories are as the previous process of this broker left them at a clean stop. */
  wasCleanRestart = false
  /** For metrics: the leaderships that this broker has begun although it may lack committed records. */
  uncleanElectionCount = 0
  lastUncleanElectionMs = 0
  onUncleanElection: () => void = () => {}
  /** Called when a replica may take its role as the leader. */
  onRecovered: (partition: Partition, state: PartitionImage) => void = () => {}
  readonly #context: ElectionContext & LeaderRecoveryOptions
  readonly #unverified = new Map<Partition, UnverifiedLog>()
  readonly #elections = new Map<Partition, Election>()
  /** The brokers to which a question is in flight. */
  readonly #asked = new Set<number>()
  #timer: Timer | null = null
  #isStopped = false

  constructor(options: LeaderRecoveryOptions) {
    const { host, calls, find, placement } = options
    this.#context = { ...options, warnings: new LogRateLimiter(host.clock), catchUps: new Semaphore(MAX_CATCH_UPS) }
    const hasLoss = (partition: Partition): boolean => {
      const unverified = this.#unverified.get(partition)
      return (
        unverified !== undefined &&
        (unverified.lossReason === 'lost' || partition.log.logEndOffset < unverified.knownEndOffset)
      )
    }
    serveLogEnds(
      calls,
      find,
      (partition) => ({ hasLoss: hasLoss(partition), isDistrusted: placement.incomplete.isDistrusted(partition) }),
      (topicId, index) => placement.missing.get(topicId, index)?.hasOlderCopy === false,
    )
  }

  /** Some replica that may be elected is unverified. */
  get hasUnverifiedLogs(): boolean {
    return [...this.#unverified.values()].some(({ state }) => isEligible(state, this.#context.nodeId))
  }

  waits(): Wait[] {
    return Array.from(this.#elections.values(), ({ wait }) => wait)
  }

  /** The replica copies what the running replicas have, and leads without the others. False if it does not wait. */
  endWait(partition: Partition): boolean {
    this.#elections.get(partition)?.acceptLoss()
    return this.#elections.has(partition)
  }

  /** To be called for each replica that the broker had before this start. */
  onOpened(partition: Partition, state: PartitionImage): void {
    const lossReason = state.replicas.length > 1 ? this.#lossReasonOf(partition, state) : null
    if (lossReason === null) return
    this.#unverified.set(partition, { lossReason, state, knownEndOffset: 0 })
    const { topic, index, log } = partition
    if (lossReason === 'damaged') this.#context.placement.directoryHolding(log)?.setDamaged(topic, index, true)
  }

  /** A new replica has lost nothing, even if the folder of an earlier topic was set aside for it. */
  onCreated({ topic, index, log }: Partition): void {
    const directory = this.#context.placement.directoryHolding(log)
    if (directory?.showsDamage(topic, index)) directory.setDamaged(topic, index, false)
  }

  #lossReasonOf({ topic, index, log }: Partition, state: PartitionImage): LossReason | null {
    const { nodeId, placement } = this.#context
    const directory = placement.directoryHolding(log)
    const recorded = isEligible(state, nodeId) ? directoryOf(state, nodeId) : null
    // The metadata vouches for the log on another disk, and not for this one.
    if (recorded !== null && placement.directories.every(({ directoryId }) => directoryId !== recorded)) return 'lost'
    if (directory?.hasLostRecords(topic, index)) return 'lost'
    if (directory?.showsDamage(topic, index)) return 'damaged'
    const isTruncated = (log.recoveryReport?.reason ?? null) !== null
    if (this.wasCleanRestart) return isTruncated || directory?.areEndsKnown === false ? 'damaged' : null
    // The marker of a clean stop is removed before a broker registers, so this one is from an earlier process.
    const stoppedEpoch = directory?.previousBrokerEpoch ?? -1
    if (stoppedEpoch >= 0 && stoppedEpoch < Number(placement.missing.previous?.epoch)) return 'damaged'
    return isTruncated || log.logEndOffset === 0 ? 'torn' : 'crashed'
  }

  /** Whether the replica may take its role in `state`. If not, it is the leader, and `onRecovered` will follow. */
  admits(partition: Partition, state: PartitionImage): boolean {
    const { nodeId, isControllerKafka } = this.#context
    const { leader, leaderEpoch, leaderRecoveryState, replicas } = state
    const isElected = leader === nodeId && leaderEpoch !== partition.leaderEpoch && !partition.isLeader
    // Kafka's controllers call the election of the last known leader unclean too, which has always restarted.
    const isUnclean = leaderRecoveryState === RECOVERING && !(isControllerKafka() && this.#unverified.has(partition))
    let unverified = this.#unverified.get(partition)
    // An unclean election empties both ELRs, unless it has chosen the last known leader again (partition-change.ts).
    const wasEligible = unverified !== undefined && state.eligibleLeaderReplicas.length + state.lastKnownElr.length > 0
    if (isElected && isUnclean && !wasEligible) {
      unverified = { lossReason: 'lost', state, knownEndOffset: 0 }
      this.#unverified.set(partition, unverified)
    }
    if (unverified === undefined) return true
    if (replicas.length === 1 || hasJoinedIsr(nodeId, unverified.state, state)) {
      this.#trust(partition)
      return true
    }
    unverified.state = state
    if (this.#elections.get(partition)?.leaderEpoch === leaderEpoch) return false
    this.#endElection(partition)
    if (leader !== nodeId) return true
    this.#elections.set(partition, new Election(this.#context, partition, unverified, isUnclean))
    this.#schedule(0)
    return false
  }

  forget(partition: Partition): void {
    this.#unverified.delete(partition)
    this.#endElection(partition)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    for (const partition of this.#elections.keys()) this.#endElection(partition)
  }

  #trust(partition: Partition): void {
    this.forget(partition)
    const directory = this.#context.placement.directoryHolding(partition.log)
    directory?.forgetLostRecords(partition.topic, partition.index)
    directory?.setDamaged(partition.topic, partition.index, false)
  }

  #endElection(partition: Partition): void {
    this.#elections.get(partition)?.end()
    this.#elections.delete(partition)
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped || (this.#timer !== null && delayMs > 0)) return
    this.#timer?.cancel()
    this.#timer = this.#context.host.timers.after(delayMs, () => {
      this.#timer = null
      for (const election of this.#elections.values()) this.#advance(election)
      if (this.#elections.size > 0) this.#schedule(POLL_MS)
      const questions = [...this.#elections.values()].flatMap((election) =>
        election.unheard.map((brokerId) => ({ election, brokerId })),
      )
      for (const [brokerId, some] of Map.groupBy(questions, ({ brokerId }) => brokerId)) {
        if (!this.#asked.has(brokerId)) void this.#ask(brokerId, some)
      }
    })
  }

  async #ask(brokerId: number, all: readonly { readonly election: Election }[]): Promise<void> {
    const questions = all.flatMap(({ election }) => {
      const { topicId, index, log } = election.partition
      const position = this.#guarded(election, () => ({ topicId, index, ...endOf(log) }))
      return position === null ? [] : { election, position, responses: election.responses }
    })
    this.#asked.add(brokerId)
    const logs = await describeLogEnds(
      this.#context.calls,
      brokerId,
      questions.map(({ position }) => position),
    )
    for (const [place, { election, responses }] of questions.entries()) {
      const log = logs[place]!
      responses.set(brokerId, typeof log === 'object' && log.isDistrusted ? { ...log, ...MISSING } : log)
      this.#advance(election)
    }
    this.#asked.delete(brokerId)
  }

  #advance(election: Election): void {
    const { partition } = election
    if (this.#elections.get(partition) !== election) return
    const outcome = this.#guarded(election, () => election.advance())
    if (outcome === null) return
    const { clock, logger } = this.#context.host
    const fields = { partition: nameOf(partition), endOffset: partition.log.logEndOffset }
    const without = outcome.without.join(',')
    if (outcome.unclean !== null) {
      this.uncleanElectionCount++
      this.lastUncleanElectionMs = clock.now()
      this.onUncleanElection()
      const message = 'unclean leader election: committed records may be missing'
      logger.warn(message, { ...fields, reason: outcome.unclean, without })
    } else if (outcome.isByQuorum) {
      logger.info('a restarted replica leads, because a quorum has compared logs', { ...fields, without })
    }
    const { state } = this.#unverified.get(partition)!
    this.#trust(partition)
    this.onRecovered(partition, state)
  }

  /** Leader epochs are read from disk on first use. After a failure the next poll tries again. */
  #guarded<Result>({ partition }: Election, run: () => Result): Result | null {
    try {
      return run()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      const { host, warnings } = this.#context
      const fields = { partition: nameOf(partition), error: error.message }
      if (warnings.take()) host.logger.warn('a log cannot be compared with others', fields)
      return null
    }
  }
}

/** Whether a leader has taken the replica into its ISR. One change of the metadata may also show its election. */
export function hasJoinedIsr(id: number, before: PartitionImage, state: PartitionImage): boolean {
  const { leader, isr, leaderRecoveryState } = state
  if (leader < 0 || !isr.includes(id)) return false
  return leader !== id || isr.length > 1 || (!isEligible(before, id) && leaderRecoveryState !== RECOVERING)
}

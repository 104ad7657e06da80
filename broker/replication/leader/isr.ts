// The in-sync replicas of one partition as its leader tracks them. A pure state machine: metadata, follower fetches and
// the controller's responses go in; the offset that all in-sync followers have, and proposed ISR changes, come out.
//
//   committed ──propose──▶ pending ──accepted, or newer metadata──▶ committed
//       ▲                     │
//       └──definite refusal───┘          a timeout is no refusal: the controller may still accept the proposal
//
// While a proposal is pending, the high watermark waits for the members of both the committed and the proposed ISR
// (KIP-497). Time only decides when to propose; no safety rule depends on it. Source: Partition, Replica.

import { countCopies } from '../../../protocol/broker-ids.ts'
import { RECOVERED, RECOVERING } from '../../controller/partitions/partition-change.ts'
import type { PartitionImage } from '../../metadata/image.ts'

export const UNKNOWN_BROKER_EPOCH = -1n
const UNKNOWN_OFFSET = -1
const NEVER = Number.NEGATIVE_INFINITY
/** How long the high watermark waits for a follower that is one round trip from joining, should it fall silent. */
const JOIN_WINDOW_MS = 1000
/** After a refusal the controller knows something that this broker's metadata does not show yet. */
const REFUSAL_BACKOFF_MS = 100

export type Assignment = Pick<PartitionImage, 'leaderEpoch' | 'partitionEpoch' | 'replicas' | 'isr'> &
  Partial<Pick<PartitionImage, 'addingReplicas' | 'eligibleLeaderReplicas' | 'lastKnownElr' | 'leaderRecoveryState'>>

/** The current epoch of a broker that may join the ISR; null if it is fenced, shutting down (KIP-841) or unhealthy. */
export type EligibleEpoch = (brokerId: number) => bigint | null

export interface IsrProposal {
  readonly leaderEpoch: number
  readonly partitionEpoch: number
  /** Each follower with the broker epoch of its latest fetch, so that a restarted one is refused (KIP-903). */
  readonly members: readonly { readonly brokerId: number; readonly brokerEpoch: bigint }[]
}

export interface FollowerFetch {
  readonly brokerId: number
  readonly brokerEpoch: bigint
  /** The follower has everything below it, fsynced unless the topic opts out. */
  readonly fetchOffset: number
  /** The end of the follower's log, if that may include records whose fsync is still under way. */
  readonly receivedOffset?: number
  readonly logStartOffset: number
}

/** An acknowledgement between two fetches (durable-reports.ts). */
export interface FollowerReport {
  readonly brokerId: number
  readonly brokerEpoch: bigint
  readonly offset: number
}

/** A follower's fetch session, each of whose requests counts as a fetch of all its idle partitions. */
export interface LiveSession {
  readonly lastFetchMs: number
  /** Makes all its partitions active. */
  wakeAll(): void
}

export type FollowerProgress = Readonly<TrackedFollower>

class TrackedFollower {
  readonly brokerId: number
  brokerEpoch = UNKNOWN_BROKER_EPOCH
  endOffset = UNKNOWN_OFFSET
  logStartOffset = UNKNOWN_OFFSET
  /**
   * Lag is measured in rounds. A round begins with a fetch, and ends with the first later one before which the follower
   * has fsynced what it got. The follower keeps up if it then has all that the leader had at the beginning.
   */
  leaderEndAtRoundStart = Number.POSITIVE_INFINITY
  /** Outside the ISR and keeping up. Unless the high watermark waits for it, it never reaches it under load. */
  isJoining = false
  #caughtUpMs: number
  #lastFetchMs = NEVER
  #roundStartMs = NEVER
  #session: LiveSession | null = null

  constructor(brokerId: number, nowMs: number) {
    this.brokerId = brokerId
    this.#caughtUpMs = nowMs
  }

  /** The last time at which the leader had nothing that this follower has not got since. */
  get caughtUpMs(): number {
    return this.#session?.lastFetchMs ?? this.#caughtUpMs
  }

  set caughtUpMs(timeMs: number) {
    this.#caughtUpMs = timeMs
  }

  get lastFetchMs(): number {
    return this.#session?.lastFetchMs ?? this.#lastFetchMs
  }

  set lastFetchMs(timeMs: number) {
    this.#lastFetchMs = timeMs
  }

  get roundStartMs(): number {
    return this.#session?.lastFetchMs ?? this.#roundStartMs
  }

  set roundStartMs(timeMs: number) {
    this.#roundStartMs = timeMs
  }

  get hasSession(): boolean {
    return this.#session !== null
  }

  /** A session is set only while the follower is in the ISR and has the whole log. Its times are the session's then. */
  setSession(session: LiveSession | null): void {
    this.#caughtUpMs = this.caughtUpMs
    this.#lastFetchMs = this.lastFetchMs
    this.#roundStartMs = this.roundStartMs
    this.#session = session
  }
}

interface Pending {
  proposal: IsrProposal
  /** The committed members and the proposed ones. */
  readonly maximal: readonly number[]
  /** An attempt ended without a response, and may yet reach the controller. */
  isInDoubt: boolean
}

const NO_FOLLOWERS: readonly TrackedFollower[] = []

/**
 * A topic with fewer replicas than min.insync.replicas is held to those it has. Those that a reassignment is adding
 * do not count, or writes would stop for the whole copy. They count once the controller lists a replica outside the
 * ISR as complete, because the high watermark must then stand still. Replicas on one node count as one copy,
 * as while a replica moves between two cores.
 */
export function isBelowMinimum(assignment: Assignment, minInsyncReplicas: number): boolean {
  const { isr, replicas, addingReplicas } = assignment
  const copyCount = countCopies(isr)
  if (copyCount >= minInsyncReplicas) return false
  return copyCount < replicas.length - (isAnyListed(assignment) ? 0 : (addingReplicas?.length ?? 0))
}

/** Whether the controller counts a replica outside the ISR as complete. */
const isAnyListed = ({ eligibleLeaderReplicas, lastKnownElr }: Assignment): boolean =>
  (eligibleLeaderReplicas?.length ?? 0) + (lastKnownElr?.length ?? 0) > 0

export class Isr {
  readonly #leaderId: number
  #assignment: Assignment
  /** Where the log ended when the current leader epoch began. */
  #epochStartOffset: number
  #followers = NO_FOLLOWERS
  #pending: Pending | null = null
  #proposeFromMs = NEVER

  constructor(leaderId: number, assignment: Assignment, logEndOffset: number, nowMs: number) {
    this.#leaderId = leaderId
    this.#assignment = assignment
    this.#epochStartOffset = logEndOffset
    this.#trackReplicas(nowMs)
  }

  get assignment(): Assignment {
    return this.#assignment
  }

  get members(): readonly number[] {
    return this.#assignment.isr
  }

  /** Whether the partition has replicas besides the leader and those that a reassignment is adding. */
  get hasOtherReplicas(): boolean {
    const { replicas, addingReplicas } = this.#assignment
    return replicas.some((id) => id !== this.#leaderId && !addingReplicas?.includes(id))
  }

  get replicas(): readonly number[] {
    return this.#assignment.replicas
  }

  get followers(): readonly FollowerProgress[] {
    return this.#followers
  }

  follower(brokerId: number): FollowerProgress | undefined {
    return this.#follower(brokerId)
  }

  /** Neither `checkLag` nor a report has anything to do. */
  get isIdle(): boolean {
    if (this.isAloneUnreported) return false
    return this.#assignment.leaderRecoveryState !== RECOVERING && this.#followers.every(({ hasSession }) => hasSession)
  }

  get epochStartOffset(): number {
    return this.#epochStartOffset
  }

  get proposal(): IsrProposal | null {
    return this.#pending?.proposal ?? null
  }

  isBelowMinimum(minInsyncReplicas: number): boolean {
    return isBelowMinimum(this.#assignment, minInsyncReplicas)
  }

  /** Metadata may be older than a response of the controller that was already applied. */
  update(assignment: Assignment, logEndOffset: number, nowMs: number): void {
    if (assignment.partitionEpoch < this.#assignment.partitionEpoch) return
    if (assignment.leaderEpoch !== this.#assignment.leaderEpoch) {
      // Only a fetch of the new epoch shows that a follower's log has not diverged.
      this.#followers = NO_FOLLOWERS
      this.#epochStartOffset = logEndOffset
      // The end of a reassignment raises the leader epoch, and the response to it has brought only the partition epoch.
      this.#pending = null
    }
    // The controller accepts a proposal only at the partition epoch that it names.
    if (assignment.partitionEpoch > this.#assignment.partitionEpoch) this.#pending = null
    this.#assignment = assignment
    this.#trackReplicas(nowMs)
  }

  /**
   * The highest offset that may become the high watermark. Below min.insync.replicas it stands still, so a replica that
   * leaves the ISR then still has all committed records and stays eligible as a leader (KIP-966). It also stands still
   * for as long as such a replica is listed, because a broker may apply a lower minimum before the newer assignment.
   */
  replicatedOffset(leaderOffset: number, minInsyncReplicas: number): number {
    const followers = this.#followers
    if (followers.length === 0) return leaderOffset
    if (this.isBelowMinimum(minInsyncReplicas) || this.#isAnyFollowerListed) return UNKNOWN_OFFSET
    const awaited = this.#pending?.maximal ?? this.members
    let offset = leaderOffset
    for (const { brokerId, endOffset, isJoining } of followers) {
      if (endOffset < offset && (isJoining || awaited.includes(brokerId))) offset = endOffset
    }
    return offset
  }

  /** Whether the high watermark waits for this follower. */
  isAwaited(brokerId: number): boolean {
    return (this.#pending?.maximal ?? this.members).includes(brokerId) || this.#follower(brokerId)?.isJoining === true
  }

  /** Whether the controller could elect this follower now or soon. It takes one from the ELR if the ISR has none. */
  maySucceed(brokerId: number, eligible: EligibleEpoch): boolean {
    if (this.isAwaited(brokerId)) return true
    return this.#assignment.eligibleLeaderReplicas?.includes(brokerId) === true && eligible(brokerId) !== null
  }

  /** False when the broker is no replica, or the fetch is a late one of a process that has been replaced. */
  accepts(brokerId: number, brokerEpoch: bigint): boolean {
    const follower = this.#follower(brokerId)
    return follower !== undefined && (brokerEpoch === UNKNOWN_BROKER_EPOCH || brokerEpoch >= follower.brokerEpoch)
  }

  /** A fetch of the current leader epoch that did not diverge. Returns true if it led to a new proposal. */
  onFetch(fetch: FollowerFetch, leaderEnd: number, highWatermark: number, nowMs: number, eligible: EligibleEpoch) {
    const follower = this.#follower(fetch.brokerId)
    if (follower === undefined) throw new Error(`assertion: broker ${fetch.brokerId} fetches and is no replica`)
    const { brokerId, brokerEpoch, fetchOffset, receivedOffset = fetchOffset } = fetch
    // A report may have overtaken this fetch. It holds only for records that the same process still has.
    const reportedOffset = brokerEpoch === follower.brokerEpoch ? follower.endOffset : UNKNOWN_OFFSET
    const endOffset = Math.max(fetchOffset, Math.min(reportedOffset, receivedOffset))
    const keepsUp = endOffset >= follower.leaderEndAtRoundStart
    const endsRound = keepsUp || receivedOffset < follower.leaderEndAtRoundStart
    const goesOnJoining = follower.isJoining && !endsRound
    if (endOffset >= leaderEnd) follower.caughtUpMs = nowMs
    else if (keepsUp) follower.caughtUpMs = Math.max(follower.caughtUpMs, follower.roundStartMs)
    if (endsRound) {
      follower.leaderEndAtRoundStart = leaderEnd
      follower.roundStartMs = nowMs
    }
    follower.brokerEpoch = brokerEpoch
    follower.endOffset = endOffset
    follower.logStartOffset = fetch.logStartOffset
    follower.lastFetchMs = nowMs
    follower.isJoining = false
    if (this.members.includes(brokerId)) return false
    const epoch = eligible(brokerId)
    if (epoch === null || (brokerEpoch !== UNKNOWN_BROKER_EPOCH && brokerEpoch !== epoch)) return false
    follower.isJoining = keepsUp || goesOnJoining
    // A follower whose fsyncs hang goes on fetching, and the high watermark may stand still at its offset.
    if (!endsRound) return false
    // A new leader's high watermark may lag behind what the leader before it committed (KAFKA-7128).
    if (fetchOffset < highWatermark || fetchOffset < this.#epochStartOffset || !this.#mayPropose(nowMs)) return false
    follower.caughtUpMs = nowMs
    this.#propose([...this.members, brokerId])
    return true
  }

  /**
   * A report of the current leader epoch. It only raises what a fetch of the same process has established, because it
   * is not checked for divergence. Returns whether the follower's offset has risen.
   */
  onReport({ brokerId, brokerEpoch, offset }: FollowerReport): boolean {
    const follower = this.#follower(brokerId)
    if (follower?.brokerEpoch !== brokerEpoch || follower.endOffset === UNKNOWN_OFFSET) return false
    if (offset <= follower.endOffset) return false
    follower.endOffset = offset
    return true
  }

  /** To be called periodically. Returns true if it proposes to remove followers that have lagged for `maxLagMs`. */
  checkLag(leaderEnd: number, nowMs: number, maxLagMs: number): boolean {
    let lagging: number[] | null = null
    for (const follower of this.#followers) {
      if (nowMs - follower.roundStartMs > JOIN_WINDOW_MS) follower.isJoining = false
      const isLagging = follower.endOffset !== leaderEnd && nowMs - follower.caughtUpMs > maxLagMs
      if (isLagging && this.members.includes(follower.brokerId)) lagging = [...(lagging ?? []), follower.brokerId]
    }
    if (lagging === null) return false
    const rest = this.members.filter((brokerId) => !lagging.includes(brokerId))
    return this.shrink(rest, nowMs)
  }

  /** Returns true if it proposes the unchanged ISR, to tell the controller that an unclean election is over. */
  reportRecovered(nowMs: number): boolean {
    if (this.#assignment.leaderRecoveryState !== RECOVERING || !this.#mayPropose(nowMs)) return false
    this.#propose(this.members)
    return true
  }

  /**
   * Returns true if it proposes the unchanged ISR, so that the controller stops listing the other replicas as complete.
   * Only then may the leader commit alone, as min.insync.replicas=1 allows.
   */
  reportAlone(minInsyncReplicas: number, nowMs: number): boolean {
    if (!this.isAloneUnreported || this.isBelowMinimum(minInsyncReplicas) || !this.#mayPropose(nowMs)) return false
    this.#propose(this.members)
    return true
  }

  get isAloneUnreported(): boolean {
    return this.members.length === 1 && isAnyListed(this.#assignment)
  }

  /** Returns true if it proposes `members`, which are some of the current ones, as the new ISR. */
  shrink(members: readonly number[], nowMs: number): boolean {
    if (members.length === this.members.length || !this.#mayPropose(nowMs)) return false
    this.#propose(members)
    return true
  }

  /**
   * A smaller ISR takes effect only when it arrives as metadata. The controller may have decided with a higher
   * min.insync.replicas than this broker has seen, and count the removed replica as eligible; the metadata log brings
   * that value first. The same holds for the report of a leader that is alone.
   */
  onAccepted(proposal: IsrProposal, isr: readonly number[], partitionEpoch: number): void {
    if (this.#pending?.proposal !== proposal || this.members.some((id) => !isr.includes(id))) return
    if (isr.length === 1 && this.isAloneUnreported) return
    this.#pending = null
    this.#assignment = { ...this.#assignment, isr, partitionEpoch, leaderRecoveryState: RECOVERED }
  }

  onNoResponse(proposal: IsrProposal): void {
    if (this.#pending?.proposal === proposal) this.#pending.isInDoubt = true
  }

  /**
   * The controller did not apply this attempt. If an earlier one is still under way, the proposal is replaced by one
   * for the unchanged ISR: accepting that raises the partition epoch, which fences the earlier attempt.
   */
  onRefused(proposal: IsrProposal, nowMs: number): void {
    const pending = this.#pending
    if (pending?.proposal !== proposal) return
    this.#proposeFromMs = nowMs + REFUSAL_BACKOFF_MS
    if (pending.isInDoubt) pending.proposal = this.#proposalOf(this.members)
    else this.#pending = null
  }

  /** Whether the controller counts a follower as complete for which the high watermark does not wait. */
  get #isAnyFollowerListed(): boolean {
    if (!isAnyListed(this.#assignment)) return false
    const { isr, eligibleLeaderReplicas, lastKnownElr } = this.#assignment
    const isListed = (id: number) => eligibleLeaderReplicas?.includes(id) || lastKnownElr?.includes(id)
    return this.#followers.some(({ brokerId }) => !isr.includes(brokerId) && isListed(brokerId))
  }

  #mayPropose(nowMs: number): boolean {
    return this.#pending === null && nowMs >= this.#proposeFromMs
  }

  #propose(isr: readonly number[]): void {
    const maximal = isr.length > this.members.length ? isr : this.members
    this.#pending = { proposal: this.#proposalOf(isr), maximal, isInDoubt: false }
  }

  #proposalOf(isr: readonly number[]): IsrProposal {
    const { leaderEpoch, partitionEpoch } = this.#assignment
    const members = isr.map((brokerId) => ({
      brokerId,
      brokerEpoch: this.#follower(brokerId)?.brokerEpoch ?? UNKNOWN_BROKER_EPOCH,
    }))
    return { leaderEpoch, partitionEpoch, members }
  }

  #follower(brokerId: number): TrackedFollower | undefined {
    for (const follower of this.#followers) if (follower.brokerId === brokerId) return follower
    return undefined
  }

  #trackReplicas(nowMs: number): void {
    const followers = this.replicas
      .filter((brokerId) => brokerId !== this.#leaderId)
      .map((brokerId) => this.#follower(brokerId) ?? new TrackedFollower(brokerId, nowMs))
    // The controller may have removed a follower because its process is gone.
    for (const follower of followers) follower.isJoining = false
    this.#followers = followers.length === 0 ? NO_FOLLOWERS : followers
  }
}

// The rules by which a restarted replica that has been elected decides whether another replica has records that it
// lacks, and how long it waits for replicas that do not respond. They are pure; leader-recovery.ts applies them.
//
// A replica is *eligible* if the metadata lists it in the ISR, the ELR or the last known ELR: it had every committed
// record when it was listed. The log with the highest leader epoch is not always the right one, because a leader also
// commits records of earlier epochs:
//
//   epoch 1   A appends a         A  [ … a ]       a is committed in epoch 3, and only B is not eligible
//   epoch 2   B appends b         B  [ … b ]
//   epoch 3   C copies a from A   C  [ … a ]

import type { PartitionImage } from '../metadata/image.ts'

/** Where a log ends. `lastEpoch` is the leader epoch of its last record, or -1 if it has none. */
export interface LogEnd {
  readonly lastEpoch: number
  readonly endOffset: number
}

export interface OtherLog extends LogEnd {
  readonly brokerId: number
  readonly highWatermark: number
  /** It has every record of the asking replica. */
  readonly isSuperset: boolean
  /** Its broker knows that it has lost records. */
  readonly hasLoss: boolean
}

/**
 * Why a log may lack records:
 *
 *   crashed    the broker did not stop cleanly, or its directory is from an earlier time
 *   cut        as `crashed`, and the log is empty or recovery has removed its end
 *   changed    the broker stopped cleanly, but the log or its checkpoint was damaged afterwards
 *   lost       the checkpoints prove a loss
 */
export type Doubt = 'crashed' | 'cut' | 'changed' | 'lost'

/** Lets brokers that were started together finish their start. */
const GRACE_MS = 2000
/** For a replica that is not known to have anything. A power failure often cuts a log without any loss. */
const SHORT_WAIT_MS = 12_000

export function isEligible({ isr, eligibleLeaderReplicas, lastKnownElr }: PartitionImage, id: number): boolean {
  return isr.includes(id) || eligibleLeaderReplicas.includes(id) || lastKnownElr.includes(id)
}

/** The log to copy, if any. Copying it never removes a committed record from the own log. */
export function logAhead(state: PartitionImage, own: LogEnd, doubt: Doubt, others: readonly OtherLog[]) {
  const isGuess = doubt === 'lost' && !others.some((other) => isWitness(state, other))
  const isAhead = (other: OtherLog): boolean => {
    const isLater = compareEnds(other, own) > 0
    if (isWitness(state, other) && isLater) return true
    if (other.highWatermark > own.endOffset && (isLater || other.lastEpoch < 0)) return true
    return other.endOffset > own.endOffset && (other.isSuperset || (isGuess && isLater))
  }
  const rank = (other: OtherLog) => Number(isWitness(state, other))
  return others.filter(isAhead).sort((left, right) => rank(right) - rank(left) || compareEnds(right, left))[0]
}

/** A copy that this replica has begun. It may have discarded its own records for it. */
export interface BegunCopy {
  /** The highest high watermark that a source has had. */
  readonly committedEndOffset: number
  /** Where the own log ended before the first copy, or where the source's ends or diverges if that is earlier. */
  readonly formerEndOffset: number
  /** The last leader epoch of a source that has had the committed records. A restart forgets it. */
  readonly sourceEpoch?: number | undefined
}

export function beginCopy(earlier: BegunCopy | null, ownEndOffset: number, source: OtherLog): BegunCopy {
  const formerEndOffset = Math.min(earlier?.formerEndOffset ?? ownEndOffset, source.endOffset)
  const committedAtSource = Math.min(source.highWatermark, source.endOffset)
  if (earlier !== null && earlier.committedEndOffset > committedAtSource) return { ...earlier, formerEndOffset }
  return { committedEndOffset: committedAtSource, formerEndOffset, sourceEpoch: source.lastEpoch }
}

/** The records from `offset` on are cut for good, so the copy need not bring as many back. */
export function afterCut(copy: BegunCopy, ownEndOffset: number, offset: number): BegunCopy {
  if (ownEndOffset < copy.formerEndOffset) return copy
  return { ...copy, formerEndOffset: Math.min(copy.formerEndOffset, offset) }
}

/** The log lacks committed records, or some that it has discarded, until it reaches this offset. */
export function neededEndOffset(copy: BegunCopy, acceptsLoss: boolean): number {
  return Math.max(copy.formerEndOffset, acceptsLoss ? 0 : copy.committedEndOffset)
}

export interface Inquiry {
  readonly state: PartitionImage
  readonly own: LogEnd
  readonly doubt: Doubt
  readonly copy: BegunCopy | null
  readonly answers: readonly OtherLog[]
  /** The replicas that have not responded. */
  readonly silent: readonly { readonly brokerId: number; readonly isFenced: boolean }[]
  /** Kafka's controllers do not record which replicas were eligible until they crashed. */
  readonly isControllerKafka: boolean
  /** The topic allows unclean elections, or an operator has asked for this one. */
  readonly acceptsLoss: boolean
  /** milena.replica.recovery.wait.ms */
  readonly maxWaitMs: number
}

/** How long after its election the replica goes on waiting for the silent replicas. */
export function waitLimitMs(inquiry: Inquiry): number {
  const { state, own, doubt, answers, silent, maxWaitMs } = inquiry
  if (silent.length === 0) return 0
  if (isIncomplete(inquiry) && !hasEnoughAnswers(inquiry, inquiry.copy)) {
    return inquiry.acceptsLoss ? maxWaitMs : Number.POSITIVE_INFINITY
  }
  const graceMs = Math.min(GRACE_MS, maxWaitMs)
  const forRunningMs = silent.some(({ isFenced }) => !isFenced) ? graceMs : 0
  // It would take two damaged replicas to hide a committed record.
  if (answers.some((other) => isWitness(state, other))) return forRunningMs
  if (doubt === 'lost' && !inquiry.acceptsLoss) return Number.POSITIVE_INFINITY
  if (inquiry.acceptsLoss) return forRunningMs
  // The controller elects a crashed replica only when it has given up waiting for the ELR.
  const isAwaited = (id: number) => (doubt === 'changed' ? isEligible(state, id) : state.lastKnownElr.includes(id))
  if (silent.some(({ brokerId }) => isAwaited(brokerId))) return maxWaitMs
  const isConfirmed = answers.some((other) => other.isSuperset && other.endOffset >= own.endOffset)
  if (inquiry.isControllerKafka || (doubt !== 'crashed' && !isConfirmed)) return Math.min(SHORT_WAIT_MS, maxWaitMs)
  return isConfirmed ? forRunningMs : graceMs
}

/**
 * The logs from which the replica may copy. `failingMs` says, by broker, for how long copies have failed without
 * progress. A replica that responds but cannot be read is tried at least as long as a silent one would be awaited.
 */
export function possibleSources(inquiry: Inquiry, failingMs: ReadonlyMap<number, number>): readonly OtherLog[] {
  const { state, answers, acceptsLoss, maxWaitMs } = inquiry
  const failing = answers.filter(({ brokerId }) => failingMs.has(brokerId))
  const readable = answers.filter((other) => !failing.includes(other))
  const silent = [...inquiry.silent, ...failing.map(({ brokerId }) => ({ brokerId, isFenced: false }))]
  const isDispensable = acceptsLoss || readable.some((other) => isWitness(state, other))
  const limitMs = Math.max(waitLimitMs({ ...inquiry, answers: readable, silent }), isDispensable ? 0 : maxWaitMs)
  const usable = answers.filter((other) => readable.includes(other) || failingMs.get(other.brokerId)! < limitMs)
  // Every log is a superset of an emptied one, including a stale log with a long uncommitted end.
  const best = isIncomplete(inquiry) ? bestSources(inquiry, inquiry.copy, usable) : []
  return best.length > 0 ? best : usable
}

/** Whether the replica knows that it lacks records. If it led, their source would discard the only copy of them. */
export function knowsOfLoss(inquiry: Inquiry): boolean {
  return isIncomplete(inquiry) || (inquiry.doubt === 'lost' && !inquiry.acceptsLoss)
}

/** Whether an unfinished copy has yet to bring committed records, or those that the log has discarded for it. */
function isIncomplete(inquiry: Inquiry): inquiry is Inquiry & { readonly copy: BegunCopy } {
  const { copy, own, acceptsLoss } = inquiry
  return copy !== null && own.endOffset < neededEndOffset(copy, acceptsLoss)
}

/** The offset up to which the other log is known to hold the records that the copy needs. */
function restorableEndOffset({ state, acceptsLoss }: Inquiry, copy: BegunCopy, other: OtherLog): number {
  // Two logs that end in the same leader epoch are equal up to the end of the shorter one.
  const isLikeSource = other.lastEpoch >= 0 && other.lastEpoch === copy.sourceEpoch
  const knownEndOffset = isWitness(state, other) || isLikeSource ? other.endOffset : other.highWatermark
  return Math.min(knownEndOffset, other.endOffset, neededEndOffset(copy, acceptsLoss))
}

/** The logs that restore the most of what the copy needs. Empty if none of them would be copied. */
function bestSources(inquiry: Inquiry, copy: BegunCopy, others: readonly OtherLog[]): readonly OtherLog[] {
  const { state, own, doubt } = inquiry
  const endOffset = Math.max(own.endOffset + 1, ...others.map((other) => restorableEndOffset(inquiry, copy, other)))
  const best = others.filter((other) => restorableEndOffset(inquiry, copy, other) === endOffset)
  return logAhead(state, own, doubt, best) === undefined ? [] : best
}

/** Whether an unfinished copy needs no silent replica. */
function hasEnoughAnswers(inquiry: Inquiry, begun: BegunCopy): boolean {
  const { state, own, answers, silent, acceptsLoss } = inquiry
  // The source's high watermark may be stale, so after a discard a matching leader epoch does not end the wait for it.
  const copy = own.endOffset < begun.formerEndOffset ? { ...begun, sourceEpoch: undefined } : begun
  const hasAll = (other: OtherLog) => restorableEndOffset(inquiry, copy, other) === neededEndOffset(copy, acceptsLoss)
  if (bestSources(inquiry, copy, answers).some(hasAll)) return true
  // A shorter witness may be damaged without knowing it, so the other eligible replicas have to respond too.
  const haveAllEligible = !silent.some(({ brokerId }) => isEligible(state, brokerId))
  return haveAllEligible && answers.some((other) => isWitness(state, other))
}

function isWitness(state: PartitionImage, other: OtherLog): boolean {
  return isEligible(state, other.brokerId) && !other.hasLoss
}

function compareEnds(left: LogEnd, right: LogEnd): number {
  return left.lastEpoch - right.lastEpoch || left.endOffset - right.endOffset
}

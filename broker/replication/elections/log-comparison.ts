// Decides whether an elected replica whose log may lack records leads, copies or waits. The decision is pure, and has
// every limit on the wait. election.ts collects the facts, and applies the verdict.
//
// A replica is *eligible* if the metadata lists it in the ISR, the ELR or the last known ELR: it had every committed
// record when it was listed. A *complete replica* is an eligible one that knows of no loss of its own. The log with the
// highest leader epoch is not always the right one, because a leader also commits records of earlier epochs:
//
//   epoch 1   A appends a         A  [ … a ]       a is committed in epoch 3, and only B is not eligible
//   epoch 2   B appends b         B  [ … b ]
//   epoch 3   C copies a from A   C  [ … a ]
//
// An eligible replica has fsynced every acknowledged record, so its log is complete unless recovery has found a sign of
// a loss. It then leads once a quorum of the replicas has compared logs. Any other replica needs the response of a
// complete one.

import { isEligible, quorumCount } from '../../controller/partitions/partition-change.ts'
import type { PartitionImage } from '../../metadata/image.ts'
import { compareEnds, endsBeforeEpochs, type LogEnd } from '../../network/peers/log-ends.ts'

export const FOR_EVER = Number.POSITIVE_INFINITY
/** Lets brokers that were started together finish their start. */
const START_WAIT_MS = 2000
/** One failed read must not cost the records of a replica that still runs. */
const SOURCE_WAIT_MS = 12_000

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
 *   crashed    the broker did not stop cleanly
 *   torn       it did not stop cleanly, and the log is empty or ends with what may be a torn write
 *   damaged    recovery has found damage, or the log's files are not those that the broker has left
 *   lost       the checkpoints prove a loss, or the replica was not eligible when it was elected
 */
export type LossReason = 'crashed' | 'torn' | 'damaged' | 'lost'

export interface Inquiry {
  readonly state: PartitionImage
  readonly own: LogEnd & { readonly highWatermark: number }
  /** Whether an eligible replica is known to have had every acknowledged record on its disk. */
  readonly isFsyncEvidence: boolean
  /** How many nodes must compare their logs, including this one. */
  readonly quorumSize: number
  readonly lossReason: LossReason
  /** The logs that can be copied. */
  readonly responses: readonly OtherLog[]
  /** The replicas that are down, have not responded, or could not be read. */
  readonly silent: readonly number[]
  /** The replicas from which a copy has begun and not ended. */
  readonly sources: ReadonlySet<number>
  /** The silent replicas from which a copy has failed at damage in their logs. */
  readonly damaged: readonly number[]
  /** The replicas from which a copy has ended. */
  readonly copied: ReadonlySet<number>
  /** The highest high watermark that a source has had. */
  readonly knownEndOffset: number
  /** An operator, the controller or the topic's settings allow an unclean election. */
  readonly isLossAccepted: boolean
  readonly waitedMs: number
}

/** How likely it is that only the silent replicas have some committed records. */
type Risk = 'possible' | 'certain'

/** `limitMs` is that of the wait, which may be over. It is null if no replica has to be awaited. */
export type Verdict = { readonly limitMs: number | null } & (
  | { readonly action: 'lead'; readonly mayLose: boolean }
  | { readonly action: 'copy'; readonly source: OtherLog }
  | { readonly action: 'wait' }
)

/** Never waits once every replica has responded. */
export function decide(inquiry: Inquiry): Verdict {
  const ahead = logsAhead(inquiry)
  const [source] = ahead
  const risk = inquiry.silent.length === 0 ? null : riskOf(inquiry, ahead)
  const isComplete = risk === null || (risk !== 'certain' && isVouchedFor(inquiry))
  const limitMs = risk === null ? null : limitOf(inquiry, isComplete)
  if (limitMs !== null && inquiry.waitedMs < limitMs) return { action: 'wait', limitMs }
  if (source !== undefined && mayCopy(inquiry, source)) return { action: 'copy', source, limitMs }
  return { action: 'lead', mayLose: !isComplete || inquiry.own.endOffset < inquiry.knownEndOffset, limitMs }
}

/**
 * A log is copied again only for committed records that it has got since, so that the election ends even if the logs
 * have no order. A copy of the old formats may end without taking any records (catch-up.ts).
 */
function mayCopy({ own, copied, knownEndOffset }: Inquiry, source: OtherLog): boolean {
  if (!copied.has(source.brokerId)) return true
  return !endsBeforeEpochs(source) && own.endOffset < knownEndOffset && source.endOffset >= knownEndOffset
}

/** Whether the own log shows no sign of a loss, and has been compared with those of a quorum. */
function isVouchedFor({ state, lossReason, responses, isFsyncEvidence, quorumSize }: Inquiry): boolean {
  const compared = responses.filter(({ hasLoss }) => !hasLoss).map(({ brokerId }) => brokerId)
  const isIntact = lossReason === 'crashed' || lossReason === 'torn'
  return isFsyncEvidence && isIntact && quorumCount(state, [state.leader, ...compared]) >= quorumSize
}

/** No timer ends a wait for a replica that may have committed records, unless their loss has been accepted. */
function limitOf({ silent, sources, damaged, isLossAccepted }: Inquiry, isComplete: boolean): number {
  // Every replica has responded, and no wait repairs the damage.
  if (silent.every((id) => damaged.includes(id))) return 0
  if (!isLossAccepted && !isComplete) return FOR_EVER
  if (silent.some((id) => sources.has(id))) return SOURCE_WAIT_MS
  return isLossAccepted ? 0 : START_WAIT_MS
}

function riskOf(inquiry: Inquiry, ahead: readonly OtherLog[]): Risk | null {
  const { state, own, lossReason, responses } = inquiry
  if ([own, ...ahead].every(({ endOffset }) => endOffset < inquiry.knownEndOffset)) return 'certain'
  // It would take two damaged replicas to hide a committed record.
  if (responses.some((other) => isCompleteReplica(state, other))) return null
  return lossReason === 'lost' ? 'certain' : 'possible'
}

/** The best comes first. */
function logsAhead({ state, own, lossReason, responses }: Inquiry): OtherLog[] {
  const isAnyComplete = lossReason !== 'lost' || responses.some((other) => isCompleteReplica(state, other))
  const isAhead = (other: OtherLog): boolean => {
    // Only their records show whether two ends in the old formats differ, and the shorter may be the committed one.
    if (endsBeforeEpochs(own) && endsBeforeEpochs(other) && other.highWatermark > own.highWatermark) return true
    if (compareEnds(other, own) <= 0) return false
    const hasCommittedMore = other.highWatermark > Math.min(own.endOffset, other.endOffset - 1)
    return other.isSuperset || hasCommittedMore || isCompleteReplica(state, other) || !isAnyComplete
  }
  const rank = (other: OtherLog) => Number(isCompleteReplica(state, other))
  return responses.filter(isAhead).sort((left, right) => rank(right) - rank(left) || compareEnds(right, left))
}

function isCompleteReplica(state: PartitionImage, other: OtherLog): boolean {
  return isEligible(state, other.brokerId) && !other.hasLoss
}

// Decides whether an elected replica whose log may lack records leads, copies or waits. The decision is pure and has no
// clock: election.ts applies it, and only an unclean election ends a wait without a response.
//
// A replica is *eligible* if the metadata lists it in the ISR, the ELR or the last known ELR: it had every committed
// record when it was listed. A *witness* is an eligible replica that knows of no loss of its own. The log with the
// highest leader epoch is not always the right one, because a leader also commits records of earlier epochs:
//
//   epoch 1   A appends a         A  [ … a ]       a is committed in epoch 3, and only B is not eligible
//   epoch 2   B appends b         B  [ … b ]
//   epoch 3   C copies a from A   C  [ … a ]

import { isEligible } from '../controller/partition-change.ts'
import type { PartitionImage } from '../metadata/image.ts'
import { compareEnds, endsBeforeEpochs, type LogEnd } from '../network/peers/log-ends.ts'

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
 *   damaged    the log is empty after a crash, recovery has cut it, or its files have changed since a clean stop
 *   lost       the checkpoints prove a loss, or the replica was not eligible when it was elected
 */
export type Doubt = 'crashed' | 'damaged' | 'lost'

export interface Inquiry {
  readonly state: PartitionImage
  readonly own: LogEnd & { readonly highWatermark: number }
  readonly doubt: Doubt
  /** The logs that can be copied. */
  readonly responses: readonly OtherLog[]
  /** The replicas that are down, have not responded, or could not be read. */
  readonly silent: readonly number[]
  /** The replicas from which a copy has begun and not ended. */
  readonly sources: ReadonlySet<number>
  /** The highest high watermark that a source has had. */
  readonly knownEndOffset: number
  /** Kafka's controllers do not record which replicas were eligible until they crashed. */
  readonly isControllerKafka: boolean
}

/** How likely it is that only the silent replicas have some committed records. */
export type Risk = 'unlikely' | 'possible' | 'likely' | 'certain'

export type Verdict =
  | { readonly action: 'lead' }
  | { readonly action: 'copy'; readonly source: OtherLog }
  | { readonly action: 'wait'; readonly risk: Risk }

/** Never waits once every replica has responded. */
export function decide(inquiry: Inquiry): Verdict {
  const ahead = logsAhead(inquiry)
  const [source] = ahead
  const risk = inquiry.silent.length === 0 ? null : riskOf(inquiry, ahead)
  if (risk !== null) return { action: 'wait', risk }
  return source === undefined ? { action: 'lead' } : { action: 'copy', source }
}

function riskOf(inquiry: Inquiry, ahead: readonly OtherLog[]): Risk | null {
  const { state, own, doubt, responses, silent, sources } = inquiry
  if ([own, ...ahead].every(({ endOffset }) => endOffset < inquiry.knownEndOffset)) return 'certain'
  // It would take two damaged replicas to hide a committed record.
  if (responses.some((other) => isWitness(state, other))) return null
  if (doubt === 'lost') return 'certain'
  if (silent.some((id) => isEligible(state, id) || sources.has(id))) return 'likely'
  return inquiry.isControllerKafka || doubt === 'damaged' ? 'possible' : 'unlikely'
}

/** The best comes first. */
function logsAhead({ state, own, doubt, responses }: Inquiry): OtherLog[] {
  const isAnyComplete = doubt !== 'lost' || responses.some((other) => isWitness(state, other))
  const isAhead = (other: OtherLog): boolean => {
    // Only their records show whether two ends in the old formats differ, and the shorter may be the committed one.
    if (endsBeforeEpochs(own) && endsBeforeEpochs(other) && other.highWatermark > own.highWatermark) return true
    if (compareEnds(other, own) <= 0) return false
    const hasCommittedMore = other.highWatermark > Math.min(own.endOffset, other.endOffset - 1)
    return other.isSuperset || hasCommittedMore || isWitness(state, other) || !isAnyComplete
  }
  const rank = (other: OtherLog) => Number(isWitness(state, other))
  return responses.filter(isAhead).sort((left, right) => rank(right) - rank(left) || compareEnds(right, left))
}

function isWitness(state: PartitionImage, other: OtherLog): boolean {
  return isEligible(state, other.brokerId) && !other.hasLoss
}

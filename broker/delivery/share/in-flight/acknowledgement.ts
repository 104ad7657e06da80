// An acknowledgement, and Kafka's checks of whether a member may make it.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ACQUIRED, RENEW } from '../../../../protocol/share-record-state.ts'
import * as fault from './acknowledge-errors.ts'
import type { InFlightRuns } from './in-flight-runs.ts'

/** `types`: one for all, or one for each offset. */
export interface Acknowledgement {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly types: readonly number[]
  /** For RELEASE in a queue group: replaces the group's back-off. */
  readonly delayMs?: number | undefined
  /** For RELEASE in a queue group: shown on the dead letter, if this was the last delivery. */
  readonly reason?: string | undefined
}

interface Window {
  readonly inFlight: InFlightRuns
  readonly startOffset: number
  readonly nextOffset: number
}

/** null if all the acknowledgements, which ascend, can be applied. */
export function acknowledgementFault(
  window: Window,
  memberId: string,
  acknowledgements: readonly Acknowledgement[],
  mayRenew: boolean,
): ApiError | null {
  const { inFlight, startOffset } = window
  let end = -1
  for (const one of acknowledgements) {
    const { firstOffset, lastOffset, types } = one
    // Overlap with the previous acknowledgement is an error, unless it lies below the start offset.
    const isTwice = firstOffset <= end && end >= startOffset
    const twice = isTwice ? inFlight.runs[inFlight.indexFrom(Math.max(firstOffset, startOffset))] : undefined
    const isWholeTwice = twice?.isWhole === true
    const found = faultOf(window, memberId, one, mayRenew)
    if (found !== null) return found
    if (isTwice) return isWholeTwice ? fault.NOT_ACQUIRED : fault.OFFSET_NOT_ACQUIRED
    // A renewed record is still acquired.
    end = types[types.length - 1] === RENEW ? lastOffset - 1 : lastOffset
  }
  return null
}

function faultOf(
  { inFlight, startOffset: start, nextOffset }: Window,
  memberId: string,
  { firstOffset, lastOffset, types }: Acknowledgement,
  mayRenew: boolean,
): ApiError | null {
  // The log start offset has moved past these records.
  if (lastOffset < start) return null
  const { runs } = inFlight
  if (runs.length === 0 || (firstOffset < runs[0]!.first && firstOffset >= start)) return fault.NOT_FOUND
  if (firstOffset >= nextOffset) return fault.FIRST_PAST
  if (lastOffset >= nextOffset) return fault.LAST_PAST
  const from = Math.max(firstOffset, start)
  let isAny = false
  for (let index = inFlight.indexFrom(from); index < runs.length; index++) {
    const run = runs[index]!
    if (run.first > lastOffset) break
    isAny = true
    const { isWhole, batchFirst, batchCount } = run
    if (run.state !== ACQUIRED) return isWhole ? fault.NOT_ACQUIRED : fault.OFFSET_NOT_ACQUIRED
    if (run.isPending) return fault.IS_PENDING
    if (run.memberId !== memberId) return isWhole ? fault.NOT_OWNER : fault.NOT_OWNER_OF_OFFSET
    if (types.length > 1 || batchFirst < firstOffset || batchFirst + batchCount - 1 > lastOffset) run.isWhole = false
  }
  if (!isAny) return fault.NOT_FOUND
  return types.includes(RENEW) && !mayRenew ? fault.NO_RENEWAL : null
}

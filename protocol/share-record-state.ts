// What becomes of a record that a share group was given (KIP-932), and how its members say so. Numbers are those of
// `__share_group_state` and of the requests.
//
//            acquire             accept
//   AVAILABLE ────▶ ACQUIRED ───────────────▶ ACKNOWLEDGED
//       ▲              │ │ reject, gap,
//       └──────────────┘ │ released too often
//     release, lock      ├──────────────────▶ ARCHIVED
//     timed out          └──▶ ARCHIVING ───────▶ ┘        with dead letters (KIP-1191): the copy is being written

export const AVAILABLE = 0
export const ACQUIRED = 1
export const ACKNOWLEDGED = 2
export const ARCHIVING = 3
export const ARCHIVED = 4

export type RecordState = typeof AVAILABLE | typeof ACQUIRED | typeof ACKNOWLEDGED | typeof ARCHIVING | typeof ARCHIVED

export const GAP = 0
export const ACCEPT = 1
export const RELEASE = 2
export const REJECT = 3
/** KIP-1222: restarts the acquisition lock's timeout. */
export const RENEW = 4

/** Whether the state is final. */
export function isTerminal(state: RecordState): boolean {
  return state === ACKNOWLEDGED || state === ARCHIVED
}

export function isRecordState(state: number): state is RecordState {
  return state >= AVAILABLE && state <= ARCHIVED
}

/** The longest lock that a consumer without a session may ask for, at a time. */
export const MAX_LOCK_DURATION_MS = 12 * 60 * 60 * 1000
/** Per partition. While this many records wait for their retry, no new ones are delivered. */
export const MAX_WAITING_RECORDS = 150_000

/** Milena's own: what a queue group keeps of the last delivery of records that are not completed. */
export interface Attempt {
  /** Grows with each write of these offsets. */
  readonly revision: number
  /** The member that may acknowledge the records; empty once it has. */
  readonly holderId: string
  /** When the holder's lock ends or, without a holder, the retry is due. On the wall clock; 0: the records are free. */
  readonly untilMs: number
  readonly firstDeliveredAtMs: number
  /** The last reason that a holder gave for a failure. */
  readonly reason: string
  /**
   * The records may have been copied with this idempotency token (broker/delivery/share/dead-letters/outbox.ts). Any
   * group stores one. Restore points hold an attempt as JSON, so the field keeps its stored name.
   */
  readonly ticket?: string
  /** Why the records become dead letters. Without it, a reason means that their last attempt has failed. */
  readonly ending?: StoredEnding
}

type StoredEnding = 'rejected' | 'expired' | 'timeout'

export const isStoredEnding = (ending: string): ending is StoredEnding =>
  ending === 'rejected' || ending === 'expired' || ending === 'timeout'

export const NO_TOKEN = ''

/** The group id under which a partition's cancelled offsets are stored. No group may have it. */
export const CANCELLATIONS_ID = '#cancelled'

const STARTS_SUFFIX = /#(key-)?starts$/

/** The group ids under which the windows of a group's two rate limits are stored. No group may have them. */
export const startsIds = (groupId: string) => [`${groupId}#starts`, `${groupId}#key-starts`] as const
export const isStartsId = (id: string): boolean => id.endsWith('starts') && STARTS_SUFFIX.test(id)
/** The group whose window this is. Any other id is returned unchanged. */
export const withoutStarts = (id: string): string => (isStartsId(id) ? id.replace(STARTS_SUFFIX, '') : id)

/** The state of such an id is no group's position. Its first read creates it. */
export const isReservedGroupId = (id: string): boolean => id === CANCELLATIONS_ID || isStartsId(id)

/** A range of offsets in one state, as it is kept in `__share_group_state`. */
export interface StateBatch {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly deliveryState: number
  readonly deliveryCount: number
  readonly attempt?: Attempt
}

/** Whether `next` begins where `batch` ends, and says the same of its offsets. */
export function continues(batch: StateBatch, next: StateBatch): boolean {
  const [one, other] = [batch.attempt, next.attempt]
  return (
    batch.lastOffset === next.firstOffset - 1 &&
    batch.deliveryState === next.deliveryState &&
    batch.deliveryCount === next.deliveryCount &&
    one?.revision === other?.revision &&
    one?.holderId === other?.holderId &&
    one?.untilMs === other?.untilMs &&
    one?.firstDeliveredAtMs === other?.firstDeliveredAtMs &&
    one?.ticket === other?.ticket &&
    one?.ending === other?.ending &&
    one?.reason === other?.reason
  )
}

/**
 * The records below `endOffset` that a share group has yet to complete (KIP-1226). A position or a count that is not
 * known, -1, counts as 0. The lag is negative if the group was set past the end.
 */
export function shareLag(endOffset: number, state: { startOffset: number; deliveryCompleteCount: number }): number {
  return endOffset - Math.max(0, state.startOffset) - Math.max(0, state.deliveryCompleteCount)
}

/** Merges each batch with those that continue it. */
export function joined(batches: readonly StateBatch[]): StateBatch[] {
  const result: StateBatch[] = []
  for (const batch of batches) {
    const last = result.at(-1)
    if (last !== undefined && continues(last, batch))
      result[result.length - 1] = { ...last, lastOffset: batch.lastOffset }
    else result.push(batch)
  }
  return result
}

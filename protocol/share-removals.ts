// Milena's own part of a share partition's state: the records that have left the group without an acknowledgement and
// without a dead letter. The state batches forget how a record has ended, once the start offset has passed it.
//
// It travels in a tagged field, which Kafka skips:
//
//   version, 1 byte │ the fields of RemovalsValue

import { MalformedRequest } from './errors.ts'
import type { UnknownTaggedField } from './field.ts'
import { clipRanges, type OffsetRange, subtractRanges } from './offset-ranges.ts'
import { array, float64, header, int8, versions } from './schema.ts'

/**
 * `rejected`: in a group without dead letters. `moved`: to another queue. `unknown`: as below `knownOffset`, so the
 * records may also have been acknowledged. The index is stored.
 */
const CAUSES = ['expired', 'reset', 'rejected', 'moved', 'unknown'] as const
export type RemovalCause = (typeof CAUSES)[number]

export interface RemovedRange extends OffsetRange {
  readonly cause: RemovalCause
}

/** The group's `count`th reset has made it deliver the records from `offset` on again. */
interface Reset {
  readonly offset: number
  readonly count: number
}

export interface Removals {
  /** Grows with each change by a leader, so that the coordinator can ignore a write that was overtaken. */
  readonly revision: number
  readonly expiredCount: number
  /** Those since the last time in which nothing expired for RECENT_MS. */
  readonly recentCount: number
  /** On the wall clock; 0 if nothing has expired. */
  readonly lastExpiredAtMs: number
  /** Records below it are not counted: they were purged, or had expired before the group began. May be UNDECIDED. */
  readonly exemptOffset: number
  /** `ranges` is complete from this offset on. */
  readonly knownOffset: number
  /** Ascending. */
  readonly ranges: readonly RemovedRange[]
  /** The last resets that no later one has covered, ascending. Release 0.7 does not record them. */
  readonly resets: readonly Reset[]
}

/** The next leader that loads the state exempts what has expired by then. */
export const UNDECIDED = -1
/** An expiry is listed as a problem for this long, which spans a long weekend. */
export const RECENT_MS = 72 * 3_600_000
/** Every write of the state has them all. */
const MAX_RANGES = 32
const MAX_RESETS = 8
/** No group is reset more often, because each reset takes a state epoch, which has 31 bits. */
export const MAX_RESET_COUNT = 2 ** 31
const TAG = 10_002
const VERSION = 0

export const NO_REMOVALS: Removals = {
  revision: 0,
  expiredCount: 0,
  recentCount: 0,
  lastExpiredAtMs: 0,
  exemptOffset: 0,
  knownOffset: 0,
  ranges: [],
  resets: [],
}

export const recentlyExpired = ({ recentCount, lastExpiredAtMs }: Removals, nowMs: number): number =>
  nowMs - lastExpiredAtMs < RECENT_MS ? recentCount : 0

/** Adds the ascending ranges. Beyond the limit, the lowest ones are forgotten. */
export function withRanges(removals: Removals, added: readonly OffsetRange[], cause: RemovalCause): Removals {
  const all = [...removals.ranges, ...subtractRanges(added, removals.ranges).map((range) => ({ ...range, cause }))]
  const ranges: RemovedRange[] = []
  for (const range of all.sort((a, b) => a.firstOffset - b.firstOffset)) {
    const last = ranges.at(-1)
    if (last?.cause !== range.cause || last.lastOffset + 1 < range.firstOffset) ranges.push(range)
    else ranges[ranges.length - 1] = { ...last, lastOffset: range.lastOffset }
  }
  const forgottenEnd = (ranges.at(-MAX_RANGES - 1)?.lastOffset ?? -1) + 1
  return { ...removals, knownOffset: Math.max(removals.knownOffset, forgottenEnd), ranges: ranges.slice(-MAX_RANGES) }
}

export const resetCountOf = (removals: Removals | undefined): number => removals?.resets.at(-1)?.count ?? 0

/**
 * Beyond the limit, the two lowest resets become one. That outdates the results and dead letters of the records between
 * them, so the ends below the second become unknown.
 */
export function withReset(removals: Removals, offset: number, count = resetCountOf(removals) + 1): Removals {
  const resets = [...removals.resets.filter((one) => one.offset < offset), { offset, count }]
  if (resets.length <= MAX_RESETS) return { ...removals, resets }
  const [lowest, next] = [resets[0]!, resets[1]!]
  const merged = { ...removals, resets: [{ offset: lowest.offset, count: next.count }, ...resets.slice(2)] }
  return unknownBelow(merged, next.offset)
}

/** Whether a reset after the first `count` ones has brought the record back. */
export const isResetSince = (removals: Removals | undefined, offset: number, count: number): boolean =>
  removals?.resets.some((reset) => reset.offset <= offset && reset.count > count) ?? false

/** Without what it says of the offsets from `endOffset` on. The counts stay. */
export function cutRemovals(removals: Removals, endOffset: number): Removals {
  return {
    ...removals,
    exemptOffset: Math.min(removals.exemptOffset, endOffset),
    knownOffset: Math.min(removals.knownOffset, endOffset),
    ranges: clipRanges(removals.ranges, 0, endOffset),
  }
}

/** Kafka or an earlier release has moved the start offset, and has not said how the records below it have ended. */
export function unknownBelow(removals: Removals, startOffset: number): Removals {
  return startOffset > removals.knownOffset ? { ...removals, knownOffset: startOffset } : removals
}

/**
 * For a restored state that may be older than the results and dead letters from `offset` on. It adds a reset that is
 * later than all of those, so nothing tells any more how the `ended` records have ended.
 */
export function withUnsavedResets(removals: Removals, offset: number, ended: readonly OffsetRange[]): Removals {
  return withRanges(withReset(removals, offset, resetCountOf(removals) + MAX_RESET_COUNT + 1), ended, 'unknown')
}

const RemovalsValue = header('RemovalsValue', versions(VERSION, VERSION, { flexible: 0 }), {
  version: int8(),
  revision: float64(),
  expiredCount: float64(),
  recentCount: float64(),
  lastExpiredAtMs: float64(),
  exemptOffset: float64(),
  knownOffset: float64(),
  ranges: array({ firstOffset: float64(), lastOffset: float64(), cause: int8() }),
  resets: array({ offset: float64(), count: float64() }, { tag: 0 }),
})

/** Most writes repeat the value of the last one. */
const encoded = new WeakMap<Removals, Uint8Array>()

export function encodeRemovals(removals: Removals): Uint8Array {
  let bytes = encoded.get(removals)
  if (bytes === undefined) {
    const ranges = removals.ranges.map((range) => ({ ...range, cause: CAUSES.indexOf(range.cause) }))
    bytes = RemovalsValue.encodeBytes({ ...removals, version: VERSION, ranges, resets: [...removals.resets] }, VERSION)
    encoded.set(removals, bytes)
  }
  return bytes
}

/** Undefined also for another version or unreadable bytes, because the state is valid without them. */
export function decodeRemovals(bytes: Uint8Array | null | undefined): Removals | undefined {
  if (bytes?.[0] !== VERSION) return undefined
  try {
    const { version: _, ranges, ...numbers } = RemovalsValue.decode(bytes, VERSION)
    return { ...numbers, ranges: ranges.map((range) => ({ ...range, cause: CAUSES[range.cause] ?? 'reset' })) }
  } catch (error) {
    if (error instanceof MalformedRequest) return undefined
    throw error
  }
}

export interface Tagged {
  readonly unknownTaggedFields?: readonly UnknownTaggedField[]
}

/** The tagged fields of a record or of a partition in a request. Those of `others` must have lower tags. */
export function tagRemovals(removals: Removals | undefined, others: Tagged = {}): Tagged {
  if (removals === undefined) return others
  return { unknownTaggedFields: [...(others.unknownTaggedFields ?? []), { tag: TAG, bytes: encodeRemovals(removals) }] }
}

export function taggedRemovals({ unknownTaggedFields }: Tagged): Removals | undefined {
  return decodeRemovals(unknownTaggedFields?.find(({ tag }) => tag === TAG)?.bytes)
}

// The steps of a segment swap, as a function of the names in the log's folder. A running log (swap-renames.ts) and a
// start (swap-files.ts) both take their steps from here, and fsync the folder before each. The names are Kafka's, so
// either broker can finish what the other has begun.
//
//                          the new segment   the old segments                  a crash leaves
//      written, fsynced    00.log.cleaned    00.log          40.log            the old segments
//   1  the decision        00.log.swap       00.log          40.log            the new one
//   2                      00.log.swap       00.log.deleted  40.log.deleted    the new one
//   3                      00.log            00.log.deleted  40.log.deleted    the new one
//   4  the same for its indexes, which step 2 would take for the old ones beside a .log.swap
//
// Any subset of a step's renames may survive a crash. The names then lead to the rest of that step, except that a start
// which finds a .cleaned file undoes step 1.

import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  LOG_SUFFIX,
  leadingOffset,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  segmentFileName,
} from '../../file-names.ts'

/** A file that is discarded gets the suffix .deleted. */
export type Rename = readonly [from: string, to: string]

export interface Swap {
  /** The new segment has taken the place of the old ones in memory. This is never so at a start. */
  readonly isDecided: boolean
  /** Whether the new segment at `baseOffset` replaces the files that are named after `offset`. */
  replaces(baseOffset: number, offset: number): boolean
}

export const isTemporary = (name: string): boolean => /\.(deleted|cleaned|swap)$/.test(name)

/** Returns no rename when nothing is left to do. */
export function nextSwapStep(names: readonly string[], swap: Swap): Rename[] {
  const cleaned = names.filter((name) => name.endsWith(CLEANED_SUFFIX))
  const swapped = names.filter((name) => name.endsWith(SWAP_SUFFIX))
  if (cleaned.length > 0) {
    if (swap.isDecided) return cleaned.map((name) => [name, withoutSuffix(name) + SWAP_SUFFIX])
    // A .cleaned file is what marks the .swap files from its offset on as undecided, so it is discarded after them.
    const lowestOffset = Math.min(...cleaned.map(leadingOffset))
    const undecided = swapped.filter((name) => leadingOffset(name) >= lowestOffset)
    return (undecided.length > 0 ? undecided : cleaned).map(discarding)
  }
  const lasting = names.filter((name) => !isTemporary(name))
  const logs = swapped.filter((name) => name.endsWith(LOG_SUFFIX + SWAP_SUFFIX))
  // A segment beside one that covers its offsets cannot be told from damage, so the old ones go first.
  const replaced = lasting.filter((name) => logs.some((log) => isReplaced(name, leadingOffset(log), swap)))
  if (replaced.length > 0) return replaced.map(discarding)
  if (logs.length > 0) return logs.map(installing)
  // An index follows its log if its name is free. Any other is left over from a failed attempt.
  const followsLog = (name: string): boolean =>
    lasting.includes(segmentFileName(leadingOffset(name), LOG_SUFFIX)) && !lasting.includes(withoutSuffix(name))
  return swapped.map((name) => (followsLog(name) ? installing(name) : discarding(name)))
}

function isReplaced(name: string, baseOffset: number, swap: Swap): boolean {
  const offset = leadingOffset(name)
  // The snapshot at the new segment's start is all that is left of the producers before it.
  return swap.replaces(baseOffset, offset) && !(offset === baseOffset && name.endsWith(SNAPSHOT_SUFFIX))
}

const withoutSuffix = (name: string): string => name.slice(0, name.lastIndexOf('.'))
const installing = (name: string): Rename => [name, withoutSuffix(name)]
const discarding = (name: string): Rename => [name, name + DELETED_SUFFIX]

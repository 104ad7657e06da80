// Chooses the metadata that a recovery takes. Of two states, one continues the other, or their histories have forked.
// A fork begins when a node starts on a backup, so the original is the branch that leaves the common history later.
// The length of a branch means nothing.

import { countNodes, countNodesOf } from '../../../../protocol/broker-ids.ts'
import {
  continues,
  generationOf,
  type HistoryPosition,
  positionOf,
  type RestoreDecision,
  successorsOf,
  supersedingRestore,
} from '../../../metadata/history.ts'
import type { MetadataImage } from '../../../metadata/image.ts'
import type { Candidate, Source } from './sources.ts'

/** A restore's record must stay below Kafka's limit of 32 KiB for a config. */
const MAX_SUPERSEDED_TERMS = 400

/** One side of a fork. */
interface Branch {
  /** Where it leaves the last common term, and when. */
  readonly leftAtOffset: number
  readonly leftAtMs: number
  /** The brokers that have run on it, on disks that the other branch knows too. */
  readonly brokerIds: readonly number[]
}

export const candidatesOf = (sources: readonly Source[]): Candidate[] =>
  sources.flatMap(({ image, ...source }) => (image === null ? [] : { ...source, image }))

/**
 * Whether `later` has every change of `earlier`. The registrations also show a fork in metadata without terms: a
 * broker's epoch is the offset of its registration, so `earlier` must have each one that lies before its end.
 */
export function includes(later: MetadataImage, earlier: MetadataImage): boolean {
  if (!continues(later, positionOf(earlier))) return false
  return [...later.brokers.values()].every(
    ({ id, epoch, incarnationId }) =>
      epoch > earlier.offset || earlier.brokers.get(id)?.incarnationId === incarnationId,
  )
}

/** Whether `image` has the candidate's changes, or comes from a restore that has given them up. */
export function settles(image: MetadataImage, { image: other, nodeId }: Candidate): boolean {
  return includes(image, other) || supersedingRestore(image, positionOf(other), nodeId) !== undefined
}

/** The candidate to take, or several if the operator has to choose among them. */
export function choose(sources: readonly Source[]): Candidate[] {
  const tips = tipsOf(sources)
  const winner = tips.find((one) => tips.every((other) => other === one || isOriginal(one, other, sources)))
  return winner === undefined ? tips : [winner]
}

/** The last state of each branch. Of equal ones the first counts. */
function tipsOf(sources: readonly Source[]): Candidate[] {
  const tips: Candidate[] = []
  for (const candidate of candidatesOf(sources).toSorted((a, b) => b.image.offset - a.image.offset)) {
    if (!tips.some(({ image }) => settles(image, candidate))) tips.push(candidate)
  }
  return tips
}

/** False if most nodes have run on the other branch, which may then have acknowledged records too. */
function isOriginal(one: Candidate, other: Candidate, sources: readonly Source[]): boolean {
  const [own, forked] = [branchOf(one, other, sources), branchOf(other, one, sources)]
  // Both end in the same term, so a controller that begins no terms has written the fork.
  if (positionOf(one.image).termId === positionOf(other.image).termId) return false
  const lead =
    own.leftAtOffset - forked.leftAtOffset ||
    own.brokerIds.length - forked.brokerIds.length ||
    forked.leftAtMs - own.leftAtMs
  return lead > 0 && 2 * countNodes(forked.brokerIds) <= countNodesOf(one.image.brokers)
}

function branchOf({ image }: Candidate, { image: other }: Candidate, sources: readonly Source[]): Branch {
  const forkOffset = forkOffsetOf(image, other)
  const isOnBranch = (at: HistoryPosition | null) => at !== null && continues(image, at) && !continues(other, at)
  const brokers = [...image.brokers.values()].filter(({ id, epoch, logDirs }) => {
    const hasRun = epoch >= forkOffset || sources.some((one) => one.brokerId === id && isOnBranch(one.applied))
    const knownDirs = other.brokers.get(id)?.logDirs
    // Old versions of the metadata record no directories.
    return hasRun && knownDirs !== undefined && (logDirs.length === 0 || logDirs.some((dir) => knownDirs.includes(dir)))
  })
  return { ...departureOf(image, other), brokerIds: brokers.map(({ id }) => id) }
}

function departureOf(image: MetadataImage, other: MetadataImage): Omit<Branch, 'brokerIds'> {
  const othersTerms = successorsOf(other)
  const [, next] = [...successorsOf(image)].findLast(([id]) => othersTerms.has(id))!
  return { leftAtOffset: next?.priorEndOffset ?? image.offset + 1, leftAtMs: next?.timeMs ?? 0 }
}

/** The end of the common history. */
export function forkOffsetOf(one: MetadataImage, other: MetadataImage): number {
  return Math.min(departureOf(one, other).leftAtOffset, departureOf(other, one).leftAtOffset)
}

/** What the restore of `taken` leaves behind of the other sources. */
export function decisionFor(taken: Candidate, sources: readonly Source[], withoutIds: readonly number[]) {
  const left = candidatesOf(sources).filter((one) => !settles(taken.image, one))
  const termEnds = left.flatMap(({ image }) =>
    Array.from(successorsOf(image), ([termId, next]) =>
      next === null
        ? positionOf(image)
        : { termId, endOffset: next.restore ? next.priorEndOffset : next.offset, epoch: next.epoch },
    ),
  )
  const superseded = new Map<string, number>()
  // The sources' own positions come first, so that the limit drops only terms in which no known node has stopped.
  for (const end of [...sources.flatMap(({ copied, applied }) => [copied, applied]), ...termEnds.reverse()]) {
    if (end === null || continues(taken.image, end)) continue
    if (!superseded.has(end.termId) && superseded.size === MAX_SUPERSEDED_TERMS) continue
    superseded.set(end.termId, Math.max(end.endOffset, superseded.get(end.termId) ?? 0))
  }
  // Different generations have different leader epochs.
  const sharesEpochs = ({ image }: Candidate) =>
    !includes(image, taken.image) && generationOf(positionOf(image)) === generationOf(positionOf(taken.image))
  const forkedIds = left.filter(sharesEpochs).flatMap((one) => branchOf(one, taken, sources).brokerIds)
  const decision = { superseded: Object.fromEntries(superseded), withoutIds, forkedIds: [...new Set(forkedIds)] }
  return decision satisfies RestoreDecision
}

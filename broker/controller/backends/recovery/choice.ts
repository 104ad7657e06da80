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
  stalenessOf,
  successorsOf,
  supersedingRestore,
  termsOf,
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
  readonly beginsWithRestore: boolean
  /** The brokers that have run on it. */
  readonly brokerIds: readonly number[]
  /** Those of them whose disks the other branch knows too. */
  readonly intactIds: readonly number[]
  /** Most nodes have run on it, so it may have acknowledged records. */
  readonly hasServed: boolean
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

/** False also if the other branch has served. */
function isOriginal(one: Candidate, other: Candidate, sources: readonly Source[]): boolean {
  const [own, forked] = [branchOf(one, other, sources), branchOf(other, one, sources)]
  // Both end in the same term, so a controller that begins no terms has written the fork.
  if (positionOf(one.image).termId === positionOf(other.image).termId) return false
  const lead =
    own.leftAtOffset - forked.leftAtOffset ||
    own.intactIds.length - forked.intactIds.length ||
    forked.leftAtMs - own.leftAtMs
  return lead > 0 && !forked.hasServed
}

function branchOf({ image }: Candidate, { image: other }: Candidate, sources: readonly Source[]): Branch {
  const forkOffset = forkOffsetOf(image, other)
  const isOnBranch = (at: HistoryPosition | null) => at !== null && continues(image, at) && !continues(other, at)
  const brokerIds = [...image.brokers.values()].flatMap(({ id, epoch }) =>
    epoch >= forkOffset || sources.some((one) => one.brokerId === id && isOnBranch(one.applied)) ? id : [],
  )
  const intactIds = brokerIds.filter((id) => {
    const [{ logDirs }, knownDirs] = [image.brokers.get(id)!, other.brokers.get(id)?.logDirs]
    // Old versions of the metadata record no directories.
    return knownDirs !== undefined && (logDirs.length === 0 || logDirs.some((dir) => knownDirs.includes(dir)))
  })
  // By themselves, nodes with new disks serve only new topics.
  const hasNewTopic = [...image.topics.values()].some(({ id }) => other.topics.byId(id) === undefined)
  const hasServed = 2 * countNodes(hasNewTopic ? brokerIds : intactIds) > countNodesOf(other.brokers)
  return { ...departureOf(image, other), brokerIds, intactIds, hasServed }
}

function departureOf(image: MetadataImage, other: MetadataImage) {
  const othersTerms = successorsOf(other)
  const [, next] = [...successorsOf(image)].findLast(([id]) => othersTerms.has(id))!
  return {
    leftAtOffset: next?.priorEndOffset ?? image.offset + 1,
    leftAtMs: next?.timeMs ?? 0,
    beginsWithRestore: next?.restore !== undefined,
  }
}

/** Whether `own` is a fork of the history of `other`, for a node whose copy no recovery has looked at. */
export function isForkOf(own: MetadataImage, other: MetadataImage): boolean {
  const [ours, theirs] = [departureOf(own, other), departureOf(other, own)]
  return (
    (theirs.leftAtOffset - ours.leftAtOffset || (theirs.beginsWithRestore ? 0 : ours.leftAtMs - theirs.leftAtMs)) > 0
  )
}

/** The end of the common history. */
export function forkOffsetOf(one: MetadataImage, other: MetadataImage): number {
  return Math.min(departureOf(one, other).leftAtOffset, departureOf(other, one).leftAtOffset)
}

/**
 * If only positions are left of the original history, the image may itself be a fork. No history has two terms of one
 * epoch, so a term from a lost position's epoch on lies on the other branch. Returns the brokers that have run there,
 * if they are fewer than those of the lost history.
 */
function forkedFromLost(image: MetadataImage, sources: readonly Source[]): number[] {
  const lost = sources.filter((one) => one.image === null && stalenessOf(image, one) !== null)
  const first = termsOf(image).find(({ id, epoch }) =>
    lost.some(({ applied }) => id !== applied!.termId && epoch >= applied!.epoch),
  )
  if (first === undefined) return []
  const brokerIds = [...image.brokers.values()].flatMap(({ id, epoch }) => (epoch >= first.offset ? id : []))
  return countNodes(brokerIds) < new Set(lost.map(({ nodeId }) => nodeId)).size ? brokerIds : []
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
  const forkedIds = left.flatMap((one) => {
    const { brokerIds, hasServed, beginsWithRestore } = branchOf(one, taken, sources)
    // A restore that most nodes have served has compared their logs, and its leader epochs are its own. That does
    // not hold for what a fork has written before it was restored.
    const isLater =
      hasServed && beginsWithRestore && generationOf(positionOf(one.image)) > generationOf(positionOf(taken.image))
    return isLater || includes(one.image, taken.image) ? [] : brokerIds
  })
  forkedIds.push(...forkedFromLost(taken.image, sources))
  const decision = { superseded: Object.fromEntries(superseded), withoutIds, forkedIds: [...new Set(forkedIds)] }
  return decision satisfies RestoreDecision
}

// The history of the metadata, by which two states of it are compared. Offsets and epochs cannot do that: a log that
// was restored from a backup grows again through the same numbers. So each controller begins a term with a random id.
//
//   ── term a ──┬──────── term b ────▶      the log that was lost
//               └─ term c ─────────────▶    its backup, in which term a ends earlier
//
// Each term is a config of a broker that cannot exist. Kafka keeps such configs and does not show
// them. Its controllers begin no term, and so continue the last one.

import { tryJson } from '../../protocol/json.ts'
import type { LogPosition } from './controller-channel.ts'
import { type MetadataImage, RESOURCE } from './image.ts'
import { type MetadataRecord, newRecord } from './records.ts'

const RESOURCE_NAME = '-1'
/** The id of another broker that cannot exist, whose configs hold the notes of controller/partitions/former-isrs.ts. */
export const FORMER_ISRS = '-2'
const KEY_PREFIX = 'milena.term.'
const FORMAT = 1
/** A position from before so many changes of the controller is compared by its offset alone. */
export const MAX_TERMS = 1000
/** Stands for the part of a log before its first term. */
const NO_TERM = ''
/** Each restore continues the log at the next multiple of this offset, which begins a generation. */
export const GENERATION_OFFSETS = 10_000_000_000

export interface Term {
  readonly sequence: number
  readonly id: string
  /** The end offset of the log that the term's controller found. */
  readonly priorEndOffset: number
  /** The offset and epoch of the term's own record. Only control records lie between `priorEndOffset` and it. */
  readonly offset: number
  readonly epoch: number
  readonly timeMs: number
  /** Present if a restore began the term. */
  readonly restore?: RestoreDecision
}

/** What a restore has knowingly left behind. */
export interface RestoreDecision {
  /** By term id: the end offset up to which other histories were looked at, and not taken. */
  readonly superseded: Readonly<Record<string, number>>
  /** The nodes without whose copies the operator has gone on. */
  readonly withoutIds: readonly number[]
  /** The brokers that have run on another history, and whose records must give way to those of the others. */
  readonly forkedIds: readonly number[]
}

export interface HistoryPosition extends LogPosition {
  readonly termId: string
}

export const isHistory = (type: number, name: string): boolean =>
  type === RESOURCE.broker && (name === RESOURCE_NAME || name === FORMER_ISRS)

export const generationOf = ({ endOffset }: LogPosition): number => Math.floor(endOffset / GENERATION_OFFSETS)

const parsed = new WeakMap<object, readonly Term[]>()

/** The oldest comes first. */
export function termsOf({ configs }: MetadataImage): readonly Term[] {
  const values = configs.of(RESOURCE.broker, RESOURCE_NAME)
  const terms = parsed.get(values) ?? [...values.values()].flatMap(parseTerm).sort((a, b) => a.sequence - b.sequence)
  parsed.set(values, terms)
  return terms
}

function parseTerm(text: string): Term[] {
  const { format, ...term } = tryJson(text) ?? {}
  return format === FORMAT ? [term] : []
}

/** The records that add the term, and drop the oldest one beyond the limit. */
export function termRecords(image: MetadataImage, term: Omit<Term, 'sequence'>): MetadataRecord[] {
  const terms = termsOf(image)
  const sequence = (terms.at(-1)?.sequence ?? 0) + 1
  const resource = { resourceType: RESOURCE.broker, resourceName: RESOURCE_NAME }
  const record = (of: number, value: string | null) =>
    newRecord('ConfigRecord', image.metadataVersion, { ...resource, name: KEY_PREFIX + of, value })
  const dropped = terms.filter((one) => one.sequence <= sequence - MAX_TERMS)
  const added = record(sequence, JSON.stringify({ format: FORMAT, sequence, ...term }))
  return [added, ...dropped.map((one) => record(one.sequence, null))]
}

export function positionOf(image: MetadataImage): HistoryPosition {
  return { termId: termsOf(image).at(-1)?.id ?? NO_TERM, endOffset: image.offset + 1, epoch: image.epoch }
}

/** By term id, the oldest first: the term that follows it, or null for the last one. */
export function successorsOf(image: MetadataImage): Map<string, Term | null> {
  const terms = termsOf(image)
  return new Map([NO_TERM, ...terms.map(({ id }) => id)].map((id, index) => [id, terms[index] ?? null]))
}

/** Whether the image has every change that was made up to `position`. */
export function continues(image: MetadataImage, { termId, endOffset, epoch }: HistoryPosition): boolean {
  const next = successorsOf(image).get(termId)
  if (next === null) return endOffset <= image.offset + 1 && epoch <= image.epoch
  if (next !== undefined) return endOffset <= next.priorEndOffset || (epoch === next.epoch && endOffset <= next.offset)
  const [oldest] = termsOf(image)
  return oldest !== undefined && oldest.sequence > 1 && endOffset <= oldest.offset
}

/** The restore in the image's history that has given up what this node has seen up to `position`, if one has. */
export function supersedingRestore(
  image: MetadataImage,
  position: HistoryPosition,
  nodeId: number | null,
): RestoreDecision | undefined {
  const isSuperseding = ({ restore, offset, epoch }: Term): boolean =>
    restore !== undefined &&
    generationOf({ endOffset: offset, epoch }) > generationOf(position) &&
    ((restore.superseded[position.termId] ?? -1) >= position.endOffset || restore.withoutIds.includes(nodeId ?? -1))
  return termsOf(image).find(isSuperseding)?.restore
}

/** What one node knows of the history. */
export interface Seen {
  /** null for a copy whose node is not known. */
  readonly nodeId: number | null
  /** Where its copy of the metadata ends; null if it has none. */
  readonly copied: HistoryPosition | null
  /** How far it has applied the metadata. This is ahead of a copy that has not been written yet. */
  readonly applied: HistoryPosition | null
}

/**
 * What keeps a node from starting on the image:
 *
 *   newer copy    its copy has changes that the image lacks, and that no restore has given up
 *   rolled back   the image lacks only changes of which no copy is left, but ids and epochs have not skipped ahead
 */
export function stalenessOf(
  image: MetadataImage,
  { nodeId, copied, applied }: Seen,
): 'newer copy' | 'rolled back' | null {
  if (copied !== null && !continues(image, copied) && !supersedingRestore(image, copied, nodeId)) return 'newer copy'
  if (applied === null || continues(image, applied)) return null
  return generationOf(positionOf(image)) > generationOf(applied) ? null : 'rolled back'
}

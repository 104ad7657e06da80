// Remembers which replicas were out of sync when a restore emptied their partition's ISR. Such a replica may end with
// uncommitted records of a higher leader epoch than the committed ones (log-comparison.ts has an example).
// The note is removed when the logs have been compared.

import { FORMER_ISRS } from '../../metadata/history.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { EPOCH_GAP } from '../../metadata/restore-progress.ts'
import { recordMaker } from '../decision.ts'
import { isEligible, type PartitionRef } from './partition-change.ts'

const FORMAT = 1

export interface FormerIsr {
  readonly leaderEpoch: number
  readonly outOfSyncIds: readonly number[]
}

const keyOf = ({ topic, index }: PartitionRef): string => `milena.former.isr.${topic.id}.${index}`

/** A partition without an eligible replica keeps the note of an earlier restore. */
export function noteFormerIsr(image: MetadataImage, ref: PartitionRef): MetadataRecord[] {
  const { replicas, leaderEpoch } = ref.partition
  const outOfSyncIds = replicas.filter((id) => !isEligible(ref.partition, id))
  if (outOfSyncIds.length === replicas.length) return []
  return change(image, ref, outOfSyncIds.length === 0 ? null : [FORMAT, leaderEpoch, ...outOfSyncIds].join())
}

export const forgetFormerIsr = (image: MetadataImage, ref: PartitionRef): MetadataRecord[] => change(image, ref, null)

export function formerIsrOf(image: MetadataImage, ref: PartitionRef): FormerIsr {
  const [format, leaderEpoch = 0, ...outOfSyncIds] = (noteOf(image, ref) ?? '').split(',').map(Number)
  // A note outlives an operator's election, after which the epoch has grown by more than restores.
  const isCurrent = (ref.partition.leaderEpoch - leaderEpoch) % EPOCH_GAP === 0
  return { leaderEpoch, outOfSyncIds: format === FORMAT && isCurrent ? outOfSyncIds : [] }
}

const noteOf = ({ configs }: MetadataImage, ref: PartitionRef): string | null =>
  configs.of(RESOURCE.broker, FORMER_ISRS).get(keyOf(ref)) ?? null

function change(image: MetadataImage, ref: PartitionRef, value: string | null): MetadataRecord[] {
  const config = { resourceType: RESOURCE.broker, resourceName: FORMER_ISRS, name: keyOf(ref), value }
  return value === noteOf(image, ref) ? [] : [recordMaker(image)('ConfigRecord', config)]
}

// What a restore relies on in every snapshot. A point that breaks one of these rules would replace a sound one, and
// would fail only when it is needed.

import type { SavedPartition, Snapshot } from './snapshot.ts'

export function assertRestorable({ topics, partitions }: Pick<Snapshot, 'topics' | 'partitions'>): void {
  const counts = new Map(topics.map(({ id, partitionCount }) => [id, partitionCount]))
  for (const [key, saved] of Object.entries(partitions)) {
    const [topicId = '', index] = key.split('/')
    const flaw = Number(index) < (counts.get(topicId) ?? 0) ? flawOf(saved) : 'belongs to no saved topic'
    if (flaw === null) continue
    throw new Error(`assertion: partition ${key}, saved from ${saved.startOffset} to ${saved.endOffset}, ${flaw}`)
  }
}

function flawOf({ startOffset, endOffset, tier, copy, hasOpenTransaction }: SavedPartition): string | null {
  if (startOffset > endOffset) return 'ends before its start'
  if (tier !== undefined && tier.endOffset > startOffset) return `has a tier up to ${tier.endOffset}`
  if (copy === undefined) return startOffset < endOffset || hasOpenTransaction ? 'has no copy' : null
  const isCovered = copy.startOffset <= startOffset && copy.endOffset === endOffset
  return isCovered ? null : `has a copy from ${copy.startOffset} to ${copy.endOffset}`
}

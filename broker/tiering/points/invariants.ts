// What a restore relies on in every snapshot. A point that breaks one of these rules would replace a sound one, and
// would fail only when it is needed.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { SavedPartition, Snapshot } from './snapshot.ts'

export function* assertRestorable({ topics, partitions }: Pick<Snapshot, 'topics' | 'partitions'>): Coroutine {
  const counts = new Map(topics.map(({ id, partitionCount }) => [id, partitionCount]))
  for (const [key, saved] of Object.entries(partitions)) {
    const [topicId = '', index] = key.split('/')
    const flaw = Number(index) < (counts.get(topicId) ?? 0) ? flawOf(saved) : 'belongs to no saved topic'
    yield
    if (flaw === null) continue
    throw new Error(`assertion: partition ${key}, saved from ${saved.startOffset} to ${saved.endOffset}, ${flaw}`)
  }
}

function flawOf({ startOffset, endOffset, tier, copy, tail, hasOpenTransaction }: SavedPartition): string | null {
  if (startOffset > endOffset) return 'ends before its start'
  if (tier !== undefined && tier.endOffset > startOffset) return `has a tier up to ${tier.endOffset}`
  const pieces = tail?.pieces ?? []
  const first = copy?.startOffset ?? pieces[0]?.baseOffset
  if (first === undefined) return startOffset < endOffset || hasOpenTransaction ? 'has no copy' : null
  let end = copy?.endOffset ?? first
  for (const piece of pieces) {
    if (piece.baseOffset !== end) return `has a piece from ${piece.baseOffset} after offset ${end}`
    end = piece.endOffset
  }
  return first <= startOffset && end === endOffset ? null : `has a copy from ${first} to ${end}`
}

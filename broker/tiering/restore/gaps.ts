// The lost records that a restore has left out. The catalog lists them while their topic exists.

import type { RestoreGap } from '../../../protocol/backups.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { ANY_REVISION, catalogKind, put, remove } from '../../coordinator/catalog/entries.ts'
import type { Partition } from '../../replication/partition.ts'
import { COPIES, type TieringContext } from '../context.ts'

/** The limit on the gaps that are stored for a partition, and on those in a report. The node's log names all. */
const MAX_LISTED = 1000
const MAX_REMOVALS_PER_WRITE = 1000

export type Gap = Omit<RestoreGap, 'topic' | 'partition'>
type Context = Pick<TieringContext, 'catalog' | 'metadata'>

interface StoredGaps {
  readonly format: 1
  /** An offset of the metadata log at which the topic existed. */
  readonly metadataOffset: number
  readonly gaps: readonly Gap[]
}

/** By `partitionKey`. */
export const GAPS = catalogKind<StoredGaps>('restore-gaps')

/** The partition's copy is given up as well, so that the next restore point does not depend on the lost objects. */
export async function noteGaps({ catalog, metadata }: Context, { topicId, index }: Partition, gaps: readonly Gap[]) {
  const key = partitionKey(topicId, index)
  const stored: StoredGaps = { format: 1, metadataOffset: metadata.image.offset, gaps: gaps.slice(0, MAX_LISTED) }
  await catalog.write([put(GAPS, key, stored, ANY_REVISION), remove(COPIES, key, ANY_REVISION)])
}

/** Of all topics if `only` is null. */
export function listGaps({ catalog, metadata }: Context, only: string | null): RestoreGap[] {
  const all = catalog.list(GAPS).flatMap(({ key, value }) => {
    const [topicId = '', index] = key.split('/')
    const topic = metadata.image.topics.byId(topicId)?.name
    if (topic === undefined || topic !== (only ?? topic)) return []
    return value.gaps.map((gap) => ({ topic, partition: Number(index), ...gap }))
  })
  return all.slice(0, MAX_LISTED)
}

export async function forgetGapsOfDeleted({ catalog, metadata: { image } }: Context): Promise<void> {
  const changes = catalog
    .list(GAPS)
    .filter(({ key, value }) => image.offset > value.metadataOffset && !image.topics.byId(key.split('/')[0]!))
    .map(({ key, revision }) => remove(GAPS, key, revision))
  while (changes.length > 0) await catalog.write(changes.splice(0, MAX_REMOVALS_PER_WRITE))
}

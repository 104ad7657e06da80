// The list of the groups that a mirror has copied. It is in the catalog, so that it outlasts the source, and so that
// the next supervisor asks for these groups even if the source lists only those with members.

import type { GroupRef } from '../../../client/admin/group-offsets.ts'
import { ANY_REVISION, put, remove } from '../../coordinator/catalog/entries.ts'
import type { MirrorContext } from '../context.ts'
import { COPIED_GROUPS, type Definition, ownPrefix } from '../entries.ts'
import { recorder } from '../record.ts'
import type { Source } from '../source.ts'

/** Every broker holds the catalog in memory. Groups beyond these limits are copied without being listed. */
const MAX_LISTED_GROUPS = 50_000
const MAX_ID_LENGTH = 512
/** Of all ids of a mirror together. An entry holds its id twice, so they take up to 12 MB. */
const MAX_TOTAL_LENGTH = 3_000_000

export const copiedGroups = ({ catalog }: MirrorContext, definition: Definition): GroupRef[] =>
  catalog.list(COPIED_GROUPS, ownPrefix(definition)).map(({ value }) => value)

export async function noteGroups(
  context: MirrorContext,
  source: Source,
  copied: readonly GroupRef[],
  goneIds: readonly string[],
) {
  const prefix = ownPrefix(source.definition)
  const types = new Map(copiedGroups(context, source.definition).map(({ id, type }) => [id, type]))
  let totalLength = types.keys().reduce((sum, id) => sum + id.length, 0)
  const fits = (id: string): boolean => {
    if (!types.has(id)) totalLength += id.length
    return types.has(id) || totalLength <= MAX_TOTAL_LENGTH
  }
  const added = copied
    .filter(({ id, type }) => types.get(id) !== type && id.length <= MAX_ID_LENGTH && fits(id))
    .slice(0, Math.max(0, MAX_LISTED_GROUPS - types.size))
  const record = recorder(context, source)
  await record([
    ...goneIds.filter((id) => types.has(id)).map((id) => remove(COPIED_GROUPS, prefix + id, ANY_REVISION)),
    ...added.map(({ id, type }) => put(COPIED_GROUPS, prefix + id, { id, type }, ANY_REVISION)),
  ])
}

// Puts a cluster into the state of an unconfirmed restore, in which it deletes nothing that it has inherited.

import { type MetadataImage, RESOURCE } from '../metadata/image.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { REHEARSAL, SET_BACK, UNCONFIRMED, unconfirmedRestore } from '../metadata/restore-progress.ts'
import { NotesEdit } from './balance/notes-edit.ts'
import { recordMaker } from './decision.ts'

/**
 * For metadata that was set back. No broker may act on that metadata before it has all of these records. The marker of
 * an earlier restore is replaced, because it does not cover the restore points that were taken after it.
 */
export function holdDeletions(image: MetadataImage): MetadataRecord[] {
  const notes = new NotesEdit(image)
  for (const { name } of image.topics.values()) notes.set(RESOURCE.topic, name, { isRestored: true })
  const present = unconfirmedRestore(image.configs)
  if (present === REHEARSAL || present === SET_BACK) return notes.records()
  const config = { resourceType: RESOURCE.broker, resourceName: '', name: UNCONFIRMED, value: SET_BACK }
  return [recordMaker(image)('ConfigRecord', config), ...notes.records()]
}

// Notes who has directed a share group's records into a dead letter topic. The topics that a group will consume are not
// known then, so the broker that copies a record checks that these callers may read it.

import { BROKER_PRINCIPAL } from '../../protocol/acl.ts'
import { type Caller, NOTES, type Notes, notesText } from '../../protocol/controller-notes.ts'
import { parseSuperUsers } from '../config/authorizer-settings.ts'
import { copiesDeadLetters, DEAD_LETTER_TOPIC, groupText } from '../config/group-configs.ts'
import { notesIn } from '../metadata/controller-notes.ts'
import { awaitsUpgrade } from '../metadata/features.ts'
import { RESOURCE } from '../metadata/image.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { type ControllerState, recordMaker } from './decision.ts'

/** For a valid change of a group's configs. */
export function noteDeadLetterSetters(
  state: ControllerState,
  groupId: string,
  changes: ReadonlyMap<string, string | null>,
): MetadataRecord[] {
  const before = state.image.configs.of(RESOURCE.group, groupId)
  const after = new Map(before)
  for (const [name, value] of changes) {
    if (value === null) after.delete(name)
    else after.set(name, value)
  }
  const topic = groupText(after, DEAD_LETTER_TOPIC)
  const caller = callerOf(state)
  let notes: Notes = notesIn(before)
  // Naming the same topic again replaces the noted callers, but must not stop a group that has worked without.
  const isConfirmed = changes.has(DEAD_LETTER_TOPIC) && (hasSetter(notes) || caller === 'super user')
  const isNamed = isConfirmed || topic !== groupText(before, DEAD_LETTER_TOPIC)
  const isCopyingNew = copiesDeadLetters(after) && !copiesDeadLetters(before)
  if (topic === '') notes = {}
  else if (isNamed) notes = caller === 'super user' ? { isDeadLetterTopicTrusted: true } : { deadLetterTopicBy: caller }
  // A note of who has named the topic must not vouch for a caller that cannot be noted.
  else if (isCopyingNew && caller === undefined) notes = {}
  else if (isCopyingNew) notes = { ...notes, deadLetterCopiesBy: caller === 'super user' ? undefined : caller }
  const value = notesText(notes)
  if (value === (before.get(NOTES) ?? null)) return []
  const make = recordMaker(state.image)
  return [make('ConfigRecord', { resourceType: RESOURCE.group, resourceName: groupId, name: NOTES, value })]
}

const hasSetter = (notes: Notes): boolean => (notes.deadLetterTopicBy ?? notes.deadLetterCopiesBy) !== undefined

/** undefined for a caller that is not noted. */
function callerOf({ config, image, principal, clientHost }: ControllerState): Caller | 'super user' | undefined {
  if (config.get('authorizer.class.name') === '' || principal === '' || principal === BROKER_PRINCIPAL) return undefined
  // As the controller, an earlier release would refuse every change of a group that has notes.
  if (awaitsUpgrade(image.brokers, 'deadLetterSetters')) return undefined
  return parseSuperUsers(config.get('super.users')).includes(principal) ? 'super user' : { principal, clientHost }
}

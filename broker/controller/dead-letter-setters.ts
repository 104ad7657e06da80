// Notes who has directed a share group's records into a dead letter topic. The topics that a group will consume are not
// known then, so the broker that copies a record checks that these callers may read it.

import { BROKER_PRINCIPAL } from '../../protocol/acl.ts'
import { type Caller, NOTES, type Notes, notesText } from '../../protocol/controller-notes.ts'
import { parseSuperUsers } from '../config/authorizer-settings.ts'
import { copiesDeadLetters, DEAD_LETTER_TOPIC, groupText } from '../config/group-configs.ts'
import { notesIn } from '../metadata/controller-notes.ts'
import { isEarlierMilena } from '../metadata/features.ts'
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
  const caller = restrictedCaller(state)
  let notes: Notes = notesIn(before)
  // Naming the same topic again replaces the noted callers, but adds none to a group that has worked without.
  const isNamed =
    topic !== groupText(before, DEAD_LETTER_TOPIC) || (changes.has(DEAD_LETTER_TOPIC) && before.has(NOTES))
  if (topic === '') notes = {}
  else if (isNamed) notes = { deadLetterTopicBy: caller }
  else if (copiesDeadLetters(after) && !copiesDeadLetters(before)) notes = { ...notes, deadLetterCopiesBy: caller }
  const value = notesText(notes)
  if (value === (before.get(NOTES) ?? null)) return []
  const make = recordMaker(state.image)
  return [make('ConfigRecord', { resourceType: RESOURCE.group, resourceName: groupId, name: NOTES, value })]
}

/** undefined for a caller that may read every topic. */
function restrictedCaller({ config, image, principal, clientHost }: ControllerState): Caller | undefined {
  const unrestricted = ['', BROKER_PRINCIPAL, ...parseSuperUsers(config.get('super.users'))]
  if (config.get('authorizer.class.name') === '' || unrestricted.includes(principal)) return undefined
  // As the controller, an earlier release would refuse every change of a group that has notes.
  return [...image.brokers.values()].some(isEarlierMilena) ? undefined : { principal, clientHost }
}

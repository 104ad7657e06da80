// Records who has directed a share group's records into a dead letter topic. The topics that a group will consume are
// not known then, so the broker that copies a record checks that these callers may read it.

import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import {
  type Annotations,
  annotationsText,
  type Caller,
  CONTROLLER_ANNOTATIONS,
} from '../../../protocol/controller-annotations.ts'
import { parseSuperUsers } from '../../config/authorizer-settings.ts'
import { copiesDeadLetters, DEAD_LETTER_TOPIC, groupText } from '../../config/group-configs.ts'
import { annotationsIn } from '../../metadata/controller-annotations.ts'
import { RESOURCE } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, recordMaker } from '../decision.ts'

/** For a valid change of a group's configs. */
export function annotateDeadLetterSetters(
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
  let annotations: Annotations = annotationsIn(before)
  // Naming the same topic again replaces the recorded callers, but must not stop a group that has worked without.
  const isConfirmed = changes.has(DEAD_LETTER_TOPIC) && (hasSetter(annotations) || caller === 'super user')
  const isNamed = isConfirmed || topic !== groupText(before, DEAD_LETTER_TOPIC)
  const isCopyingNew = copiesDeadLetters(after) && !copiesDeadLetters(before)
  if (topic === '') annotations = {}
  else if (isNamed)
    annotations = caller === 'super user' ? { isDeadLetterTopicTrusted: true } : { deadLetterTopicBy: caller }
  // An annotation of who has named the topic must not vouch for a caller that cannot be recorded.
  else if (isCopyingNew && caller === undefined) annotations = {}
  else if (isCopyingNew)
    annotations = { ...annotations, deadLetterCopiesBy: caller === 'super user' ? undefined : caller }
  const value = annotationsText(annotations)
  if (value === (before.get(CONTROLLER_ANNOTATIONS) ?? null)) return []
  const make = recordMaker(state.image)
  return [
    make('ConfigRecord', { resourceType: RESOURCE.group, resourceName: groupId, name: CONTROLLER_ANNOTATIONS, value }),
  ]
}

const hasSetter = (annotations: Annotations): boolean =>
  (annotations.deadLetterTopicBy ?? annotations.deadLetterCopiesBy) !== undefined

/** undefined for a caller that is not recorded. */
function callerOf({ config, principal, clientHost }: ControllerState): Caller | 'super user' | undefined {
  if (config.get('authorizer.class.name') === '' || principal === '' || principal === BROKER_PRINCIPAL) return undefined
  return parseSuperUsers(config.get('super.users')).includes(principal) ? 'super user' : { principal, clientHost }
}

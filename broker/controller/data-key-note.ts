// Notes that a topic has a data key, at a broker's request (security/encryption/key-notes.ts).

import { BROKER_PRINCIPAL } from '../../protocol/acl.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import { NOTE_DATA_KEY } from '../../protocol/controller-notes.ts'
import { RESOURCE } from '../metadata/image.ts'
import { NotesEdit } from './balance/notes-edit.ts'
import { type ControllerState, type Decision, NO_ERROR } from './decision.ts'

/** Null for any other request. The id names the topic, so that a late request cannot mark a later one of that name. */
export function noteDataKey(
  { image, principal }: ControllerState,
  { resources, validateOnly }: RequestOf<'IncrementalAlterConfigs'>,
): Decision<ResponseInputOf<'IncrementalAlterConfigs'>> | null {
  const [config, ...others] = resources.flatMap(({ configs }) => configs)
  if (principal !== BROKER_PRINCIPAL || config?.name !== NOTE_DATA_KEY || others.length > 0 || validateOnly) return null
  const notes = new NotesEdit(image)
  const topic = image.topics.byId(config.value ?? '')
  if (topic !== undefined) notes.set(RESOURCE.topic, topic.name, { hasDataKey: true })
  const responses = resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...NO_ERROR }))
  return { records: notes.records(), response: { throttleTimeMs: 0, responses } }
}

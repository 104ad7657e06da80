// Notes that a topic has a data key, at a broker's request (security/encryption/key-notes.ts). The same request
// for the catalog's topic says that no key lacks its note. That holds until a broker of an earlier release takes part.

import { BROKER_PRINCIPAL } from '../../protocol/acl.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import { NOTE_DATA_KEY } from '../../protocol/controller-notes.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { awaitsUpgrade } from '../metadata/features.ts'
import { type MetadataImage, RESOURCE } from '../metadata/image.ts'
import { NotesEdit } from './balance/notes-edit.ts'
import { type ControllerState, type Decision, NO_ERROR } from './decision.ts'

export function isDataKeyNote(principal: string, request: RequestOf<'IncrementalAlterConfigs'>): boolean {
  const [config, ...others] = request.resources.flatMap(({ configs }) => configs)
  return principal === BROKER_PRINCIPAL && config?.name === NOTE_DATA_KEY && others.length === 0
}

/** Null for any other request. The id names the topic, so that a late request cannot mark a later one of that name. */
export function noteDataKey(
  { image, principal }: ControllerState,
  request: RequestOf<'IncrementalAlterConfigs'>,
): Decision<ResponseInputOf<'IncrementalAlterConfigs'>> | null {
  const { resources, validateOnly } = request
  if (!isDataKeyNote(principal, request) || validateOnly) return null
  const notes = new NotesEdit(image)
  const topic = image.topics.byId(resources.flatMap(({ configs }) => configs)[0]!.value ?? '')
  if (topic?.name === CATALOG_TOPIC) {
    if (!awaitsUpgrade(image.brokers, 'dataKeyNotes')) notes.set(RESOURCE.topic, topic.name, { areKeysNoted: true })
  } else if (topic !== undefined) notes.set(RESOURCE.topic, topic.name, { hasDataKey: true })
  const responses = resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...NO_ERROR }))
  return { records: notes.records(), response: { throttleTimeMs: 0, responses } }
}

/** The present registrations count too, because a controller of an earlier release may have accepted them. */
export function voidKeyNotes(image: MetadataImage, request: RequestOf<'BrokerRegistration'>) {
  const notes = new NotesEdit(image)
  if (awaitsUpgrade([...image.brokers.values(), request], 'dataKeyNotes')) {
    notes.set(RESOURCE.topic, CATALOG_TOPIC, { areKeysNoted: undefined })
  }
  return notes.records()
}

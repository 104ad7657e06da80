// Annotates a topic that has a data key, at a broker's request (security/encryption/key-annotations.ts). The same
// request for the catalog's topic says that no key lacks its annotation.

import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ANNOTATE_DATA_KEY } from '../../../protocol/controller-annotations.ts'
import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { RESOURCE } from '../../metadata/image.ts'
import { AnnotationsEdit } from '../balance/annotations-edit.ts'
import { type ControllerState, type Decision, NO_ERROR } from '../decision.ts'

export function isDataKeyAnnotation(principal: string, request: RequestOf<'IncrementalAlterConfigs'>): boolean {
  const [config, ...others] = request.resources.flatMap(({ configs }) => configs)
  return principal === BROKER_PRINCIPAL && config?.name === ANNOTATE_DATA_KEY && others.length === 0
}

/** Null for any other request. The id names the topic, so that a late request cannot mark a later one of that name. */
export function annotateDataKey(
  { image, principal }: ControllerState,
  request: RequestOf<'IncrementalAlterConfigs'>,
): Decision<ResponseInputOf<'IncrementalAlterConfigs'>> | null {
  const { resources, validateOnly } = request
  if (!isDataKeyAnnotation(principal, request) || validateOnly) return null
  const annotations = new AnnotationsEdit(image)
  const topic = image.topics.byId(resources.flatMap(({ configs }) => configs)[0]!.value ?? '')
  if (topic?.name === CATALOG_TOPIC) annotations.set(RESOURCE.topic, topic.name, { areKeysNoted: true })
  else if (topic !== undefined) annotations.set(RESOURCE.topic, topic.name, { hasDataKey: true })
  const responses = resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...NO_ERROR }))
  return { records: annotations.records(), response: { throttleTimeMs: 0, responses } }
}

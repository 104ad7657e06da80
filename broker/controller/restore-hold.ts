// Puts a cluster into the state of an unconfirmed restore, in which it deletes nothing that it has inherited.

import { BROKER_PRINCIPAL } from '../../protocol/acl.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import { type MetadataImage, RESOURCE } from '../metadata/image.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { REHEARSAL, ROLLBACK, rollbackUpTo, UNCONFIRMED, unconfirmedRestore } from '../metadata/restore-progress.ts'
import { AnnotationsEdit } from './balance/annotations-edit.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from './decision.ts'
import { restoreLevel } from './topics/downloaded-topics.ts'

/**
 * For metadata that was rolled back. No broker may act on that metadata before it has all of these records. The marker
 * of an earlier restore is replaced, because it does not cover the restore points that were taken after it.
 */
export function holdDeletions(image: MetadataImage, value = ROLLBACK): MetadataRecord[] {
  const annotations = new AnnotationsEdit(image)
  // A topic may have got its data key after this metadata, so the lack of an annotation proves nothing. It may also
  // have committed records since, which a second download would replace.
  for (const { name } of image.topics.values())
    annotations.set(RESOURCE.topic, name, { isRestored: true, areKeysNoted: undefined, refill: undefined })
  return [...annotations.records(), ...stateRecords(image, value)]
}

/**
 * Serves the backup coordinator (tiering/holds.ts), and returns null for any other request. A bare marker only limits
 * a hold that exists, so a request that arrives after the confirmation changes nothing.
 */
export function holdForBucket(
  { image, principal }: ControllerState,
  { resources, validateOnly }: RequestOf<'IncrementalAlterConfigs'>,
): Decision<ResponseInputOf<'IncrementalAlterConfigs'>> | null {
  const [config, ...others] = resources.flatMap(({ configs }) => configs)
  if (principal !== BROKER_PRINCIPAL || config?.name !== UNCONFIRMED || others.length > 0 || validateOnly) return null
  const { value } = config
  if (!value || resources.some(({ resourceType }) => resourceType !== RESOURCE.broker)) return null
  const limit = () => (unconfirmedRestore(image.configs) === ROLLBACK ? stateRecords(image, rollbackUpTo(value)) : [])
  const records = value.startsWith(ROLLBACK) ? holdDeletions(image, value) : limit()
  const responses = resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...NO_ERROR }))
  return { records, response: { throttleTimeMs: 0, responses }, divisible: true }
}

function stateRecords(image: MetadataImage, value: string): MetadataRecord[] {
  const present = unconfirmedRestore(image.configs)
  if (present === REHEARSAL || present === value) return []
  return [
    recordMaker(image)('ConfigRecord', { resourceType: RESOURCE.broker, resourceName: '', name: UNCONFIRMED, value }),
    restoreLevel(image, 1),
  ]
}

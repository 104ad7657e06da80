// Writes the annotations by which metadata/replaced-machines.ts recognizes a machine that was replaced.

import { RESOURCE } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type Applicant, sharesDirectory, successorOf } from '../../metadata/replaced-machines.ts'
import { AnnotationsEdit } from '../balance/annotations-edit.ts'
import type { ControllerState } from '../decision.ts'

/** For each node id, the newest so many directories are remembered. */
const MAX_DIRECTORIES = 64

/** For a registration that is accepted. */
export function annotateFormerDirectories({ image }: ControllerState, applicant: Applicant): MetadataRecord[] {
  const name = String(applicant.brokerId)
  const annotations = new AnnotationsEdit(image)
  const { formerDirs = [], rivalDirs = [] } = annotations.of(RESOURCE.broker, name)
  const registered = image.brokers.get(applicant.brokerId)?.logDirs ?? []
  const all = sharesDirectory(applicant, registered) ? formerDirs : [...formerDirs, ...registered]
  const former = all.filter((id) => !applicant.logDirs.includes(id)).slice(-MAX_DIRECTORIES)
  annotations.set(RESOURCE.broker, name, {
    formerDirs: former,
    rivalDirs: rivalDirs.filter((id) => former.includes(id)),
  })
  return annotations.records()
}

/** For a registration that is refused because the id's session lasts. */
export function annotateRival({ image, sessions }: ControllerState, applicant: Applicant): MetadataRecord[] {
  if (successorOf(image, applicant) === undefined || !sessions.outlivesRival(applicant.brokerId)) return []
  const name = String(applicant.brokerId)
  const annotations = new AnnotationsEdit(image)
  const { formerDirs = [], rivalDirs = [] } = annotations.of(RESOURCE.broker, name)
  const isRival = (id: string) => rivalDirs.includes(id) || applicant.logDirs.includes(id)
  annotations.set(RESOURCE.broker, name, { rivalDirs: formerDirs.filter(isRival) })
  return annotations.records()
}

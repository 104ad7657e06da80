// How far a restore from the bucket has come (broker/tiering/restore/). It is a config of the cluster, written before
// the first restored record and removed after the last, so a half-restored cluster never serves clients.

import { type MetadataImage, RESOURCE } from './image.ts'

export const RESTORING = 'milena.remote.restoring'

/** What is still to be written: the metadata and the catalog, or only the groups' offsets. */
export type RestoreStep = 'state' | 'groups'

export class RestoreError extends Error {
  override readonly name = 'RestoreError'
}

/** null unless a restore is under way. `key` names its snapshot. */
export function restoreProgress({ configs }: MetadataImage): { step: RestoreStep; key: string } | null {
  const [, step, key] = /^(state|groups):(.+)$/.exec(configs.of(RESOURCE.broker, '').get(RESTORING) ?? '') ?? []
  return key === undefined ? null : { step: step === 'state' ? 'state' : 'groups', key }
}

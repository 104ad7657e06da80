// How far a restore from the bucket has come (broker/tiering/restore/). It is a config of the cluster, written before
// the first restored record and removed after the last, so a half-restored cluster never serves clients.

import { type ConfigsImage, type MetadataImage, RESOURCE } from './image.ts'

export const RESTORING = 'milena.remote.restoring'
/**
 * While the cluster has this config, it deletes nothing that it has inherited. Its value is the marker with which the
 * restore took the bucket over, REHEARSAL or SET_BACK. The operator confirms the restore by having it removed.
 */
export const UNCONFIRMED = 'milena.remote.unconfirmed'
export const REHEARSAL = 'rehearsal'
/**
 * The metadata is older than the disks, the catalog and the bucket. The word sorts after every marker, so a node of 0.4
 * takes all restore points for inherited.
 */
export const SET_BACK = 'set-back'

export const unconfirmedRestore = (configs: ConfigsImage): string | null =>
  configs.of(RESOURCE.broker, '').get(UNCONFIRMED) ?? null

/** What is still to be written: the metadata, the catalog and the logs, or only the groups' positions. */
export type RestoreStep = 'state' | 'groups'

export class RestoreError extends Error {
  override readonly name = 'RestoreError'
}

/** null unless a restore is under way. `key` names its snapshot. */
export function restoreProgress({ configs }: MetadataImage): { step: RestoreStep; key: string } | null {
  const [, step, key] = /^(state|groups):(.+)$/.exec(configs.of(RESOURCE.broker, '').get(RESTORING) ?? '') ?? []
  return key === undefined ? null : { step: step === 'state' ? 'state' : 'groups', key }
}

// How far a restore from the bucket has come (broker/tiering/restore/). It is a config of the cluster, written before
// the first restored record and removed after the last, so a half-restored cluster never serves clients.

import { UNCONFIRMED_CONFIG } from '../../protocol/backups.ts'
import { type ConfigsImage, type MetadataImage, RESOURCE } from './image.ts'

export const RESTORING = 'milena.remote.restoring'
/**
 * While the cluster has this config, it deletes nothing that it has inherited. Its value is the marker with which the
 * restore took the bucket over, REHEARSAL or SET_BACK. The operator confirms the restore by having it removed.
 */
export const UNCONFIRMED = UNCONFIRMED_CONFIG
export const REHEARSAL = 'rehearsal'
/**
 * The metadata is older than the disks, the catalog or the bucket. The word sorts after every marker, so a node of 0.4
 * takes all restore points for inherited.
 */
export const SET_BACK = 'set-back'

export const unconfirmedRestore = (configs: ConfigsImage): string | null =>
  configs.of(RESOURCE.broker, '').get(UNCONFIRMED) ?? null

/** A rehearsal cannot be confirmed, so it does not count. */
export const isUnconfirmed = (configs: ConfigsImage): boolean =>
  (unconfirmedRestore(configs) ?? REHEARSAL) !== REHEARSAL

export const isSetBack = (configs: ConfigsImage): boolean => unconfirmedRestore(configs)?.startsWith(SET_BACK) ?? false

/** As SET_BACK, once it is known that the inherited restore points end at this marker. */
export const setBackUpTo = (marker: string): string => `${SET_BACK}:${marker}`

/** No inherited restore point sorts after this. null if no restore awaits its confirmation. */
export const inheritedMarker = (configs: ConfigsImage): string | null =>
  unconfirmedRestore(configs)?.replace(setBackUpTo(''), '') ?? null

/**
 * Clients and logs that outlive a disaster know leader epochs and producer ids that the restored metadata lacks.
 * Clients ignore a leader of a lower epoch, and a producer id that is given out twice would mix up two producers.
 */
export const EPOCH_GAP = 10_000
export const PRODUCER_ID_GAP = 1_000_000_000n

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

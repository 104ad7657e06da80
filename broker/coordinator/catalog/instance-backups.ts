// What the backup coordinator and the service of dedicated instances both know about an instance's backup.

import type { InstanceDeletions } from '../../../protocol/backups.ts'
import { catalogKind } from './entries.ts'

export interface InstanceBackup {
  /** It has a recent restore point that is complete and sound. */
  readonly isSaved: boolean
  /** For the operator alone, because it can quote the store. */
  readonly problem: string | null
  /** Present while its restore awaits the confirmation. */
  readonly deletions?: InstanceDeletions
  /** When the backup coordinator first saw that the instance no longer exists, on the wall clock. */
  readonly endedAtMs?: number
}

/** By the instance's id. */
export const INSTANCE_BACKUPS = catalogKind<InstanceBackup>('instance-backup')

/** The members of a definition (service/instances/definition.ts) that a restore reads. */
export interface SavedInstance {
  readonly state: string
  readonly brokers: readonly unknown[]
  readonly restore?: { readonly point: string | null; readonly brokers: readonly unknown[]; readonly isAlone?: boolean }
}

export const SAVED_INSTANCES = catalogKind<SavedInstance>('instance')

/** Its brokers and its data are to be removed, or have been. */
export const isEnding = ({ state }: Pick<SavedInstance, 'state'>): boolean =>
  state === 'failed' || state === 'deleting' || state === 'deleted'

/** The definition without brokers, so that none starts empty. `point` is an id or a time; null means the newest. */
export function toBeRestored<Instance extends SavedInstance>(instance: Instance, point: string | null): Instance {
  const emptied = { ...instance, brokers: [], leaving: [] }
  if (isEnding(instance)) return emptied
  const { brokers } = instance.state === 'restoring' ? instance.restore! : instance
  return { ...emptied, state: 'restoring', restore: { point, brokers } }
}

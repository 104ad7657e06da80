// Changes saved batches so that they fit a topic with a new id in a cluster whose producers are still running.

import type { Random } from '../../../host/host.ts'
import type { DownloadSpec } from '../../../protocol/controller-annotations.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { CRC, PRODUCER_ID } from '../../../protocol/records/layout.ts'
import { isSealed, SEALED_OVERHEAD } from '../../../protocol/records/sealed.ts'
import { KeyUnavailable, sealedCopy, whenKeysLoaded } from '../../../storage/log-cipher.ts'
import type { Partition } from '../../replication/partition.ts'
import { BatchSealer, type DataKeys, Nonces } from '../../security/encryption/batch-sealer.ts'
import { DATA_KEYS, nameOf, type StoredKeys } from '../../security/encryption/key-store.ts'
import type { Snapshot } from '../points/snapshot.ts'
import type { KeyWrapper } from '../points/snapshot-store.ts'
import { withRenamedHeaders } from './renamed-headers.ts'

/**
 * Is added to each producer id, and is above all that a cluster gives out. A running producer begins the new topic at
 * sequence 0, so the log would otherwise take its batches for repeats of the saved ones.
 */
export const PRODUCER_ID_SHIFT = 2n ** 50n

export function savedKeysOf({ entries }: Snapshot, topicId: string): StoredKeys | undefined {
  // The kind says what the value is.
  return entries.find(([kind, key]) => kind === DATA_KEYS.name && key === topicId)?.[2] as StoredKeys | undefined
}

/** Rejects with KeyUnavailable. */
export async function unwrapSavedKeys(master: KeyWrapper, snapshot: Snapshot, topicId: string): Promise<DataKeys> {
  const keys = new Map<number, Uint8Array>()
  for (const { version, wrapped } of savedKeysOf(snapshot, topicId)?.versions ?? []) {
    keys.set(version, await master.unwrap(wrapped, nameOf(topicId, version)))
  }
  const keyOf = (version: number): Uint8Array => {
    if (keys.has(version)) return keys.get(version)!
    throw new KeyUnavailable(`the restore point lacks version ${version} of the topic's data key`)
  }
  return { currentVersion: Math.max(0, ...keys.keys()), keyOf }
}

/** Resolves to a function that returns the changed copy of one batch. Both fail with KeyUnavailable. */
export async function batchRenewer(random: Random, keys: DataKeys, download: DownloadSpec, partition: Partition) {
  const { sourceId, idPrefix } = download
  const { log, topic, index } = partition
  await whenKeysLoaded(log)
  const { cipher } = log
  if (cipher?.appendProblem) throw new KeyUnavailable(cipher.appendProblem)
  const source = new BatchSealer(keys, new Nonces(random), sourceId!, index)
  return (saved: Uint8Array): Uint8Array => {
    const wasSealed = isSealed(batch.viewOf(saved), 0)
    const copy = wasSealed ? new Uint8Array(saved.length - SEALED_OVERHEAD) : new Uint8Array(saved)
    if (wasSealed) source.open(saved, copy)
    const clear = idPrefix === undefined ? copy : withRenamedHeaders(copy, topic, idPrefix)
    const view = batch.viewOf(clear)
    if (batch.hasProducerId(view, 0)) {
      view.setBigInt64(PRODUCER_ID, batch.batchProducerId(view, 0) + PRODUCER_ID_SHIFT)
      view.setUint32(CRC, batch.computeCrc(clear, view, 0))
    }
    const canBeSealed = cipher !== null && !batch.isControl(view, 0) && !batch.isOldMessage(view, 0)
    return wasSealed || canBeSealed ? sealedCopy(cipher, clear) : clear
  }
}

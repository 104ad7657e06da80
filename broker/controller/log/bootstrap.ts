// The first records of a new cluster, as Kafka 4.4's storage tool and first controller write them. A metadata log that
// already has records is not changed.

import { isControl } from '../../../protocol/records/batch.ts'
import { eachBatch } from '../../../protocol/records/cursor.ts'
import { readBatch } from '../../../protocol/records/record.ts'
import {
  FEATURES,
  METADATA_VERSION,
  PRODUCTION_METADATA_VERSION,
  SCRAM_METADATA_VERSION,
} from '../../metadata/features.ts'
import { RESOURCE } from '../../metadata/image.ts'
import { decodeRecord, type MetadataRecord, newRecord } from '../../metadata/records.ts'

export const MIN_ISR = 'min.insync.replicas'
export const ELR_VERSION = 'eligible.leader.replicas.version'

/** 3.6-IV1, the first metadata.version with metadata transactions. */
const TRANSACTIONS_METADATA_VERSION = 13

/** Finalised feature levels of a new cluster. */
export function featureRecords(): MetadataRecord[] {
  const version = PRODUCTION_METADATA_VERSION
  const make = (name: string, featureLevel: number) => newRecord('FeatureLevelRecord', version, { name, featureLevel })
  // kraft.version is stored in control records of the log, not in a feature record.
  const others = FEATURES.filter(({ name }) => name !== 'metadata.version' && name !== 'kraft.version')
  return [make('metadata.version', version), ...others.map(({ name, max }) => make(name, max))]
}

/**
 * The first controller's records, built from the storage tool's snapshot (null if there is none). They form a metadata
 * transaction, so that a cluster never runs with half of its features. `users` are SCRAM credentials to add.
 */
export function bootstrapRecords(
  formatted: Uint8Array | null,
  minInsyncReplicas: string,
  users: readonly MetadataRecord[] = [],
): MetadataRecord[] {
  const given = formatted === null ? [] : snapshotRecords(formatted)
  const features = given.length > 0 ? given : featureRecords()
  const version = metadataVersionOf(features) ?? PRODUCTION_METADATA_VERSION
  if (version < SCRAM_METADATA_VERSION) return features
  // The records are appended as one batch, which is atomic too.
  if (version < TRANSACTIONS_METADATA_VERSION) return [...features, ...users]
  const minIsr = { resourceType: RESOURCE.broker, resourceName: '', name: MIN_ISR, value: minInsyncReplicas }
  return [
    newRecord('BeginTransactionRecord', version, { name: 'Bootstrap records' }),
    ...features,
    ...users,
    // Eligible leader replicas need one value for the whole cluster.
    ...(features.some(enablesElr) ? [newRecord('ConfigRecord', version, minIsr)] : []),
    newRecord('EndTransactionRecord', version, {}),
  ]
}

/** Whether the batches that a storage tool has written set metadata.version. */
export function statesMetadataVersion(formatted: Uint8Array | null): boolean {
  return formatted !== null && metadataVersionOf(snapshotRecords(formatted)) !== null
}

function metadataVersionOf(records: readonly MetadataRecord[]): number | null {
  for (const record of records) {
    if (record.type === 'FeatureLevelRecord' && record.value.name === METADATA_VERSION) return record.value.featureLevel
  }
  return null
}

function enablesElr(record: MetadataRecord): boolean {
  return record.type === 'FeatureLevelRecord' && record.value.name === ELR_VERSION && record.value.featureLevel > 0
}

function snapshotRecords(bytes: Uint8Array): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const { view, position } of eachBatch([bytes])) {
    if (isControl(view, position)) continue
    for (const { value } of readBatch(bytes, view, position)) if (value !== null) records.push(decodeRecord(value))
  }
  return records
}

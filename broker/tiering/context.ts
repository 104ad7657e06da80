// What the parts of tiered storage on one broker share, and its entries in the catalog.

import type { Host } from '../../host/host.ts'
import type { TokenBucket } from '../../host/metrics/token-bucket.ts'
import type { ObjectStore } from '../../host/object-store.ts'
import type { Semaphore } from '../../host/scheduling/semaphore.ts'
import type { BackupCopy } from '../../storage/remote/backup-copy.ts'
import type { BucketReader } from '../../storage/remote/bucket-reader.ts'
import type { Manifest } from '../../storage/remote/manifest.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Catalog } from '../coordinator/catalog/catalog.ts'
import { catalogKind } from '../coordinator/catalog/entries.ts'
import type { MetadataLoader } from '../metadata/loader.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import type { LogPlacement } from '../replication/log-dirs/log-placement.ts'
import type { ReplicaRepairs } from '../replication/repair/replica-repairs.ts'
import type { Ownership } from './ownership.ts'

/** By `partitionKey`. An entry is written before its partition's first upload, and is removed only with its topic. */
export const MANIFESTS = catalogKind<Manifest>('tiered-partition')

/** By `partitionKey`. */
export const COPIES = catalogKind<BackupCopy>('backup-copy')

export interface TieringContext {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'catchUp' | 'subscribe'>
  readonly calls: PrivateCalls
  readonly catalog: Catalog
  /** As `catalog.sync`, for thousands of callers at once. */
  readonly syncCatalog: () => Promise<void>
  /** Asks the catalog's other replicas whether this node still leads it. */
  readonly confirmBackupCoordinator: () => Promise<boolean>
  readonly repairs: Pick<ReplicaRepairs, 'copiesOf' | 'check' | 'transactionsOpenAt'>
  readonly placement: Pick<LogPlacement, 'directories'>
  readonly store: ObjectStore
  readonly reader: BucketReader
  readonly ownership: Ownership
  /** Each upload holds a segment in memory. */
  readonly uploads: Semaphore
  readonly uploadQuota: TokenBucket
  /** A failover must not flood the catalog with the writes of thousands of partitions. */
  readonly claims: Semaphore
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

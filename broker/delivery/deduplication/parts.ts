// What de-duplication needs of the broker.

import type { Host } from '../../../host/host.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { TopicQuota } from '../../data/produce/produce.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { SharePartitions } from '../share/share-partitions.ts'

export interface DeduplicationParts {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image'>
  readonly replicas: ReplicaManager
  readonly calls: PrivateCalls
  readonly shares: Pick<SharePartitions, 'cancelledIn'>
  readonly queueStorage: TopicQuota
}

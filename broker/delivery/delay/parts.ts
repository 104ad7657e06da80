// What movers need of the broker.

import type { Host } from '../../../host/host.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { CreateTopics } from '../../coordinator/runtime/internal-topic.ts'
import type { ProducerIds } from '../../coordinator/transaction/producer-ids.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { Encryption } from '../../security/encryption/encryption.ts'

export interface DelayParts {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly replicas: ReplicaManager
  readonly calls: PrivateCalls
  readonly producerIds: ProducerIds
  readonly encryption: Pick<Encryption, 'inherit'>
  readonly createTopics: CreateTopics
}

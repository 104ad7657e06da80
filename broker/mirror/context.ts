// The parts of a broker that mirrors use.

import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Host } from '../../host/host.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Catalog } from '../coordinator/catalog/catalog.ts'
import type { GroupCoordinator } from '../coordinator/group/group-coordinator.ts'
import type { ShareStateClient } from '../coordinator/share/share-state-client.ts'
import type { ControllerChannel } from '../metadata/controller-channel.ts'
import type { MetadataLoader } from '../metadata/loader.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import type { ReplicaManager } from '../replication/replica-manager.ts'
import type { Encryption } from '../security/encryption/encryption.ts'

export interface MirrorContext {
  readonly host: Host
  readonly config: BrokerConfig
  readonly clusterId: string
  readonly controller: ControllerChannel
  readonly metadata: MetadataLoader
  readonly replicas: ReplicaManager
  readonly catalog: Catalog
  readonly groups: GroupCoordinator
  readonly shareState: ShareStateClient
  readonly encryption: Encryption
  readonly privateCalls: PrivateCalls
  /** Sends requests to this cluster, with the rights of a broker. */
  readonly local: KafkaClient
}

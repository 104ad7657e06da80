// What coordinators need of the broker that they live in.

import type { Host } from '../../../host/host.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MetadataDelta } from '../../metadata/delta.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { StateLimit } from '../../network/clients/state-limit.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import type { LeadershipCheck } from '../../replication/leader/leadership-check.ts'
import type { Partition } from '../../replication/partition.ts'
import type { CreateTopics } from './internal-topic.ts'

export interface CoordinatorDependencies {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: {
    catchUp(timeoutMs: number): Promise<boolean>
    readonly image: MetadataImage
    subscribe(listener: (image: MetadataImage, delta: MetadataDelta) => void): void
    catchUp(timeoutMs: number): Promise<boolean>
  }
  readonly replicas: {
    partition(topic: string, index: number): Partition | undefined
    onLeaderChange(listener: (topic: string, index: number, isLeader: boolean, leaderEpoch: number) => void): void
  }
  readonly router: PeerRouter
  readonly leadership: LeadershipCheck
  readonly createTopics: CreateTopics
  /** All coordinators of a broker share it. */
  readonly stateLimit: StateLimit
}

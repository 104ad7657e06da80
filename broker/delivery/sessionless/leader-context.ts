// What the calls of calls.ts use at a partition's leader.

import type { Host } from '../../../host/host.ts'
import type { FetchMemory } from '../../data/fetch/fetch-limits.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { ReplicaManager } from '../../replication/replica-manager.ts'
import type { Progress } from '../results/progress.ts'
import type { ResultWriter } from '../results/result-writer.ts'
import type { SessionlessPartitions } from './sessionless-partitions.ts'

export interface LeaderContext {
  readonly host: Host
  readonly metadata: MetadataLoader
  readonly replicas: ReplicaManager
  readonly responseMemory: FetchMemory
  readonly partitions: SessionlessPartitions
  readonly resultWriter: ResultWriter
  readonly progress: Progress
}

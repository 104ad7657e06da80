// Wires the share coordinator to the other parts of the broker.

import { Task } from '../../../host/scheduling/task.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import { CODECS } from '../../../protocol/records/layout.ts'
import { initialFactor, initialMinIsr } from '../../controller/topics/default-replication.ts'
import type { CoordinatorDependencies } from '../runtime/dependencies.ts'
import type { CoordinatorTopic } from '../runtime/find-coordinator.ts'
import { InternalTopic } from '../runtime/internal-topic.ts'
import { followLeaders } from '../runtime/replica-partition.ts'
import { firstUnexpired } from './first-unexpired.ts'
import { PartitionEpochs } from './partition-epochs.ts'
import { isCoordinatorKey, ShareCoordinator } from './share-coordinator.ts'
import { ShareStateClient } from './share-state-client.ts'

export interface ShareStateServices {
  readonly shareCoordinator: ShareCoordinator
  readonly shareState: ShareStateClient
  readonly shareTopic: CoordinatorTopic
}

/** Must be called before partitions get their leaders, because it subscribes to leadership changes. */
export function createShareStateServices(dependencies: CoordinatorDependencies): ShareStateServices {
  const { host, config, metadata, replicas, router, createTopics, stateLimit } = dependencies
  const topic = new InternalTopic(
    SHARE_TOPIC,
    host.logger,
    () => ({
      partitionCount: config.get('share.coordinator.state.topic.num.partitions'),
      replicationFactor: initialFactor(config, metadata.image, 'share.coordinator.state.topic'),
      configs: {
        'cleanup.policy': 'delete',
        'compression.type': 'producer',
        'segment.bytes': String(config.get('share.coordinator.state.topic.segment.bytes')),
        'min.insync.replicas': String(initialMinIsr(config, metadata.image, 'share.coordinator.state.topic')),
        'retention.ms': '-1',
      },
    }),
    createTopics,
  )
  const coordinator = new ShareCoordinator({
    host,
    config: {
      get updatesPerSnapshot() {
        return config.get('share.coordinator.snapshot.update.records.per.snapshot')
      },
      get coldSnapshotIntervalMs() {
        return config.get('share.coordinator.cold.partition.snapshot.interval.ms')
      },
    },
    stateLimit,
    partitionCount: () => metadata.image.topics.byName(SHARE_TOPIC)?.partitions.length ?? 0,
    hasPartition: (topicId, partition) => metadata.image.topics.byId(topicId)?.partitions[partition] !== undefined,
    mayDeleteUnknown: () => config.confirmation.mayDelete('state of unknown topics'),
    epochs: new PartitionEpochs(dependencies),
    firstUnexpired: (key) => firstUnexpired(dependencies, key),
    writeTimeoutMs: () => config.get('share.coordinator.write.timeout.ms'),
    compression: () => CODECS[config.get('share.coordinator.state.topic.compression.codec')] ?? 'none',
  })
  followLeaders(replicas, SHARE_TOPIC, coordinator)
  metadata.subscribe((_image, delta) => {
    if (delta.deletedTopics.length > 0) coordinator.onTopicsDeleted(new Set(delta.deletedTopics.map(({ id }) => id)))
  })
  config.onDeletable('state of unknown topics', () => coordinator.onMetadataConfirmed())
  const pruning = new Task(host, () => {
    pruneStateLogs(dependencies, coordinator)
    return config.get('share.coordinator.state.topic.prune.interval.ms')
  })
  coordinator.onClose = () => pruning.stop()
  pruning.wake()
  const shareTopic: CoordinatorTopic = {
    name: SHARE_TOPIC,
    partitionOf: (key) => coordinator.partitionOf(key),
    create: () => topic.create(),
    isKey: isCoordinatorKey,
  }
  const shareState = new ShareStateClient({ host, metadata, router, topic: shareTopic, coordinator })
  return { shareCoordinator: coordinator, shareState, shareTopic }
}

/** The topic is not compacted: what lies before the oldest snapshot that is needed is deleted. */
function pruneStateLogs({ metadata, replicas }: CoordinatorDependencies, coordinator: ShareCoordinator): void {
  const count = metadata.image.topics.byName(SHARE_TOPIC)?.partitions.length ?? 0
  for (let index = 0; index < count; index++) {
    const offset = coordinator.firstNeededOffset(index)
    const partition = replicas.partition(SHARE_TOPIC, index)
    if (offset === null || partition === undefined) continue
    // The snapshot that allows the pruning may not be durable yet.
    const onOffset = (errorCode: number) => {
      if (errorCode === ErrorCode.NONE) partition.deleteRecordsBefore(offset)
    }
    partition.whenCommitted(partition.log.logEndOffset, { onOffset })
  }
}

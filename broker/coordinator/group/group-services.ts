// Creates the group coordinator, and connects it to the broker's metadata and replicas.

import { GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { initialFactor, SAFE } from '../../controller/topics/default-replication.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import type { CoordinatorDependencies } from '../runtime/dependencies.ts'
import type { CoordinatorTopic } from '../runtime/find-coordinator.ts'
import { InternalTopic } from '../runtime/internal-topic.ts'
import { followLeaders } from '../runtime/replica-partition.ts'
import { GroupCoordinator } from './group-coordinator.ts'
import { ImageTopics } from './image-topics.ts'
import { groupConfigOf } from './model/group-config.ts'

export interface GroupServices {
  readonly groups: GroupCoordinator
  /** `__consumer_offsets`, and which of its partitions a group belongs to. */
  readonly groupTopic: CoordinatorTopic
}

/** This must be called before any replica becomes a leader, because coordinators learn only of later elections. */
export function createGroupServices(dependencies: CoordinatorDependencies): GroupServices {
  const { host, config, metadata, replicas, leadership, createTopics, stateLimit } = dependencies
  const topics = new ImageTopics(() => metadata.image)
  const groups = new GroupCoordinator({
    host,
    config: groupConfigOf(config, (groupId) => metadata.image.configs.of(RESOURCE.group, groupId)),
    topics,
    stateLimit,
    confirmLeadership: (index) => {
      const partition = replicas.partition(GROUP_TOPIC, index)
      return partition !== undefined && leadership.confirm(partition)
    },
  })
  followLeaders(replicas, GROUP_TOPIC, groups)
  metadata.subscribe((_image, delta) => {
    if (delta.createdTopics.length > 0) {
      topics.onNewTopics()
      groups.onTopicsCreated(delta.createdTopics.map(({ name }) => name))
    }
    const changed = [...delta.changedPartitions.keys()].flatMap((topicId) => topics.nameOf(topicId) ?? [])
    groups.onTopicsChanged([...changed, ...delta.deletedTopics.map(({ name }) => name)])
    if (delta.deletedTopics.length > 0) groups.onTopicsDeleted(delta.deletedTopics.map(({ name }) => name))
  })
  config.onDeletable('state of unknown topics', () => groups.onMetadataConfirmed())
  const topic = new InternalTopic(GROUP_TOPIC, host.logger, () => topicSettings(config, metadata.image), createTopics)
  const groupTopic: CoordinatorTopic = {
    name: GROUP_TOPIC,
    partitionOf: (groupId) => groups.partitionOf(groupId),
    create: () => topic.create(),
  }
  return { groups, groupTopic }
}

function topicSettings(config: BrokerConfig, image: MetadataImage) {
  const replicationFactor = initialFactor(config, image, 'offsets.topic')
  // Kafka has no property for this topic's minimum, and the default of 1 would let one replica acknowledge a commit.
  // With fewer than three replicas, a minimum of two would stop all groups when a broker fails.
  const needsOwnMinimum =
    config.role.isOnEtcd && replicationFactor >= SAFE.replicas && config.get('min.insync.replicas') < SAFE.minIsr
  return {
    partitionCount: config.get('offsets.topic.num.partitions'),
    replicationFactor,
    configs: {
      'compression.type': 'producer',
      'cleanup.policy': 'compact',
      'segment.bytes': String(config.get('offsets.topic.segment.bytes')),
      ...(needsOwnMinimum && { 'min.insync.replicas': String(SAFE.minIsr) }),
    },
  }
}

// Wires the transaction coordinator to the other parts of the broker.

import { GROUP_TOPIC, TRANSACTION_TOPIC } from '../../../protocol/internal-topics.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { initialFactor, initialMinIsr } from '../../controller/topics/default-replication.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { DISTANT_PRODUCER_IDS } from '../../metadata/mirrored-topics.ts'
import type { GroupCoordinator } from '../group/group-coordinator.ts'
import { endGroupTransaction } from '../group/offsets/transactional-commit.ts'
import type { CoordinatorDependencies } from '../runtime/dependencies.ts'
import type { CoordinatorTopic } from '../runtime/find-coordinator.ts'
import { InternalTopic } from '../runtime/internal-topic.ts'
import { followLeaders } from '../runtime/replica-partition.ts'
import { MarkerSender } from './marker-sender.ts'
import { MarkerWriter } from './marker-writer.ts'
import { type AllocateBlock, ProducerIds } from './producer-ids.ts'
import { transactionConfigOf } from './transaction-config.ts'
import { TransactionCoordinator } from './transaction-coordinator.ts'
import { TransactionVerifier } from './verifier.ts'

const CATCH_UP_MS = 5000

export interface TransactionServices {
  readonly transactions: TransactionCoordinator
  readonly verifier: TransactionVerifier
  readonly producerIds: ProducerIds
  readonly markers: MarkerWriter
  /** `__transaction_state`, and which of its partitions a transactional id belongs to. */
  readonly transactionTopic: CoordinatorTopic
}

/** Must be called before partitions get their leaders, because it subscribes to leadership changes. */
export function createTransactionServices(
  { host, config, metadata, replicas, router, createTopics, stateLimit }: CoordinatorDependencies,
  groups: GroupCoordinator,
  allocateBlock: AllocateBlock,
): TransactionServices {
  const producerIds = new ProducerIds(allocateBlock)
  metadata.subscribe(({ nextProducerId }) => {
    if (nextProducerId >= DISTANT_PRODUCER_IDS) producerIds.discardBelow(DISTANT_PRODUCER_IDS)
  })
  const markers = new MarkerWriter({
    host,
    partition: (topic, index) => replicas.partition(topic, index),
    groupTopic: GROUP_TOPIC,
    catchUp: () => metadata.catchUp(CATCH_UP_MS),
    endGroupTransaction: (index, marker) => endGroupTransaction(groups, index, marker),
  })
  const transactions = new TransactionCoordinator({
    host,
    config: transactionConfigOf(config, () => metadata.image),
    producerIds,
    stateLimit,
    markers: new MarkerSender({
      host,
      router,
      writer: markers,
      exists: (topic, index) => metadata.image.topics.partition(topic, index) !== undefined,
    }),
    partitionCount: () => metadata.image.topics.byName(TRANSACTION_TOPIC)?.partitions.length ?? 0,
  })
  followLeaders(replicas, TRANSACTION_TOPIC, transactions)
  const topic = new InternalTopic(
    TRANSACTION_TOPIC,
    host.logger,
    () => topicConfigOf(config, metadata.image),
    createTopics,
  )
  const transactionTopic: CoordinatorTopic = {
    name: TRANSACTION_TOPIC,
    partitionOf: (transactionalId) => transactions.partitionOf(transactionalId),
    create: () => topic.create(),
  }
  const verifier = new TransactionVerifier({ host, router, transactions, topic: transactionTopic })
  return { transactions, verifier, producerIds, markers, transactionTopic }
}

function topicConfigOf(config: BrokerConfig, image: MetadataImage) {
  return {
    partitionCount: config.get('transaction.state.log.num.partitions'),
    replicationFactor: initialFactor(config, image, 'transaction.state.log'),
    configs: {
      'unclean.leader.election.enable': 'false',
      'compression.type': 'uncompressed',
      'cleanup.policy': 'compact',
      'min.insync.replicas': String(initialMinIsr(config, image, 'transaction.state.log')),
      'segment.bytes': String(config.get('transaction.state.log.segment.bytes')),
    },
  }
}

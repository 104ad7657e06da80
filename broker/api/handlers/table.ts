// Every API that this broker serves, by family. ApiVersions, the dispatch and the documentation are derived from it: an
// API without a row is not advertised, and a request for it closes its connection. Every row states who may use its
// API.

import type { NodeRole } from '../../config/node-role.ts'
import type { ControlServices } from '../services.ts'
import * as clusterGuards from './authorization/cluster.ts'
import * as configGuards from './authorization/configs.ts'
import * as tokenGuards from './authorization/delegation-tokens.ts'
import * as groupAdminGuards from './authorization/group-admin.ts'
import * as groupGuards from './authorization/groups.ts'
import { onCluster } from './authorization/guard.ts'
import * as interBrokerGuards from './authorization/inter-broker.ts'
import * as offsetGuards from './authorization/offsets.ts'
import * as partitionGuards from './authorization/partitions.ts'
import { authorized, needsOnCluster } from './authorization/row.ts'
import * as shareGuards from './authorization/share-offsets.ts'
import * as topicGuards from './authorization/topics.ts'
import * as transactionGuards from './authorization/transactions.ts'
import { apiVersions } from './cluster/api-versions.ts'
import { describeCluster } from './cluster/describe-cluster.ts'
import { milenaCall, milenaCallGuard } from './cluster/milena-call.ts'
import { addRaftVoter, describeQuorum, removeRaftVoter, unregisterController } from './cluster/quorum.ts'
import { unregisterBroker } from './cluster/unregister-broker.ts'
import { updateFeatures } from './cluster/update-features.ts'
import { alterConfigs } from './configs/alter-configs.ts'
import { describeConfigs } from './configs/describe-configs.ts'
import { incrementalAlterConfigs } from './configs/incremental-alter-configs.ts'
import { listConfigResources } from './configs/list-config-resources.ts'
import * as ofBrokers from './controller/broker-requests.ts'
import { controllerCall, controllerCallGuard } from './controller/controller-call.ts'
import { envelope } from './controller/envelope.ts'
import { withControllerRequests } from './controller/shared-listener.ts'
import { deleteRecords } from './data/delete-records.ts'
import { fetch } from './data/fetch.ts'
import { listOffsets } from './data/list-offsets.ts'
import { offsetForLeaderEpoch } from './data/offset-for-leader-epoch.ts'
import { produce } from './data/produce.ts'
import { consumerGroupDescribe } from './groups/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from './groups/consumer-group-heartbeat.ts'
import { deleteGroups } from './groups/delete-groups.ts'
import { describeGroups } from './groups/describe-groups.ts'
import { findCoordinator } from './groups/find-coordinator.ts'
import { heartbeat } from './groups/heartbeat.ts'
import { joinGroup } from './groups/join-group.ts'
import { leaveGroup } from './groups/leave-group.ts'
import { listGroups } from './groups/list-groups.ts'
import { offsetCommit } from './groups/offset-commit.ts'
import { offsetDelete } from './groups/offset-delete.ts'
import { offsetFetch } from './groups/offset-fetch.ts'
import { streamsGroupDescribe } from './groups/streams-group-describe.ts'
import { streamsGroupHeartbeat } from './groups/streams-group-heartbeat.ts'
import { streamsGroupTopologyDescriptionUpdate } from './groups/streams-group-topology-description-update.ts'
import { syncGroup } from './groups/sync-group.ts'
import type { HandlerRow } from './handler.ts'
import { alterClientQuotas } from './quotas/alter-client-quotas.ts'
import { describeClientQuotas } from './quotas/describe-client-quotas.ts'
import { alterReplicaLogDirs } from './replicas/alter-replica-log-dirs.ts'
import { describeLogDirs } from './replicas/describe-log-dirs.ts'
import { describeProducers } from './replicas/describe-producers.ts'
import { electLeaders } from './replicas/elect-leaders.ts'
import { alterPartitionReassignments, listPartitionReassignments } from './replicas/partition-reassignments.ts'
import { createAcls, createAclsError, deleteAcls, deleteAclsError, describeAcls } from './security/acls.ts'
import {
  createDelegationToken,
  describeDelegationToken,
  expireDelegationToken,
  renewDelegationToken,
} from './security/delegation-tokens.ts'
import { saslAuthenticate, saslHandshake } from './security/sasl.ts'
import { alterUserScramCredentials, describeUserScramCredentials } from './security/scram-credentials.ts'
import { alterShareGroupOffsets } from './share/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from './share/delete-share-group-offsets.ts'
import { describeShareGroupOffsets } from './share/describe-share-group-offsets.ts'
import { shareAcknowledge } from './share/share-acknowledge.ts'
import { shareFetch } from './share/share-fetch.ts'
import { shareGroupDescribe } from './share/share-group-describe.ts'
import { shareGroupHeartbeat } from './share/share-group-heartbeat.ts'
import {
  deleteShareGroupState,
  initializeShareGroupState,
  readShareGroupState,
  readShareGroupStateSummary,
  writeShareGroupState,
} from './share/share-state.ts'
import { getTelemetrySubscriptions, pushTelemetry } from './telemetry/telemetry.ts'
import { createPartitions } from './topics/create-partitions.ts'
import { createTopics } from './topics/create-topics.ts'
import { deleteTopics } from './topics/delete-topics.ts'
import { describeTopicPartitions } from './topics/describe-topic-partitions.ts'
import { metadata } from './topics/metadata.ts'
import { addOffsetsToTxn } from './transactions/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from './transactions/add-partitions-to-txn.ts'
import { describeTransactions } from './transactions/describe-transactions.ts'
import { endTxn } from './transactions/end-txn.ts'
import { initProducerId } from './transactions/init-producer-id.ts'
import { listTransactions } from './transactions/list-transactions.ts'
import { txnOffsetCommit } from './transactions/txn-offset-commit.ts'
import { writeTxnMarkers } from './transactions/write-txn-markers.ts'

/** Admin requests that brokers serve, and the controller too: directly (KIP-919) and in an Envelope. */
const controllerAdminHandlers: readonly HandlerRow<ControlServices>[] = [
  needsOnCluster('describe', describeQuorum),
  needsOnCluster('alter', addRaftVoter),
  needsOnCluster('alter', removeRaftVoter),
  needsOnCluster('alter', unregisterController),
  needsOnCluster('alter', unregisterBroker),
  needsOnCluster('alter', updateFeatures),
  needsOnCluster('alter', electLeaders),
  needsOnCluster('alter', alterPartitionReassignments),
  needsOnCluster('describe', listPartitionReassignments),
  needsOnCluster('alterConfigs', alterClientQuotas),
  authorized(createTopics, topicGuards.createTopics),
  authorized(deleteTopics, topicGuards.deleteTopics),
  authorized(createPartitions, topicGuards.createPartitions),
  authorized(describeConfigs, configGuards.describeConfigs),
  authorized(alterConfigs, configGuards.alterConfigs),
  authorized(incrementalAlterConfigs, configGuards.incrementalAlterConfigs),
  authorized(describeAcls, clusterGuards.describeAcls),
  authorized(createAcls, onCluster('alter', createAclsError)),
  authorized(deleteAcls, onCluster('alter', deleteAclsError)),
  authorized(describeUserScramCredentials, clusterGuards.describeUserScramCredentials),
  needsOnCluster('alter', alterUserScramCredentials),
  authorized(createDelegationToken, tokenGuards.createDelegationToken),
  authorized(renewDelegationToken, 'in handler'),
  authorized(expireDelegationToken, 'in handler'),
  authorized(describeDelegationToken, tokenGuards.describeDelegationToken),
]

export const handlers: readonly HandlerRow[] = [
  ...controllerAdminHandlers,
  // cluster
  authorized(apiVersions, 'anyone'),
  authorized(describeCluster, 'anyone'),
  // data
  authorized(produce, 'in handler'),
  authorized(fetch, 'in handler'),
  authorized(listOffsets, partitionGuards.listOffsets),
  authorized(offsetForLeaderEpoch, partitionGuards.offsetForLeaderEpoch),
  authorized(deleteRecords, partitionGuards.deleteRecords),
  // groups
  authorized(findCoordinator, groupGuards.findCoordinator),
  authorized(joinGroup, groupGuards.joinGroup),
  authorized(syncGroup, groupGuards.syncGroup),
  authorized(heartbeat, groupGuards.heartbeat),
  authorized(leaveGroup, groupGuards.leaveGroup),
  authorized(offsetCommit, offsetGuards.offsetCommit),
  authorized(offsetFetch, offsetGuards.offsetFetch),
  authorized(offsetDelete, offsetGuards.offsetDelete),
  authorized(listGroups, groupAdminGuards.listGroups),
  authorized(describeGroups, groupAdminGuards.describeGroups),
  authorized(deleteGroups, groupAdminGuards.deleteGroups),
  authorized(consumerGroupHeartbeat, groupGuards.consumerGroupHeartbeat),
  authorized(consumerGroupDescribe, groupAdminGuards.consumerGroupDescribe),
  authorized(streamsGroupHeartbeat, groupGuards.streamsGroupHeartbeat),
  authorized(streamsGroupDescribe, groupAdminGuards.streamsGroupDescribe),
  authorized(streamsGroupTopologyDescriptionUpdate, groupGuards.streamsTopologyUpdate),
  // share groups
  authorized(shareGroupHeartbeat, groupGuards.shareGroupHeartbeat),
  authorized(shareGroupDescribe, groupAdminGuards.shareGroupDescribe),
  authorized(shareFetch, 'in handler'),
  authorized(shareAcknowledge, 'in handler'),
  authorized(initializeShareGroupState, interBrokerGuards.initializeShareGroupState),
  authorized(readShareGroupState, interBrokerGuards.readShareGroupState),
  authorized(writeShareGroupState, interBrokerGuards.writeShareGroupState),
  authorized(deleteShareGroupState, interBrokerGuards.deleteShareGroupState),
  authorized(readShareGroupStateSummary, interBrokerGuards.readShareGroupStateSummary),
  authorized(describeShareGroupOffsets, shareGuards.describeShareGroupOffsets),
  authorized(alterShareGroupOffsets, shareGuards.alterShareGroupOffsets),
  authorized(deleteShareGroupOffsets, shareGuards.deleteShareGroupOffsets),
  // topics
  authorized(metadata, 'in handler'),
  authorized(describeTopicPartitions, 'in handler'),
  // configs
  authorized(listConfigResources, clusterGuards.listConfigResources),
  // replicas
  authorized(describeLogDirs, clusterGuards.describeLogDirs),
  authorized(alterReplicaLogDirs, clusterGuards.alterReplicaLogDirs),
  authorized(describeProducers, partitionGuards.describeProducers),
  // quotas
  authorized(describeClientQuotas, clusterGuards.describeClientQuotas),
  // telemetry
  authorized(getTelemetrySubscriptions, 'anyone'),
  authorized(pushTelemetry, 'anyone'),
  // security
  authorized(saslHandshake, 'anyone'),
  authorized(saslAuthenticate, 'anyone'),
  // transactions
  authorized(initProducerId, transactionGuards.initProducerId),
  authorized(addPartitionsToTxn, transactionGuards.addPartitionsToTxn),
  authorized(addOffsetsToTxn, transactionGuards.addOffsetsToTxn),
  authorized(endTxn, transactionGuards.endTxn),
  authorized(writeTxnMarkers, transactionGuards.writeTxnMarkers),
  authorized(txnOffsetCommit, offsetGuards.txnOffsetCommit),
  authorized(describeTransactions, transactionGuards.describeTransactions),
  authorized(listTransactions, transactionGuards.listTransactions),
]

/** Served on the brokers' listeners beside `handlers`, but neither advertised nor documented as a Kafka API. */
export const privateHandlers: readonly HandlerRow[] = [
  { ...authorized(milenaCall, milenaCallGuard), isExemptFromQuotas: true },
]

/** What other brokers need of the controller. */
const brokerToControllerHandlers: readonly HandlerRow<ControlServices>[] = [
  authorized(ofBrokers.fetchMetadataLog, interBrokerGuards.fetchMetadataLog),
  authorized(ofBrokers.fetchSnapshot, interBrokerGuards.fetchSnapshot),
  authorized(ofBrokers.brokerRegistration, interBrokerGuards.brokerRegistration),
  authorized(ofBrokers.brokerHeartbeat, interBrokerGuards.brokerHeartbeat),
  authorized(ofBrokers.allocateProducerIds, interBrokerGuards.allocateProducerIds),
  authorized(ofBrokers.assignReplicasToDirs, interBrokerGuards.assignReplicasToDirs),
  authorized(ofBrokers.alterPartition, interBrokerGuards.alterPartition),
  authorized(envelope(controllerAdminHandlers), interBrokerGuards.envelope),
]

/** The listeners for clients. `sharedListener` is the one that also takes the requests of brokers to the controller. */
export function clientHandlers(sharedListener: string | null): readonly HandlerRow[] {
  return sharedListener === null
    ? handlers
    : withControllerRequests(handlers, brokerToControllerHandlers, sharedListener)
}

/** The controller's listener. */
export const controllerHandlers: readonly HandlerRow<ControlServices>[] = [
  authorized(apiVersions, 'anyone'),
  authorized(saslHandshake, 'anyone'),
  authorized(saslAuthenticate, 'anyone'),
  authorized(describeCluster, clusterGuards.describeControllers),
  ...controllerAdminHandlers,
  ...brokerToControllerHandlers.map((row) => ({ ...row, isExemptFromQuotas: true }) as const),
]

/** A controller that is no broker needs the private calls. A voter lists them as a sign for the brokers. */
export function controllerHandlersOf(role: NodeRole): readonly HandlerRow<ControlServices>[] {
  if (!role.isControllerOnly && !role.isVoter) return controllerHandlers
  return [...controllerHandlers, { ...authorized(controllerCall, controllerCallGuard), isExemptFromQuotas: true }]
}

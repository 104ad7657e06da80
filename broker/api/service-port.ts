// What the message service (service/) may use of the node that it runs in. assembly/ passes it in.
//
// The service reads local state through `config`, `metadata` and `catalog`. Whatever reaches a log or another node is
// asynchronous. Kafka requests go through a `LocalClient`, which passes the same checks as a request from a listener.
//
// This file also exports the types, helpers and private calls that the service shares with the broker. All of them
// belong to modules that every broker loads anyway. test/tidy/import-order.ts lists the few other files that the
// service may import.

import type { Host } from '../../host/host.ts'
import type { BackupStatus, PointSummary } from '../../protocol/backups.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { VoterEntry } from '../config/controllers.ts'
import type { Catalog } from '../coordinator/catalog/catalog.ts'
import type { ShareStateClient } from '../coordinator/share/share-state-client.ts'
import type { BrokerProducer } from '../data/produce/broker-producer.ts'
import type { SchemaValidation } from '../data/produce/schema-validation.ts'
import type { Cancellation } from '../delivery/cancel/cancellation.ts'
import type { Deduplication } from '../delivery/deduplication/deduplication.ts'
import type { Delay } from '../delivery/delay/delay.ts'
import type { Jobs } from '../delivery/jobs/jobs.ts'
import type { Results } from '../delivery/results/results.ts'
import type { SessionlessDelivery } from '../delivery/sessionless/sessionless-delivery.ts'
import type { ExpiryWatch } from '../delivery/share/expiry/expiry-watch.ts'
import type { SharePartitions } from '../delivery/share/share-partitions.ts'
import type { ControllerChannel } from '../metadata/controller-channel.ts'
import type { MetadataLoader } from '../metadata/loader.ts'
import type { RefusalStreaks } from '../network/clients/refusal-streaks.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import type { PeerRouter } from '../network/peers/router.ts'
import type { ProblemLists } from '../problems/condition.ts'
import type { ReplicaManager } from '../replication/replica-manager.ts'
import type { Authorizer } from '../security/acl/authorizer.ts'
import type { Audit } from '../security/audit/audit.ts'
import type { Encryption } from '../security/encryption/encryption.ts'
import type { ListenerLogins } from '../security/logins.ts'
import type { NodeProtection } from '../security/node-protection.ts'
import type { CertificateExpiries } from '../security/tls/expiries.ts'
import type { NodeTls } from '../security/tls/node-tls.ts'
import type { Restores } from '../tiering/tiering.ts'
import type { QueueStorage } from './queue-storage.ts'

export { STANDARD_AUTHORIZER } from '../config/authorizer-settings.ts'
export { splitList } from '../config/config-row.ts'
export { LONE_START } from '../config/confirmation.ts'
export { CONFIG_SOURCE, describeTopicDefaults } from '../config/describe.ts'
export { INSTANCE_ID, instanceClusterName, instanceLogDir, instancesRoot } from '../config/instance-dirs.ts'
export { segmentSizeWithin } from '../config/limited-log-config.ts'
export { priorityFault } from '../config/priority-log-config.ts'
export { schemaRuleOf } from '../config/schema-configs.ts'
export { registryLimit } from '../config/state-limits.ts'
export { parsePortRange } from '../config/tables/instances.ts'
export { parseRoleMapping } from '../config/tables/oidc.ts'
export { parseServiceListener } from '../config/tables/service.ts'
export { takesReplicas } from '../controller/partitions/placement.ts'
export {
  INSTANCE_BACKUPS,
  type InstanceBackup,
  isEnding,
  toBeRestored,
} from '../coordinator/catalog/instance-backups.ts'
export { LeaderTask } from '../coordinator/catalog/leader-task.ts'
export { loadOnDemand } from '../coordinator/catalog/on-demand.ts'
export type { Term } from '../coordinator/catalog/term.ts'
export { ReadMoves } from '../coordinator/moves/calls.ts'
export { decodeProgress, moveKey, uncopiedOffsetOf } from '../coordinator/moves/progress.ts'
export type { SendResult } from '../data/produce/broker-producer.ts'
export type { TopicQuota } from '../data/produce/produce.ts'
export type { SchemaReason } from '../data/produce/schema-refusals.ts'
export { type BatchCheck, type SchemaSource, SchemasUnavailable } from '../data/produce/schema-validation.ts'
export type { Outcome as UniqueOutcome } from '../delivery/deduplication/calls.ts'
export { fingerprintOf, requestTagOf } from '../delivery/deduplication/signed-id.ts'
export { MAX_CLOCK_SKEW_MS, MAX_ID_SIZE, messageIdOf, storedId, timeOfId } from '../delivery/jobs/message-id.ts'
export { DescribeLimits, type Pressure } from '../delivery/limits/calls.ts'
export { encodeResult, type JobResult, MAX_RESULT_SIZE, resultIdAt } from '../delivery/results/format.ts'
export { MAX_PROGRESS_SIZE } from '../delivery/results/progress.ts'
export { DELAYED } from '../delivery/results/watches.ts'
export { MAX_LISTED_KEYS } from '../delivery/sessionless/calls.ts'
export { isRetrying } from '../delivery/sessionless/describe-in-flight.ts'
export { holderOf } from '../delivery/sessionless/holders.ts'
export { faultTextsOf } from '../metadata/broker-health.ts'
export { automaticMoves, brokerAnnotations } from '../metadata/controller-annotations.ts'
export { awaitsUpgrade, isMilena, runsWithout, supports } from '../metadata/features.ts'
export { scramKey } from '../metadata/keyed-records.ts'
export { mirrorOf } from '../metadata/mirrored-topics.ts'
export { isDownloading, isUnconfirmed } from '../metadata/restore-progress.ts'
export { fencedClientId } from '../metadata/sender-fence.ts'
export { FirstGroups, UNKNOWN_LAG } from '../metrics/instance-report.ts'
export { DescribeNode, MeasureNode, type NodeMeasurement, type NodeReport } from '../metrics/node-report.ts'
export { ListenerError } from '../network/listeners.ts'
export { type Body, type PrivateCall, privateCall } from '../network/peers/private-calls.ts'
export type { Problem } from '../problems/condition.ts'
export { kindsOf } from '../problems/kinds.ts'
export type { StorageHolder } from '../problems/sources.ts'
export { visibleTo } from '../problems/visible.ts'
export { fetchEpochEnd } from '../replication/offsets/epoch-end.ts'
export { Access } from '../security/acl/access.ts'
export type { AccessDecision, AclSource } from '../security/acl/authorizer.ts'
export type { AuditedResource, Denial, Outcome, Requester } from '../security/audit/audit.ts'
export { hasMasterKey } from '../security/encryption/master-key.ts'
export { isSealed, readSecret, storeSecret } from '../security/encryption/stored-secrets.ts'
export type { IdentityProvider, TokenClaims } from '../security/identity-provider.ts'
export type { HttpLogins } from '../security/sasl/http-logins.ts'
export type { Identity as SaslIdentity } from '../security/sasl/mechanism.ts'
export { claimAt, groupsIn } from '../security/token-groups.ts'
export type { DefineQueue, QueueOrder } from '../tiering/restore/queue-restore.ts'
export { BROKER } from './local-client/broker-requester.ts'
export type { LocalClient } from './local-client/local-client.ts'
export type { BrokerConfig, Catalog, PrivateCalls, QueueStorage, ReplicaManager }

export interface ServicePort {
  /** All I/O, time and randomness. Its logger is the service's. */
  readonly host: Host
  /** The node's settings, including the dynamic ones. */
  readonly config: BrokerConfig
  readonly clusterId: string
  readonly nodeId: number

  /** This node's image of the cluster's brokers, topics and configs, which may lag behind the controller's. */
  readonly metadata: MetadataLoader
  /** Names the active controller. */
  readonly controller: Pick<ControllerChannel, 'controllerId'>
  /** Empty unless the cluster has several Milena voters. */
  readonly voters: () => readonly VoterEntry[]
  /** The replicated store for everything that KRaft has no record for: users, keys, queues and instances. */
  readonly catalog: Catalog
  /** Finds the leader of a partition, and sends requests to it. */
  readonly router: PeerRouter
  /** Requests between nodes that Kafka's protocol lacks, such as the reports of a node. */
  readonly privateCalls: PrivateCalls
  /** What is wrong in the cluster, before any caller's rights are applied. */
  readonly problems: Pick<ProblemLists, 'ofCluster' | 'ofService'>
  /** The logs on this node, for their sizes and leader epochs only. */
  readonly replicas: Pick<ReplicaManager, 'partition'>
  /** Tells what a restore would lack; null without a bucket. */
  readonly tiering: {
    readonly backups: {
      status(): Promise<BackupStatus>
      pointsOfInstance(id: string): Promise<readonly PointSummary[]>
      takeInstancePoints: (() => Promise<unknown>) | null
    } | null
    readonly restores: Pick<Restores, 'savedEntriesOf' | 'createQueueTopics'> | null
  } | null

  /** Writes records to any partition, and resolves when they are replicated. */
  readonly producer: Pick<BrokerProducer, 'send'>
  /** Holds a batch to a topic's schema rule. */
  readonly schemaValidation: Pick<SchemaValidation, 'accept'>
  /** Writes the messages of a queue whose de-duplication ids are new. */
  readonly deduplication: Pick<Deduplication, 'sender'>
  /** Receives and acknowledges in share groups without a session, wherever the partitions are led. */
  readonly sessionless: SessionlessDelivery
  /** Cancels messages by their ids, and lists the cancelled offsets. */
  readonly cancellation: Cancellation
  readonly jobs: Jobs
  readonly results: Results
  /** Gives the settings that are in force for a share group, and appends a batch exactly once. */
  readonly shares: Pick<SharePartitions, 'settingsOf' | 'setQueueLock' | 'copySender'>
  /** Reads a share group's stored progress in a partition. */
  readonly shareState: Pick<ShareStateClient, 'summarise'>
  /** Counts and discards the messages that are not due yet. */
  readonly delay: Pick<Delay, 'countWaiting' | 'discard' | 'order'>
  /** Measures the bytes that a project's queues take on all nodes. */
  readonly queueStorage: QueueStorage
  /** Lists the stored positions of all groups of some queues, without loading them. */
  readonly queueGroups: Pick<ExpiryWatch, 'positions'>

  /** It can change with the dynamic settings of TLS. */
  readonly protection: () => NodeProtection
  /** Decides on a caller's access by Kafka's ACLs. */
  readonly authorizer: Authorizer
  /** The audit log, which discards its records if auditing is off. */
  readonly audit: Audit
  /** Encrypts the secrets that the service stores, under the cluster's keys. */
  readonly encryption: Encryption
  /** Counts and logs the failed TLS handshakes of the service's listeners. */
  readonly logins: ListenerLogins
  /** Counts what the service refuses, for the list of problems. */
  readonly clientList: { readonly streaks: Pick<RefusalStreaks, 'add'> }
  /** The service adds the certificate of its HTTPS listeners. */
  readonly certificates: CertificateExpiries
  /** The service adds the TLS of its HTTPS listeners, so that dynamic changes are checked against it. */
  readonly httpsTls: Set<NodeTls>
}

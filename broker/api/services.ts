// The parts of a broker that handlers use, which assembly/ creates.

import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Host } from '../../host/host.ts'
import type { Loggers, NamedLogger } from '../../host/logging/loggers.ts'
import type { ApiName } from '../../protocol/apis.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { VoterEntry } from '../config/controllers.ts'
import type { ElectedBackend } from '../controller/backends/backend.ts'
import type { Controller } from '../controller/controller.ts'
import type { Catalog } from '../coordinator/catalog/catalog.ts'
import type { GroupCoordinator } from '../coordinator/group/group-coordinator.ts'
import type { CoordinatorFinder } from '../coordinator/runtime/find-coordinator.ts'
import type { ShareCoordinator } from '../coordinator/share/share-coordinator.ts'
import type { ShareStateClient } from '../coordinator/share/share-state-client.ts'
import type { MarkerWriter } from '../coordinator/transaction/marker-writer.ts'
import type { ProducerIds } from '../coordinator/transaction/producer-ids.ts'
import type { TransactionCoordinator } from '../coordinator/transaction/transaction-coordinator.ts'
import type { TransactionVerifier } from '../coordinator/transaction/verifier.ts'
import type { FetchMemory } from '../data/fetch/fetch-limits.ts'
import type { FetchService } from '../data/fetch/fetch-service.ts'
import type { FetchSessions } from '../data/fetch/fetch-sessions.ts'
import type { OldFormats } from '../data/old-formats/old-formats.ts'
import type { BrokerProducer } from '../data/produce/broker-producer.ts'
import type { TopicQuota } from '../data/produce/produce.ts'
import type { SchemaValidation } from '../data/produce/schema-validation.ts'
import type { StorageLimit } from '../data/produce/storage-limit.ts'
import type { ValidationQueue } from '../data/produce/validation-queue.ts'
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
import type { GroupStalls } from '../metrics/group-stalls.ts'
import type { RequestMetrics } from '../metrics/request-metrics.ts'
import type { ClientTelemetry } from '../metrics/telemetry/client-telemetry.ts'
import type { MirrorsOnDemand } from '../mirror/on-demand.ts'
import type { ClientList } from '../network/clients/client-list.ts'
import type { LimitedState, StateLimit } from '../network/clients/state-limit.ts'
import type { ListenerAddress } from '../network/listeners.ts'
import type { MemoryBudget } from '../network/memory-budget.ts'
import type { ClusterClock } from '../network/peers/clock/cluster-clock.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import type { PulledCalls } from '../network/peers/pulled-calls.ts'
import type { PeerRouter } from '../network/peers/router.ts'
import type { Quotas } from '../network/quotas/quotas.ts'
import type { Problems } from '../problems/problems.ts'
import type { LeadershipCheck } from '../replication/leader/leadership-check.ts'
import type { ReplicaManager } from '../replication/replica-manager.ts'
import type { Authorizer } from '../security/acl/authorizer.ts'
import type { Audit, Requester } from '../security/audit/audit.ts'
import type { Encryption } from '../security/encryption/encryption.ts'
import type { ListenerLogins } from '../security/logins.ts'
import type { NodeProtection } from '../security/node-protection.ts'
import type { Sasl } from '../security/sasl/sasl.ts'
import type { CertificateExpiries } from '../security/tls/expiries.ts'
import type { NodeTls } from '../security/tls/node-tls.ts'
import type { TieringStatus } from '../tiering/status.ts'
import type { Tiering } from '../tiering/tiering.ts'
import type { QueueStorage } from './queue-storage.ts'

export interface ServedApi {
  readonly apiKey: number
  readonly name: ApiName
  readonly minVersion: number
  readonly maxVersion: number
}

/** The parts that exist before the replicas are started. The controller's listener needs no others. */
export interface ControlServices {
  readonly host: Host
  readonly loggers: Loggers
  /** Logs one line per request, at DEBUG. */
  readonly requestLogger: NamedLogger
  readonly config: BrokerConfig
  readonly clusterId: string
  readonly nodeId: number
  readonly controller: ControllerChannel
  /** The controller in this process; null while this node does not have that role. */
  readonly activeController: () => Controller | null
  readonly metadata: MetadataLoader
  /** null if no listener uses TLS. */
  readonly tls: NodeTls | null
  /** The TLS of the REST API and of the schema registry, once they are served over HTTPS. */
  readonly httpsTls: Set<NodeTls>
  /** null if no listener uses SASL. */
  readonly sasl: Sasl | null
  readonly logins: ListenerLogins
  readonly certificates: CertificateExpiries
  readonly authorizer: Authorizer
  readonly audit: Audit
  readonly quotas: Quotas
  readonly telemetry: ClientTelemetry
  readonly requestMetrics: RequestMetrics
  readonly clientList: ClientList
  /** The addresses that this broker registers for its clients. */
  readonly advertised: readonly ListenerAddress[]
  /** The listeners on which tools reach the controller directly. Other nodes use the first. */
  readonly controllerListeners: readonly ListenerAddress[]
  /** At their addresses for the first controller listener. Empty unless the cluster has several Milena voters. */
  readonly voters: () => readonly VoterEntry[]
  readonly checkVoters: ElectedBackend['checkVoters']
  /** null on a node that is a broker. */
  readonly pulledCalls: PulledCalls | null
  /** What ApiVersions lists. */
  readonly servedApis: readonly ServedApi[]
}

export interface Services extends ControlServices {
  readonly router: PeerRouter
  readonly privateCalls: PrivateCalls
  readonly replicas: ReplicaManager
  readonly clusterClock: ClusterClock
  readonly protection: () => NodeProtection
  readonly catalog: Catalog
  readonly encryption: Encryption
  readonly validations: ValidationQueue
  readonly schemaValidation: SchemaValidation
  readonly leadership: LeadershipCheck
  readonly storageLimit: StorageLimit
  /** The quota of bytes for each project's queues. */
  readonly queueStorage: TopicQuota & QueueStorage
  readonly queueGroups: Pick<ExpiryWatch, 'positions'>
  readonly fetches: FetchService
  readonly fetchSessions: FetchSessions
  /** The budget for records that consumers' fetches read from disk, or that wait for slow clients. */
  readonly responseMemory: FetchMemory
  readonly oldFormats: OldFormats
  /** The budget for requests. Producers are not read from while it is exhausted. */
  readonly requestMemory: MemoryBudget
  readonly transactions: TransactionCoordinator
  readonly verifier: TransactionVerifier
  readonly producerIds: ProducerIds
  /** Writes transaction markers. */
  readonly markers: MarkerWriter
  readonly groups: GroupCoordinator
  /** Reads and writes the durable delivery state of share groups. */
  readonly shareState: ShareStateClient
  /** The share coordinator of this broker, for requests of other brokers. */
  readonly shareCoordinator: ShareCoordinator
  /** The in-flight records of share groups, for the partitions that this broker leads. */
  readonly shares: SharePartitions
  /** Receives and acknowledges in share groups without a session, wherever the partitions are led. */
  readonly sessionless: SessionlessDelivery
  readonly cancellation: Cancellation
  readonly jobs: Jobs
  readonly results: Results
  /** Writes records that did not come in a Produce request. */
  readonly producer: BrokerProducer
  readonly deduplication: Deduplication
  readonly delay: Delay
  readonly mirrors: MirrorsOnDemand
  readonly coordinators: CoordinatorFinder
  readonly coordinatorLimit: StateLimit
  /** Limits the topics that are created automatically. */
  readonly topicLimit: LimitedState
  readonly groupStalls: GroupStalls
  readonly problems: Problems
  /** The local client, in the name of a caller that this node has authenticated. */
  clientAs(caller: Requester): KafkaClient
  /** null without tiered storage. */
  readonly tiering: (TieringStatus & Pick<Tiering, 'backups' | 'restores'>) | null
}

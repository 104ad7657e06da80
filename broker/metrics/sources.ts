// The parts of a broker that its metrics are read from.

import type { Host } from '../../host/host.ts'
import type { Family } from '../../host/metrics/exposition.ts'
import type { LogCleaner } from '../../storage/cleaner/log-cleaner.ts'
import type { StorageEnvironment } from '../../storage/environment.ts'
import type { Scrubber } from '../../storage/scrub/scrubber.ts'
import type { ElectedBackend } from '../controller/backends/backend.ts'
import type { MemberState } from '../controller/backends/etcd/status-poll.ts'
import type { GroupCoordinator } from '../coordinator/group/group-coordinator.ts'
import type { ShareCoordinator } from '../coordinator/share/share-coordinator.ts'
import type { TransactionCoordinator } from '../coordinator/transaction/transaction-coordinator.ts'
import type { SchemaValidation } from '../data/produce/schema-validation.ts'
import type { DelayReport } from '../delivery/delay/forwarders.ts'
import type { SharePartitions } from '../delivery/share/share-partitions.ts'
import type { ControllerChannel } from '../metadata/controller-channel.ts'
import type { MetadataLoader } from '../metadata/loader.ts'
import type { MirrorsOnDemand } from '../mirror/on-demand.ts'
import type { ClientList } from '../network/clients/client-list.ts'
import type { LimitedState, StateLimit, StateUse } from '../network/clients/state-limit.ts'
import type { MemoryBudget } from '../network/memory-budget.ts'
import type { PeerRouter } from '../network/peers/router.ts'
import type { Server } from '../network/server.ts'
import type { ReplicaManager } from '../replication/replica-manager.ts'
import type { Audit } from '../security/audit/audit.ts'
import type { ListenerLogins } from '../security/logins.ts'
import type { CertificateExpiries } from '../security/tls/expiries.ts'
import type { TieringStatus } from '../tiering/status.ts'
import type { ClockReport } from './clock-families.ts'
import type { GroupStalls } from './group-stalls.ts'
import type { RequestMetrics } from './request-metrics.ts'
import type { ClientTelemetry } from './telemetry/client-telemetry.ts'

export interface MetricSources {
  readonly host: Host
  readonly clusterId: string
  readonly nodeId: number
  readonly requestMetrics: RequestMetrics
  readonly schemaValidation: Pick<SchemaValidation, 'refusals'>
  readonly clientList: ClientList
  readonly logins: ListenerLogins
  readonly audit: Pick<Audit, 'droppedTotal'>
  readonly certificates: CertificateExpiries
  readonly servers: readonly Server[]
  /** Memory of what is on its way in and out. */
  readonly budgets: ReadonlyMap<string, MemoryBudget>
  readonly environment: StorageEnvironment
  readonly cleaner: LogCleaner
  readonly clockWatch: ClockReport
  readonly scrubber: Scrubber
  /** null without tiered storage. */
  readonly tiering: TieringStatus | null
  readonly mirrors: Pick<MirrorsOnDemand, 'loaded'>
  readonly controller: Pick<ControllerChannel, 'fault' | 'controllerId'>
  readonly activeController: () => { readonly upkeep: { readonly unplacedCount: number } } | null
  readonly etcdMembers: () => readonly MemberState[]
  readonly checkVoters: ElectedBackend['checkVoters']
  readonly metadata: MetadataLoader
  readonly router: PeerRouter
  readonly replicas: ReplicaManager
  /** What keeps this broker from committing: the names of the faults, and a line for each. */
  readonly health: { readonly faults: readonly string[]; readonly problems: readonly string[] }
  readonly groups: GroupCoordinator
  readonly coordinatorLimit: StateLimit
  readonly topicLimit: LimitedState
  readonly deduplication: { readonly use: StateUse }
  readonly groupStalls: GroupStalls
  readonly shareCoordinator: ShareCoordinator
  readonly transactions: TransactionCoordinator
  readonly shares: Pick<
    SharePartitions,
    'leavingCounts' | 'emptyLetterCount' | 'settingsOf' | 'memory' | 'memoryByGroup'
  >
  readonly delay: { readonly forwarders: DelayReport | null }
  readonly telemetry: ClientTelemetry
  /** Those of the REST service, which adds them when it starts. */
  readonly serviceFamilies: readonly (Family | (() => Promise<Family[]>))[]
}

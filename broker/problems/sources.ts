// The parts of a broker that the checks read.

import type { TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { LogTrimmer } from '../../storage/cleaner/log-trimmer.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import type { ExpiryWatch } from '../delivery/share/expiry/expiry-watch.ts'
import type { MetricSources } from '../metrics/sources.ts'
import type { ClusterClock } from '../network/peers/clock/cluster-clock.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import type { Quotas } from '../network/quotas/quotas.ts'
import type { Health } from '../replication/health/health.ts'
import type { TieringStatus } from '../tiering/status.ts'
import type { Tiering } from '../tiering/tiering.ts'
import type { Events } from './events.ts'

/** A group in a queue's topic, or the topic itself, with the messages that it keeps. */
export interface StorageHolder {
  readonly subject: { readonly type: 'group' | 'topic'; readonly id: string }
  readonly topic?: string
  readonly count: number
}

/** The service adds each function once it has loaded the code that the function concerns. */
export interface ServiceFindings {
  stoppedSchedules?: (budget: TimeBudget) => Promise<readonly { readonly topic: string; readonly detail: string }[]>
  storageHolders?: () => Promise<readonly (StorageHolder & { readonly isFull: boolean })[]>
  unprotectedInstances?: () => readonly { readonly id: string; readonly detail: string }[]
}

export interface ProblemSources extends MetricSources {
  readonly clusterClock: ClusterClock
  readonly health: Pick<Health, 'faults' | 'problems' | 'slowDirectories'>
  readonly tiering: (TieringStatus & Pick<Tiering, 'backups' | 'restores'>) | null
  /** One line for each setting that cannot work with the current number of brokers. */
  readonly settingProblems: () => readonly string[]
  readonly config: BrokerConfig
  readonly control: ControlPlane
  readonly trimmer: Pick<LogTrimmer, 'blocked'>
  readonly expiryWatch: Pick<ExpiryWatch, 'atRisk'>
  readonly quotas: Pick<Quotas, 'throttling'>
  readonly events: Events
  readonly problems: { readonly ofService: ServiceFindings }
  readonly privateCalls: PrivateCalls
}

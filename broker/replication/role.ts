// What the two roles of a partition, leader and follower, are given by their partition and by their broker.

import type { Clock, Logger } from '../../host/host.ts'
import type { EpochEntry } from '../../storage/log/epochs/leader-epoch-cache.ts'
import type { Log } from '../../storage/log/log.ts'
import type { EarlierProducersAt } from './follower/earlier-producers.ts'
import type { IsUploaded } from './follower/uploaded-records.ts'
import type { Assignment, IsrProposal } from './leader/isr.ts'
import type { AppendPause } from './log-dirs/replica-move.ts'
import type { EpochEnd } from './offsets/epoch-history.ts'
import type { LogCopies } from './repair/log-copy.ts'
import type { Watchers } from './waiting/watchers.ts'

/** One replica's log, as only its current role may use it. */
export interface Replica {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  /** Replaced when the replica moves to another log directory, or by a copy. */
  readonly log: Log
  /** An append has to wait for this, or to end it before it reads `log`. */
  readonly pause: AppendPause | null
  readonly broker: ReplicaContext
  /** The partition has a leader, in whose ISR this replica is. */
  readonly isInSync: boolean
  /** Release 0.3 has appended compacted records to the log, and was stopped before it had all of them. */
  isPartialCopy: boolean
  readonly idleWatchers: Watchers
  /** The periodic checks have to visit the partition again (active-partitions.ts). */
  activate(): void
  /** As `activate`, and notifies `idleWatchers`. */
  wake(): void
  onAppended(size: number): void
  /** Makes everything below `offset` visible to consumers. Never lowers the high watermark. */
  raiseHighWatermark(offset: number): void
}

export const nameOf = ({ topic, index }: Pick<Replica, 'topic' | 'index'>): string => `${topic}-${index}`

/** A leader with a change of its ISR that the controller has yet to decide on. */
export interface IsrProposer {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  /** null once it is decided, or the leadership has ended. */
  readonly proposal: IsrProposal | null
  onProposalAccepted(proposal: IsrProposal, isr: readonly number[], partitionEpoch: number): void
  onProposalRefused(proposal: IsrProposal): void
  onProposalNoResponse(proposal: IsrProposal): void
}

export interface Leadership {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  readonly leaderId: number
  readonly leaderEpoch: number
}

/** The log that a follower copies. Nothing in it is committed beyond both `endOffset` and its high watermark. */
export interface FollowedLog {
  readonly epochs: readonly EpochEntry[]
  readonly endOffset: number
  /** As Log.purgedOffset; Infinity if its broker does not tell. */
  readonly purgedOffset: number
}

/** What the leader, or the source of an elected replica, responds to a follower's read. */
export interface SourceResponse {
  readonly errorCode: number
  readonly divergence: EpochEnd | null
  readonly logStartOffset: number
  readonly highWatermark: number
  /** The source has compacted nothing from this offset on. */
  readonly uncompactedOffset: number
  readonly batches: Uint8Array
}

/** Resolves to null if the leader does not respond. `oldestEpoch` is as in fetchEpochHistory. */
export type DescribeLeader = (leadership: Leadership, oldestEpoch?: number) => Promise<FollowedLog | null>

/** The assertions of commit-rules.ts. */
export interface ReplicaRules {
  onFetch(replica: Replica, leaderEpoch: number, offset: number | null): void
  onAcknowledged(replica: Replica, offset: number): void
  onCommitted(replica: Replica, assignment: Assignment): void
  onAssignment(replica: Replica, assignment: Assignment, former: Assignment, epochStartOffset: number): void
}

/** Shared by all partitions of a broker. */
export interface ReplicaContext {
  readonly nodeId: number
  readonly clock: Clock
  readonly logger: Logger
  readonly copies: LogCopies
  /** Only in the simulation. */
  readonly rules: ReplicaRules | undefined
  /** The broker's current epoch, or null if it may not join this ISR. */
  eligibleEpoch(brokerId: number, isr: readonly number[], minInsyncReplicas: number): bigint | null
  /** Whether a topic that is being restored needs more in-sync replicas than these, however few it has so far. */
  awaitsRestoredReplicas(topic: string, isr: readonly number[]): boolean
  readonly earlierProducersAt: EarlierProducersAt
  readonly isUploaded: IsUploaded
  readonly describeLeader: DescribeLeader
  /** Durably keeps the log's records from `offset` on for the operator. Rejects with DiskError. */
  setAside(log: Log, offset: number): Promise<void>
  /** Sends the proposal to the controller until it is decided. */
  submit(proposer: IsrProposer): void
  /** A copy of the log that is being made in another log directory is void from here on. Throws DiskError. */
  beforeTruncation(replica: Replica): void
  onDamaged(replica: Replica): void
}

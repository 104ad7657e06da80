// What the two roles of a partition, leader and follower, are given by their partition and by their broker.

import type { Clock } from '../../host/host.ts'
import type { Log } from '../../storage/log/log.ts'
import type { EarlierProducersAt } from './earlier-producers.ts'
import type { IsrProposal } from './isr.ts'
import type { PurgedOffsetAt } from './purged-offset.ts'

/** One replica's log, as only its current role may use it. */
export interface Replica {
  readonly topic: string
  readonly topicId: string
  readonly index: number
  /** Replaced when the replica moves to another log directory. */
  readonly log: Log
  readonly broker: ReplicaContext
  /** The leader epoch in which this replica has copied compacted records since it was last in the ISR, if any. */
  readonly gapsEpoch: number | null
  /** Returns whether `gapsEpoch` is durable. If not, a write of it is queued. */
  setGapsEpoch(leaderEpoch: number | null): boolean
  onAppended(size: number): void
  /** Makes everything below `offset` visible to consumers. Never lowers the high watermark. */
  raiseHighWatermark(offset: number): void
}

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

/** Shared by all partitions of a broker. */
export interface ReplicaContext {
  readonly nodeId: number
  readonly clock: Clock
  /** The broker's current epoch, or null if it may not join this ISR. */
  eligibleEpoch(brokerId: number, isr: readonly number[], minInsyncReplicas: number): bigint | null
  readonly purgedOffsetAt: PurgedOffsetAt
  readonly earlierProducersAt: EarlierProducersAt
  /** Whether this broker's latest metadata has the replica in the ISR or the ELR. */
  isElectable(replica: Replica): boolean
  /** As `isElectable`, but also for the last known ELR, from which a replica is elected after a wait. */
  isEligible(replica: Replica): boolean
  /** Asks the controller to remove the replica from all three lists. False if this controller cannot do that. */
  giveUpEligibility(replica: Replica): boolean
  /** Stores the replica's `gapsEpoch` in its log directory. Returns whether it is durable already. */
  storeGapsEpoch(replica: Replica): boolean
  /** Sends the proposal to the controller until it is decided. */
  submit(proposer: IsrProposer): void
  /** A copy of the log that is being made in another log directory is void from here on. */
  beforeTruncation(replica: Replica): void
  onDamaged(replica: Replica): void
}

// The rules for every change of a partition. A decider says what it wants; `nextState` completes a reassignment,
// elects a leader and updates the eligible leader replicas (ELR, KIP-966). Source: PartitionChangeBuilder.
//
// A leader is taken from the first of these that has a live replica:
//   1. the ISR
//   2. the ELR, if the ISR is empty: replicas that left while the high watermark stood still below min ISR
//   3. the last known leader, if both are empty: it has crashed, but had fsynced what it acknowledged
//   4. any replica that was eligible until it crashed, once a quorum of the replicas runs
//   5. the replica with the latest log, once all have responded (survivor-elections.ts)
//   6. any replica, if the topic allows that or an operator asks for it
//
// The last two are unclean elections, which may lose committed records.
//
// `lastKnownElr` lists the last known leader first, if there is no leader, and then the replicas that would be in the
// ELR but for a crash. If the last known leader returns without its disk, the next of them takes its place. A replica
// that has crashed compares its log with the others before it leads (replication/elections/leader-recovery.ts).
//
// With min.insync.replicas=1, the last member of the ISR could commit alone. But after a power failure that member may
// be the node that stays dead. So the replicas that the controller has removed stay listed until the leader has
// reported that it is alone, and the leader commits nothing before that (replication/leader/isr.ts).

import { countCopies, countNodes } from '../../../protocol/broker-ids.ts'
import type { LogConfig } from '../../../storage/log/log-config.ts'
import { hasFault } from '../../metadata/broker-health.ts'
import { DIRECTORIES_METADATA_VERSION, isKafka, isMilena } from '../../metadata/features.ts'
import type { BrokerImage, MetadataImage, PartitionImage } from '../../metadata/image.ts'
import type { PartitionRef } from '../../metadata/partition-search.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isAfterRollback } from '../../metadata/restore-progress.ts'
import { type ControllerState, canLead, isInOnlineDirectory, recordMaker } from '../decision.ts'
import { ELR_VERSION } from '../log/bootstrap.ts'

export const NO_LEADER = -1

/** Values of leaderRecoveryState. A leader is recovering from its unclean election until it reports otherwise. */
export const RECOVERED = 0
export const RECOVERING = 1

export type ClusterState = Pick<ControllerState, 'image' | 'config' | 'isBehind'>

export type { PartitionRef }

export interface Change {
  readonly set?: Partial<
    Pick<
      PartitionImage,
      'leader' | 'isr' | 'replicas' | 'addingReplicas' | 'removingReplicas' | 'directories' | 'leaderRecoveryState'
    >
  >
  /** A broker that the same decision changes, in its new state. */
  readonly broker?: BrokerImage
  /** A replica that leaves the ISR, with the part of its log that it may have lost. */
  readonly leaving?: { readonly brokerId: number; readonly lost: Loss }
  readonly election?: 'preferred' | 'unclean'
  /** The live replica that an unclean election is to choose. */
  readonly survivor?: number
  /** The leader has proposed the new ISR. */
  readonly isProposed?: true
  /** The broker is shutting down, and the cluster's only controller stops with it. */
  readonly stopsController?: boolean
}

export type Loss = 'nothing' | 'unsynced' | 'everything'

export function* partitionsOf(image: MetadataImage): IterableIterator<PartitionRef> {
  for (const topic of image.topics.values()) {
    for (const [index, partition] of topic.partitions.entries()) yield { topic, index, partition }
  }
}

/** Whether the replica had every committed record when the metadata last listed it. */
export function isEligible({ isr, eligibleLeaderReplicas, lastKnownElr }: PartitionImage, id: number): boolean {
  return isr.includes(id) || eligibleLeaderReplicas.includes(id) || lastKnownElr.includes(id)
}

/**
 * Whether an eligible replica has every acknowledged record on its disk, and so keeps them through a crash. Kafka's
 * brokers do not fsync, and metadata that was rolled back may list a replica that has fallen behind since.
 */
export function isFsyncEvidence(
  { brokers, configs }: MetadataImage,
  { replicas }: Pick<PartitionImage, 'replicas'>,
  { flushOnAcksAll }: Pick<LogConfig, 'flushOnAcksAll'>,
): boolean {
  return flushOnAcksAll && !replicas.some((id) => isKafka(brokers.get(id))) && !isAfterRollback(configs)
}

/**
 * Counts the nodes of these replicas for a quorum. A replica that is being added and is not eligible does not count:
 * it may be empty, and then cannot show that another has lost records.
 */
export function quorumCount(partition: PartitionImage, ids: readonly number[]): number {
  return countNodes(ids.filter((id) => !partition.addingReplicas.includes(id) || isEligible(partition, id)))
}

/**
 * How many nodes with a replica must run before one that has crashed leads. A majority also notices a disk that has
 * silently lost records. With two replicas, min.insync.replicas=1 asks that either serves alone, so one is enough.
 * One of two is also enough while a reassignment adds a replica. If the other node is dead, the new replica would
 * otherwise never have a leader to copy from (balance/plans.ts).
 */
export function quorumSize(
  image: MetadataImage,
  partition: PartitionImage,
  { minInsyncReplicas }: Pick<LogConfig, 'minInsyncReplicas'>,
): number {
  const nodeCount = quorumCount(partition, partition.replicas)
  const isBeingCopied = countNodes(partition.replicas) > nodeCount
  const mayServeAlone = isBeingCopied || (minInsyncReplicas === 1 && isElrEnabled(image))
  return nodeCount === 2 && mayServeAlone ? 1 : Math.floor(nodeCount / 2) + 1
}

function isElrEnabled(image: MetadataImage): boolean {
  return image.features.get(ELR_VERSION) > 0
}

/** The record of a change; none if the partition stays as it is. */
export function changePartition(state: ClusterState, ref: PartitionRef, change: Change): MetadataRecord[] {
  return recordsFor(state.image, ref, nextState(state, ref, change))
}

/** The partition after the change. The partition epoch is left to the replay of the record. */
export function nextState(state: ClusterState, { topic, partition: before }: PartitionRef, change: Change) {
  const config = state.config.logConfigFor(topic.name)
  const { minInsyncReplicas } = config
  const hasElr = isElrEnabled(state.image)
  let next: PartitionImage = { ...before, ...change.set }
  next = withoutLeaving(next, change, hasElr)
  next = withCompletedReassignment(next, minInsyncReplicas)
  const minimum = minInsyncReplicas === 1 && awaitsReport(state.image, next, change, config) ? 2 : minInsyncReplicas
  next = withElr(before, next, change, hasElr ? minimum : 0)
  next = withLeader(state.image, next, change, config)
  const { isr, leader } = next
  const isBelowMinimum = hasElr && countCopies(isr) < Math.min(minimum, next.replicas.length)
  // At min ISR the high watermark advances without the replicas outside the ISR.
  const eligibleLeaderReplicas = isBelowMinimum || isr.length === 0 ? next.eligibleLeaderReplicas : []
  const isCrashed = (id: number) => isBelowMinimum && !isr.includes(id) && !eligibleLeaderReplicas.includes(id)
  const lastKnownElr = leader === NO_LEADER ? next.lastKnownElr : next.lastKnownElr.filter(isCrashed)
  // A removed replica may be added again with an empty log, and the leader must not remember its earlier progress.
  const isNewEpoch = next.leader !== before.leader || before.replicas.some((id) => !next.replicas.includes(id))
  return { ...next, eligibleLeaderReplicas, lastKnownElr, leaderEpoch: before.leaderEpoch + (isNewEpoch ? 1 : 0) }
}

/**
 * Whether a leader that this change leaves alone in the ISR must report that before it commits. A leader of two
 * replicas is exempt where the report would make it wait for the other node: if that node stops with the only
 * controller, or if fsyncs cannot show that the leader's log is complete after a crash.
 */
function awaitsReport(image: MetadataImage, next: PartitionImage, change: Change, config: LogConfig): boolean {
  const { isr, replicas } = next
  if (change.isProposed || isr.length > 1) return false
  const cannotReport = change.stopsController === true && isr.length === 1
  if (replicas.length < 3 && (cannotReport || !isFsyncEvidence(image, next, config))) return false
  return areAllMilena(image, replicas)
}

/** Kafka neither reports that it is alone, nor waits for listed replicas. */
const areAllMilena = (image: MetadataImage, replicas: readonly number[]): boolean =>
  replicas.every((id) => isMilena(image.brokers.get(id) ?? { features: [] }))

/**
 * Whether a partition whose leader is alone can list other replicas as complete whatever min.insync.replicas is, and so
 * outlive that leader's node. The leader commits nothing while they are listed. Two replicas are left out because of
 * the exemptions in `awaitsReport`, and a topic without fsyncs because an election would wait for each listed replica.
 */
export function mayListOthers(
  image: MetadataImage,
  partition: Pick<PartitionImage, 'replicas' | 'isr'>,
  config: Pick<LogConfig, 'flushOnAcksAll'>,
): boolean {
  const { replicas, isr } = partition
  if (isr.length !== 1 || replicas.length < 3 || !isElrEnabled(image)) return false
  return isFsyncEvidence(image, partition, config) && areAllMilena(image, replicas)
}

/** Whether the new leader lacks acknowledged records. A change that can be made later is then not made now. */
export function losesRecords(
  { isBehind }: ClusterState,
  { topic, index, partition }: PartitionRef,
  successorId: number,
) {
  return isBehind?.({ topicId: topic.id, index, leaderEpoch: partition.leaderEpoch, successorId }) === true
}

/** The ISR keeps its last member where no ELR records it, and where it is the only replica. */
function withoutLeaving(partition: PartitionImage, { leaving }: Change, hasElr: boolean): PartitionImage {
  if (leaving === undefined) return partition
  const isr = partition.isr.filter((id) => id !== leaving.brokerId)
  const mayBeEmpty = partition.replicas.length > 1 && (hasElr || leaving.lost === 'everything')
  return isr.length > 0 || mayBeEmpty ? { ...partition, isr } : partition
}

/** A reassignment ends when all new replicas are in sync, and the remaining ISR can accept writes with acks=all. */
function withCompletedReassignment(partition: PartitionImage, minInsyncReplicas: number): PartitionImage {
  const { addingReplicas, removingReplicas } = partition
  if (addingReplicas.length === 0 && removingReplicas.length === 0) return partition
  const stays = (id: number) => !removingReplicas.includes(id)
  const replicas = partition.replicas.filter(stays)
  const isr = partition.isr.filter(stays)
  if (!addingReplicas.every((id) => isr.includes(id))) return partition
  if (isr.length < Math.min(minInsyncReplicas, replicas.length)) return partition
  const directories = partition.directories.filter((_, place) => stays(partition.replicas[place]!))
  return { ...partition, replicas, isr, directories, addingReplicas: [], removingReplicas: [] }
}

/** `minInsyncReplicas` is 0 where the ELR is disabled: no replica enters it then. */
function withElr(before: PartitionImage, next: PartitionImage, { leaving }: Change, minInsyncReplicas: number) {
  const { replicas, isr } = next
  const lostBy = (id: number): Loss => (id === leaving?.brokerId ? leaving.lost : 'nothing')
  const isBelowMinimum = countCopies(isr) < Math.min(minInsyncReplicas, replicas.length)
  const complete = [...before.eligibleLeaderReplicas, ...(isBelowMinimum ? before.isr : [])]
  const outside = replicas.filter((id) => complete.includes(id) && !isr.includes(id))
  const eligibleLeaderReplicas = outside.filter((id) => lostBy(id) === 'nothing')
  const hasLog = (id: number) => replicas.includes(id) && lostBy(id) !== 'everything'
  const lastLeader = before.leader !== NO_LEADER && minInsyncReplicas > 0 ? [before.leader] : []
  const crashed = outside.filter((id) => lostBy(id) === 'unsynced')
  const lastKnownElr = [...new Set([...lastLeader, ...before.lastKnownElr, ...crashed])].filter(hasLog)
  return { ...next, eligibleLeaderReplicas, lastKnownElr }
}

function withLeader(image: MetadataImage, partition: PartitionImage, change: Change, config: LogConfig) {
  const { replicas, isr, leader: current, eligibleLeaderReplicas: elr, lastKnownElr } = partition
  const brokerOf = (id: number) => (id === change.broker?.id ? change.broker : image.brokers.get(id))
  const rank = (id: number) => Number(hasFault(brokerOf(id)))
  // An unhealthy broker is elected only if no healthy one is as suitable.
  const live = replicas.filter((id) => canLead(brokerOf(id), partition)).sort((a, b) => rank(a) - rank(b))
  const inSync = live.filter((id) => isr.includes(id))
  if (inSync.length > 0) {
    const takesPreferred = change.election === 'preferred' && inSync[0] === replicas[0] && rank(replicas[0]!) === 0
    return { ...partition, leader: inSync.includes(current) && !takesPreferred ? current : inSync[0]! }
  }
  // A leader in controlled shutdown that has no successor serves until it is fenced.
  const broker = brokerOf(current)
  if (isr.includes(current) && broker?.fenced === false && isInOnlineDirectory(broker, partition)) return partition
  const firstLive = (ids: readonly number[]) => (isr.length === 0 ? live.find((id) => ids.includes(id)) : undefined)
  const hasDisk = (id: number) => brokerOf(id) === undefined || isInOnlineDirectory(brokerOf(id)!, partition)
  // Kafka's brokers would lead without comparing their logs with the others.
  const successor = () => {
    const id = elr.some(hasDisk) ? undefined : firstLive(lastKnownElr.filter(hasDisk).slice(0, 1))
    return id !== undefined && isMilena(brokerOf(id)!) ? id : undefined
  }
  const hasQuorum = () => quorumCount(partition, live) >= quorumSize(image, partition, config)
  const withQuorum = () =>
    hasQuorum() && isFsyncEvidence(image, partition, config) ? firstLive(lastKnownElr) : undefined
  const complete = firstLive(elr.length === 0 ? lastKnownElr.slice(0, 1) : elr) ?? successor() ?? withQuorum()
  if (complete !== undefined) {
    // The last leader stays unclean if it was, and any other complete replica is not.
    const isUnclean = complete === lastKnownElr[0] && partition.leaderRecoveryState === RECOVERING
    const elected = { leader: complete, isr: [complete], leaderRecoveryState: isUnclean ? RECOVERING : RECOVERED }
    return { ...partition, ...elected, eligibleLeaderReplicas: elr.filter((id) => id !== complete) }
  }
  const allowsUnclean = config.uncleanLeaderElectionEnable || change.election === 'unclean'
  if (live.length === 0 || !allowsUnclean) return { ...partition, leader: NO_LEADER }
  const leader = change.survivor ?? live.find((id) => lastKnownElr.includes(id)) ?? live[0]!
  const noneEligible = { eligibleLeaderReplicas: [], lastKnownElr: [] }
  return { ...partition, ...noneEligible, leader, isr: [leader], leaderRecoveryState: RECOVERING }
}

const LISTS = [
  'isr',
  'replicas',
  'addingReplicas',
  'removingReplicas',
  'eligibleLeaderReplicas',
  'lastKnownElr',
] as const

/** The record that leads to `next`; none if nothing differs. A record that names the leader raises the leader epoch. */
export function recordsFor(image: MetadataImage, ref: PartitionRef, next: PartitionImage): MetadataRecord[] {
  const { topic, index, partition: before } = ref
  const fields: { -readonly [Name in keyof PartitionImage]?: PartitionImage[Name] } = {}
  for (const name of LISTS) if (!sameList(before[name], next[name])) fields[name] = next[name]
  const isMoved = fields.replicas !== undefined || !sameList(before.directories, next.directories)
  if (isMoved && image.metadataVersion >= DIRECTORIES_METADATA_VERSION) fields.directories = next.directories
  if (next.leaderEpoch !== before.leaderEpoch) fields.leader = next.leader
  if (next.leaderRecoveryState !== before.leaderRecoveryState) fields.leaderRecoveryState = next.leaderRecoveryState
  if (Object.keys(fields).length === 0) return []
  return [recordMaker(image)('PartitionChangeRecord', { topicId: topic.id, partitionId: index, ...fields })]
}

export function sameList<T>(left: readonly T[], right: readonly T[]): boolean {
  return left.length === right.length && left.every((one, index) => one === right[index])
}

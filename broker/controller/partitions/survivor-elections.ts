// Elects the replica with the latest log when no replica is known to be complete, as after the loss of several disks.
// That happens only once every replica has described its log, because no wait could then bring a better one. Nothing
// proves that this log has every committed record, so the election is unclean. Source: KIP-966, "unclean recovery".
//
// A missing log may return (replication/log-dirs/missing-logs.ts). If it is known to have had records that the others
// may lack, only an operator ends the wait.
//
// After a restore of the metadata, no ISR is known at all. Each committed record is on min.insync.replicas replicas, so
// the latest log is complete, and its election is clean, if fewer than that have lost records. The restored minimum may
// be out of date, so absent replicas are still awaited.

import { isMilena } from '../../metadata/features.ts'
import { DIRECTORY, type MetadataImage } from '../../metadata/image.ts'
import { leaderlessPartitions } from '../../metadata/partition-search.ts'
import { isAfterRollback } from '../../metadata/restore-progress.ts'
import { compareEnds, type Described, describeLogEnds } from '../../network/peers/log-ends.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import { canLead, type Decision, directoryOf, isActive } from '../decision.ts'
import { type FormerIsr, forgetFormerIsr, formerIsrOf } from './former-isrs.ts'
import {
  type Change,
  type ClusterState,
  changePartition,
  isEligible,
  NO_LEADER,
  type PartitionRef,
} from './partition-change.ts'

export const SURVIVOR_INTERVAL_MS = 500

type ReplicaEnd = Exclude<Described, string>

interface Poll {
  /** The metadata when the replicas were asked. */
  readonly image: MetadataImage
  readonly ends: ReadonlyMap<PartitionRef, Map<number, ReplicaEnd>>
}

export class SurvivorElections {
  #poll: Poll | 'asking' | null = null
  /** The metadata in which no partition was due. It need not be searched again. */
  #idleImage: MetadataImage | null = null

  /** Acts on the responses to the last call's questions, or asks. The response is false: no work is left. */
  elect(state: ClusterState, calls: PrivateCalls | null): Decision<boolean> {
    const poll = this.#poll
    if (poll === null && calls !== null && state.image !== this.#idleImage) void this.#ask(state, calls)
    if (poll === null || poll === 'asking') return { records: [], response: false, isRoutine: true }
    this.#poll = null
    const records = [...poll.ends].flatMap(([ref, ends]) => {
      const { topic, index, partition } = ref
      const isUnchanged = (id: number) => state.image.brokers.get(id)?.epoch === poll.image.brokers.get(id)?.epoch
      if (state.image.topics.byId(topic.id)?.partitions[index] !== partition) return []
      if (!isDue(state, ref) || !partition.replicas.every(isUnchanged)) return []
      if (ends.size < partition.replicas.length) return []
      const survivor = survivorOf(state.image, ref, ends)
      if (survivor === null) return []
      const isEmpty = ends.get(survivor)!.endOffset === 0
      const intact = [...ends.values()].filter((end) => isIntact(end) && (end.endOffset > 0 || isEmpty))
      const isClean = intact.length >= enoughAfterRestore(state, ref)
      const change: Change = isClean ? { set: { isr: [survivor] } } : { election: 'unclean', survivor }
      return [...changePartition(state, ref, change), ...forgetFormerIsr(state.image, ref)]
    })
    return { records, response: false, divisible: true, isRoutine: records.length === 0 }
  }

  async #ask(state: ClusterState, calls: PrivateCalls): Promise<void> {
    const { image } = state
    const due = leaderlessPartitions(image).filter((ref) => isDue(state, ref))
    this.#idleImage = due.length === 0 ? image : null
    if (due.length === 0) return
    this.#poll = 'asking'
    const ends = new Map(due.map((ref) => [ref, new Map<number, ReplicaEnd>()]))
    const askBroker = async (brokerId: number): Promise<void> => {
      const refs = due.filter(({ partition }) => partition.replicas.includes(brokerId))
      const positions = refs.map(({ topic, index }) => ({ topicId: topic.id, index, lastEpoch: -1, endOffset: 0 }))
      for (const [place, log] of (await describeLogEnds(calls, brokerId, positions)).entries()) {
        if (typeof log === 'object') ends.get(refs[place]!)!.set(brokerId, log)
      }
    }
    await Promise.all([...image.brokers.values()].filter(isActive).map(({ id }) => askBroker(id)))
    this.#poll = { image, ends }
  }
}

const isIntact = ({ hasLoss, isDistrusted }: ReplicaEnd): boolean => !hasLoss && !isDistrusted

function survivorOf(image: MetadataImage, ref: PartitionRef, ends: ReadonlyMap<number, ReplicaEnd>): number | null {
  const isLive = ({ brokerId }: ReplicaEnd) => canLead(image.brokers.get(brokerId), ref.partition)
  const all = ref.partition.replicas.flatMap((id) => ends.get(id) ?? []).sort((left, right) => compareEnds(right, left))
  const former = formerIsrOf(image, ref)
  // The disks of the last in-sync replicas may return.
  if (all.filter(isLive).every(({ brokerId }) => former.outOfSyncIds.includes(brokerId))) return null
  const candidates = withoutMisleading(withoutForked(all), former)
  const survivor = candidates.find(isLive)
  // A log that was found in another directory than the recorded one can be elected once that has been reported.
  if (survivor === undefined || compareEnds(candidates[0]!, survivor) > 0) return null
  return survivor.endOffset === 0 && all.some((end) => isLive(end) && end.hasLoss) ? null : survivor.brokerId
}

/**
 * A log of a fork leads only if no other has records. Even a replica that was out of sync may have committed records
 * from after the fork, and as a follower it could not tell them from the fork's records of the same leader epochs.
 */
function withoutForked(ends: readonly ReplicaEnd[]): readonly ReplicaEnd[] {
  const trusted = ends.filter(({ isDistrusted }) => !isDistrusted)
  return trusted.some(({ endOffset }) => endOffset > 0) ? trusted : ends
}

/** Leaves out the logs that only seem to be later than one which was in sync. The latest of `ends` comes first. */
function withoutMisleading(ends: readonly ReplicaEnd[], { leaderEpoch, outOfSyncIds }: FormerIsr) {
  const wasInSync = ({ brokerId }: ReplicaEnd) => !outOfSyncIds.includes(brokerId)
  const complete = ends.find((end) => wasInSync(end) && isIntact(end) && end.endOffset > 0)
  if (complete === undefined) return ends
  const endsUncommitted = ({ lastEpoch, endOffset, highWatermark }: ReplicaEnd) =>
    complete.lastEpoch < lastEpoch &&
    lastEpoch < leaderEpoch &&
    highWatermark <= Math.min(complete.endOffset, endOffset - 1)
  return ends.filter((end) => wasInSync(end) || !endsUncommitted(end))
}

/** The number of intact logs of which one has every committed record. Infinity unless a restore has emptied the ISR. */
function enoughAfterRestore({ image, config }: ClusterState, { topic, partition }: PartitionRef): number {
  const { replicas } = partition
  if (!isAfterRollback(image.configs) || replicas.some((id) => isEligible(partition, id)))
    return Number.POSITIVE_INFINITY
  return replicas.length - Math.min(replicas.length, config.logConfigFor(topic.name).minInsyncReplicas) + 1
}

function isDue(state: ClusterState, ref: PartitionRef): boolean {
  const { brokers } = state.image
  const { partition } = ref
  if (partition.leader !== NO_LEADER) return false
  const isLive = (id: number) => canLead(brokers.get(id), partition)
  const canBeAsked = (id: number) => isActive(brokers.get(id)) && isMilena(brokers.get(id)!)
  const isAwaited = (id: number) =>
    !isLive(id) && (isEligible(partition, id) || directoryOf(partition, id) === DIRECTORY.lost)
  const { replicas } = partition
  return replicas.every(canBeAsked) && replicas.some(isLive) && !replicas.some(isAwaited)
}

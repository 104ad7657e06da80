// Elects the replica with the latest log when no replica is known to be complete, as after the loss of several disks.
// That happens only once every replica has described its log, because no wait could then bring a better one. Nothing
// proves that this log has every committed record, so the election is unclean. Source: KIP-966, "unclean recovery".
//
// A missing log may return (replication/log-dirs/missing-logs.ts). If it is known to have had records that the others
// may lack, only an operator ends the wait.
//
// After a restore of the metadata, no ISR is known at all. Each committed record is on min.insync.replicas replicas, so
// the latest log is complete if fewer than that are absent or have lost records. The absent ones get a short wait.

import { isMilena } from '../metadata/features.ts'
import { DIRECTORY, type MetadataImage, type PartitionImage } from '../metadata/image.ts'
import { isSetBack } from '../metadata/restore-progress.ts'
import { compareEnds, describeLogEnds, type LogEnd } from '../network/peers/log-ends.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import { canLead, type Decision, directoryOf, isActive } from './decision.ts'
import {
  type ClusterState,
  changePartition,
  isEligible,
  NO_LEADER,
  type PartitionRef,
  partitionsOf,
} from './partition-change.ts'

export const SURVIVOR_INTERVAL_MS = 500
/** Lets the brokers that were started together after a restore finish their start. */
const RESTORE_WAIT_MS = 12_000

type ReplicaEnd = LogEnd & { readonly hasLoss: boolean }

interface Survey {
  /** The metadata when the replicas were asked. */
  readonly image: MetadataImage
  readonly ends: ReadonlyMap<PartitionRef, Map<number, ReplicaEnd>>
}

export class SurvivorElections {
  #survey: Survey | 'asking' | null = null
  /** The metadata in which no partition was due. It need not be searched again. */
  #idleImage: MetadataImage | null = null
  /** Since when each survey has found a partition that is due, on the monotonic clock. */
  #dueSinceMs: number | null = null

  /** Acts on the responses to the last call's questions, or asks. The response is false: no work is left. */
  elect(state: ClusterState, calls: PrivateCalls | null, nowMs: number): Decision<boolean> {
    const survey = this.#survey
    if (survey === null && calls !== null && state.image !== this.#idleImage) void this.#ask(state, calls)
    if (survey === null || survey === 'asking') return { records: [], response: false, isRoutine: true }
    this.#survey = null
    this.#dueSinceMs ??= nowMs
    const hasWaited = nowMs - this.#dueSinceMs >= RESTORE_WAIT_MS
    const records = [...survey.ends].flatMap(([ref, ends]) => {
      const { topic, index, partition } = ref
      const isUnchanged = (id: number) => state.image.brokers.get(id)?.epoch === survey.image.brokers.get(id)?.epoch
      if (state.image.topics.byId(topic.id)?.partitions[index] !== partition) return []
      if (!isDue(state, ref) || !partition.replicas.every(isUnchanged)) return []
      const survivor = survivorOf(state.image, partition, ends)
      if (survivor === null) return []
      const isEmpty = ends.get(survivor)!.endOffset === 0
      const intact = [...ends.values()].filter(({ hasLoss, endOffset }) => !hasLoss && (endOffset > 0 || isEmpty))
      const isComplete = intact.length >= enoughAfterRestore(state, ref)
      const isAnyAbsent = ends.size < partition.replicas.length
      if (isAnyAbsent && !(isComplete && hasWaited)) return []
      // The restored min.insync.replicas may be out of date, so an election without some replica is unclean.
      const isClean = isComplete && !isAnyAbsent
      return changePartition(state, ref, isClean ? { set: { isr: [survivor] } } : { election: 'unclean', survivor })
    })
    return { records, response: false, divisible: true, isRoutine: records.length === 0 }
  }

  async #ask(state: ClusterState, calls: PrivateCalls): Promise<void> {
    const { image } = state
    const due = [...partitionsOf(image)].filter((ref) => isDue(state, ref))
    this.#idleImage = due.length === 0 ? image : null
    if (due.length === 0) {
      this.#dueSinceMs = null
      return
    }
    this.#survey = 'asking'
    const ends = new Map(due.map((ref) => [ref, new Map<number, ReplicaEnd>()]))
    const askBroker = async (brokerId: number): Promise<void> => {
      const refs = due.filter(({ partition }) => partition.replicas.includes(brokerId))
      const positions = refs.map(({ topic, index }) => ({ topicId: topic.id, index, lastEpoch: -1, endOffset: 0 }))
      for (const [place, log] of (await describeLogEnds(calls, brokerId, positions)).entries()) {
        if (typeof log === 'object') ends.get(refs[place]!)!.set(brokerId, log)
      }
    }
    await Promise.all([...image.brokers.values()].filter(isActive).map(({ id }) => askBroker(id)))
    this.#survey = { image, ends }
  }
}

function survivorOf({ brokers }: MetadataImage, partition: PartitionImage, ends: ReadonlyMap<number, ReplicaEnd>) {
  const live = partition.replicas.filter((id) => ends.has(id) && canLead(brokers.get(id), partition))
  if (live.length === 0) return null
  const survivor = live.toSorted((left, right) => compareEnds(ends.get(right)!, ends.get(left)!))[0]!
  const end = ends.get(survivor)!
  // A log that was found in another directory than the recorded one can be elected once that has been reported.
  if ([...ends].some(([id, other]) => !live.includes(id) && compareEnds(other, end) > 0)) return null
  return end.endOffset === 0 && live.some((id) => ends.get(id)!.hasLoss) ? null : survivor
}

/** The number of intact logs of which one has every committed record. Infinity unless a restore has emptied the ISR. */
function enoughAfterRestore({ image, config }: ClusterState, { topic, partition }: PartitionRef): number {
  const { replicas } = partition
  if (!isSetBack(image.configs) || replicas.some((id) => isEligible(partition, id))) return Number.POSITIVE_INFINITY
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
  const hasEnough = replicas.filter(canBeAsked).length >= Math.min(replicas.length, enoughAfterRestore(state, ref))
  return hasEnough && replicas.some(isLive) && !replicas.some(isAwaited)
}

// Elects the replica with the latest log when no replica is known to be complete, as after the loss of several disks.
// That happens only once every replica has described its log, because no wait could then bring a better one. Nothing
// proves that this log has every committed record, so the election is unclean. Source: KIP-966, "unclean recovery".
//
// A missing log may return (replication/log-dirs/missing-logs.ts). If it is known to have had records that the others
// may lack, only an operator ends the wait.

import { isMilena } from '../metadata/features.ts'
import { DIRECTORY, type MetadataImage, type PartitionImage } from '../metadata/image.ts'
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

  /** Acts on the responses to the last call's questions, or asks. The response is false: no work is left. */
  elect(state: ClusterState, calls: PrivateCalls | null): Decision<boolean> {
    const survey = this.#survey
    if (survey === null && calls !== null && state.image !== this.#idleImage) void this.#ask(state.image, calls)
    if (survey === null || survey === 'asking') return { records: [], response: false, isRoutine: true }
    this.#survey = null
    const records = [...survey.ends].flatMap(([ref, ends]) => {
      const { topic, index, partition } = ref
      const isUnchanged = (id: number) => state.image.brokers.get(id)?.epoch === survey.image.brokers.get(id)?.epoch
      if (state.image.topics.byId(topic.id)?.partitions[index] !== partition) return []
      if (!isDue(state.image, ref) || !partition.replicas.every((id) => ends.has(id) && isUnchanged(id))) return []
      const survivor = survivorOf(state.image, partition, ends)
      return survivor === null ? [] : changePartition(state, ref, { election: 'unclean', survivor })
    })
    return { records, response: false, divisible: true, isRoutine: records.length === 0 }
  }

  async #ask(image: MetadataImage, calls: PrivateCalls): Promise<void> {
    const due = [...partitionsOf(image)].filter((ref) => isDue(image, ref))
    this.#idleImage = due.length === 0 ? image : null
    if (due.length === 0) return
    this.#survey = 'asking'
    const ends = new Map(due.map((ref) => [ref, new Map<number, ReplicaEnd>()]))
    const askBroker = async (brokerId: number): Promise<void> => {
      const refs = due.filter(({ partition }) => partition.replicas.includes(brokerId))
      const positions = refs.map(({ topic, index }) => ({ topicId: topic.id, index, lastEpoch: -1, endOffset: 0 }))
      for (const [place, log] of (await describeLogEnds(calls, brokerId, positions)).entries()) {
        if (typeof log === 'object') ends.get(refs[place]!)!.set(brokerId, log)
      }
    }
    await Promise.all(Array.from(image.brokers.values(), ({ id }) => askBroker(id)))
    this.#survey = { image, ends }
  }
}

function survivorOf({ brokers }: MetadataImage, partition: PartitionImage, ends: ReadonlyMap<number, ReplicaEnd>) {
  const live = partition.replicas.filter((id) => canLead(brokers.get(id), partition))
  const survivor = live.toSorted((left, right) => compareEnds(ends.get(right)!, ends.get(left)!))[0]!
  const end = ends.get(survivor)!
  // A log that was found in another directory than the recorded one can be elected once that has been reported.
  if ([...ends].some(([id, other]) => !live.includes(id) && compareEnds(other, end) > 0)) return null
  return end.endOffset === 0 && live.some((id) => ends.get(id)!.hasLoss) ? null : survivor
}

function isDue({ brokers }: MetadataImage, { partition }: PartitionRef): boolean {
  if (partition.leader !== NO_LEADER) return false
  const isLive = (id: number) => canLead(brokers.get(id), partition)
  const canBeAsked = (id: number) => isActive(brokers.get(id)) && isMilena(brokers.get(id)!)
  const isAwaited = (id: number) =>
    !isLive(id) && (isEligible(partition, id) || directoryOf(partition, id) === DIRECTORY.lost)
  const { replicas } = partition
  return replicas.every(canBeAsked) && replicas.some(isLive) && !replicas.some(isAwaited)
}

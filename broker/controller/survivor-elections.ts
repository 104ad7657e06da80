// Elects the replica with the latest log when no replica is known to be complete, as after the loss of several disks.
// That happens only once every replica has described its log, because no wait could then bring a better one. Nothing
// proves that this log has every committed record, so the election is unclean. Source: KIP-966, "unclean recovery".

import { isMilena } from '../metadata/features.ts'
import type { MetadataImage } from '../metadata/image.ts'
import { compareEnds, describeLogEnds, type LogEnd } from '../network/peers/log-ends.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import { canLead, type Decision } from './decision.ts'
import { type ClusterState, changePartition, NO_LEADER, type PartitionRef, partitionsOf } from './partition-change.ts'

export const SURVIVOR_INTERVAL_MS = 500

interface Survey {
  /** The metadata when the replicas were asked. */
  readonly image: MetadataImage
  readonly ends: ReadonlyMap<PartitionRef, Map<number, LogEnd>>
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
      const [survivor] = partition.replicas.toSorted((left, right) => compareEnds(ends.get(right)!, ends.get(left)!))
      return changePartition(state, ref, { election: 'unclean', survivor: survivor! })
    })
    return { records, response: false, divisible: true, isRoutine: records.length === 0 }
  }

  async #ask(image: MetadataImage, calls: PrivateCalls): Promise<void> {
    const due = [...partitionsOf(image)].filter((ref) => isDue(image, ref))
    this.#idleImage = due.length === 0 ? image : null
    if (due.length === 0) return
    this.#survey = 'asking'
    const ends = new Map(due.map((ref) => [ref, new Map<number, LogEnd>()]))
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

function isDue({ brokers }: MetadataImage, { partition }: PartitionRef): boolean {
  const canBeAsked = (id: number) => canLead(brokers.get(id), partition) && isMilena(brokers.get(id)!)
  return partition.leader === NO_LEADER && partition.replicas.every(canBeAsked)
}

// Takes work away from brokers that run but cannot commit (metadata/broker-health.ts). Unlike a fenced broker, such a
// broker keeps whatever no healthy one can take over, so a cluster whose disks are all full still serves reads.
//
// A leadership moves only to a healthy broker, or from one that cannot commit to a slow one. So it cannot circle.

import {
  hasEnoughHealthy,
  hasFault,
  healthFeature,
  isHealthy,
  LINK_BITS,
  recordedBits,
  SLOW_BIT,
} from '../../metadata/broker-health.ts'
import type { BrokerImage, MetadataImage } from '../../metadata/image.ts'
import { brokerRecord } from '../../metadata/image-records.ts'
import { partitionsWhere } from '../../metadata/partition-search.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, canLead, type Decision, isActive, URGENT_HAND_OVER_LIMIT_MS } from '../decision.ts'
import { type Change, changePartition, type PartitionRef } from '../partitions/partition-change.ts'
import { moveCoordinators } from './broken-links.ts'

/** A successor that has been silent for longer may be frozen, and not fenced yet. Kafka's brokers beat every 2 s. */
const MAX_SUCCESSOR_SILENCE_MS = 3000

/** Amends the registration if the broker reports other faults than it holds. The broker's epoch stays. */
export function recordFaults(image: MetadataImage, broker: BrokerImage, bits: number): MetadataRecord[] {
  if ((recordedBits(broker) ?? bits) === bits) return []
  const health = healthFeature(bits)
  const features = broker.features.map((feature) => (feature.name === health.name ? health : feature))
  return [brokerRecord(image.metadataVersion, { ...broker, features })]
}

export class Relief {
  /** Everything that the last decision without records depended on. */
  #settled: { readonly image: MetadataImage; readonly contacts: string } | null = null

  /** To be called periodically, because a successor may catch up or recover at any time. The response is false. */
  decide(state: ControllerState): Decision<boolean> {
    const { image, sessions } = state
    const contacts = Array.from(image.brokers.values(), ({ id }) => [
      isHeard(state, id),
      sessions.lostPeersOf(id),
    ]).join(' ')
    const isSettled = this.#settled?.image === image && this.#settled.contacts === contacts
    const records = isSettled ? [] : relieveUnhealthy(state)
    const isRoutine = records.length === 0
    this.#settled = isRoutine ? { image, contacts } : null
    return { records, response: false, divisible: true, isRoutine, handOverLimitMs: URGENT_HAND_OVER_LIMIT_MS }
  }
}

function relieveUnhealthy(state: ControllerState): MetadataRecord[] {
  const unhealthy = [...state.image.brokers.values()].filter((broker) => isActive(broker) && hasFault(broker))
  if (unhealthy.length === 0) return []
  const affected = partitionsWhere(state.image.topics.values(), ({ isr }) =>
    unhealthy.some(({ id }) => isr.includes(id)),
  )
  const records = affected.flatMap((ref) => {
    const change = reliefOf(state, ref)
    return change === null ? [] : changePartition(state, ref, change)
  })
  // Only now is it known which leaderships the unhealthy brokers keep.
  return records.length > 0 ? records : moveCoordinators(state, (ref) => candidatesOf(state, ref))
}

const isHeard = ({ sessions }: ControllerState, id: number): boolean =>
  sessions.silenceMs(id) <= MAX_SUCCESSOR_SILENCE_MS

function candidatesOf(state: ControllerState, { partition }: PartitionRef): number[] {
  return partition.replicas.filter((id) => canLead(state.image.brokers.get(id), partition) && isHeard(state, id))
}

function reliefOf(state: ControllerState, ref: PartitionRef): Change | null {
  const { image, config } = state
  const { replicas, isr, leader, eligibleLeaderReplicas } = ref.partition
  const minimum = Math.min(config.logConfigFor(ref.topic.name).minInsyncReplicas, replicas.length)
  const candidates = candidatesOf(state, ref)
  // A broken link counts only where enough replicas remain without it. Too few may all be at its other end.
  const ignoredBits = hasEnoughHealthy(image, candidates, minimum) ? 0 : LINK_BITS
  const hasSuccessor = candidates.some((id) => isr.includes(id) && isHealthy(image, id, ignoredBits))
  const takesSlow = !hasSuccessor && hasFault(image.brokers.get(leader), ignoredBits | SLOW_BIT)
  const healthy = candidates.filter((id) => isHealthy(image, id, ignoredBits | (takesSlow ? SLOW_BIT : 0)))
  const successors = healthy.filter((id) => isr.includes(id))
  const givesWay = hasFault(image.brokers.get(leader), ignoredBits)
  if (successors.length > 0) {
    const rest = hasEnoughHealthy(image, successors, minimum)
      ? isr.filter((id) => !hasFault(image.brokers.get(id)))
      : isr
    return { set: { isr: rest, leader: givesWay ? successors[0]! : leader } }
  }
  // A leader that was cut off has dropped its followers from the ISR. Those in the ELR have all committed records.
  const hasEligible = isr.length === 1 && healthy.some((id) => eligibleLeaderReplicas.includes(id))
  return hasEligible && healthy.length >= minimum ? { leaving: { brokerId: isr[0]!, lost: 'nothing' } } : null
}

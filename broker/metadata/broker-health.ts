// The faults that keep a running broker from committing at the pace of the others, and how the cluster learns of them.
//
//   broker ── heartbeat with a tagged field ──▶ controller ── amended registration ──▶ the image of every node
//
// The registration holds the faults as bits in the upper bound of the feature `milena.health`, which is never
// finalized. Kafka keeps that feature without reading it, and it ends with the broker's process.

import type { RequestOf } from '../../protocol/apis.ts'
import type { BrokerImage, FeatureRange, MetadataImage } from './image.ts'

/**
 * The bits are stored in the metadata log, and the names are label values of a metric. Every release treats an unknown
 * bit as a fault, but reads only the first byte of them from a heartbeat.
 */
export const FAULTS = {
  disk_full: { bit: 1, text: 'its disk is full' },
  disk_hung: { bit: 2, text: 'a write or an fsync does not return' },
  disk_failing: { bit: 4, text: 'a log cannot be opened or written' },
  unreachable: { bit: 8, text: 'its followers do not get its records' },
  key_unavailable: { bit: 16, text: 'it cannot get an encryption key that other brokers can' },
  link_broken: { bit: 32, text: 'it cannot reach a broker that other brokers can' },
  links_broken: { bit: 64, text: 'it cannot reach several nodes that other brokers can' },
  disk_slow: { bit: 128, text: 'its disk is far slower than those of the other nodes' },
} as const

export type Fault = keyof typeof FAULTS

export const FAULT_NAMES = Object.keys(FAULTS) as readonly Fault[]

/** These faults may be the other end's just as well, and the broker still commits with the replicas that it reaches. */
export const LINK_BITS = FAULTS.link_broken.bit | FAULTS.links_broken.bit

/** A broker with only this fault still commits, and so it stands in for one that cannot. */
export const SLOW_BIT = FAULTS.disk_slow.bit

const HEALTH_FEATURE = 'milena.health'
/** Far above the tags that Kafka assigns, which count from 0. Its controllers skip a tag that they do not know. */
const FAULTS_TAG = 10_000
/** The ids of the brokers at the other ends of broken links, as int32. The controller keeps them in memory only. */
const LOST_PEERS_TAG = 10_001

type Heartbeat = Pick<RequestOf<'BrokerHeartbeat'>, 'unknownTaggedFields'>

export function bitsOf(faults: Iterable<Fault>): number {
  let bits = 0
  for (const fault of faults) bits |= FAULTS[fault].bit
  return bits
}

export function healthFeature(bits: number): FeatureRange {
  return { name: HEALTH_FEATURE, minSupportedVersion: 0, maxSupportedVersion: bits }
}

/** Undefined for a broker of Kafka or of a release that does not check its health. */
export function recordedBits(broker: BrokerImage | undefined): number | undefined {
  return broker?.features.findLast(({ name }) => name === HEALTH_FEATURE)?.maxSupportedVersion
}

/** What a fenced broker has last reported may be long out of date, and is left out. */
export function faultTextsOf(broker: BrokerImage): string[] {
  const bits = broker.fenced ? 0 : (recordedBits(broker) ?? 0)
  return Object.values(FAULTS).flatMap(({ bit, text }) => ((bits & bit) === 0 ? [] : [text]))
}

export function hasFault(broker: BrokerImage | undefined, ignoredBits = 0): boolean {
  return ((recordedBits(broker) ?? 0) & ~ignoredBits) !== 0
}

/** Whether the broker is registered, unfenced, not in controlled shutdown, and has reported no fault. */
export function isHealthy({ brokers }: Pick<MetadataImage, 'brokers'>, brokerId: number, ignoredBits = 0): boolean {
  const broker = brokers.get(brokerId)
  return broker !== undefined && !broker.fenced && !broker.inControlledShutdown && !hasFault(broker, ignoredBits)
}

/**
 * Whether the healthy members of an ISR are enough for writes with acks=all. Only then are unhealthy brokers kept out
 * of it, because a partition that commits slowly serves better than one that refuses all writes.
 */
export function hasEnoughHealthy(image: MetadataImage, isr: readonly number[], minInsyncReplicas: number): boolean {
  return isr.filter((id) => isHealthy(image, id)).length >= minInsyncReplicas
}

export function heartbeatFields(bits: number, lostPeerIds: readonly number[]): Heartbeat {
  if (bits === 0 && lostPeerIds.length === 0) return {}
  const faults = { tag: FAULTS_TAG, bytes: Uint8Array.of(bits) }
  const ids = Buffer.alloc(4 * lostPeerIds.length)
  for (const [index, id] of lostPeerIds.entries()) ids.writeInt32BE(id, 4 * index)
  return { unknownTaggedFields: ids.length === 0 ? [faults] : [faults, { tag: LOST_PEERS_TAG, bytes: ids }] }
}

export function reportedBits(heartbeat: Heartbeat): number {
  return taggedBytes(heartbeat, FAULTS_TAG)?.[0] ?? 0
}

export function reportedLostPeers(heartbeat: Heartbeat): number[] {
  const ids = Buffer.from(taggedBytes(heartbeat, LOST_PEERS_TAG) ?? [])
  return Array.from({ length: Math.floor(ids.length / 4) }, (_, index) => ids.readInt32BE(4 * index))
}

function taggedBytes({ unknownTaggedFields }: Heartbeat, wanted: number): Uint8Array | undefined {
  return unknownTaggedFields?.find(({ tag }) => tag === wanted)?.bytes
}

// Which brokers run on one node. A node with several cores runs a broker on each. That of core 0 has the node's id, and
// the ids of the others follow from it, so that controllers, leaders and clients all know a broker's node:
//
//   2,140,000,000 + 100 × node.id + core        core 2 of node 7 is broker 2140000702
//
// Operators derive node ids from IP addresses, and no private address gives an id in this range: as 32 bits it lies in
// 127.0.0.0/8, and as digits it begins with 214. It ends well below 2^31 - 1, from which Java clients count down the
// ids of their connections to coordinators.

import { CATALOG_TOPIC } from './internal-topics.ts'

const FIRST_CORE_ID = 2_140_000_000
const IDS_PER_NODE = 100
/** Of a node with several cores. */
export const MAX_NODE_ID = 69_999

export const brokerIdOf = (nodeId: number, core: number): number =>
  core === 0 ? nodeId : FIRST_CORE_ID + IDS_PER_NODE * nodeId + core

export function coreOf(brokerId: number): number {
  const index = brokerId - FIRST_CORE_ID
  return index >= 0 && index < IDS_PER_NODE * (MAX_NODE_ID + 1) ? index % IDS_PER_NODE : 0
}

export const isFurtherCore = (brokerId: number): boolean => coreOf(brokerId) > 0

export const nodeOf = (brokerId: number): number =>
  isFurtherCore(brokerId) ? Math.floor((brokerId - FIRST_CORE_ID) / IDS_PER_NODE) : brokerId

/** The catalog stays on core 0, because its leader does work for the REST API, which only that core serves. */
export const mayHold = (brokerId: number, topic: string): boolean => topic !== CATALOG_TOPIC || !isFurtherCore(brokerId)

/** In an operator's command, the id of a node stands for all of its brokers. */
export const isNamedBy = (brokerId: number, id: number): boolean => brokerId === id || nodeOf(brokerId) === id

export const countNodes = (brokerIds: Iterable<number>): number => new Set(Array.from(brokerIds, nodeOf)).size

/** As `countNodes`, for a short list. Replicas on one node count as one copy. */
export const countCopies = (brokerIds: readonly number[]): number =>
  secondOnNode(brokerIds) === undefined ? brokerIds.length : countNodes(brokerIds)

/** A list of brokers, or those of an image. */
interface Brokers {
  values(): Iterable<{ readonly id: number }>
}

export const countNodesOf = (brokers: Brokers): number => countNodes(Array.from(brokers.values(), ({ id }) => id))

export const hasFurtherCores = (brokers: Brokers): boolean => [...brokers.values()].some(({ id }) => isFurtherCore(id))

/** Whether one of `brokerIds` runs on the node of `brokerId`, or is that broker. */
export const usesNodeOf = (brokerIds: readonly number[], brokerId: number): boolean =>
  brokerIds.some((id) => nodeOf(id) === nodeOf(brokerId))

/** The first broker that runs on the node of an earlier one. Allocates no set, because leaders ask at each append. */
export function secondOnNode(brokerIds: readonly number[]): number | undefined {
  for (let index = 1; index < brokerIds.length; index++) {
    const node = nodeOf(brokerIds[index]!)
    for (let earlier = 0; earlier < index; earlier++) if (nodeOf(brokerIds[earlier]!) === node) return brokerIds[index]
  }
  return undefined
}

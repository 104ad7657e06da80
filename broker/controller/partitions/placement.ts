// Chooses the brokers and log directories for the replicas of new partitions.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { coreOf, countNodesOf, mayHold, nodeOf } from '../../../protocol/broker-ids.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { hasFault } from '../../metadata/broker-health.ts'
import { isLeaving } from '../../metadata/features.ts'
import { type BrokerImage, DIRECTORY, type MetadataImage } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, isActive, recordMaker } from '../decision.ts'
import { mayListOthers } from './partition-change.ts'

const FLUSH = 'milena.flush.on.acks.all'

/**
 * The replica lists of `count` partitions. Leaders go round robin over the active brokers. Each follower goes to the
 * rack that has the fewest replicas of its partition; brokers without a rack count as one rack. No node gets two
 * replicas of a partition.
 */
export function placeReplicas(
  image: MetadataImage,
  count: number,
  replicationFactor: number,
  firstIndex: number,
  topic = '',
): number[][] | ApiError {
  const brokers = [...image.brokers.values()]
    .filter((one) => takesReplicas(one) && mayHold(one.id, topic))
    .sort(alternateNodes)
  const active = brokers.filter(isActive)
  const live = alternateRacks(active.every(hasFault) ? active : active.filter((broker) => !hasFault(broker)))
  if (live.length === 0)
    return unplaced(replicationFactor, 'All brokers are currently fenced or have all their log directories cordoned.')
  if (replicationFactor > brokers.length) {
    const target = `The target replication factor of ${replicationFactor} cannot be reached`
    const cordoned = 'or some brokers have all their log directories cordoned.'
    const why = `only ${brokers.length} broker(s) are registered ${cordoned}`
    return unplaced(replicationFactor, `${target} because ${why}`)
  }
  const nodeCount = countNodesOf(brokers)
  if (replicationFactor > nodeCount) {
    const why = `the ${brokers.length} brokers are the cores of only ${nodeCount} node(s)`
    return unplaced(replicationFactor, `Each replica needs a node of its own, but ${why}.`)
  }
  const inactive = brokers.filter((broker) => !live.includes(broker))
  return Array.from({ length: count }, (_, index) => {
    const [leader, ...others] = rotate(live, firstIndex + index)
    const replicas = [leader!]
    // Each round pairs a leader with other followers, so that a failed broker's load is spread over the cluster.
    addFollowers(replicas, rotate(others, Math.floor(index / live.length)), replicationFactor)
    // Fenced, stopping and unhealthy brokers take followers only when there are too few others.
    addFollowers(replicas, rotate(inactive, index), replicationFactor)
    return replicas.map(({ id }) => id)
  })
}

const alternateNodes = (left: BrokerImage, right: BrokerImage): number =>
  coreOf(left.id) - coreOf(right.id) || left.id - right.id

/** The first broker of every rack, then the second of every rack, and so on. */
function alternateRacks(brokers: readonly BrokerImage[]): BrokerImage[] {
  const racks = [...Map.groupBy(brokers, ({ rack }) => rack).values()]
  const depth = Math.max(0, ...racks.map(({ length }) => length))
  return Array.from({ length: depth }, (_, place) => racks.flatMap((rack) => rack[place] ?? [])).flat()
}

function rotate<T>(list: readonly T[], steps: number): T[] {
  const start = list.length === 0 ? 0 : steps % list.length
  return [...list.slice(start), ...list.slice(0, start)]
}

/** Moves brokers from `candidates` to `replicas`. Among equally suited ones the earliest is taken. */
function addFollowers(replicas: BrokerImage[], candidates: BrokerImage[], replicationFactor: number): void {
  while (replicas.length < replicationFactor && candidates.length > 0) {
    const byRack = Map.groupBy(replicas, ({ rack }) => rack)
    const counts = candidates.map(({ rack }) => byRack.get(rack)?.length ?? 0)
    const best = candidates.splice(counts.indexOf(Math.min(...counts)), 1)[0]!
    if (replicas.every(({ id }) => nodeOf(id) !== nodeOf(best.id))) replicas.push(best)
  }
}

/** null if the broker may be given a new replica. Every way of placing one asks this. */
export function whyNoReplicas(broker: BrokerImage): string | null {
  if (isLeaving(broker)) return 'its node is giving up that core'
  const { logDirs, cordonedLogDirs } = broker
  const isCordoned = logDirs.length > 0 && logDirs.every((directory) => cordonedLogDirs?.includes(directory))
  return isCordoned ? 'all its log directories are cordoned' : null
}

export const takesReplicas = (broker: BrokerImage): boolean => whyNoReplicas(broker) === null

function unplaced(replicationFactor: number, reason: string): ApiError {
  const message = `Unable to replicate the partition ${replicationFactor} time(s): ${reason}`
  return apiError(ErrorCode.INVALID_REPLICATION_FACTOR, message)
}

/** The directory of a new replica: known if the broker has only one; otherwise the broker chooses. */
export function directoryFor(broker: BrokerImage | undefined): string {
  const open = broker?.logDirs.filter((directory) => !(broker.cordonedLogDirs ?? []).includes(directory)) ?? []
  return open.length === 1 ? open[0]! : DIRECTORY.unassigned
}

/** What a new partition must know of its topic. */
export interface PartitionOwner {
  readonly topicId: string
  readonly flushOnAcksAll: boolean
}

/** `newConfigs` are the topic's own configs if the metadata does not have them yet. */
export function partitionOwner(
  { config }: Pick<ControllerState, 'config'>,
  name: string,
  topicId: string,
  newConfigs: ReadonlyMap<string, string | null> = new Map(),
): PartitionOwner {
  const own = newConfigs.get(FLUSH) ?? null
  if (own === null) return { topicId, flushOnAcksAll: config.confirmedLogConfigFor(name).flushOnAcksAll }
  return { topicId, flushOnAcksAll: config.topicValues(new Map([[FLUSH, own]]))[FLUSH] }
}

export function newPartition(
  { image }: Pick<ControllerState, 'image'>,
  owner: PartitionOwner,
  partitionId: number,
  replicas: readonly number[],
  leaderEpoch = 0,
): MetadataRecord {
  const isr = replicas.filter((id) => isActive(image.brokers.get(id)))
  // Every replica of an empty partition is complete.
  const others = replicas.filter((id) => !isr.includes(id))
  return recordMaker(image)('PartitionRecord', {
    partitionId,
    topicId: owner.topicId,
    replicas,
    isr,
    ...(mayListOthers(image, { replicas, isr }, owner) ? { eligibleLeaderReplicas: others } : {}),
    removingReplicas: [],
    addingReplicas: [],
    leader: isr.find((id) => !hasFault(image.brokers.get(id))) ?? isr[0]!,
    leaderEpoch,
    partitionEpoch: 0,
    directories: replicas.map((id) => directoryFor(image.brokers.get(id))),
  })
}

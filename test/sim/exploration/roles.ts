// How the controller's decisions reach the nodes, and which role a replica takes then. This stands for
// replica-manager.ts, `LeaderRecovery.admits` and `Partition.apply`.

import { NO_LEADER } from '../../../broker/controller/partitions/partition-change.ts'
import { hasJoinedIsr } from '../../../broker/replication/elections/leader-recovery.ts'
import { Leadership } from './leadership.ts'
import type { Decided } from './metadata.ts'
import type { Backlog, Election, Node, World } from './world.ts'

const NEW_ELECTION: Election = { responses: [], sourceId: 0, copiedFromOffset: 0, sources: 0, failures: 0, copied: 0 }

/** Commits a decision. The running nodes apply it at once, unless their metadata is late. */
export function publish(world: World, decided: Decided): void {
  const { metadata, newLeaderEpochs, newPartitionEpochs, registeredId } = decided
  if (metadata === world.metadata && newPartitionEpochs === 0 && registeredId === 0) return
  world.metadata = metadata
  world.leaderEpoch += newLeaderEpochs
  ageMessages(world, decided)
  for (const node of world.nodes) {
    if (node.leadership !== null && registeredId !== 0) node.leadership = node.leadership.registered(registeredId)
    if (node.isLate) node.backlog = withDecision(node.backlog, decided)
    else if (node.isRunning) apply(world, node, decided)
  }
}

function ageMessages(world: World, { newLeaderEpochs, newPartitionEpochs, registeredId }: Decided): void {
  const { lateFetch: fetch, lateRequest: request } = world
  if (fetch?.followerId === registeredId) world.lateFetch = { ...fetch, age: fetch.age + 1 }
  if (request === null) return
  world.lateRequest = {
    ...request,
    withOldEpoch: request.withOldEpoch | (request.members & (1 << registeredId)),
    hasOldLeaderEpoch: request.hasOldLeaderEpoch || newLeaderEpochs > 0,
    hasOldPartitionEpoch: request.hasOldPartitionEpoch || newPartitionEpochs > 0,
  }
}

function withDecision(backlog: Backlog | null, decided: Decided): Backlog {
  const registeredIds = backlog?.registeredIds ?? []
  return {
    newLeaderEpochs: (backlog?.newLeaderEpochs ?? 0) + decided.newLeaderEpochs,
    newPartitionEpochs: (backlog?.newPartitionEpochs ?? 0) + decided.newPartitionEpochs,
    registeredIds: decided.registeredId === 0 ? registeredIds : [...registeredIds, decided.registeredId].sort(),
  }
}

export function catchUp(node: Node, world: World): void {
  const backlog = node.backlog!
  node.backlog = null
  node.isLate = false
  apply(world, node, backlog)
}

function apply(world: World, node: Node, change: Decided | Backlog): void {
  const before = node.metadata.partition
  const { partition } = world.metadata
  node.metadata = world.metadata
  node.leaderEpoch = world.leaderEpoch
  if (node.isLogMissing) openLog(node)
  if (node.isLogMissing || change.newPartitionEpochs === 0) return
  if (node.lossReason !== null && hasJoinedIsr(node.id, before, partition)) trust(node)
  if (partition.leader !== node.id) {
    node.election = null
    node.leadership = null
  } else if (node.lossReason !== null) {
    if (change.newLeaderEpochs > 0) node.election = NEW_ELECTION
  } else if (node.leadership === null) lead(world, node)
  else setLeadership(world, node, node.leadership.update(world.metadata, change, node.log.endOffset))
}

/** After a crash. This stands for missing-logs.ts and `LeaderRecovery.onOpened`. */
export function openLog(node: Node): void {
  const { id, metadata, log } = node
  const isOnNewDisk = !metadata.hasRecordedDisk(id)
  node.isLogMissing = isOnNewDisk && log.endOffset === 0 && metadata.partition.leader === NO_LEADER
  if (isOnNewDisk && metadata.isEligible(id)) node.lossReason = 'lost'
  else node.lossReason = log.endOffset === 0 ? 'torn' : 'crashed'
}

function trust(node: Node): void {
  node.lossReason = null
  node.knownEndOffset = 0
  node.election = null
}

export function lead(world: World, node: Node): void {
  trust(node)
  setLeadership(world, node, Leadership.begin(node.id, node.metadata, node.log.endOffset))
}

/** Also advances the high watermark, as `Leader` does after every event. */
export function setLeadership(world: World, node: Node, leadership: Leadership): void {
  node.leadership = leadership
  node.highWatermark = Math.max(node.highWatermark, leadership.highWatermark(node.durableEndOffset))
  const committed = node.log.upTo(Math.min(node.highWatermark, node.durableEndOffset))
  if (committed.startsWith(world.acknowledged)) world.acknowledged = committed
  else if (!world.acknowledged.startsWith(committed)) world.violation = 'two records are acknowledged at one offset'
}

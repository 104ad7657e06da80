// The controller's own plans. An inlet that lies on the same brokers as its topic is left out of them: moves.ts makes
// it follow its topic.

import { canJoin, Draft } from '../../../client/planner/draft.ts'
import { addedReplicas, type Layout, type Move, type PlanPartition } from '../../../client/planner/layout.ts'
import type { Steps } from '../../../client/planner/steps.ts'
import type { MoveReason } from '../../../protocol/controller-notes.ts'
import { automaticMoves, topicNotes } from '../../metadata/controller-notes.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import { type ClusterState, NO_LEADER, partitionsOf } from '../partition-change.ts'
import { failedDirectoryOf, finalReplicas, isReassigning, sameMembers } from './assignments.ts'
import { shortTopics } from './growth.ts'

export interface PlannedMove extends Move {
  readonly reason: MoveReason
}

/** What has been down for the whole delay. */
export interface Gone {
  readonly nodes: readonly number[]
  /** As `failedDirectoryOf` names them. */
  readonly directories: readonly string[]
}

/** Nodes count as balanced while the most and the least used differ by one, or by this share of the mean. */
const TOLERANCE = 0.1

/**
 * Whether the controller may move the partition now. It needs a leader to copy from, and a user's reassignment is never
 * replaced. Only a rebuild replaces a move of the controller, and balancing waits until all replicas are in sync.
 */
export function isMovable(
  image: MetadataImage,
  { topic, partition: index }: Omit<Move, 'from' | 'to'>,
  reason: MoveReason,
) {
  const partition = image.topics.partition(topic, index)
  if (partition === undefined || partition.leader === NO_LEADER) return false
  const isAutomatic = topicNotes(image.configs, topic).moves?.[index] !== undefined
  if (isReassigning(partition) || isAutomatic) return isAutomatic && reason === 'rebuild'
  return reason !== 'balance' || partition.isr.length === partition.replicas.length
}

export function isVacated({ configs }: MetadataImage, topic: string, brokerId: number): boolean {
  return topicNotes(configs, topic).vacated?.includes(brokerId) ?? false
}

export function* planRepairs(state: ClusterState, targets: readonly number[], gone: Gone): Steps<PlannedMove[]> {
  const rebuilds = yield* planRebuild(state.image, targets, gone)
  return rebuilds.length > 0 ? rebuilds : yield* planGrowth(state, targets)
}

/** Replaces the replicas that are gone where a target is free. Partitions with the fewest copies come first. */
function* planRebuild(image: MetadataImage, targets: readonly number[], gone: Gone): Steps<PlannedMove[]> {
  if (gone.nodes.length === 0 && gone.directories.length === 0) return []
  const isGone = (partition: PartitionImage, id: number) =>
    gone.nodes.includes(id) || gone.directories.includes(failedDirectoryOf(image, partition, id) ?? '')
  const goneOf = ({ topic, partition }: Omit<Move, 'from' | 'to'>, ids: readonly number[]) =>
    ids.filter((id) => isGone(image.topics.partition(topic, partition)!, id))
  // An inlet may lie in another log directory than its topic, and then fails without it.
  const layout = yield* layoutOf(image, targets, (inlet, parent) =>
    parent.replicas.some((id) => isGone(inlet, id) && !isGone(parent, id)),
  )
  const isDue = (one: Omit<Move, 'from' | 'to'>, ids: readonly number[]) =>
    goneOf(one, ids).some((id) => targets.some((target) => canJoin(ids, target, id))) &&
    isMovable(image, one, 'rebuild')
  if (!layout.partitions.some((one) => isDue(one, one.replicas))) return []
  const draft = new Draft(layout)
  // No reassignment may name an unregistered broker, so those are replaced first.
  const byUrgency = (a: number, b: number) => Number(image.brokers.has(a)) - Number(image.brokers.has(b)) || a - b
  const due = draft.slots.filter((slot) => isDue(slot, slot.from)).sort((a, b) => a.isr.length - b.isr.length)
  for (const slot of due) {
    yield
    for (const id of goneOf(slot, slot.from).sort(byUrgency)) {
      const target = draft.bestTarget(slot, id)
      if (target !== undefined) draft.replace(slot, id, target)
    }
  }
  return due
    .filter(({ from, to }) => !sameMembers(from, to))
    .map(({ topic, partition, from, to }) => ({ reason: 'rebuild', topic, partition, from, to }))
}

/** Adds the replicas that growth.ts asks for. */
function* planGrowth(state: ClusterState, targets: readonly number[]): Steps<PlannedMove[]> {
  const factors = shortTopics(state, targets)
  if (factors.size === 0) return []
  const draft = new Draft(yield* layoutOf(state.image, targets))
  for (const slot of draft.slots.filter((one) => factors.has(one.topic) && isMovable(state.image, one, 'growth'))) {
    yield
    while (slot.to.length < factors.get(slot.topic)!) {
      const target = draft.bestTarget(slot, null)
      if (target === undefined) break
      draft.append(slot, target)
    }
  }
  return draft.moves().map((move) => ({ reason: 'growth', ...move }))
}

/** Returns inlets to their topics, or else evens out replicas and preferred leaders if they are out of tolerance. */
export function* planBalance(image: MetadataImage, targets: readonly number[]): Steps<PlannedMove[]> {
  if (automaticMoves(image.configs).size > 0) return []
  const layout = yield* layoutOf(image, targets)
  const mayGive = (one: Omit<Move, 'from' | 'to'>, id: number) =>
    !isVacated(image, one.topic, id) && isMovable(image, one, 'balance')
  const reunions = layout.partitions.flatMap(({ topic, partition, replicas }) => {
    const parent = parentOf(image, topic, partition)
    if (parent === undefined || isReassigning(parent) || parent.replicas.length !== replicas.length) return []
    const move = { topic, partition, from: replicas, to: parent.replicas }
    const isAllowed = addedReplicas(move).every((id) => targets.includes(id) && mayGive(move, id))
    return isAllowed && parent.isr.length === parent.replicas.length ? move : []
  })
  if (reunions.length > 0) return reunions.map((move) => ({ reason: 'balance', ...move }))
  if (!isUneven(layout, targets, (ids) => ids) && !isUneven(layout, targets, (ids) => ids.slice(0, 1))) return []
  const draft = new Draft(layout, mayGive)
  yield* draft.spreadReplicas()
  // Moving a topic's replicas upsets its leaders, so the user's choice of them cannot be kept.
  const moved = new Set(draft.moves().map(({ topic }) => topic))
  yield* draft.levelLeaders((slot, id) =>
    moved.has(slot.topic) ? isMovable(image, slot, 'balance') : mayGive(slot, id),
  )
  return draft.moves().map((move) => ({ reason: 'balance', ...move }))
}

function isUneven(
  { partitions }: Layout,
  ids: readonly number[],
  counted: (ids: readonly number[]) => Iterable<number>,
) {
  const held = new Map<number, number>()
  for (const { replicas } of partitions) for (const id of counted(replicas)) held.set(id, (held.get(id) ?? 0) + 1)
  const counts = ids.map((id) => held.get(id) ?? 0)
  const mean = counts.reduce((sum, count) => sum + count, 0) / counts.length
  return Math.max(...counts) - Math.min(...counts) > Math.max(1, TOLERANCE * mean)
}

/** The partition into which this one releases its records, if it belongs to an inlet. */
function parentOf({ configs, topics }: MetadataImage, topic: string, index: number): PartitionImage | undefined {
  const target = delayTargetOf(configs, topic)
  return target === null ? undefined : topics.partition(target, index)
}

/** The assignment as it will be when the reassignments in progress are complete. */
export function* layoutOf(
  image: MetadataImage,
  targets: readonly number[],
  movesAlone: (inlet: PartitionImage, parent: PartitionImage) => boolean = () => false,
): Steps<Layout> {
  const brokers = Array.from(image.brokers.values(), ({ id, rack }) => ({ id, rack, isTarget: targets.includes(id) }))
  const partitions: PlanPartition[] = []
  for (const { topic, index, partition } of partitionsOf(image)) {
    yield
    const replicas = finalReplicas(partition)
    const parent = parentOf(image, topic.name, index)
    const canFollow = parent !== undefined && parent.leader !== NO_LEADER && !isReassigning(parent)
    if (canFollow && sameMembers(parent.replicas, replicas) && !movesAlone(partition, parent)) continue
    partitions.push({ topic: topic.name, partition: index, replicas, isr: partition.isr })
  }
  return { brokers: brokers.sort((a, b) => a.id - b.id), partitions }
}

// The controller's own plans. An inlet that lies on the same brokers as its topic is left out of them: moves.ts makes
// it follow its topic.

import { canJoin, Draft, type Slot } from '../../../client/planner/draft.ts'
import { addedReplicas, type Layout, type Move, type PlanPartition } from '../../../client/planner/layout.ts'
import type { Steps } from '../../../client/planner/steps.ts'
import { countNodes } from '../../../protocol/broker-ids.ts'
import type { MoveReason } from '../../../protocol/controller-annotations.ts'
import { automaticMoves, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { delayTargetOf } from '../../metadata/derived-topics.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import {
  downloadOf,
  isBeingRestored,
  isUnconfirmed,
  restoreProgress,
  stateOnOneNode,
} from '../../metadata/restore-progress.ts'
import { canLead } from '../decision.ts'
import { type ClusterState, isFsyncEvidence, NO_LEADER, partitionsOf } from '../partitions/partition-change.ts'
import { failedDirectoryOf, finalReplicas, isReassigning, sameMembers } from './assignments.ts'
import { shortTopics } from './growth.ts'
import type { SpaceBudget, SpacePoll } from './space.ts'

export interface PlannedMove extends Move {
  readonly reason: MoveReason
}

export interface Plan {
  readonly moves: readonly PlannedMove[]
  /** The replicas that some node could take, if it had the disk space. */
  readonly unplacedCount: number
}

/** The result is null if the plan needs the nodes' free space, and has to be made again when that is known. */
export type Planning = Steps<Plan | null>

const NO_PLAN: Plan = { moves: [], unplacedCount: 0 }

/** What has been down for the whole delay. */
export interface Gone {
  readonly nodes: readonly number[]
  /** As `failedDirectoryOf` names them. */
  readonly directories: readonly string[]
}

/** Nodes count as balanced while the most and the least used differ by one, or by this share of the mean. */
const TOLERANCE = 0.1

/**
 * Whether the controller may move the partition now. It needs a leader to copy from. Only a rebuild changes a move in
 * progress, and that of a user only if it cannot end. Balancing waits until all replicas are in sync.
 */
export function isMovable(
  state: ClusterState,
  { topic, partition: index }: Omit<Move, 'from' | 'to'>,
  reason: MoveReason,
) {
  const { image } = state
  const partition = image.topics.partition(topic, index)
  if (partition === undefined) return false
  const addsNode = reason === 'rebuild' || reason === 'growth'
  if (addsNode ? !canBeCopied(state, topic, partition) : partition.leader === NO_LEADER) return false
  if (downloadOf(image.configs, topic, index) !== undefined) return false
  if (restoreProgress(image) !== null) return false
  const isStateCopy = reason === 'growth' && topicAnnotations(image.configs, topic).refill?.isState
  if (!isStateCopy && stateOnOneNode(image) !== null) return false
  const isAutomatic = topicAnnotations(image.configs, topic).moves?.[index] !== undefined
  if (isReassigning(partition) || isAutomatic) return reason === 'rebuild' && (isAutomatic || isStuck(image, partition))
  return reason !== 'balance' || partition.isr.length === partition.replicas.length
}

/**
 * Whether a new replica will have a leader to copy from. One of two replicas that has crashed is no quorum, even if it
 * has fsynced every committed record. It becomes one when a move begins to add a replica, and is then elected.
 */
function canBeCopied({ image, config }: ClusterState, topic: string, partition: PartitionImage): boolean {
  const { leader, replicas, lastKnownElr } = partition
  if (leader !== NO_LEADER) return true
  const hasSurvivor = countNodes(replicas) === 2 && lastKnownElr.some((id) => canLead(image.brokers.get(id), partition))
  return hasSurvivor && isFsyncEvidence(image, partition, config.logConfigFor(topic))
}

/** Whether the reassignment waits for a new replica that is down, or only for enough of the others to be in sync. */
function isStuck(image: MetadataImage, partition: PartitionImage): boolean {
  const behind = partition.addingReplicas.filter((id) => !partition.isr.includes(id))
  const isDown = (id: number) =>
    image.brokers.get(id)?.fenced !== false || failedDirectoryOf(image, partition, id) !== null
  return behind.length === 0 || behind.some(isDown)
}

export function isVacated({ configs }: MetadataImage, topic: string, brokerId: number): boolean {
  return topicAnnotations(configs, topic).vacated?.includes(brokerId) ?? false
}

export function* planRepairs(state: ClusterState, targets: readonly number[], gone: Gone, space: SpacePoll): Planning {
  const rebuild = yield* planRebuild(state, targets, gone, space)
  if (rebuild === null || rebuild.moves.length > 0) return rebuild
  const growth = yield* planGrowth(state, targets, space, shortTopics(state, targets))
  return growth && { ...growth, unplacedCount: rebuild.unplacedCount + growth.unplacedCount }
}

/** The growth of the topics that are being restored. */
export function* planRestore(state: ClusterState, targets: readonly number[], space: SpacePoll): Planning {
  const { configs } = state.image
  if (!isUnconfirmed(configs)) return NO_PLAN
  const factors = new Map([...shortTopics(state, targets)].filter(([topic]) => isBeingRestored(configs, topic)))
  return yield* planGrowth(state, targets, space, factors)
}

/** A draft that gives replicas only to the nodes with the space for them. */
class Repairs extends Draft {
  unplacedCount = 0
  readonly #budget: SpaceBudget

  constructor(layout: Layout, budget: SpaceBudget) {
    super(layout)
    this.#budget = budget
  }

  /** Replaces the replica on `leaving`, or adds one. Returns false if it cannot. `avoided` are the last choice. */
  place(slot: Slot, leaving: number | null, avoided: readonly number[] = []): boolean {
    const fits = (id: number) => this.#budget.fits(slot, id)
    const target =
      this.bestTarget(slot, leaving, (id) => !avoided.includes(id) && fits(id)) ?? this.bestTarget(slot, leaving, fits)
    if (target === undefined) {
      if (this.bestTarget(slot, leaving) !== undefined) this.unplacedCount++
      return false
    }
    this.#budget.take(slot, target)
    if (leaving === null) this.append(slot, target)
    else this.replace(slot, leaving, target)
    return true
  }
}

/** Replaces the replicas that are gone where a target is free. Partitions with the fewest copies come first. */
function* planRebuild(state: ClusterState, targets: readonly number[], gone: Gone, space: SpacePoll): Planning {
  const { image } = state
  if (gone.nodes.length === 0 && gone.directories.length === 0) return NO_PLAN
  const isGone = (partition: PartitionImage, id: number) =>
    gone.nodes.includes(id) || gone.directories.includes(failedDirectoryOf(image, partition, id) ?? '')
  const goneOf = ({ topic, partition }: Omit<Move, 'from' | 'to'>, ids: readonly number[]) =>
    ids.filter((id) => isGone(image.topics.partition(topic, partition)!, id))
  // An inlet may lie in another log directory than its topic, and then fails without it.
  const layout = yield* layoutOf(state, targets, (inlet, parent) =>
    parent.replicas.some((id) => isGone(inlet, id) && !isGone(parent, id)),
  )
  const isDue = (one: Omit<Move, 'from' | 'to'>, ids: readonly number[]) =>
    goneOf(one, ids).some((id) => targets.some((target) => canJoin(ids, target, id))) &&
    isMovable(state, one, 'rebuild')
  if (!layout.partitions.some((one) => isDue(one, one.replicas))) return NO_PLAN
  const budget = space.budget(image)
  if (budget === null) return null
  const draft = new Repairs(layout, budget)
  // No reassignment may name an unregistered broker, so those are replaced first.
  const byUrgency = (a: number, b: number) => Number(image.brokers.has(a)) - Number(image.brokers.has(b)) || a - b
  const due = draft.slots.filter((slot) => isDue(slot, slot.from)).sort((a, b) => a.isr.length - b.isr.length)
  for (const slot of due) {
    yield
    const { removingReplicas } = image.topics.partition(slot.topic, slot.partition)!
    for (const id of goneOf(slot, slot.from).sort(byUrgency)) draft.place(slot, id, removingReplicas)
  }
  const moves = due
    .filter(({ from, to }) => !sameMembers(from, to))
    .map(({ topic, partition, from, to }): PlannedMove => ({ reason: 'rebuild', topic, partition, from, to }))
  return { moves, unplacedCount: draft.unplacedCount }
}

/** Adds replicas until the topics have these replication factors. */
function* planGrowth(
  state: ClusterState,
  targets: readonly number[],
  space: SpacePoll,
  factors: ReadonlyMap<string, number>,
): Planning {
  if (factors.size === 0) return NO_PLAN
  const budget = space.budget(state.image)
  if (budget === null) return null
  const draft = new Repairs(yield* layoutOf(state, targets), budget)
  for (const slot of draft.slots.filter((one) => factors.has(one.topic) && isMovable(state, one, 'growth'))) {
    yield
    // See restored-replicas.ts for why the second replica comes alone.
    const isSecond = slot.from.length === 1 && topicAnnotations(state.image.configs, slot.topic).refill !== undefined
    while (slot.to.length < (isSecond ? 2 : factors.get(slot.topic)!)) if (!draft.place(slot, null)) break
  }
  // After a restore on one node, that node is the preferred leader of every partition.
  const isRestored = ({ topic }: Slot) => topicAnnotations(state.image.configs, topic).restoredReplicas !== undefined
  yield* draft.levelLeaders((slot) => slot.to.length > slot.from.length && isRestored(slot))
  return { moves: draft.moves().map((move) => ({ reason: 'growth', ...move })), unplacedCount: draft.unplacedCount }
}

/** Returns inlets to their topics, or else evens out replicas and preferred leaders if they are out of tolerance. */
export function* planBalance(state: ClusterState, targets: readonly number[], space: SpacePoll): Planning {
  const { image } = state
  if (automaticMoves(image.configs).size > 0) return NO_PLAN
  const layout = yield* layoutOf(state, targets)
  const mayGive = (one: Omit<Move, 'from' | 'to'>, id: number) =>
    !isVacated(image, one.topic, id) && isMovable(state, one, 'balance')
  const reunions = layout.partitions.flatMap(({ topic, partition, replicas }) => {
    const parent = parentOf(image, topic, partition)
    if (parent === undefined || isReassigning(parent) || parent.replicas.length !== replicas.length) return []
    const move = { topic, partition, from: replicas, to: parent.replicas }
    const isAllowed = addedReplicas(move).every((id) => targets.includes(id) && mayGive(move, id))
    return isAllowed && parent.isr.length === parent.replicas.length ? move : []
  })
  const isEven = !isUneven(layout, targets, (ids) => ids) && !isUneven(layout, targets, (ids) => ids.slice(0, 1))
  if (reunions.length === 0 && isEven) return NO_PLAN
  const budget = space.budget(image)
  if (budget === null) return null
  const planOf = (moves: Move[]): Plan => ({ ...NO_PLAN, moves: moves.map((move) => ({ reason: 'balance', ...move })) })
  // Each move is checked alone here. moves.ts adds up their sizes when it starts them.
  const fitting = reunions.filter((move) => addedReplicas(move).every((id) => budget.fits(move, id)))
  if (fitting.length > 0 || isEven) return planOf(fitting)
  const draft = new Draft(layout, (slot, id) => mayGive(slot, id) && budget.fits(slot, id))
  yield* draft.spreadReplicas()
  // Moving a topic's replicas upsets its leaders, so the user's choice of them cannot be kept.
  const moved = new Set(draft.moves().map(({ topic }) => topic))
  yield* draft.levelLeaders((slot, id) =>
    moved.has(slot.topic) ? isMovable(state, slot, 'balance') : mayGive(slot, id),
  )
  return planOf(draft.moves())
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
  state: ClusterState,
  targets: readonly number[],
  movesAlone: (inlet: PartitionImage, parent: PartitionImage) => boolean = () => false,
): Steps<Layout> {
  const { image } = state
  const brokers = Array.from(image.brokers.values(), ({ id, rack }) => ({ id, rack, isTarget: targets.includes(id) }))
  const partitions: PlanPartition[] = []
  for (const { topic, index, partition } of partitionsOf(image)) {
    yield
    const replicas = finalReplicas(partition)
    const parent = parentOf(image, topic.name, index)
    const canFollow = parent !== undefined && canBeCopied(state, topic.name, parent) && !isReassigning(parent)
    if (canFollow && sameMembers(parent.replicas, replicas) && !movesAlone(partition, parent)) continue
    partitions.push({ topic: topic.name, partition: index, replicas, isr: partition.isr })
  }
  return { brokers: brokers.sort((a, b) => a.id - b.id), partitions }
}

// Starts, withdraws and concludes the controller's own moves. Each is an ordinary reassignment, so the rules of
// reassignments.ts protect its last complete copy. An annotation in the same batch says that the move is the
// controller's, and makes the brokers throttle it.
//
//   planned ── start ──▶ running ── its new replicas are in sync ──▶ complete ── conclude ──▶ (no annotation)
//                         │  ▲                                                      ▲
//                         │  └── withdraw: a target has failed, or a node is back   │
//                         └── a user cancels it ────────────────────────────────────┘

import { addedReplicas } from '../../../client/planner/layout.ts'
import { secondOnNode } from '../../../protocol/broker-ids.ts'
import { annotationsText } from '../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CONSTANTS } from '../../config/constants.ts'
import { automaticMoves, brokerAnnotations, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { hasInlet, inletName } from '../../metadata/derived-topics.ts'
import { type MetadataImage, type PartitionImage, RESOURCE } from '../../metadata/image.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { isBeingRestored } from '../../metadata/restore-progress.ts'
import type { Decision } from '../decision.ts'
import {
  type ClusterState,
  changePartition,
  losesRecords,
  NO_LEADER,
  sameList,
} from '../partitions/partition-change.ts'
import { alterReassignments } from '../partitions/reassignments.ts'
import { AnnotationsEdit } from './annotations-edit.ts'
import { finalReplicas, isReassigning, sameMembers } from './assignments.ts'
import { isMovable, isVacated, type PlannedMove } from './plans.ts'
import type { SpaceBudget } from './space.ts'

/** Moves that one decision starts, whose records must fit into one batch. */
const MAX_STARTED = 200
/** Leaves room below the 32,767 bytes that a config record can hold. */
const MAX_ANNOTATIONS_SIZE = 24_000

export interface MoveEvent extends PlannedMove {
  readonly outcome: 'started' | "made within a user's reassignment" | 'complete' | 'withdrawn' | 'cancelled by a user'
  /** The targets that have failed, if the move was withdrawn. */
  readonly failedIds?: readonly number[]
}

/** The records of one decision. */
class Changes {
  readonly annotations: AnnotationsEdit
  readonly records: MetadataRecord[] = []
  readonly events: MoveEvent[] = []
  readonly #state: ClusterState

  constructor(state: ClusterState) {
    this.#state = state
    this.annotations = new AnnotationsEdit(state.image)
  }

  /** Returns false if the reassignment is refused. null cancels the one in progress. */
  reassign({ topic, partition }: PlannedMove, replicas: readonly number[] | null): boolean {
    const topics = [{ name: topic, partitions: [{ partitionIndex: partition, replicas: replicas && [...replicas] }] }]
    const request = { timeoutMs: 0, allowReplicationFactorChange: true, topics }
    const { records, response } = alterReassignments(this.#state, request)
    this.records.push(...records)
    return response.responses[0]?.partitions[0]?.errorCode === ErrorCode.NONE
  }

  get decision(): Decision<readonly MoveEvent[]> {
    return { records: [...this.records, ...this.annotations.records()], response: this.events }
  }
}

function* ownMoves(image: MetadataImage): Generator<{ move: PlannedMove; partition: PartitionImage | undefined }> {
  for (const [topic, moves] of automaticMoves(image.configs)) {
    for (const [key, move] of Object.entries(moves)) {
      yield { move: { ...move, topic, partition: Number(key) }, partition: image.topics.partition(topic, Number(key)) }
    }
  }
}

/** Concludes the moves that have ended, and elects their preferred leaders. Withdraws needless or failed ones. */
export function reviewMoves(state: ClusterState, failedIds: readonly number[]): Decision<readonly MoveEvent[]> {
  const { image } = state
  const changes = new Changes(state)
  for (const { move, partition } of ownMoves(image)) {
    const isAsAnnotated = partition !== undefined && sameMembers(finalReplicas(partition), move.to)
    if (isAsAnnotated && isReassigning(partition)) {
      withdraw(changes, move, partition, image, failedIds)
      continue
    }
    changes.annotations.setMove(move.topic, move.partition, null)
    if (!isAsAnnotated) changes.events.push({ ...move, outcome: 'cancelled by a user' })
    if (!isAsAnnotated || sameList(move.from, move.to)) continue
    changes.events.push({ ...move, outcome: 'complete' })
    if (partition.leader === NO_LEADER || move.to[0] === move.from[0]) continue
    const ref = { topic: image.topics.byName(move.topic)!, index: move.partition, partition }
    if (losesRecords(state, ref, partition.replicas[0]!)) continue
    changes.records.push(...changePartition(state, ref, { election: 'preferred' }))
  }
  return changes.decision
}

/** Only new replicas that are not in sync are given up. The partition keeps the replicas that they were to replace. */
function withdraw(
  changes: Changes,
  move: PlannedMove,
  { isr, addingReplicas }: PartitionImage,
  image: MetadataImage,
  failedIds: readonly number[],
): void {
  const behind = addingReplicas.filter((id) => !isr.includes(id))
  const failed = behind.filter(
    (id) => failedIds.includes(id) || brokerAnnotations(image.configs, id).isDrained === true,
  )
  const leaving = move.from.filter((id) => !move.to.includes(id))
  const returned = move.reason === 'rebuild' ? leaving.filter((id) => isr.includes(id)) : []
  const dropped = [...new Set([...failed, ...behind])].slice(0, Math.max(failed.length, returned.length))
  if (dropped.length === 0) return
  const spare = [...new Set([...returned, ...leaving])]
  const kept = move.to.flatMap((id) => (dropped.includes(id) ? (spare.shift() ?? []) : id))
  const isUndone = sameMembers(kept, move.from) || secondOnNode(kept) !== undefined
  const to = isUndone ? move.from : kept
  // A list with an unregistered broker is refused, and only a cancellation can return to it.
  if (!changes.reassign(move, isUndone && !to.every((id) => image.brokers.has(id)) ? null : to)) return
  const { reason, from } = move
  changes.annotations.setMove(move.topic, move.partition, { reason, from, to })
  changes.events.push({ ...move, outcome: 'withdrawn', failedIds: failed })
}

/**
 * Starts as many of the planned moves as the limit of each receiving node allows, and removes them from `planned`. It
 * also removes those that the cluster has outdated, or for which the space is gone. A restore is not limited.
 */
export function startMoves(
  state: ClusterState,
  planned: Set<PlannedMove>,
  budget: SpaceBudget,
): Decision<readonly MoveEvent[]> {
  const { image } = state
  const changes = new Changes(state)
  const limit = CONSTANTS.maxAutomaticMoves
  const all = [...planned]
  const [first] = all
  const receiving = new Map<number, number>()
  const count = (ids: readonly number[]) => {
    for (const id of ids) receiving.set(id, (receiving.get(id) ?? 0) + 1)
  }
  for (const { move, partition } of ownMoves(image)) {
    // A rebuild does not wait for less urgent moves, and no move waits for one that has no leader to copy from.
    if (partition === undefined || partition.leader === NO_LEADER) continue
    if (first?.reason !== 'rebuild' || move.reason === 'rebuild')
      count(addedReplicas(move).filter((id) => !partition.isr.includes(id)))
  }
  const started = new Set<string>()
  /** The topics whose annotations have no room for another move. */
  const full = new Set<string>()
  for (const move of planned) {
    if (started.size >= MAX_STARTED) break
    const isOfRestore = move.reason === 'growth' && isBeingRestored(image.configs, move.topic)
    if (!isOfRestore && addedReplicas(move).some((id) => (receiving.get(id) ?? 0) >= limit)) continue
    if (full.has(move.topic)) continue
    const together = withInlet(image, move)
    const hasRoom = ({ topic }: PlannedMove) =>
      (annotationsText(changes.annotations.of(RESOURCE.topic, topic)) ?? '').length < MAX_ANNOTATIONS_SIZE
    if (!together.every(hasRoom)) {
      full.add(move.topic)
      continue
    }
    planned.delete(move)
    const isDue = (one: PlannedMove) => !started.has(`${one.topic}-${one.partition}`) && isCurrent(state, one)
    if (!isDue(move) || (move.reason === 'balance' && !together.every(isDue))) continue
    // A move between the cores of a node frees as much space as it takes.
    const receivers = move.reason === 'cores' ? [] : addedReplicas(move)
    if (!receivers.every((id) => budget.fits(move, id))) continue
    for (const id of receivers) budget.take(move, id)
    for (const one of together.filter(isDue)) {
      if (!start(changes, image, one)) continue
      started.add(`${one.topic}-${one.partition}`)
      count(addedReplicas(one))
    }
  }
  const onDiscarded = () => {
    planned.clear()
    for (const move of all) planned.add(move)
  }
  return { ...changes.decision, onDiscarded }
}

function withInlet({ configs, topics }: MetadataImage, move: PlannedMove): PlannedMove[] {
  const topic = inletName(move.topic)
  const inlet = hasInlet(configs, move.topic) ? topics.partition(topic, move.partition) : undefined
  const from = inlet === undefined ? [] : finalReplicas(inlet)
  const keepsItsFactor = move.reason === 'growth' && topicAnnotations(configs, topic).hasChosenReplicas
  return sameMembers(from, move.from) && !keepsItsFactor ? [move, { ...move, topic, from }] : [move]
}

function isCurrent(state: ClusterState, move: PlannedMove): boolean {
  const { image } = state
  const partition = image.topics.partition(move.topic, move.partition)
  if (partition === undefined || !sameList(finalReplicas(partition), move.from)) return false
  const undoesUser = move.reason === 'balance' && addedReplicas(move).some((id) => isVacated(image, move.topic, id))
  return !undoesUser && isMovable(state, move, move.reason)
}

function start(changes: Changes, image: MetadataImage, move: PlannedMove): boolean {
  if (!changes.reassign(move, move.to)) return false
  const { topic, partition, reason, to } = move
  const current = image.topics.partition(topic, partition)!
  // A user's reassignment gets another target, and stays the user's: it keeps its throttle, and is never withdrawn.
  if (isReassigning(current) && topicAnnotations(image.configs, topic).moves?.[partition] === undefined) {
    changes.events.push({ ...move, outcome: "made within a user's reassignment" })
    return true
  }
  const from = current.replicas.filter((id) => !current.addingReplicas.includes(id))
  changes.annotations.setMove(topic, partition, { reason, from, to })
  // A node that loses the topic's replicas to a rebuild may get its share again when it returns.
  if (reason === 'rebuild')
    for (const id of move.from) if (!to.includes(id)) changes.annotations.setVacated(topic, id, false)
  changes.events.push({ ...move, from, outcome: 'started' })
  return true
}

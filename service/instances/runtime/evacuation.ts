// Plans how the replicas of an instance's leaving brokers get to its other brokers. A move is an ordinary reassignment,
// so the old replica is dropped only when the new one is in sync.

import type { Reassignment } from '../../../client/admin/reassignments.ts'
import type { PartitionDescription } from '../../../client/admin/topics.ts'
import { partitionKey } from '../../../client/partitions.ts'
import type { Move } from '../../../client/planner/layout.ts'
import type { LeavingBroker } from '../definition.ts'

/** The copies are not throttled, so they are limited in number. */
const MAX_MOVES = 50

export interface Contents {
  readonly partitions: readonly PartitionDescription[]
  readonly reassignments: readonly Reassignment[]
}

/** `targetIds` are the brokers that stay and run. */
export function evacuationMoves(
  { partitions, reassignments }: Contents,
  leaving: readonly Pick<LeavingBroker, 'id' | 'successorId'>[],
  targetIds: readonly number[],
): Move[] {
  const ongoing = new Map(reassignments.map((one) => [partitionKey(one), one.to]))
  const isLeaving = (id: number) => leaving.some((one) => one.id === id)
  // A move that waits for its only source must not keep other partitions short of a replica.
  const offline = new Set(partitions.filter(({ leader }) => leader === null).map(partitionKey))
  const runningCount = reassignments.filter(
    (one) => one.removing.some(isLeaving) && !one.to.some(isLeaving) && !offline.has(partitionKey(one)),
  ).length
  const moves = partitions.flatMap(({ topic, partition, leader, replicas }) => {
    const from = ongoing.get(partitionKey({ topic, partition })) ?? replicas
    // Without a leader there is nothing to copy from, and the leaving broker may have the only current copy.
    if (leader === null || !from.some(isLeaving)) return []
    const to = [...from]
    for (const { id, successorId } of leaving.filter((one) => from.includes(one.id))) {
      const free = targetIds.filter((one) => !to.includes(one))
      const target = free.includes(successorId) ? successorId : free[0]
      // A user may have given the partition a replica on the successor too.
      if (target === undefined && to.includes(successorId)) to.splice(to.indexOf(id), 1)
      else if (target !== undefined) to[to.indexOf(id)] = target
    }
    return to.join() === from.join() ? [] : { topic, partition, from, to }
  })
  return moves.slice(0, Math.max(0, MAX_MOVES - runningCount))
}

/** What the instance lacks while this leaving broker is down; null if it holds nothing. */
export function problemWithout({ partitions }: Contents, brokerId: number): string | null {
  const held = partitions.filter(({ replicas }) => replicas.includes(brokerId))
  const offline = held.filter(({ leader }) => leader === null)
  if (offline.length === 0) return held.length === 0 ? null : 'its replicas are being rebuilt on another node'
  return `partitions such as ${offline[0]!.topic}-${offline[0]!.partition} have no other current copy, and wait for it`
}

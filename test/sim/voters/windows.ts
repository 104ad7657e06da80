// Power failures at the two moments of a change between three and four voters at which the changed voter's member gets
// the longest log, but cannot lead. Without the former leader, the other two need its vote, which it refuses. These
// are open faults (docs/internals/decisions/no-consensus.md), so a run has them only if `--only` names one.

import type { FaultyCluster } from '../faulty-cluster.ts'
import type { Run } from './power-failure.ts'

const WAL = '/data/milena-quorum/etcd/member/wal/0.wal'
const MAX_WRITE_GAP_MS = 10
const SLOW_SYNC_MS = 60

interface Roles {
  readonly leaderId: number
  readonly changedId: number
  readonly otherIds: readonly number[]
}

export interface Window {
  readonly voterCount: number
  readonly change: 'addition' | 'removal'
  /** Resolves when the machines that still run are to go off. */
  reach(cluster: FaultyCluster, roles: Roles): Promise<void>
}

export const WINDOWS: Readonly<Record<string, Window>> = {
  /** The learner writes later entries and the commit of its promotion together, and that write may be torn. */
  promotionWindow: {
    voterCount: 3,
    change: 'addition',
    async reach(cluster, { changedId, otherIds }) {
      await cluster.runUntil(() => has(cluster, changedId, 'add', 'logged'))
      slowDown(cluster, [changedId])
      await cluster.runUntil(() => otherIds.every((id) => has(cluster, id, 'promote', 'applied')))
      const wal = cluster.node(changedId).disk.file(WAL)
      const { size } = wal
      // The next entry makes the commit durable on the others.
      await cluster.simulation.run(1.5 * MAX_WRITE_GAP_MS)
      for (const id of otherIds) cluster.takeDown(id, 'crash')
      await cluster.runUntil(() => wal.size > size)
    },
  },
  /** The leader is lost first, so the leaving member runs again, and helps to commit its own removal. */
  removalWindow: {
    voterCount: 4,
    change: 'removal',
    async reach(cluster, { leaderId, changedId, otherIds }) {
      await cluster.runUntil(() => otherIds.some((id) => has(cluster, id, 'remove', 'logged')))
      cluster.takeDown(leaderId, 'crash')
      slowDown(cluster, otherIds)
      await cluster.runUntil(() => has(cluster, changedId, 'remove', 'applied'))
      for (const id of otherIds) cluster.takeDown(id, 'crash')
      await cluster.simulation.run(2 * MAX_WRITE_GAP_MS)
    },
  },
}

/** Resolves to the node whose member has led at the start. */
export async function failPowerIn(
  { cluster, random, writer }: Run,
  window: Window,
  changedId: number,
): Promise<number> {
  const voters = cluster.voters!
  const leaderId = voters.leaderId!
  let isOver = false
  const write = () => {
    if (isOver) return
    cluster.watch(writer.put(voters.leaderId ?? leaderId))
    cluster.simulation.schedule(MAX_WRITE_GAP_MS * random.fraction(), write)
  }
  write()
  const otherIds = cluster.nodeIds.filter((id) => id !== leaderId && id !== changedId)
  await window.reach(cluster, { leaderId, changedId, otherIds })
  isOver = true
  for (const id of cluster.nodeIds) cluster.takeDown(id, 'crash')
  return leaderId
}

function has({ voters }: FaultyCluster, id: number, call: string, stage: 'logged' | 'applied'): boolean {
  const raft = voters!.members.get(id)?.raft
  const index = raft?.state.log.findIndex(({ command }) => command?.path === `/v3/cluster/member/${call}`) ?? -1
  return index >= 0 && (stage === 'logged' || index < raft!.applied)
}

function slowDown(cluster: FaultyCluster, ids: readonly number[]): void {
  for (const id of ids) cluster.node(id).disk.options.syncLatencyMs = [SLOW_SYNC_MS, SLOW_SYNC_MS]
}

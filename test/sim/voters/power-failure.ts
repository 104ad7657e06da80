// A power failure during a change of the voters. The machines go off one after the other, each at a stage of the
// change, so that their members are left with different logs and different memberships.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { Member } from '../../broker/controller/backends/voters/model/member.ts'
import { changesMembers } from '../../broker/controller/backends/voters/model/raft.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { listedVoters } from './changes.ts'
import type { MetadataWriter } from './writer.ts'

export interface Run {
  readonly cluster: FaultyCluster
  readonly random: SeededRandom
  readonly writer: MetadataWriter
}

/** In their order: the list has changed, some member has the entry, this one has it, this one has applied it. */
const STAGES = ['listed', 'proposed', 'logged', 'applied', 'never'] as const
/** The machines that have not reached their stages go off this long after the first one, or else after the request. */
const STAGGERS_MS = [300, 300, 2500]
const CHANGE_MS = 5000

/** How many changes of the members are among the first entries of its log. */
function changesIn({ raft }: Member, count = raft.state.log.length): number {
  return raft.state.log.slice(0, count).filter(({ command }) => changesMembers(command)).length
}

/** Aims at one of the next `changeCount` changes of the members. Resolves to the node whose member has led last. */
export async function failPower(
  { cluster, random, writer }: Run,
  changedId: number,
  changeCount: number,
): Promise<number> {
  const { simulation, nodeIds } = cluster
  const voters = cluster.voters!
  let leaderId = voters.leaderId ?? nodeIds[0]!
  const target = changesIn(voters.newest!) + random.between(1, changeCount)
  const firstList = JSON.stringify(listedVoters(cluster))
  const hasReached = (member: Member | undefined, stage: (typeof STAGES)[number]): boolean => {
    if (stage === 'listed') return JSON.stringify(listedVoters(cluster)) !== firstList
    if (stage === 'proposed') return voters.members.values().some((one) => changesIn(one) >= target)
    if (member === undefined || stage === 'never') return false
    return changesIn(member, stage === 'applied' ? member.raft.applied : undefined) >= target
  }
  // The most is at stake if the leader and the changed voter get further than the others.
  const isAimed = random.chance(0.6)
  const stagesOf = (id: number) =>
    !isAimed ? STAGES : [leaderId, changedId].includes(id) ? STAGES.slice(3) : STAGES.slice(0, 3)
  const waiting = new Map(nodeIds.map((id) => [id, random.pick(stagesOf(id))]))
  cluster.note(`the machines go off at: ${[...waiting].join(' ')}`)

  let isOver = false
  const end = () => {
    isOver = true
  }
  const write = () => {
    if (isOver) return
    cluster.watch(random.chance(0.05) ? writer.write(leaderId) : writer.put(leaderId))
    simulation.schedule((waiting.size < nodeIds.length ? 15 : 100) * random.fraction(), write)
  }
  write()
  simulation.schedule(CHANGE_MS, end)
  const runningIds = () => nodeIds.filter((id) => cluster.stateOf(id) !== 'down')
  await cluster.runUntil(() => {
    leaderId = voters.leaderId ?? leaderId
    for (const [id, stage] of waiting) {
      if (!hasReached(voters.members.get(id), stage)) continue
      if (waiting.size === nodeIds.length) simulation.schedule(random.pick(STAGGERS_MS), end)
      waiting.delete(id)
      const delayMs = random.pick([0, 5, 15, 30, 200]) * random.fraction()
      simulation.schedule(delayMs, () => isOver || cluster.takeDown(id, 'crash'))
    }
    return isOver || runningIds().length === 0
  })
  end()
  for (const id of runningIds()) cluster.takeDown(id, 'crash')
  return leaderId
}

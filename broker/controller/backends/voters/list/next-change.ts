// The next step that brings etcd's members in line with the list of voters. A step depends only on what is stored and
// on who runs, so whoever reads that after a crash goes on where another has stopped.
//
// The members run without etcd's own check of the quorum, and etcd's calls for members have no compare, so a call can
// take effect long after it was decided. These rules make every step safe nevertheless:
//
//   - A member is added only as a learner, which does not count for the quorum.
//   - A member is promoted only by its own voter, which therefore runs.
//   - A member that votes is removed only after it has stopped, while the others are a majority of all members.
//   - Members are promoted and removed by their ids, which are never used again.
//
// A member that learns of its own removal never runs again, while the others count it until they have learnt of the
// commit too. So it has to stay out of that commit, and can then still give them its vote after a power failure.

import { type VoterList, voterIn, withoutVoter, withVoter } from './list.ts'

export interface Member {
  readonly id: string
  readonly nodeId: number
  readonly isLearner: boolean
}

export interface Health {
  /** The voters whose nodes respond. */
  readonly runningIds: readonly number[]
  /** Those of them whose members serve reads through the quorum. */
  readonly servingIds: readonly number[]
  /** Those of them whose members have a process. */
  readonly startedIds: readonly number[]
}

/** The members were read while the list was as it is here. */
export interface View extends Health {
  readonly list: VoterList
  readonly members: readonly Member[]
}

export type Change =
  | { readonly action: 'add learner' }
  | { readonly action: 'promote' | 'remove' | 'hand over to'; readonly member: Member }
  /** To be written only if the stored list is still that of the view. */
  | { readonly action: 'write'; readonly list: VoterList }
  | { readonly action: 'wait'; readonly reason: string }

/** Two members commit nothing without each other, so one of them has to take part in its own removal. */
const PAIR = 2

/** Whether those of `voterIds` that serve can remove `nodeId`, and are a majority afterwards. */
export function canSpare(nodeId: number, voterIds: readonly number[], servingIds: readonly number[]): boolean {
  const count = voterIds.filter((id) => id !== nodeId && servingIds.includes(id)).length
  return voterIds.length === PAIR ? count === 1 : 2 * count > voterIds.length
}

/**
 * Whether the member of a leaving voter is to be stopped. It stops once the others can do without it, and starts again
 * only when their quorum is lost. By then their leader has stepped down, and cannot commit the removal with its help.
 */
export function isStoppedToLeave(list: VoterList, nodeId: number, { servingIds }: Health, isStopped: boolean): boolean {
  if (isStopped) return servingIds.some((id) => id !== nodeId)
  const voters = list.voters.filter(({ state }) => state !== 'joining')
  // Two leaving voters must not both stop because each relies on the other.
  const staying = voters.filter((voter) => voter.state === 'voting' || voter.nodeId > nodeId)
  return 2 * staying.filter((voter) => servingIds.includes(voter.nodeId)).length > voters.length
}

/**
 * The step of a voter that needs a member: one that was added, or has lost its disk. `memberId` is null until it has a
 * new member. The voter takes these steps itself. null: it votes.
 */
export function nextToJoin(view: View, nodeId: number, memberId: string | null): Change | null {
  const { list, members, runningIds } = view
  if ((voterIn(list, nodeId)?.state ?? 'leaving') === 'leaving') return wait('it has been removed from the voters')
  if (memberId !== null) {
    const member = members.find(({ id }) => id === memberId)
    if (member === undefined) return wait('its etcd member has been removed')
    return member.isLearner ? { action: 'promote', member } : null
  }
  const former = members.find((member) => member.nodeId === nodeId)
  if (former !== undefined) return removal(view, former)
  // etcd allows only one learner.
  const learner = members.find(({ isLearner }) => isLearner)
  if (learner === undefined) return { action: 'add learner' }
  return runningIds.includes(learner.nodeId) ? wait(`voter ${learner.nodeId} joins first`) : removal(view, learner)
}

/** The step of the voter whose member leads etcd. null: it has nothing to do now. */
export function nextAsLeader(view: View, nodeId: number): Change | null {
  const { list, members, servingIds, startedIds } = view
  for (const voter of list.voters) {
    const member = members.find((one) => one.nodeId === voter.nodeId)
    if (voter.state === 'leaving' && member === undefined) {
      return { action: 'write', list: withoutVoter(list, voter.nodeId) }
    }
    if (voter.state === 'joining' && member?.isLearner === false) {
      return { action: 'write', list: withVoter(list, { ...voter, state: 'voting' }) }
    }
  }
  const isWanted = (member: Member) => (voterIn(list, member.nodeId)?.state ?? 'leaving') !== 'leaving'
  const isPair = members.filter(({ isLearner }) => !isLearner).length === PAIR
  const hasToStop = (member: Member) => !member.isLearner && !isPair && startedIds.includes(member.nodeId)
  const removals = members.flatMap((member) => {
    const change = isWanted(member) ? null : removal(view, member)
    return change === null || (change.action === 'remove' && hasToStop(member)) ? [] : change
  })
  const change = removals.find(({ action }) => action === 'remove') ?? removals[0] ?? null
  if (change?.action !== 'remove' || change.member.nodeId !== nodeId) return change
  // Without a leader, the metadata could not change until an election has ended.
  const heir = members.find((member) => isWanted(member) && !member.isLearner && servingIds.includes(member.nodeId))
  return heir === undefined ? wait('no other voter can lead') : { action: 'hand over to', member: heir }
}

function removal({ members, servingIds }: View, member: Member): Change {
  const voterIds = members.flatMap(({ nodeId, isLearner }) => (isLearner ? [] : nodeId))
  if (member.isLearner || canSpare(member.nodeId, voterIds, servingIds)) return { action: 'remove', member }
  const downIds = voterIds.filter((id) => id !== member.nodeId && !servingIds.includes(id))
  return wait(`the voters have no majority without voter ${member.nodeId} until voter ${downIds.join(' or ')} serves`)
}

const wait = (reason: string): Change => ({ action: 'wait', reason })

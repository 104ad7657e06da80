// One reconciliation step of a member towards its target assignment. The member first revokes the tasks that it must
// lose, and moves to the target's epoch only when none is left to revoke. It gets tasks that others still own in later
// heartbeats. A task that the member keeps in another role is not revoked in between, because its state stays on the
// same disk:
//
//   active ──▶ standby                  at once, while the active copy is given up
//   standby ◀─▶ warm-up                 at once
//   standby, warm-up ──▶ active         when the active copy is free; the old role is kept until then
//
// Source: CurrentAssignmentBuilder of Apache Kafka.

import { take } from '../modern/assignor.ts'
import type { TaskOwners } from './owners.ts'
import { MEMBER_STATE, type StreamsMember } from './streams-member.ts'
import { eachTask, hasTask, isEmpty, NONE_HELD, overlap, type TaskPartitions, type TaskSets } from './tasks.ts'

export interface Reconciliation {
  readonly member: StreamsMember
  readonly targetEpoch: number
  readonly target: TaskSets
  readonly owners: TaskOwners
  /** The tasks that the member reports. If it omits them (null), it is taken to own all its tasks still. */
  readonly owned: TaskSets | null
}

/** Returns the updated member, the same object if nothing changes, or null if the member must be fenced. */
export function reconcile(given: Reconciliation): StreamsMember | null {
  const { member, targetEpoch, owned } = given
  switch (member.state) {
    case MEMBER_STATE.stable:
      return member.memberEpoch === targetEpoch ? member : moveOn(given, member.memberEpoch)
    case MEMBER_STATE.unrevokedTasks:
      if (owned === null || overlap(owned, member.pendingRevocation)) return member
      return moveOn(given, member.memberEpoch + 1)
    case MEMBER_STATE.unreleasedTasks:
      return moveOn(given, member.memberEpoch)
    case MEMBER_STATE.unknown:
      // A later broker release wrote this state. The member must start over.
      return owned === null || !isEmpty(owned) ? null : moveOn(given, targetEpoch)
  }
}

/** A mutable set of tasks with their assignment epochs, by subtopology id and partition. */
type Draft = Map<string, Map<number, number>>
type Role = 'active' | 'standby' | 'warmup'
type Drafts = Readonly<Record<Role, Draft>>

interface Difference {
  /** The tasks that are in both the current and the target assignment. */
  readonly kept: Drafts
  readonly toRevoke: Drafts
  /** The new tasks that no other member blocks. */
  readonly toAssign: Drafts
  /** Whether the target has further tasks that other members have not released yet. */
  readonly isWaiting: boolean
}

/** `memberEpoch` is the epoch that the member gets if it must revoke tasks first. */
function moveOn(given: Reconciliation, memberEpoch: number): StreamsMember {
  const { member, targetEpoch, owned } = given
  const { kept, toRevoke, toAssign, isWaiting } = difference(given)
  changeRoles(member, kept, toRevoke, toAssign)
  promote(given, kept, toRevoke, toAssign)
  const next = { ...member, previousMemberEpoch: member.memberEpoch }
  if (mustRevoke(toRevoke, owned)) {
    const [assigned, pendingRevocation] = [heldOf(kept), heldOf(toRevoke)]
    return { ...next, memberEpoch, state: MEMBER_STATE.unrevokedTasks, assigned, pendingRevocation }
  }
  for (const role of ROLES) {
    for (const [subtopologyId, epochs] of toAssign[role]) {
      for (const [partition, epoch] of epochs) put(kept[role], subtopologyId, partition, epoch)
    }
  }
  const state = isWaiting ? MEMBER_STATE.unreleasedTasks : MEMBER_STATE.stable
  return { ...next, memberEpoch: targetEpoch, state, assigned: heldOf(kept), pendingRevocation: NONE_HELD }
}

const ROLES: readonly Role[] = ['active', 'standby', 'warmup']
const newDrafts = (): Drafts => ({ active: new Map(), standby: new Map(), warmup: new Map() })

function difference(given: Reconciliation): Difference {
  const { member, target, targetEpoch } = given
  const [kept, toRevoke, toAssign] = [newDrafts(), newDrafts(), newDrafts()]
  let isWaiting = false
  for (const role of ROLES) {
    for (const [subtopologyId, partition] of eachTask(member.assigned[role])) {
      const draft = hasTask(target[role], subtopologyId, partition) ? kept : toRevoke
      put(draft[role], subtopologyId, partition, member.assigned.active.get(subtopologyId)?.get(partition) ?? 0)
    }
    for (const [subtopologyId, partition] of eachTask(target[role])) {
      if (hasTask(member.assigned[role], subtopologyId, partition)) continue
      if (isFree[role](given, subtopologyId, partition)) put(toAssign[role], subtopologyId, partition, targetEpoch)
      else isWaiting = true
    }
  }
  return { kept, toRevoke, toAssign, isWaiting }
}

/** Whether the member may take a task in each role, given the task's present owners. */
const isFree: Readonly<Record<Role, (given: Reconciliation, subtopologyId: string, partition: number) => boolean>> = {
  active: (given, subtopologyId, partition) =>
    given.owners.active(subtopologyId, partition) === undefined &&
    !isHeldBeside(given, 'standby', subtopologyId, partition) &&
    !isHeldBeside(given, 'warmup', subtopologyId, partition),
  standby: (given, subtopologyId, partition) => {
    const { owners, member } = given
    const isRunHere = owners.active(subtopologyId, partition) === member.processId
    return (
      !(isRunHere && !hasTask(member.assigned.active, subtopologyId, partition)) &&
      !owners.standby(subtopologyId, partition).has(member.processId) &&
      !isHeldBeside(given, 'warmup', subtopologyId, partition)
    )
  },
  warmup: (given, subtopologyId, partition) => {
    const { owners, member } = given
    return (
      owners.active(subtopologyId, partition) !== member.processId &&
      !isHeldBeside(given, 'standby', subtopologyId, partition) &&
      !owners.warmup(subtopologyId, partition).has(member.processId)
    )
  },
}

/** Whether another member of the same process has the task in this role. */
function isHeldBeside(
  { owners, member }: Reconciliation,
  role: 'standby' | 'warmup',
  subtopologyId: string,
  partition: number,
): boolean {
  const isHeldHere = owners[role](subtopologyId, partition).has(member.processId)
  return isHeldHere && !hasTask(member.assigned[role], subtopologyId, partition)
}

function changeRoles({ assigned }: StreamsMember, kept: Drafts, toRevoke: Drafts, toAssign: Drafts): void {
  for (const [subtopologyId, partition] of eachTask(assigned.active)) {
    if (!hasTask(toAssign.standby, subtopologyId, partition)) continue
    move(toAssign.standby, kept.standby, subtopologyId, partition)
  }
  for (const [from, to] of [
    ['standby', 'warmup'],
    ['warmup', 'standby'],
  ] as const) {
    for (const [subtopologyId, partition] of eachTask(assigned[from])) {
      if (!hasTask(toAssign[to], subtopologyId, partition)) continue
      move(toAssign[to], kept[to], subtopologyId, partition)
      take(toRevoke[from], subtopologyId, partition)
    }
  }
}

/** A standby or warm-up task that is to become active keeps its role until the active task is released. */
function promote(given: Reconciliation, kept: Drafts, toRevoke: Drafts, toAssign: Drafts): void {
  const { member, target, owned } = given
  const promoted = (role: 'standby' | 'warmup') =>
    [...eachTask(member.assigned[role])].filter(([subtopologyId, partition]) =>
      hasTask(target.active, subtopologyId, partition),
    )
  for (const role of ['standby', 'warmup'] as const) {
    for (const [subtopologyId, partition] of promoted(role)) take(toRevoke[role], subtopologyId, partition)
  }
  const revokesFirst = mustRevoke(toRevoke, owned)
  for (const role of ['standby', 'warmup'] as const) {
    for (const [subtopologyId, partition] of promoted(role)) {
      const isGiven = !revokesFirst && hasTask(toAssign.active, subtopologyId, partition)
      if (!isGiven) put(kept[role], subtopologyId, partition, 0)
    }
  }
}

function mustRevoke(toRevoke: Drafts, owned: TaskSets | null): boolean {
  return !isEmpty(heldOf(toRevoke)) && (owned === null || overlap(owned, heldOf(toRevoke)))
}

function put(draft: Draft, subtopologyId: string, partition: number, epoch: number): void {
  const epochs = draft.get(subtopologyId)
  if (epochs === undefined) draft.set(subtopologyId, new Map([[partition, epoch]]))
  else epochs.set(partition, epoch)
}

function move(from: Draft, to: Draft, subtopologyId: string, partition: number): void {
  take(from, subtopologyId, partition)
  put(to, subtopologyId, partition, 0)
}

function heldOf({ active, standby, warmup }: Drafts) {
  const withoutEpochs = (draft: Draft): ReadonlyMap<string, ReadonlySet<number>> =>
    new Map(
      [...draft].map(([subtopologyId, epochs]: [string, TaskPartitions]) => [subtopologyId, new Set(epochs.keys())]),
    )
  return { active, standby: withoutEpochs(standby), warmup: withoutEpochs(warmup) }
}

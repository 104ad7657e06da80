// The assignor `sticky`. An active task stays with its owner if that member is within its quota. Otherwise it goes to a
// member that has its state, or else to the least loaded process. The standby tasks of stateful subtopologies follow
// the same preferences, and no process gets two copies of a task.
//
// When a member reaches its quota, the quota is recomputed for the others, so that the last members do not end up with
// nothing. Source: StickyTaskAssignor of Apache Kafka.

import { Heap } from '../../../../host/scheduling/heap.ts'
import type { ConfiguredSubtopology } from './configured-topology.ts'
import { newTask, ProcessState, type Task } from './process-state.ts'
import { NO_OFFSETS, type TaskOffsets } from './task-offsets.ts'
import { eachTask, hasTask, type TaskSets, taskKey } from './tasks.ts'

export interface AssignedMember {
  readonly memberId: string
  readonly processId: string
  /** The member's current assignment. */
  readonly assigned: Pick<TaskSets<ReadonlyMap<string, ReadonlyMap<number, number>>>, 'active' | 'standby'>
  readonly offsets: TaskOffsets | undefined
}

export interface AssignorInput {
  readonly members: readonly AssignedMember[]
  /** The subtopologies are sorted by id. */
  readonly subtopologies: ReadonlyMap<string, ConfiguredSubtopology>
  readonly standbyReplicas: number
}

interface Holder {
  readonly memberId: string
  readonly state: ProcessState
}

/** A member's quota is the number of remaining tasks, divided among the members that are not full yet. */
class Quota {
  #tasks: number
  #members: number
  perMember: number

  constructor(tasks: number, members: number) {
    this.#tasks = tasks
    this.#members = members
    this.perMember = this.#divide()
  }

  /** `count` is the new task count of the member that has just got a task. */
  onAssigned(count: number): void {
    if (count !== this.perMember) return
    this.#members--
    this.#tasks -= count
    this.perMember = this.#divide()
  }

  #divide(): number {
    return this.#members === 0 ? 0 : Math.ceil(this.#tasks / this.#members)
  }
}

/** Returns the new target assignments by member id. */
export function assignSticky(input: AssignorInput): Map<string, TaskSets> {
  const assignment = new StickyAssignment(input)
  assignment.assignActive()
  if (input.standbyReplicas > 0) assignment.assignStandby()
  return assignment.targets()
}

class StickyAssignment {
  readonly #input: AssignorInput
  readonly #processes = new Map<string, ProcessState>()
  /** The current owner of each active task, by task key. */
  readonly #formerActive = new Map<string, Holder>()
  /** The members that have a task's state, by task key. The best candidate comes first. */
  readonly #formerStandby = new Map<string, Holder[]>()
  readonly #active: Quota
  readonly #all: Quota

  constructor(input: AssignorInput) {
    this.#input = input
    const { members, standbyReplicas } = input
    const active = this.#tasks(() => true).length
    const stateful = this.#tasks(({ isStateful }) => isStateful).length
    this.#active = new Quota(active, members.length)
    this.#all = new Quota(active + stateful * standbyReplicas, members.length)
    const candidates = new Map<string, Candidate[]>()
    for (const member of members) {
      const { memberId, processId } = member
      const state = this.#processes.get(processId) ?? new ProcessState()
      this.#processes.set(processId, state)
      state.addMember(memberId)
      const holder = { memberId, state }
      for (const [subtopologyId, partition] of eachTask(member.assigned.active)) {
        this.#formerActive.set(taskKey(subtopologyId, partition), holder)
      }
      collectCandidates(candidates, member, holder)
    }
    for (const [key, holders] of candidates) {
      holders.sort((a, b) => Number(b.isStandby) - Number(a.isStandby) || compare(b.offset, a.offset))
      this.#formerStandby.set(
        key,
        holders.map(({ holder }) => holder),
      )
    }
  }

  #tasks(isWanted: (subtopology: ConfiguredSubtopology) => boolean): Task[] {
    return [...this.#input.subtopologies].flatMap(([subtopologyId, subtopology]) =>
      isWanted(subtopology)
        ? Array.from({ length: subtopology.taskCount }, (_, partition) => newTask(subtopologyId, partition))
        : [],
    )
  }

  assignActive(): void {
    let tasks = this.#tasks(() => true).sort(byPartition)
    const hasRoom = (holder: Holder | undefined): holder is Holder =>
      holder !== undefined && holder.state.taskCount(holder.memberId) < this.#active.perMember
    const keep = (formerHolder: (task: Task) => Holder | undefined): void => {
      tasks = tasks.filter((task) => {
        const holder = formerHolder(task)
        if (!hasRoom(holder)) return true
        this.#onActive(holder.state.add(holder.memberId, task, 'active'))
        return false
      })
    }
    keep(({ key }) => this.#formerActive.get(key))
    keep(({ key }) => leastLoaded(this.#formerStandby.get(key) ?? [], null))
    const processes = this.#byLoad()
    for (const task of tasks.sort(bySubtopology)) {
      const state = processes.take()
      if (state === undefined) return
      this.#onActive(state.addToLeastLoaded(task, 'active'))
      processes.add(state)
    }
  }

  assignStandby(): void {
    const { standbyReplicas } = this.#input
    const left: [Task, number][] = []
    for (const task of this.#tasks(({ isStateful }) => isStateful).sort((a, b) => byPartition(b, a))) {
      let replicas = standbyReplicas
      while (replicas > 0 && this.#keepStandby(task)) replicas--
      if (replicas > 0) left.push([task, replicas])
    }
    const processes = this.#byLoad()
    for (const [task, replicas] of left.sort(([a], [b]) => bySubtopology(b, a))) {
      // There may be too few processes for all the standby replicas.
      for (let replica = 0; replica < replicas && this.#giveStandby(task, processes); replica++);
    }
  }

  /** Assigns a standby replica to a member that already has the task's state. Returns false if none qualifies. */
  #keepStandby(task: Task): boolean {
    const hasRoom = ({ state, memberId }: Holder): boolean => state.taskCount(memberId) < this.#all.perMember
    const active = this.#formerActive.get(task.key)
    const standby = leastLoaded(this.#formerStandby.get(task.key) ?? [], task)
    for (const holder of [active, standby]) {
      if (holder === undefined || holder.state.has(task) || !hasRoom(holder)) continue
      this.#all.onAssigned(holder.state.add(holder.memberId, task, 'standby'))
      return true
    }
    return false
  }

  #onActive(count: number): void {
    this.#active.onAssigned(count)
    this.#all.onAssigned(count)
  }

  #byLoad(): Heap<ProcessState> {
    return Heap.of(this.#processes.values(), ({ load }) => load)
  }

  /** Assigns a standby replica to the least loaded process that lacks the task. Returns false if there is none. */
  #giveStandby(task: Task, processes: Heap<ProcessState>): boolean {
    const passedBy: ProcessState[] = []
    let state = processes.take()
    while (state?.has(task)) {
      passedBy.push(state)
      state = processes.take()
    }
    if (state !== undefined) {
      this.#all.onAssigned(state.addToLeastLoaded(task, 'standby'))
      processes.add(state)
    }
    for (const one of passedBy.reverse()) processes.add(one)
    return state !== undefined
  }

  targets(): Map<string, TaskSets> {
    const targets = new Map<string, TaskSets>()
    for (const { shares } of this.#processes.values()) {
      for (const [memberId, { active, standby }] of shares) {
        targets.set(memberId, { active: bySubtopologies(active), standby: bySubtopologies(standby), warmup: new Map() })
      }
    }
    return targets
  }
}

interface Candidate {
  readonly holder: Holder
  readonly isStandby: boolean
  readonly offset: bigint
}

/** A candidate has the standby task, or reports offsets for state on its disk, as it does after a restart. */
function collectCandidates(candidates: Map<string, Candidate[]>, member: AssignedMember, holder: Holder): void {
  const { assigned, offsets: reported = NO_OFFSETS } = member
  const add = (subtopologyId: string, partition: number, isStandby: boolean, offset: bigint): void => {
    const key = taskKey(subtopologyId, partition)
    const known = candidates.get(key)
    const candidate = { holder, isStandby, offset }
    if (known === undefined) candidates.set(key, [candidate])
    else known.push(candidate)
  }
  for (const [subtopologyId, partition] of eachTask(assigned.standby)) {
    add(subtopologyId, partition, true, reported.offsets.get(subtopologyId)?.get(partition) ?? 0n)
  }
  for (const [subtopologyId, offsets] of reported.offsets) {
    for (const [partition, offset] of offsets) {
      if (!hasTask(assigned.standby, subtopologyId, partition)) add(subtopologyId, partition, false, offset)
    }
  }
}

/**
 * As in Kafka, a candidate beats the best so far only if both its process and its member have less load. Processes that
 * have the task `without` are skipped.
 */
function leastLoaded(holders: readonly Holder[], without: Task | null): Holder | undefined {
  let best: Holder | undefined
  for (const holder of holders) {
    if (without !== null && holder.state.has(without)) continue
    if (best !== undefined) {
      if (holder.state.load >= best.state.load) continue
      if (holder.state.taskCount(holder.memberId) >= best.state.taskCount(best.memberId)) continue
    }
    best = holder
  }
  return best
}

const compare = (a: bigint | number | string, b: bigint | number | string): number => (a < b ? -1 : a > b ? 1 : 0)

const byPartition = (a: Task, b: Task): number => a.partition - b.partition || compare(a.subtopologyId, b.subtopologyId)

const bySubtopology = (a: Task, b: Task): number =>
  compare(a.subtopologyId, b.subtopologyId) || a.partition - b.partition

function bySubtopologies(tasks: readonly Task[]): Map<string, Set<number>> {
  const grouped = new Map<string, Set<number>>()
  for (const { subtopologyId, partition } of tasks) {
    const partitions = grouped.get(subtopologyId)
    if (partitions === undefined) grouped.set(subtopologyId, new Set([partition]))
    else partitions.add(partition)
  }
  return grouped
}

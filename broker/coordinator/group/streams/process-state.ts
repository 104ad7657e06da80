// The sticky assignor's record of one process: its members, the tasks of each, and its load. Source: ProcessState of
// Apache Kafka.

import { Heap } from '../../../../host/scheduling/heap.ts'
import { taskKey } from './tasks.ts'

export interface Task {
  readonly subtopologyId: string
  readonly partition: number
  readonly key: string
}

export function newTask(subtopologyId: string, partition: number): Task {
  return { subtopologyId, partition, key: taskKey(subtopologyId, partition) }
}

/** One member's share of the tasks. */
export interface Share {
  readonly active: Task[]
  readonly standby: Task[]
}

export class ProcessState {
  readonly shares = new Map<string, Share>()
  readonly #tasks = new Set<string>()
  #taskCount = 0
  /** The member ids by task count. `add` resets this to null, because it changes a count outside the heap. */
  #byLoad: Heap<string> | null = null

  addMember(memberId: string): void {
    this.shares.set(memberId, { active: [], standby: [] })
  }

  /** The average number of tasks per member. */
  get load(): number {
    return this.#taskCount / this.shares.size
  }

  /** Whether any member of the process has the task, in any role. */
  has({ key }: Task): boolean {
    return this.#tasks.has(key)
  }

  taskCount(memberId: string): number {
    const share = this.shares.get(memberId)
    return share === undefined ? 0 : share.active.length + share.standby.length
  }

  /** Returns the member's new task count. */
  add(memberId: string, task: Task, role: keyof Share): number {
    this.#byLoad = null
    return this.#add(memberId, task, role)
  }

  addToLeastLoaded(task: Task, role: keyof Share): number {
    this.#byLoad ??= Heap.of(this.shares.keys(), (memberId) => this.taskCount(memberId))
    const memberId = this.#byLoad.take()
    if (memberId === undefined) throw new Error('assertion: a process without members')
    const count = this.#add(memberId, task, role)
    this.#byLoad.add(memberId)
    return count
  }

  #add(memberId: string, task: Task, role: keyof Share): number {
    this.#taskCount++
    this.#tasks.add(task.key)
    this.shares.get(memberId)?.[role].push(task)
    return this.taskCount(memberId)
  }
}

// Runs a task at the catalog's leader for each queue that has schedules, so that a queue which is unavailable holds up
// no other. A change wakes only the task of its queue.

import { LeaderTask } from '../../../broker/api/service-port.ts'
import { Task } from '../../../host/scheduling/task.ts'
import type { QueueNode } from '../context.ts'
import { QUEUES } from '../definition.ts'
import { queueIdOfKey, SCHEDULES } from './entries.ts'
import { Sender } from './sender.ts'
import { findStopped } from './status.ts'
import { Timetable } from './timetable.ts'

/** Changes of schedules come in bursts. */
const DELAY_MS = 20
/** A change of leader explains shorter failures. */
const FAILURES = { job: 'sending scheduled messages', retry: { firstMs: 50, maxMs: 5000 }, logFromMs: 5000 }

export class Scheduler {
  readonly #node: QueueNode
  readonly #sender: Sender
  readonly #leader: LeaderTask
  /** By the queue's id. */
  readonly #running = new Map<string, { readonly timetable: Timetable; readonly task: Task }>()
  /** The keys of the schedules that have changed. null: this node has yet to look at all of them as the leader. */
  #changedKeys: Set<string> | null = null

  constructor(node: QueueNode) {
    const { catalog } = node.services
    this.#node = node
    this.#sender = new Sender(node)
    this.#leader = new LeaderTask(node.services, {
      ...FAILURES,
      kinds: [SCHEDULES],
      delayMs: DELAY_MS,
      step: () => this.#update(),
      log: (error) => this.#log({}, error),
    })
    node.services.problems.ofService.stoppedSchedules = async (budget) =>
      catalog.isLeader ? findStopped(node, budget) : []
    catalog.subscribe(SCHEDULES, (key) => this.#changedKeys?.add(key))
    catalog.subscribe(QUEUES, (id) => this.#running.get(id)?.task.wake())
    catalog.onStatusChange(() => {
      if (!catalog.isLeader) this.#stopTasks()
    })
  }

  stop(): void {
    this.#leader.stop()
    this.#stopTasks()
  }

  async #update(): Promise<null> {
    const { catalog } = this.#node.services
    await catalog.sync()
    if (!this.#leader.isActive) return null
    const changedKeys = this.#changedKeys ?? catalog.list(SCHEDULES).map(({ key }) => key)
    this.#changedKeys = new Set()
    for (const [queueId, keys] of Map.groupBy(changedKeys, queueIdOfKey)) {
      const { timetable, task } = this.#running.get(queueId) ?? this.#add(queueId)
      for (const key of keys) {
        if (catalog.get(SCHEDULES, key) === undefined) timetable.keys.delete(key)
        else timetable.keys.add(key)
      }
      if (timetable.keys.size > 0) task.wake()
      else {
        task.stop()
        this.#running.delete(queueId)
      }
    }
    return null
  }

  #add(queueId: string) {
    const timetable = new Timetable(this.#node, this.#sender, queueId)
    const log = (error: unknown) => this.#log({ queue: queueId }, error)
    const running = {
      timetable,
      task: new Task(this.#node.services.host, () => timetable.step(), { ...FAILURES, log }),
    }
    this.#running.set(queueId, running)
    return running
  }

  #stopTasks(): void {
    for (const { task } of this.#running.values()) task.stop()
    this.#running.clear()
    this.#changedKeys = null
  }

  #log(fields: Record<string, string>, error: unknown): void {
    const { logger } = this.#node.services.host
    logger.warn('queues: scheduled messages cannot be sent; retrying', { ...fields, error: String(error) })
  }
}

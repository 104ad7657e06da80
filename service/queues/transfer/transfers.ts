// Keeps the background transfers going at the catalog's leader: one for each running move task, and one for each group
// whose queue has a dead letter queue. Two nodes may run the same transfer for a moment. That is harmless,
// because each locks what it moves.

import { LeaderTask } from '../../../broker/api/service-port.ts'
import { remove } from '../../../broker/coordinator/catalog/entries.ts'
import { type Step, Task } from '../../../host/scheduling/task.ts'
import type { GroupIds } from '../access.ts'
import type { QueueNode } from '../context.ts'
import { QUEUES } from '../definition.ts'
import { MOVE_TASKS, type MoveTask } from './entries.ts'
import { awaitDeadLetters, forwardDeadLetters, forwardingTarget } from './forward.ts'
import { MoveRun } from './move-run.ts'
import { StepSlots } from './step-slots.ts'

/** Changes of queues come in bursts, and each look at all of them has a cost. */
const DELAY_MS = 20
/** A change of leader explains shorter failures. */
const FAILURES = { job: 'moving messages between queues', retry: { firstMs: 20, maxMs: 5000 }, logFromMs: 5000 }

/** Makes the step of a transfer. `signal` is aborted when the transfer is no longer wanted. */
type Start = (signal: AbortSignal) => Step

export class Transfers {
  readonly #node: QueueNode
  readonly #leader: LeaderTask
  readonly #slots = new StepSlots()
  /** By the id of the group or the move task. */
  readonly #running = new Map<string, AbortController>()

  constructor(node: QueueNode) {
    const { services } = node
    this.#node = node
    this.#leader = new LeaderTask(services, {
      ...FAILURES,
      kinds: [QUEUES, MOVE_TASKS],
      delayMs: DELAY_MS,
      step: () => this.#update(),
      log: (error) => this.#log('the move tasks cannot be updated', {}, error),
    })
    services.catalog.onStatusChange(() => {
      if (!services.catalog.isLeader) this.#keepOnly(new Map())
    })
  }

  stop(): void {
    this.#leader.stop()
    this.#keepOnly(new Map())
  }

  async #update(): Promise<null> {
    const { services, store } = this.#node
    await services.catalog.sync()
    if (!this.#leader.isActive) return null
    const wanted = new Map([...this.#forwards(), ...this.#moves()])
    this.#keepOnly(wanted)
    for (const [id, start] of wanted) if (!this.#running.has(id)) this.#start(id, start)
    for (const { key, revision } of services.catalog.list(MOVE_TASKS)) {
      if (store.get(key) === undefined) await services.catalog.write([remove(MOVE_TASKS, key, revision)])
    }
    return null
  }

  *#forwards(): Generator<[string, Start]> {
    for (const queue of this.#node.store.all()) {
      if (forwardingTarget(this.#node, queue) === undefined) continue
      for (const { id: groupId, deadLetters } of queue.groups) {
        if (deadLetters === null) continue
        const ids = { queueId: queue.id, groupId }
        yield [groupId, (signal) => this.#forward(queue.projectId, ids, signal)]
      }
    }
  }

  /** Waiting for dead letters takes no slot. */
  #forward(projectId: string, ids: GroupIds, signal: AbortSignal): Step {
    const forward = () => forwardDeadLetters(this.#node, ids, signal)
    let mayHaveLetters: boolean | null = true
    return async () => {
      mayHaveLetters = await (mayHaveLetters
        ? this.#slots.run(projectId, signal, forward)
        : awaitDeadLetters(this.#node, ids, signal))
      return 0
    }
  }

  *#moves(): Generator<[string, Start]> {
    for (const { value } of this.#node.services.catalog.list(MOVE_TASKS)) {
      const task = value.tasks[0]
      if (task?.status === 'running') yield [task.id, (signal) => this.#move(task, signal)]
    }
  }

  #move(task: MoveTask, signal: AbortSignal): Step {
    const run = new MoveRun(this.#node, task)
    let step: Promise<unknown> = Promise.resolve()
    // A cancelled task shows all that it has moved, including the step that was in flight.
    signal.addEventListener('abort', () => {
      if (!this.#leader.isActive) return
      const storeCount = () => run.storeCount()
      step.then(storeCount, storeCount).catch((error: unknown) => this.#leader.report(error))
    })
    return () => {
      const pause = this.#slots.run(task.starter.projectId, signal, () => run.step(signal))
      step = pause
      return pause
    }
  }

  #start(id: string, start: Start): void {
    const controller = new AbortController()
    const log = (error: unknown) => this.#log('messages cannot be moved; retrying', { id }, error)
    const task = new Task(this.#node.services.host, start(controller.signal), { ...FAILURES, log })
    controller.signal.addEventListener('abort', () => task.stop())
    this.#running.set(id, controller)
    task.wake()
  }

  #keepOnly(wanted: ReadonlyMap<string, Start>): void {
    for (const [id, controller] of this.#running) {
      if (wanted.has(id)) continue
      controller.abort()
      this.#running.delete(id)
    }
  }

  #log(message: string, fields: Record<string, string>, error: unknown): void {
    this.#node.services.host.logger.error(`queues: ${message}`, { ...fields, error: String(error) })
  }
}

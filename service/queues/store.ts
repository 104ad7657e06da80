// Reads and changes the definitions of queues at any node, and waits until the reconciler has applied a change.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { ABSENT, put } from '../../broker/coordinator/catalog/entries.ts'
import { Semaphore } from '../../host/scheduling/semaphore.ts'
import type { ActiveCaller } from '../caller.ts'
import { changeCatalog } from '../catalog-changes.ts'
import { CommonError, projectDeleted } from '../errors.ts'
import { PROJECTS } from '../identity/user-store.ts'
import { QUEUE_STATUSES, QUEUES, type Queue, type QueueStatus } from './definition.ts'
import { checkRoom } from './definition-memory.ts'
import { QueueError, unknownQueue } from './errors.ts'
import { QueueIndex } from './queue-index.ts'

/** A conflict means that another write has succeeded, so this many attempts outlast any burst within the quotas. */
const MAX_ATTEMPTS = 1000
/** Of one project, or its quota if that is more. Their entries and ACLs stay while their groups have members. */
export const MAX_DELETED_QUEUES = 100

type Creator = { confirm(): unknown }

export class QueueStore {
  readonly #services: ServicePort
  readonly #index: QueueIndex
  /** Concurrent creations in a project conflict, so n of them would take n² attempts if they did not take turns. */
  readonly #creations = new Semaphore(1)
  /** By queue id, the calls that wait for its status. */
  readonly #waiters = new Map<string, Set<() => void>>()

  constructor(services: ServicePort) {
    this.#services = services
    this.#index = new QueueIndex(services)
    const wake = (id: string): void => {
      for (const waiter of [...(this.#waiters.get(id) ?? [])]) waiter()
    }
    services.catalog.subscribe(QUEUES, wake)
    services.catalog.subscribe(QUEUE_STATUSES, wake)
  }

  get(id: string): Queue | undefined {
    const queue = this.#services.catalog.get(QUEUES, id)?.value
    return queue?.isDeleted ? undefined : queue
  }

  named(projectId: string, name: string): Queue | undefined {
    return this.#index.of(projectId).byName.get(name)
  }

  status(id: string): QueueStatus | undefined {
    return this.#services.catalog.get(QUEUE_STATUSES, id)?.value
  }

  all(): Queue[] {
    return this.#services.catalog.list(QUEUES).flatMap(({ value }) => (value.isDeleted ? [] : value))
  }

  /** Oldest first. */
  ofProject(projectId: string): Queue[] {
    const queues = [...this.#index.of(projectId).byName.values()]
    return queues.sort((a, b) => a.createdAtMs - b.createdAtMs || (a.name < b.name ? -1 : 1))
  }

  withDeadLetterQueue(projectId: string): Queue[] {
    return [...this.#index.of(projectId).byName.values()].filter(({ settings }) => settings?.deadLetterQueueId != null)
  }

  /**
   * Resolves to `queue`, or to the one that an earlier request with its `requestId` has created. `quota` is the number
   * of queues that the project may have.
   */
  async create(caller: Creator, queue: Queue, quota: number): Promise<Queue> {
    await this.#services.catalog.sync()
    return await this.#creations.run(() => this.#create(caller, queue, quota))
  }

  async #create(caller: Creator, queue: Queue, quota: number): Promise<Queue> {
    const { catalog } = this.#services
    const { id, projectId, name, requestId } = queue
    const plan = () => {
      caller.confirm()
      const project = catalog.get(PROJECTS, projectId)
      if (project === undefined) throw projectDeleted()
      const { byName, deletedIds } = this.#index.of(projectId)
      const existing = this.named(projectId, name)
      if (requestId !== undefined && existing?.requestId === requestId) return { changes: null, created: existing }
      if (byName.has(name)) {
        throw new QueueError('queue-exists', `A queue named ${name} exists already.`)
      }
      if (byName.size >= quota) {
        const advice = 'The operator can raise milena.queues.max.per.project.'
        throw new CommonError('quota-exceeded', `A project may have ${quota} queues. ${advice}`)
      }
      if (deletedIds.size >= Math.max(quota, MAX_DELETED_QUEUES)) {
        throw new CommonError('quota-exceeded', 'Too many deleted queues of the project still have Kafka consumers.')
      }
      checkRoom(this.#services, projectId, queue)
      // Rewriting the project serializes this with other creations, and with the deletion of the project.
      const changes = [put(PROJECTS, projectId, project.value, project.revision), put(QUEUES, id, queue, ABSENT)]
      return { changes, created: queue }
    }
    const problem = 'too many queues are being created at once'
    return (await changeCatalog(catalog, plan, { maxAttempts: MAX_ATTEMPTS, problem })).created
  }

  /** `change` gets the current definition with its next version, and runs again after a conflict. null: no change. */
  async update(caller: ActiveCaller, id: string, change: (next: Queue) => Queue | null): Promise<Queue> {
    const { catalog } = this.#services
    await catalog.sync()
    const plan = () => {
      caller.confirm()
      const entry = catalog.get(QUEUES, id)
      if (entry === undefined || entry.value.isDeleted) throw unknownQueue(id)
      const changed = change({ ...entry.value, version: entry.value.version + 1 })
      if (changed?.isDeleted === false) checkRoom(this.#services, changed.projectId, changed, entry.value)
      return { queue: changed ?? entry.value, changes: changed && [put(QUEUES, id, changed, entry.revision)] }
    }
    const problem = 'the queue is being changed by too many requests at once'
    return (await changeCatalog(catalog, plan, { maxAttempts: MAX_ATTEMPTS, problem })).queue
  }

  /** Whether this node's metadata has the resources of that version. */
  isApplied(id: string, version: number): boolean {
    const status = this.status(id)
    const { offset } = this.#services.metadata.image
    return status !== undefined && status.version >= version && offset >= status.metadataOffset
  }

  /** Resolves to false after the time limit, and to true also when the queue is gone. */
  async whenApplied(id: string, version: number, timeoutMs: number): Promise<boolean> {
    const { catalog, host, metadata } = this.#services
    const deadline = host.clock.monotonic() + timeoutMs
    for (;;) {
      const status = this.status(id)
      const leftMs = Math.ceil(deadline - host.clock.monotonic())
      if (catalog.get(QUEUES, id) === undefined) return true
      if (status !== undefined && status.version >= version) {
        return await metadata.whenApplied(status.metadataOffset, Math.max(1, leftMs))
      }
      if (leftMs <= 0) return false
      await this.#nextChange(id, leftMs)
    }
  }

  #nextChange(id: string, maxWaitMs: number): Promise<void> {
    const waiters = this.#waiters.get(id) ?? new Set()
    this.#waiters.set(id, waiters)
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel()
        waiters.delete(wake)
        if (waiters.size === 0) this.#waiters.delete(id)
        resolve()
      }
      const timer = this.#services.host.timers.after(maxWaitMs, wake)
      waiters.add(wake)
    })
  }
}

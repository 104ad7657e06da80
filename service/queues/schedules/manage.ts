// Sets, describes and deletes schedules, at any node.

import { isSealed } from '../../../broker/api/service-port.ts'
import { ABSENT, ANY_REVISION, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { Semaphore } from '../../../host/scheduling/semaphore.ts'
import { includesRole, type ProjectCaller } from '../../caller.ts'
import { changeCatalog } from '../../catalog-changes.ts'
import { CommonError, invalid, projectDeleted, unavailable } from '../../errors.ts'
import { PROJECTS } from '../../identity/user-store.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { checkRoom } from '../definition-memory.ts'
import { QueueError } from '../errors.ts'
import { ACTIONS, type Action } from '../policies.ts'
import { requirePriorities } from '../priorities.ts'
import { cronMistake, dueTimes, isFrequent, timeZoneMistake } from './due-times.ts'
import {
  doneMsOf,
  NO_PROGRESS,
  PROGRESS,
  SCHEDULES,
  type Schedule,
  type ScheduledMessage,
  scheduleKey,
  type Timing,
} from './entries.ts'
import { readMessage, recordOf, sizeRefusal, storeMessage } from './message.ts'
import { ownerName } from './owner.ts'
import { statusOf } from './status.ts'

/** Both are for one project. Each due time costs two records in the catalog, which every node reads. */
export const MAX_SCHEDULES = 1000
export const MAX_FREQUENT_SCHEDULES = 20
const CONFLICTS = { maxAttempts: 1000, problem: 'too many schedules are being changed at once' }

export interface Found {
  readonly queue: Queue
  readonly key: string
  readonly schedule: Schedule
}

export class Schedules {
  readonly #node: QueueNode
  /** Concurrent writes in a project conflict, so n of them would take n² attempts if they did not take turns. */
  readonly #writes = new Semaphore(1)

  constructor(node: QueueNode) {
    this.#node = node
  }

  /** Creates or replaces a schedule. The caller becomes its owner, so nobody sends with another user's rights. */
  async set(caller: ProjectCaller, queueId: string, name: string, timing: Timing, message: ScheduledMessage) {
    const { services } = this.#node
    const { catalog, host, encryption } = services
    const queue = await this.#queue(caller, 'ProduceMessages', queueId)
    const mistake = timeZoneMistake(timing.timeZone) ?? cronMistake(timing, host.clock.now())
    if (mistake !== null) throw invalid(`The schedule is not valid: ${mistake}.`)
    const tooLarge = sizeRefusal(queue, recordOf(message, name, 0, null))
    if (tooLarge !== null) throw tooLarge
    if ((message.priority ?? 'normal') !== 'normal') await requirePriorities(this.#node, queue)
    const key = scheduleKey(queue.id, name)
    const stored = await storeMessage(services, key, message)
    if (!isSealed(stored) && encryption.isEncrypted(topicOf(queue))) {
      throw unavailable('The queue is encrypted, but this node has no master key.')
    }
    const { projectId } = queue
    const owner = { id: caller.user.id, name: caller.user.name, host: caller.clientHost }
    const plan = () => {
      const [project, old] = [catalog.get(PROJECTS, projectId), catalog.get(SCHEDULES, key)]
      checkMayChange(caller.confirm(), old?.value)
      if (project === undefined) throw projectDeleted()
      this.#checkQuota(projectId, key, timing)
      const sinceMs = this.#sinceMs(key, old?.value, timing)
      const given = { name, projectId, ...timing, message: stored, owner, sinceMs }
      const schedule: Schedule = { ...given, ...pauseOf(old?.value.isPaused === true) }
      checkRoom(services, projectId, schedule, old?.value)
      // Rewriting the project serializes the checks of its quota.
      const changes = [
        put(PROJECTS, projectId, project.value, project.revision),
        put(SCHEDULES, key, schedule, old?.revision ?? ABSENT),
      ]
      return { queue, key, schedule, isNew: old === undefined, changes }
    }
    return await this.#writes.run(() => changeCatalog(catalog, plan, CONFLICTS))
  }

  /** The times during a pause are never sent. A message that is on its way may still arrive. */
  async setPaused(caller: ProjectCaller, queueId: string, name: string, isPaused: boolean): Promise<Found> {
    const { catalog, host } = this.#node.services
    const queue = await this.#queue(caller, 'ProduceMessages', queueId)
    return await changeCatalog(catalog, () => {
      const { key, value, revision } = this.#entry(queue, name)
      checkMayChange(caller.confirm(), value)
      const sinceMs = value.isPaused ? Math.floor(host.clock.now()) : value.sinceMs
      const schedule = { ...value, ...pauseOf(isPaused), sinceMs }
      return { queue, key, schedule, changes: [put(SCHEDULES, key, schedule, revision)] }
    })
  }

  /** A message that is on its way may still arrive. */
  async delete(caller: ProjectCaller, queueId: string, name: string): Promise<void> {
    const queue = await this.#queue(caller, 'ProduceMessages', queueId)
    await changeCatalog(this.#node.services.catalog, () => {
      const { key, value, revision } = this.#entry(queue, name)
      checkMayChange(caller.confirm(), value)
      return { changes: [remove(SCHEDULES, key, revision), remove(PROGRESS, key, ANY_REVISION)] }
    })
  }

  async find(caller: ProjectCaller, queueId: string, name: string): Promise<Found> {
    const queue = await this.#queue(caller, 'GetQueue', queueId)
    const { key, value } = this.#entry(queue, name)
    return { queue, key, schedule: value }
  }

  /** In the order of their names. */
  async list(caller: ProjectCaller, queueId: string): Promise<Found[]> {
    const queue = await this.#queue(caller, 'GetQueue', queueId)
    const entries = this.#node.services.catalog.list(SCHEDULES, scheduleKey(queue.id, ''))
    return entries.sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ key, value }) => ({ queue, key, schedule: value }))
  }

  describe({ queue, key, schedule }: Found) {
    return {
      ...statusOf(this.#node, queue, key, schedule),
      owner: ownerName(this.#node, schedule),
      nextDueMs: this.#nextDueMs(key, schedule),
      sentMs: this.#node.services.catalog.get(PROGRESS, key)?.value.sentMs,
    }
  }

  /** null unless the caller owns the schedule, or could receive its message from the queue. */
  async messageOf(caller: ProjectCaller, { queue, key, schedule }: Found): Promise<ScheduledMessage | null> {
    const { services, access, store } = this.#node
    const message = await readMessage(services, key, schedule.message)
    const hasRole = includesRole(caller.confirm().role, ACTIONS.ConsumeMessages.role)
    const mayReceive = access.allows(caller, 'ConsumeMessages', store.get(queue.id) ?? queue)
    return hasRole && (mayReceive || schedule.owner.id === caller.user.id) ? message : null
  }

  /** The first due time that is neither sent nor skipped, which can be in the past; or Infinity. */
  #nextDueMs(key: string, schedule: Schedule): number {
    const progress = this.#node.services.catalog.get(PROGRESS, key)?.value ?? NO_PROGRESS
    return schedule.isPaused ? Number.POSITIVE_INFINITY : dueTimes(schedule)(doneMsOf(schedule, progress))
  }

  /** A time that is due but not yet sent survives a change of the timing, if the new timing has it too. */
  #sinceMs(key: string, old: Schedule | undefined, timing: Timing): number {
    const nowMs = Math.floor(this.#node.services.host.clock.now())
    if (old === undefined) return nowMs
    const keepsTiming = old.cron === timing.cron && old.timeZone === timing.timeZone
    return keepsTiming ? old.sinceMs : Math.min(nowMs, this.#nextDueMs(key, old) - 1)
  }

  async #queue(caller: ProjectCaller, action: Action, queueId: string): Promise<Queue> {
    await this.#node.services.catalog.sync()
    const queue = await this.#node.access.queue(caller, action, queueId)
    if (queue.projectId === caller.project.id) return queue
    throw new CommonError('denied', "Only the users of a queue's own project can use its schedules.")
  }

  #entry(queue: Queue, name: string): Entry<Schedule> {
    const entry = this.#node.services.catalog.get(SCHEDULES, scheduleKey(queue.id, name))
    if (entry === undefined) throw new QueueError('unknown-schedule', `The queue has no schedule ${name}.`)
    return entry
  }

  #checkQuota(projectId: string, key: string, timing: Timing): void {
    const all = this.#node.services.catalog.list(SCHEDULES)
    const others = all.filter((entry) => entry.value.projectId === projectId && entry.key !== key)
    const exceeded = (what: string) => new CommonError('quota-exceeded', `A project may have ${what}.`)
    if (others.length >= MAX_SCHEDULES) throw exceeded(`${MAX_SCHEDULES} schedules`)
    if (isFrequent(timing) && others.filter(({ value }) => isFrequent(value)).length >= MAX_FREQUENT_SCHEDULES) {
      throw exceeded(`${MAX_FREQUENT_SCHEDULES} schedules that are due more than once in a minute`)
    }
  }
}

const pauseOf = (isPaused: boolean) =>
  isPaused ? ({ format: 2, isPaused } as const) : ({ format: 1, isPaused: undefined } as const)

function checkMayChange({ user, role }: ProjectCaller, schedule: Schedule | undefined): void {
  if (schedule === undefined || schedule.owner.id === user.id || includesRole(role, 'full')) return
  throw new CommonError('denied', "Changing another user's schedule needs the role full.")
}

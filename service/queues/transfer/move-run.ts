// Runs one move task at the catalog's leader. Its progress is the source group's own delivery state, so a new leader
// simply goes on receiving.

import type { LockedRecord, Subscription } from '../../../broker/delivery/sessionless/calls.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { includesRole } from '../../caller.ts'
import { CommonError, ResourceError } from '../../errors.ts'
import { PROJECTS, principalOf, roleOf, USERS } from '../../identity/user-store.ts'
import type { Principal } from '../access.ts'
import { type QueueNode, topicImage } from '../context.ts'
import { topicOf } from '../definition.ts'
import { QueueError, unknownGroup, unknownQueue } from '../errors.ts'
import { ACTIONS } from '../policies.ts'
import { changeMoveTasks, MAX_MOVE_RATE, type MoveTask } from './move-tasks.ts'
import { sourceOf } from './source.ts'
import { type Destination, lockRecords, stepSizeAt, transfer } from './transfer.ts'

const STORE_INTERVAL_MS = 1000
/** For the pauses while the remaining messages are locked by others, or wait for a retry. */
const IDLE = { firstMs: 20, maxMs: 2000 }
/** The reasons that waiting can cure. Any other ends the task. */
const TRANSIENT: ReadonlySet<string> = new Set([
  'unavailable',
  'throttled',
  'quota-exceeded',
  'storage-failed',
  'being-created',
])

export class MoveRun {
  readonly #node: QueueNode
  readonly #task: MoveTask
  readonly #idle = new Backoff(IDLE)
  #movedCount: number
  #storedCount: number
  #storedAtMs: number

  constructor(node: QueueNode, task: MoveTask) {
    this.#node = node
    this.#task = task
    this.#movedCount = task.movedCount
    this.#storedCount = task.movedCount
    this.#storedAtMs = this.#nowMs
  }

  /** Resolves to the pause before the next step, or to null when the task has ended. */
  async step(signal: AbortSignal): Promise<number | null> {
    let pauseMs: number | null
    try {
      pauseMs = await this.#moveSome(signal)
    } catch (error) {
      if (!(error instanceof ResourceError) || TRANSIENT.has(error.reason)) throw error
      await this.#store({ status: 'failed', failure: error.message })
      return null
    }
    if (pauseMs === null) await this.#store({ status: 'completed' })
    else if (this.#nowMs + pauseMs - this.#storedAtMs >= STORE_INTERVAL_MS) await this.storeCount()
    return pauseMs
  }

  async storeCount(): Promise<void> {
    if (this.#movedCount > this.#storedCount) await this.#store({})
  }

  async #moveSome(signal: AbortSignal): Promise<number | null> {
    const { sessionless } = this.#node.services
    const { endOffsets } = this.#task
    const rate = this.#task.rate ?? MAX_MOVE_RATE
    const startMs = this.#nowMs
    const from = this.#authorizedSource()
    const locked = await lockRecords(this.#node, from, { maxRecords: stepSizeAt(rate), waitMs: 0, signal })
    const isLater = ({ partition, offset }: LockedRecord) => offset >= (endOffsets[partition] ?? 0)
    const records = locked.filter((record) => !isLater(record))
    await sessionless.giveBack(from, locked.filter(isLater))
    if (records.length === 0) return (await this.#isComplete(from)) ? null : this.#idle.next()
    this.#idle.reset()
    const destinationOf = (record: LockedRecord) => this.#destinationOf(record)
    const onMoved = (count: number) => {
      this.#movedCount += count
    }
    const tooLarge = await transfer(this.#node, { from, destinationOf, onMoved }, records)
    await sessionless.giveBack(from, tooLarge)
    if (tooLarge.length > 0) throw new CommonError('too-large', `${named(tooLarge[0]!)} is too large for its target.`)
    return Math.max(0, Math.ceil(startMs + (records.length * 1000) / rate - this.#nowMs))
  }

  async #isComplete(from: Subscription): Promise<boolean> {
    const passed = this.#task.endOffsets.map(async (end, partition) => {
      const { errorCode, startOffset } = await this.#node.services.sessionless.describe(from, partition)
      return errorCode === ErrorCode.NONE && startOffset >= end
    })
    return !(await Promise.all(passed)).includes(false)
  }

  #authorizedSource(): Subscription {
    const { store, access } = this.#node
    const { sourceId, groupId } = this.#task
    const queue = store.get(sourceId)
    if (queue === undefined) throw unknownQueue(sourceId)
    const group = queue.groups.find(({ id }) => id === groupId)
    if (group === undefined) throw unknownGroup(groupId)
    const starter = this.#starter()
    for (const action of ['ConsumeMessages', 'AckMessages'] as const) access.enforce(starter, action, queue, group)
    return { groupId, topicId: topicImage(this.#node, topicOf(queue)).id }
  }

  /**
   * Any producer can write the headers that name a source. They therefore only choose among the queues that send their
   * dead letters here; otherwise that producer could write to every queue with the rights of the task's user.
   */
  #destinationOf(record: LockedRecord): Destination {
    const { store, access } = this.#node
    const { sourceId, targetId } = this.#task
    const origin = targetId === null ? sourceOf(record) : { queueId: targetId, groupId: null }
    if (origin === null || origin.queueId === sourceId) {
      throw new QueueError('move-task-target', `${named(record)} does not say which queue it came from.`)
    }
    const queue = store.get(origin.queueId)
    if (queue === undefined) throw unknownQueue(origin.queueId)
    access.enforce(this.#starter(), 'ProduceMessages', queue)
    if (targetId === null && queue.settings?.deadLetterQueueId !== sourceId) {
      const message = `${named(record)} names a queue whose dead letter queue is not this one. Choose a target.`
      throw new QueueError('move-task-target', message)
    }
    // If that group has been deleted, a message for it alone would reach nobody.
    const groupId = queue.groups.find(({ id }) => id === origin.groupId)?.id ?? null
    return { queue, groupId, keepsOrigin: false }
  }

  #starter(): Principal {
    const { catalog } = this.#node.services
    const { userId, projectId, host } = this.#task.starter
    const user = catalog.get(USERS, userId)?.value
    const isEnabled = user?.isEnabled && catalog.get(PROJECTS, projectId)?.value.isEnabled
    if (!isEnabled || !includesRole(roleOf(user, projectId), ACTIONS.ConsumeMessages.role)) {
      throw new CommonError('denied', 'The user who started the task no longer has the role that it needs.')
    }
    const address = { clientHost: host, clientPort: 0, listener: '', clientId: null }
    const requester = { ...address, principal: principalOf(user), auditProjectId: projectId }
    return { ...requester, user: { id: userId }, project: { id: projectId } }
  }

  /** A task that has been cancelled meanwhile gets only the count. */
  async #store(outcome: Partial<Pick<MoveTask, 'status' | 'failure'>>): Promise<void> {
    const count = this.#movedCount
    const changed = (task: MoveTask): MoveTask => {
      const movedCount = Math.max(task.movedCount, count)
      return task.id === this.#task.id ? { ...task, ...(task.status === 'running' && outcome), movedCount } : task
    }
    await changeMoveTasks(this.#node, this.#task.sourceId, (tasks) => tasks.map(changed))
    this.#storedCount = count
    this.#storedAtMs = this.#nowMs
  }

  get #nowMs(): number {
    return this.#node.services.host.clock.monotonic()
  }
}

const named = ({ partition, offset }: LockedRecord) => `The message at offset ${offset} of partition ${partition}`

// Runs one move task at the catalog's leader. Its progress is the source group's own delivery state, so a new leader
// simply goes on receiving.

import type { LockedRecord, Subscription } from '../../../broker/delivery/sessionless/calls.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { includesRole } from '../../caller.ts'
import { CommonError, ResourceError } from '../../errors.ts'
import { principalOf } from '../../identity/principals.ts'
import { groupsOf, PROJECTS, roleOf, USERS } from '../../identity/user-store.ts'
import type { Principal } from '../access.ts'
import { type QueueNode, topicImage } from '../context.ts'
import { deadLetterQueueOf } from '../dead-letter-queues.ts'
import { type Group, topicOf } from '../definition.ts'
import { QueueError, unknownGroup, unknownQueue } from '../errors.ts'
import { skipReason } from '../inspect/delivery-state.ts'
import { ACTIONS } from '../policies.ts'
import { recordSecret } from '../secret.ts'
import type { MoveTask } from './entries.ts'
import { changeMoveTasks, MAX_MOVE_RATE } from './move-tasks.ts'
import { OffsetWalk } from './offset-walk.ts'
import { isSigned } from './signature.ts'
import { sourceOf } from './source.ts'
import { type Destination, lockRecords, stepSizeAt, type Transfer, transfer } from './transfer.ts'

const STORE_INTERVAL_MS = 1000
/** For the pauses while the remaining messages are locked by others, or wait for a retry. */
const IDLE = { firstMs: 20, maxMs: 2000 }
/** The reasons that waiting can resolve. Any other ends the task. */
const TRANSIENT: ReadonlySet<string> = new Set([
  'unavailable',
  'throttled',
  'quota-exceeded',
  'storage-failed',
  'being-created',
])

interface Target {
  readonly queueId: string
  readonly groupId: string | null
}

export class MoveRun {
  readonly #node: QueueNode
  readonly #task: MoveTask
  readonly #idle = new Backoff(IDLE)
  /** Both are set at the first record that has to stay. The task moves all others, and then fails. */
  #walk: OffsetWalk | null = null
  #whyLeft = ''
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
    const rate = this.#task.rate ?? MAX_MOVE_RATE
    const [startMs, formerCount] = [this.#nowMs, this.#movedCount]
    const secret = await recordSecret(this.#node)
    const { from, group } = this.#authorizedSource()
    const move = (records: readonly LockedRecord[]) => this.#move(from, group, secret, records)
    const walk = this.#walk
    const hasAdvanced = await (walk?.step(from, stepSizeAt(rate), move) ?? this.#receive(from, rate, signal, move))
    if (walk === null ? !hasAdvanced : walk.isOver) {
      if (await this.#isComplete(from)) return null
      if (walk !== null) throw new QueueError('move-task-target', this.#whyLeft)
    }
    if (!hasAdvanced) return this.#idle.next()
    this.#idle.reset()
    return Math.max(0, Math.ceil(startMs + ((this.#movedCount - formerCount) * 1000) / rate - this.#nowMs))
  }

  /** Resolves to false if no message of the task is available. */
  async #receive(
    from: Subscription,
    rate: number,
    signal: AbortSignal,
    move: (records: LockedRecord[]) => Promise<void>,
  ) {
    const locked = await lockRecords(this.#node, from, { maxRecords: stepSizeAt(rate), waitMs: 0, signal })
    const isLater = ({ partition, offset }: LockedRecord) => offset >= (this.#task.endOffsets[partition] ?? 0)
    const records = locked.filter((record) => !isLater(record))
    await this.#node.services.sessionless.giveBack(from, locked.filter(isLater))
    await move(records)
    return records.length > 0
  }

  /** Moves the records that have a target, and unlocks the others. */
  async #move(from: Subscription, group: Group, secret: string, records: readonly LockedRecord[]): Promise<void> {
    const targets = new Map<LockedRecord, Target>()
    // Unlike a receive, the walk also locks records that are not for the group.
    const own = this.#walk === null ? records : records.filter((record) => skipReason(group, record) === null)
    for (const record of own) {
      const target = this.#targetOf(record, secret)
      if (typeof target !== 'string') targets.set(record, target)
      else if (this.#walk === null) {
        this.#whyLeft = `${named(record)} ${target}. Such messages have stayed; choose a target to move them.`
        this.#walk = new OffsetWalk(this.#node, this.#task.endOffsets)
      }
    }
    const left = records.filter((record) => !targets.has(record))
    await this.#node.services.sessionless.giveBack(from, left)
    const how: Transfer = {
      from,
      destinationOf: (record) => this.#destinationOf(targets.get(record)!),
      onMoved: (count) => {
        this.#movedCount += count
      },
      onTooLarge(record) {
        throw new CommonError('too-large', `${named(record)} is too large for its target.`)
      },
    }
    await transfer(this.#node, how, [...targets.keys()])
  }

  async #isComplete(from: Subscription): Promise<boolean> {
    const passed = this.#task.endOffsets.map(async (end, partition) => {
      const { errorCode, startOffset } = await this.#node.services.sessionless.describe(from, partition)
      return errorCode === ErrorCode.NONE && startOffset >= end
    })
    return !(await Promise.all(passed)).includes(false)
  }

  #authorizedSource(): { from: Subscription; group: Group } {
    const { store, access } = this.#node
    const { sourceId, groupId } = this.#task
    const queue = store.get(sourceId)
    if (queue === undefined) throw unknownQueue(sourceId)
    const group = queue.groups.find(({ id }) => id === groupId)
    if (group === undefined) throw unknownGroup(groupId)
    const starter = this.#starter()
    for (const action of ['ConsumeMessages', 'AckMessages'] as const) access.enforce(starter, action, queue, group)
    return { from: { groupId, topicId: topicImage(this.#node, topicOf(queue)).id }, group }
  }

  /** Returns the reason instead if the record has to stay. */
  #targetOf(record: LockedRecord, secret: string): Target | string {
    const { sourceId, targetId } = this.#task
    if (targetId !== null) return { queueId: targetId, groupId: null }
    const origin = isSigned(secret, sourceId, record) ? sourceOf(record) : null
    if (origin === null) return 'did not come to this queue as a dead letter'
    const isSource = deadLetterQueueOf(this.#node, this.#node.store.get(origin.queueId))?.id === sourceId
    return isSource ? origin : 'comes from a queue that is deleted, or whose dead letter queue is no longer this one'
  }

  #destinationOf({ queueId, groupId }: Target): Destination {
    const { store, access } = this.#node
    const queue = store.get(queueId)
    if (queue === undefined) throw unknownQueue(queueId)
    access.enforce(this.#starter(), 'ProduceMessages', queue)
    // If that group has been deleted, a message for it alone would reach nobody.
    return { queue, groupId: queue.groups.find(({ id }) => id === groupId)?.id ?? null }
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
    const principal = principalOf(this.#node.services, user)
    const requester = { ...address, principal, groups: groupsOf(user), auditProjectId: projectId }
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

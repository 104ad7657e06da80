// Deletes the finished messages and dead letters that do not expire. Their topics have no retention time, so nothing
// else removes a record from them, and whatever fails here only keeps records for longer.
//
// A record is deleted when it is old enough, its log has a group, and every group and view is done with it and with all
// before it. A result is deleted after its job.

import { LeaderTask } from '../../../broker/api/service-port.ts'
import { earliestTime } from '../../../host/earliest-time.ts'
import { mapInWindows } from '../../../host/scheduling/in-windows.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { heldFrom } from '../../../storage/log/removal/holds.ts'
import { unavailable } from '../../errors.ts'
import { type QueueNode, topicImage } from '../context.ts'
import { QUEUES, type Queue } from '../definition.ts'
import { kafkaFailure } from '../errors.ts'
import { deleteBefore, extentOf, offsetsAt } from '../offsets.ts'
import { deadLetterRetentionMs, expiresDeadLetters, SEGMENTS_PER_RETENTION } from '../reconcile/resources.ts'
import { trimResults } from '../results/erase.ts'
import { HOUR_MS, settingsOf } from '../settings.ts'
import { deadLetterLogs, messageLog, type QueueLog, readCopied, readProgress, type Views, viewsIn } from './readers.ts'

const INTERVAL_MS = 30_000
const MAX_CONCURRENT = 8
/** A change of leader explains shorter failures. */
const FAILURES = { job: 'deleting finished messages', retry: { firstMs: 1000, maxMs: INTERVAL_MS }, logFromMs: 8000 }

export class Trimmer {
  readonly #node: QueueNode
  readonly #task: LeaderTask
  /** By definition, so a queue that has changed is due at once. */
  readonly #trimmedAtMs = new WeakMap<Queue, number>()
  /** As at the beginning of the round. */
  #views: Views = new Map()

  constructor(node: QueueNode) {
    const { services } = node
    this.#node = node
    this.#task = new LeaderTask(services, {
      ...FAILURES,
      kinds: [QUEUES],
      delayMs: 1000,
      step: () => this.#round(),
      log: (error) => services.host.logger.warn('queues: finished messages cannot be deleted', { error: `${error}` }),
    })
  }

  stop(): void {
    this.#task.stop()
  }

  async #round(): Promise<number | null> {
    const { services, store } = this.#node
    if (store.all().length === 0) return null
    const nearlyFull = await services.queueStorage.nearlyFull(INTERVAL_MS / 2)
    this.#views = viewsIn(services.metadata.image)
    const failures: unknown[] = []
    const visit = async (queue: Queue): Promise<void> => {
      const nowMs = services.host.clock.monotonic()
      // A retention that the user has chosen is a promise, and the default is not.
      const needsRoom = nearlyFull.has(queue.projectId) && queue.settings?.retentionMs === undefined
      const pauseMs = needsRoom ? 0 : Math.min(HOUR_MS, settingsOf(queue).retentionMs / SEGMENTS_PER_RETENTION)
      if (!this.#task.isActive || nowMs < (this.#trimmedAtMs.get(queue) ?? -Infinity) + pauseMs) return
      await this.#trimQueue(queue, needsRoom)
      this.#trimmedAtMs.set(queue, nowMs)
      this.#task.advance()
    }
    // One queue's failure must not hold up the others.
    await mapInWindows(store.all(), (queue) => visit(queue).catch((error) => failures.push(error)), MAX_CONCURRENT)
    if (failures.length > 0) throw failures[0]
    return INTERVAL_MS
  }

  async #trimQueue(queue: Queue, needsRoom: boolean): Promise<void> {
    const { expires, retentionMs, deduplicationWindowMs } = settingsOf(queue)
    const nowMs = Math.floor(earliestTime(this.#node.services.host.clock))
    // A new leader reads the de-duplication ids from the log.
    const limitMs = nowMs - Math.max(needsRoom ? 0 : retentionMs, deduplicationWindowMs)
    const areAllGone = !expires && (await this.#trim(queue, messageLog(queue), limitMs))
    await trimResults(this.#node, queue, limitMs)
    if (expiresDeadLetters(queue)) return
    // A young message whose dead letter is gone would be shown as done.
    const letterLimitMs = needsRoom && areAllGone ? limitMs : nowMs - deadLetterRetentionMs(queue)
    for (const log of deadLetterLogs(queue)) await this.#trim(queue, log, letterLimitMs)
  }

  /** Resolves to true if no record from before `limitMs` is left. Throws ServiceError. */
  async #trim(queue: Queue, { topic: name, groupIds }: QueueLog, limitMs: number): Promise<boolean> {
    const node = this.#node
    if (limitMs < queue.createdAtMs) return true
    // A restore or a lone start that is not confirmed holds all records.
    const isHeld = heldFrom(node.services.config.logConfigFor(name).holds, 'retention') === 0
    if (groupIds.length === 0 || isHeld || queue.download !== undefined) return false
    if (!node.store.isApplied(queue.id, queue.version)) throw unavailable('A change of the queue is not applied yet.')
    const topic = topicImage(node, name)
    // The ends are read first, so that a record which arrives during the search by time lies above them.
    const { starts, ends } = await extentOf(node, topic)
    const oldEnds = (await offsetsAt(node, topic, limitMs)).map((young, index) => (young < 0 ? ends[index]! : young))
    if (oldEnds.every((end, index) => end <= starts[index]!)) return true
    const { doneOffset, isComplete } = await readProgress(node, [topic])
    if (!isComplete) throw unavailable('The positions of the groups cannot be read.')
    const copied = await Promise.all((this.#views.get(topic.id) ?? []).map((view) => readCopied(node, topic, view)))
    // The queue may have got another group, or a longer retention.
    await node.services.catalog.sync()
    if (node.store.get(queue.id)?.version !== queue.version) return false
    const offsets = oldEnds.map((end, index) =>
      Math.min(end, ...groupIds.map((id) => doneOffset(id, topic, index)), ...copied.map((ends) => ends[index]!)),
    )
    const codes = await Promise.all(
      offsets.map((offset, index) =>
        offset > starts[index]! ? deleteBefore(node, name, index, offset) : ErrorCode.NONE,
      ),
    )
    const failed = codes.find((code) => code !== ErrorCode.NONE)
    if (failed !== undefined) throw kafkaFailure('Finished messages cannot be deleted', failed)
    return offsets.every((offset, index) => Math.max(offset, starts[index]!) >= oldEnds[index]!)
  }
}

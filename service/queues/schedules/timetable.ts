// The schedules of one queue at the catalog's leader: finds those that are due, and how long to wait for the next.

import { hasMasterKey, isSealed } from '../../../broker/api/service-port.ts'
import { ANY_REVISION, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { earliestTime } from '../../../host/earliest-time.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { dueTimes, latestDueMs } from './due-times.ts'
import { doneMsOf, NO_PROGRESS, PROGRESS, SCHEDULES, type Schedule } from './entries.ts'
import { readMessage, storeMessage } from './message.ts'
import { allEnded, type Due, MAX_SENT_TOGETHER, type Sender } from './sender.ts'

/** The wall clock can be set while a timer runs. */
const MAX_WAIT_MS = 60_000
const UNCONFIRMED_CLOCK_WAIT_MS = 500
/** The next times are calculated after this pause, which leaves the CPU to other queues that are due together. */
const PAUSE_AFTER_SEND_MS = 250

/** With the second time known beforehand, a send that is on time needs no calculation. */
interface NextTimes {
  readonly afterMs: number
  readonly firstMs: number
  readonly secondMs: number
}

export class Timetable {
  /** Those of the queue's entries in SCHEDULES. */
  readonly keys = new Set<string>()
  readonly #node: QueueNode
  readonly #sender: Sender
  readonly #queueId: string
  readonly #nextTimes = new WeakMap<Schedule, NextTimes>()

  constructor(node: QueueNode, sender: Sender, queueId: string) {
    this.#node = node
    this.#sender = sender
    this.#queueId = queueId
  }

  /** The step of a Task. */
  async step(): Promise<number> {
    const { catalog, host } = this.#node.services
    const schedules = [...this.keys].flatMap((key) => catalog.get(SCHEDULES, key) ?? [])
    const queue = this.#node.store.get(this.#queueId)
    if (queue === undefined) {
      const removals = ({ key }: Entry<Schedule>) =>
        [SCHEDULES, PROGRESS].map((kind) => remove(kind, key, ANY_REVISION))
      await catalog.write(schedules.flatMap(removals))
      return MAX_WAIT_MS
    }
    const known = schedules.filter(({ value }) => value.format <= 2)
    const { dues, attempts, wakeAtMs } = await this.#findWork(known)
    const work = Array.from(attempts, ([token, keys]) => this.#sender.recover(token, keys))
    while (dues.length > 0) work.push(this.#sender.send(queue, dues.splice(0, MAX_SENT_TOGETHER)))
    await allEnded(work)
    await this.#sealIfEncrypted(queue, known)
    const maxWaitMs = attempts.size > 0 ? 0 : work.length > 0 ? PAUSE_AFTER_SEND_MS : MAX_WAIT_MS
    return Math.max(0, Math.min(maxWaitMs, Math.ceil(wakeAtMs - host.clock.now())))
  }

  /** `attempts` has the keys of the schedules by their open token. */
  async #findWork(schedules: readonly Entry<Schedule>[]) {
    const { catalog, host } = this.#node.services
    const [nowMs, certainMs] = [host.clock.now(), earliestTime(host.clock)]
    const dues: Due[] = []
    const attempts = new Map<string, string[]>()
    let wakeAtMs = Number.POSITIVE_INFINITY
    await new TimeBudget(host, 'bulk', 'finding due schedules').forEach(schedules, (schedule) => {
      const progress = catalog.get(PROGRESS, schedule.key)
      const token = progress?.value.attempt?.ticket
      if (token !== undefined) {
        attempts.set(token, [...(attempts.get(token) ?? []), schedule.key])
        return
      }
      if (schedule.value.isPaused) return
      const { firstMs, secondMs } = this.#nextTimesOf(schedule.value, progress?.value)
      const dueMs = secondMs > nowMs ? firstMs : latestDueMs(schedule.value, secondMs, nowMs)
      // A time that was sent by a clock that is far ahead would silence the schedule until then.
      if (dueMs <= certainMs) dues.push({ schedule, progress, dueMs })
      else wakeAtMs = Math.min(wakeAtMs, dueMs > nowMs ? dueMs : nowMs + UNCONFIRMED_CLOCK_WAIT_MS)
    })
    return { dues, attempts, wakeAtMs }
  }

  #nextTimesOf(schedule: Schedule, progress = NO_PROGRESS): NextTimes {
    const afterMs = doneMsOf(schedule, progress)
    const known = this.#nextTimes.get(schedule)
    if (known?.afterMs === afterMs) return known
    const next = dueTimes(schedule)
    const firstMs = known?.firstMs === afterMs ? known.secondMs : next(afterMs)
    const times = { afterMs, firstMs, secondMs: Number.isFinite(firstMs) ? next(firstMs) : firstMs }
    this.#nextTimes.set(schedule, times)
    return times
  }

  /** For the messages that were stored before the cluster had a master key. */
  async #sealIfEncrypted(queue: Queue, schedules: readonly Entry<Schedule>[]): Promise<void> {
    const { services } = this.#node
    if (!hasMasterKey(services.config) || !services.encryption.isEncrypted(topicOf(queue))) return
    for (const { key, value, revision } of schedules) {
      if (isSealed(value.message)) continue
      const message = await storeMessage(services, key, await readMessage(services, key, value.message))
      await services.catalog.write([put(SCHEDULES, key, { ...value, message }, revision)])
    }
  }
}

// A queue as an application sees it: sends jobs, asks for their states, cancels them, and does the routine work.

import { randomUUID } from 'node:crypto'
import { Batcher } from './batcher.ts'
import { nowMs } from './clock.ts'
import { Connection, type ConnectionOptions, type Request } from './connection.ts'
import { countJobs, type JobCounts } from './counts.ts'
import { type DeadLetter, letterOffsets, listLetters, resendLetters } from './dead-letters.ts'
import { isTransient, ServiceError, UNKNOWN_JOB } from './errors.ts'
import { bodyText, type Json } from './json.ts'
import { getLimits, type Limits, putLimits } from './limits.ts'
import {
  abortSignal,
  boolean,
  checkOptions,
  checkValue,
  DAY_MS,
  delay,
  duration,
  integer,
  object,
  type Priority,
  plainName,
  priority,
  text,
  texts,
  time,
  wholeMs,
} from './options.ts'
import { type Schedule, type ScheduleOptions, Schedules } from './schedules.ts'
import { type WaitOptions, Waits } from './wait.ts'

export interface QueueOptions {
  readonly connection?: ConnectionOptions | undefined
}

export interface QueueSettings {
  /** A job that has failed this often becomes a dead letter; 10 by default. */
  readonly maxAttempts?: number | undefined
  /** The wait after a first failure, which doubles with each further one; 3 s by default, and 0 for none. */
  readonly backoffMs?: number | undefined
  /** Lets jobs have a priority; false by default. */
  readonly priorities?: boolean | undefined
}

export interface SendOptions {
  /** Up to 366 days; the queue's delay by default. A fraction is rounded, and a negative delay means now. */
  readonly delayMs?: number | undefined
  /** Instead of `delayMs`: when the job is due by the cluster's clock. A past time means now. */
  readonly runAt?: Date | number | undefined
  /** A FIFO queue keeps the order of the jobs with one key, and a fair queue takes the key for a tenant. */
  readonly key?: string | undefined
  /** `normal` by default. The others need a queue with `priorities`. */
  readonly priority?: Priority | undefined
  /** Within the queue's window, a second job with this id is not stored, and its send resolves to the first's id. */
  readonly deduplicationId?: string | undefined
  readonly attributes?: Readonly<Record<string, unknown>> | undefined
  readonly labels?: readonly string[] | undefined
}

export interface GroupOptions {
  /** The name of one of the queue's groups; `default` by default. */
  readonly group?: string | undefined
}

export interface JobState<Result = unknown> {
  // biome-ignore format: one state per line would be harder to read
  readonly state:
    | 'delayed' | 'waiting' | 'running' | 'retrying' | 'done' | 'cancelled' | 'expired' | 'dead' | 'skipped' | 'unknown'
  /** A sentence for people. */
  readonly detail: string
  /** Including a running one. Unknown once the job has ended, unless it is dead. */
  readonly attempts: number | undefined
  /** When a delayed job or a retry is due, or when a running job's lock ends. */
  readonly nextAt: Date | undefined
  readonly lastError: string | undefined
  /** What the function of a job that is done has returned, or why that could not be stored. */
  readonly result?: Json<Result>
  readonly resultError?: string
  /** What a running job has reported last. */
  readonly progress?: unknown
}

type ShownQueue = { max_attempts?: number; backoff?: { initial_delay: number }; priorities?: boolean }
type CancelResult = 'cancelled' | 'too_late' | 'not_found'
type SendResult = { state: 0; id: string } | { state: 1; error: string; error_code: number }
type GroupState = Pick<JobState, 'state' | 'detail' | 'attempts' | 'result' | 'progress'> & {
  result_error?: string
  name: string
  next_at?: number
  last_error?: string
  deadletter_offset?: number
}

/** The group that `milena queues create` makes. */
export const DEFAULT_GROUP = 'default'
const QUEUE_EXISTS = 10240017
const TOO_OLD = 10540001
/** Too many sends wait, an internal error, no leader, and a failed disk. */
const TRANSIENT_CODES = new Set([10240407, 10250002, 10250003, 10250004])
const MAX_STATE_REQUESTS = 16
const DEFAULT_WAIT_MS = 60_000
const SEND_CHECKS = {
  delayMs: delay,
  runAt: time,
  key: text,
  priority,
  deduplicationId: text,
  attributes: object,
  labels: texts,
}

const isQueue: Request['isExpected'] = (json) => typeof json.id === 'string' && typeof json.name === 'string'
const hasResultFor =
  (entries: readonly string[]): Request['isExpected'] =>
  (json) =>
    Array.isArray(json.messages) && json.messages.length === entries.length

export class Queue<Body = unknown, Result = unknown> {
  readonly name: string
  readonly #path: string
  readonly #connection: Connection
  readonly #sends = new Batcher((messages) => this.#sendAll(messages), { maxSize: () => this.#connection.batchSize() })
  readonly #cancellations = new Batcher((ids) => this.#cancelAll(ids), { maxSize: () => this.#connection.batchSize() })
  readonly #lookUps = new Batcher(async ([id]) => [await this.#lookUp(id!)], {
    maxRequests: MAX_STATE_REQUESTS,
    maxCount: 1,
  })
  readonly #schedules: Schedules
  readonly #waits: Waits
  /** The calls in progress that pass no batcher. */
  readonly #calls = new Set<Promise<unknown>>()
  #isClockBehind = false

  constructor(name: string, options: QueueOptions = {}) {
    checkValue("The queue's name", name, text)
    checkOptions(options, { connection: object })
    this.name = name
    this.#path = `/${encodeURIComponent(name)}`
    this.#connection = new Connection(options.connection)
    this.#schedules = new Schedules(this.#connection, this.#path)
    this.#waits = new Waits(this.#connection)
  }

  /**
   * Creates the queue with the group `default`. Resolves to false if it exists, and then leaves it as it is. Rejects
   * with ServiceError if it exists with other settings than the given ones.
   */
  async create(settings: QueueSettings = {}): Promise<boolean> {
    checkOptions(settings, { maxAttempts: integer(1, 1000), backoffMs: duration(0, DAY_MS / 2), priorities: boolean })
    const { maxAttempts, priorities } = settings
    const backoffMs = settings.backoffMs && wholeMs(settings.backoffMs)
    const backoff = backoffMs === undefined ? undefined : { initial_delay: backoffMs }
    const groups = [{ name: DEFAULT_GROUP }]
    try {
      await this.#call('', {
        name: this.name,
        defaults: 'rest',
        max_attempts: maxAttempts,
        backoff,
        priorities,
        groups,
        request_id: randomUUID(),
      })
    } catch (error) {
      if (!(error instanceof ServiceError && error.code === QUEUE_EXISTS)) throw error
      if ((maxAttempts ?? backoffMs ?? priorities) === undefined) return false
      const differences = differencesOf(await this.#call<ShownQueue>(this.#path), { ...settings, backoffMs })
      if (differences.length === 0) return false
      const advice = 'Change it with `milena queues update`, or leave the option out.'
      const message = `The queue ${this.name} exists with other settings: ${differences.join('; ')}. ${advice}`
      throw new ServiceError(message, { status: error.status!, code: QUEUE_EXISTS })
    }
    // A node of 0.8 ignores the field.
    if (priorities && !(await this.#call<ShownQueue>(this.#path)).priorities) {
      const advice = 'Upgrade all nodes, and turn them on with `milena queues update`.'
      throw new ServiceError(`The queue ${this.name} was created without priorities. ${advice}`, { status: 201 })
    }
    return true
  }

  /** Resolves to the job's id once it is stored. However often the request has to be repeated, it stores one job. */
  async send(body: Body, options: SendOptions = {}): Promise<string> {
    checkOptions(options, SEND_CHECKS)
    const json = bodyText(body)
    const { delayMs, runAt, key, priority, deduplicationId, attributes, labels } = options
    if (delayMs !== undefined && runAt !== undefined) throw new TypeError('Give delayMs or runAt, not both')
    const due = runAt === undefined ? delayMs && wholeMs(delayMs) : new Date(runAt)
    const fields = { delay_time: due, key, priority, deduplication_id: deduplicationId, attributes, tags: labels }
    const rest = JSON.stringify(fields)
    return this.#sends.add(rest === '{}' ? `{"body":${json}}` : `{"body":${json},${rest.slice(1)}`, priority === 'high')
  }

  /** Resolves to null if the queue retains no job with this id. */
  async state(id: string, options: GroupOptions = {}): Promise<JobState<Result> | null> {
    checkValue("A job's id", id, text)
    const found = await this.#stateIn(groupOf(options), id)
    if (found === null) return null
    const { state, detail, attempts, next_at: nextAtMs, last_error: lastError } = found
    return {
      ...{ state, detail, attempts, nextAt: nextAtMs === undefined ? undefined : new Date(nextAtMs), lastError },
      ...(found.result !== undefined && { result: found.result as Json<Result> }),
      ...(found.result_error !== undefined && { resultError: found.result_error }),
      ...(found.progress !== undefined && { progress: found.progress }),
    }
  }

  /**
   * Resolves to what the job's function has returned, once the job is done. Rejects with JobError if the job ends in
   * another way or is not found, and with an error named TimeoutError when the time is up.
   */
  async wait(id: string, options: WaitOptions = {}): Promise<Json<Result>> {
    checkValue("A job's id", id, text)
    checkOptions(options, { group: plainName, timeoutMs: duration(0, 7 * DAY_MS), signal: abortSignal })
    const { group, timeoutMs = DEFAULT_WAIT_MS, signal } = options
    const waiting = this.#waits.result(this.#groupPath({ group }), id, wholeMs(timeoutMs), signal)
    return (await this.#track(waiting)) as Json<Result>
  }

  /** Cancels a job that is delayed, or waits for a worker or a retry. */
  async cancel(id: string): Promise<CancelResult> {
    checkValue("A job's id", id, text)
    return this.#cancellations.add(id)
  }

  async counts(options: GroupOptions = {}): Promise<JobCounts> {
    return this.#track(countJobs(this.#connection, this.#path, groupOf(options)))
  }

  /** Yields the group's dead letters, oldest first, and leaves them where they are. */
  deadLetters(options: GroupOptions = {}): AsyncGenerator<DeadLetter<Body>> {
    return listLetters(this.#connection, this.#groupPath(options))
  }

  /**
   * Sends dead letters back to their group with new attempts, and resolves to how many. It leaves out ids that are not
   * dead letters, and letters that somebody holds or that the queue refuses as too large.
   */
  async retryDeadLetters(ids: readonly string[] | 'all', options: GroupOptions = {}): Promise<number> {
    checkValue('The dead letters', ids, (value) =>
      value === 'all' ? null : texts(value) && "an array of ids, or 'all'",
    )
    const [group, path] = [groupOf(options), this.#groupPath(options)]
    const offsetOf = async (id: string) => (await this.#stateIn(group, id))?.deadletter_offset ?? []
    const finding = ids === 'all' ? letterOffsets(this.#connection, path) : Promise.all(ids.map(offsetOf))
    return this.#track(finding.then((offsets) => resendLetters(this.#connection, path, offsets.flat())))
  }

  /** Resolves once no worker of the group gets further jobs. Sends and running jobs go on. */
  async pause(options: GroupOptions = {}): Promise<void> {
    await this.#post(`${this.#groupPath(options)}/pause`)
  }

  async resume(options: GroupOptions = {}): Promise<void> {
    await this.#post(`${this.#groupPath(options)}/resume`)
  }

  /** Replaces the group's limits, and resolves once they hold. Every process may call it at its start. */
  async setLimits(limits: Limits, options: GroupOptions = {}): Promise<void> {
    await this.#track(putLimits(this.#connection, this.#groupPath(options), limits))
  }

  async limits(options: GroupOptions = {}): Promise<Limits> {
    return this.#track(getLimits(this.#connection, this.#path, groupOf(options)))
  }

  /** Creates or replaces a schedule, which sends the body at each due time. Every process may call it at its start. */
  setSchedule(name: string, body: Body, options: ScheduleOptions): Promise<Schedule> {
    return this.#track(this.#schedules.set(name, body, options))
  }

  /** In the order of their names. */
  schedules(): Promise<Schedule[]> {
    return this.#track(this.#schedules.list())
  }

  /** The due times during a pause are never sent. */
  pauseSchedule(name: string): Promise<Schedule> {
    return this.#track(this.#schedules.change(name, 'pause'))
  }

  resumeSchedule(name: string): Promise<Schedule> {
    return this.#track(this.#schedules.change(name, 'resume'))
  }

  /** Does nothing if the queue has no such schedule. */
  deleteSchedule(name: string): Promise<void> {
    return this.#track(this.#schedules.delete(name))
  }

  /** Waits for the calls in progress, and closes the connections. Idle ones do not keep a process running. */
  async close(): Promise<void> {
    const batchers = [this.#sends, this.#cancellations, this.#lookUps]
    await Promise.all(batchers.map((calls) => calls.whenIdle()))
    await Promise.allSettled(this.#calls)
    this.#connection.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** A repeat has all messages again, because the service recognizes each by its place in the request. */
  async #sendAll(messages: string[]): Promise<(string | ServiceError)[]> {
    const start = `{"return_id":true,"request_id":"${randomUUID()}","messages":[${messages.join()}]`
    const first = { atMs: nowMs(), timeMs: Math.max(0, Math.floor(Date.now())) }
    const results: (string | ServiceError)[] = []
    try {
      await this.#connection.repeat(async () => {
        // The monotonic clock stands still while the machine is suspended.
        const ageMs = Math.floor(Math.max(nowMs() - first.atMs, Date.now() - first.timeMs))
        const response = await this.#withTime(first.timeMs, (member) => {
          const body = `${start},"request_age":${ageMs}${member}}`
          const request = { path: `${this.#path}/messages`, body, isExpected: hasResultFor(messages) }
          return this.#connection.request<{ messages: SendResult[] }>(request)
        })
        for (const [at, result] of response.messages.entries()) {
          // A duplicate of a job that has been cancelled since is stored by the repeat, so the latest id counts.
          if (result.state === 0) results[at] = result.id
          else if (typeof results[at] !== 'string') results[at] = failureOf(result)
        }
        const transient = results.find(isTransient)
        if (transient !== undefined) throw transient
      })
    } catch (error) {
      // Once some messages are stored, each call gets its own result.
      if (results.length === 0) throw error
    }
    return results
  }

  /**
   * By the time of a request, a node knows an abandoned attempt that arrives after the queue's window. If only the time
   * is too old and not the age, this machine's clock is behind.
   */
  async #withTime<Response>(timeMs: number, attempt: (member: string) => Promise<Response>): Promise<Response> {
    try {
      if (!this.#isClockBehind) return await attempt(`,"request_time":${timeMs}`)
    } catch (error) {
      if (!(error instanceof ServiceError && error.code === TOO_OLD && error.status === 409)) throw error
    }
    const response = await attempt('')
    this.#isClockBehind = true
    return response
  }

  async #cancelAll(ids: string[]): Promise<CancelResult[]> {
    const path = `${this.#path}/messages/cancel`
    const response = await this.#call<{ messages: { result: CancelResult }[] }>(path, { ids }, hasResultFor(ids))
    return response.messages.map(({ result }) => result)
  }

  async #stateIn(group: string, id: string): Promise<GroupState | null> {
    const groups = await this.#lookUps.add(id)
    if (groups === null) return null
    const found = groups.find(({ name }) => name === group)
    if (found === undefined) throw new TypeError(`The queue ${this.name} has no group ${group}`)
    return found
  }

  async #lookUp(id: string): Promise<GroupState[] | null> {
    try {
      const path = `${this.#path}/jobs/${encodeURIComponent(id)}`
      return (await this.#call<{ groups: GroupState[] }>(path, undefined, (json) => Array.isArray(json.groups))).groups
    } catch (error) {
      if (error instanceof ServiceError && error.code === UNKNOWN_JOB) return null
      throw error
    }
  }

  #call<Response>(path: string, body?: object, isExpected = isQueue): Promise<Response> {
    return this.#connection.call({ path, body: JSON.stringify(body), isExpected })
  }

  #post(path: string): Promise<void> {
    return this.#track(this.#connection.call({ path, method: 'POST', isExpected: null }))
  }

  #groupPath(options: GroupOptions): string {
    return `${this.#path}/groups/${groupOf(options)}`
  }

  #track<Value>(call: Promise<Value>): Promise<Value> {
    this.#calls.add(call)
    return call.finally(() => this.#calls.delete(call))
  }
}

function groupOf(options: GroupOptions): string {
  checkOptions(options, { group: plainName })
  return options.group ?? DEFAULT_GROUP
}

function differencesOf(queue: ShownQueue, asked: QueueSettings): string[] {
  const found = {
    maxAttempts: queue.max_attempts ?? 'unlimited',
    backoffMs: queue.backoff?.initial_delay ?? 0,
    priorities: queue.priorities ?? false,
  }
  return (['maxAttempts', 'backoffMs', 'priorities'] as const)
    .filter((name) => (asked[name] ?? found[name]) !== found[name])
    .map((name) => `${name} is ${found[name]}, not ${asked[name]}`)
}

const failureOf = ({ error, error_code: code }: Extract<SendResult, { state: 1 }>): ServiceError =>
  new ServiceError(error, { status: 201, code, isTransient: TRANSIENT_CODES.has(code) })

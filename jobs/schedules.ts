// Sets, lists, pauses and deletes the schedules of a queue.

import type { Connection, Request } from './connection.ts'
import { ServiceError } from './errors.ts'
import { bodyText } from './json.ts'
import { checkOptions, checkValue, object, type Priority, plainName, priority, text, texts } from './options.ts'

export interface ScheduleOptions {
  /** [SECOND] MINUTE HOUR DAY MONTH WEEKDAY */
  readonly cron: string
  /** Such as `Europe/Berlin`; UTC by default. */
  readonly timeZone?: string | undefined
  readonly key?: string | undefined
  readonly priority?: Priority | undefined
  readonly attributes?: Readonly<Record<string, unknown>> | undefined
  readonly labels?: readonly string[] | undefined
}

export interface Schedule {
  readonly name: string
  readonly cron: string
  readonly timeZone: string
  readonly status: 'active' | 'paused' | 'failing' | 'denied'
  /** Why the status is `failing` or `denied`. */
  readonly failure: string | undefined
  readonly nextAt: Date | undefined
  /** The last due time that was sent. */
  readonly lastAt: Date | undefined
}

type Shown = Pick<Schedule, 'name' | 'cron' | 'status' | 'failure'> & {
  time_zone: string
  next_due?: number
  last_sent?: number
}

const UNKNOWN_SCHEDULE = 10540014
const CHECKS = { cron: text, timeZone: text, key: text, priority, attributes: object, labels: texts }

const isSchedule: Request['isExpected'] = (json) => typeof json.cron === 'string'

export class Schedules {
  readonly #connection: Connection
  readonly #path: string

  constructor(connection: Connection, queuePath: string) {
    this.#connection = connection
    this.#path = `${queuePath}/schedules`
  }

  async set(name: string, body: unknown, options: ScheduleOptions): Promise<Schedule> {
    checkOptions(options, CHECKS)
    const { cron, timeZone, key, priority, attributes, labels } = options
    checkValue('The option cron', cron, text)
    const message = { body: JSON.parse(bodyText(body)), key, priority, attributes, tags: labels }
    const request = { path: this.#pathOf(name), body: JSON.stringify({ cron, time_zone: timeZone, message }) }
    return scheduleOf(await this.#connection.call({ ...request, method: 'PUT', isExpected: isSchedule }))
  }

  async list(): Promise<Schedule[]> {
    const request: Request = { path: this.#path, isExpected: (json) => Array.isArray(json.schedules) }
    return (await this.#connection.call<{ schedules: Shown[] }>(request)).schedules.map(scheduleOf)
  }

  async change(name: string, verb: 'pause' | 'resume'): Promise<Schedule> {
    const path = `${this.#pathOf(name)}/${verb}`
    return scheduleOf(await this.#connection.call({ path, method: 'POST', isExpected: isSchedule }))
  }

  async delete(name: string): Promise<void> {
    try {
      await this.#connection.call({ path: this.#pathOf(name), method: 'DELETE', isExpected: null })
    } catch (error) {
      // An attempt whose response was lost may have deleted it.
      if (!(error instanceof ServiceError && error.status === 404 && error.code === UNKNOWN_SCHEDULE)) throw error
    }
  }

  #pathOf(name: string): string {
    checkValue("A schedule's name", name, plainName)
    return `${this.#path}/${name}`
  }
}

function scheduleOf({ name, cron, time_zone: timeZone, status, failure, next_due, last_sent }: Shown): Schedule {
  const [nextAt, lastAt] = [next_due, last_sent].map((timeMs) => (timeMs === undefined ? undefined : new Date(timeMs)))
  return { name, cron, timeZone, status, failure, nextAt, lastAt }
}

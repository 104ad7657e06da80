// Schedules that send to a queue of their own while nodes fail. At the end the queue is read, and must hold:
//
//   - no due time twice, and none that its expression lacks
//   - every time that a schedule has ever shown as sent
//   - one message of each schedule that was due only once, however long the cluster was down at that time

import { strict as assert } from 'node:assert'
import type { QueueSetting, Reply } from './workload.ts'

export interface ScheduleSetting extends Pick<QueueSetting, 'pause' | 'random'> {
  readonly call: (method: string, path: string, body?: unknown) => Promise<Reply | null>
}

const PERIODS_MS = { 'every-1': 1000, 'every-3': 3000 }
/** They are spread over the time in which a run has faults. */
const SINGLE_COUNT = 6
const SINGLE_SPAN_SECONDS = 15
const PAUSES_PER_LOOK = 10

export class ScheduledJobs {
  readonly #setting: ScheduleSetting
  /** A job is the name of its schedule and its due time. */
  readonly #expected = new Set<string>()
  /** By partition and offset, because a delivery can be repeated. */
  readonly #stored = new Map<string, string>()
  #queue = ''
  #group = ''
  #isWatching = true

  constructor(setting: ScheduleSetting) {
    this.#setting = setting
  }

  /** Needs a healthy cluster. */
  async start(): Promise<void> {
    const { random } = this.#setting
    const definition = { name: 'scheduled', queue_mode: random.pick(['NORMAL', 'FIFO']), groups: [{ name: 'workers' }] }
    const { id, groups } = await this.#call('POST', '/queues', definition)
    this.#queue = `/queues/${id}`
    this.#group = `${this.#queue}/groups/${groups[0].id}`
    const set = async (name: string, cron: string): Promise<number> => {
      const message = { body: name, key: random.pick([undefined, 'a', 'b']) }
      return (await this.#call('PUT', `${this.#queue}/schedules/${name}`, { cron, message })).next_due
    }
    let startMs = 0
    for (const [name, periodMs] of Object.entries(PERIODS_MS))
      startMs = await set(name, `*/${periodMs / 1000} * * * * *`)
    for (let at = 0; at < SINGLE_COUNT; at++) {
      const due = new Date(startMs + random.between(3, SINGLE_SPAN_SECONDS) * 1000)
      const dueMs = await set(`once-${at}`, `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`)
      // On a slow cluster the time may have passed already.
      if (dueMs === due.getTime()) this.#expected.add(`once-${at} ${dueMs}`)
      else await this.#call('DELETE', `${this.#queue}/schedules/once-${at}`)
    }
  }

  /** Resolves after `drain` has begun. */
  async watch(): Promise<void> {
    for (let count = 0; this.#isWatching; count++) {
      if (count % PAUSES_PER_LOOK === 0) await this.#look()
      await this.#setting.pause()
    }
  }

  /** Resolves once every schedule has sent, the frequent ones also after the faults, and the queue has been read. */
  async drain(): Promise<void> {
    this.#isWatching = false
    const before = await this.#look()
    const isWaiting = ({ name, last_sent }: (typeof before)[number], at: number) =>
      last_sent === undefined || (name in PERIODS_MS && last_sent === before[at]!.last_sent)
    while ((await this.#look()).some(isWaiting)) await this.#setting.pause()
    for (const name of Object.keys(PERIODS_MS)) await this.#call('DELETE', `${this.#queue}/schedules/${name}`)
    while ((await this.#call('GET', `${this.#queue}/groups`)).groups[0].available_messages !== 0) {
      const message = []
      for (const one of await this.#call('GET', `${this.#group}/messages?time_wait=1&ack_wait=15`)) {
        const job = `${one.message.body} ${Date.parse(one.message.attributes.scheduled_at)}`
        this.#stored.set(`${one.partition}:${one.message_offset}`, job)
        message.push({ handler: one.handler, status: 'success' })
      }
      if (message.length > 0) await this.#setting.call('POST', `${this.#group}/ack`, { message })
      await this.#setting.pause()
    }
  }

  /** Returns the number of jobs. */
  verify(): number {
    const jobs = [...this.#stored.values()]
    const isDue = (job: string) => {
      const [name = '', dueMs] = job.split(' ')
      return name in PERIODS_MS ? Number(dueMs) % Reflect.get(PERIODS_MS, name) === 0 : this.#expected.has(job)
    }
    const repeated = jobs.filter((job, at) => jobs.indexOf(job) !== at)
    const lost = [...this.#expected].filter((job) => !jobs.includes(job))
    const undue = jobs.filter((job) => !isDue(job))
    assert.deepEqual({ repeated, lost, undue }, { repeated: [], lost: [], undue: [] }, 'each due time is sent once')
    return jobs.length
  }

  async #look(): Promise<{ name: string; last_sent?: number }[]> {
    const { schedules } = await this.#call('GET', `${this.#queue}/schedules`)
    for (const { name, last_sent } of schedules) {
      if (name in PERIODS_MS && last_sent !== undefined) this.#expected.add(`${name} ${last_sent}`)
    }
    return schedules
  }

  /** Repeats the call after a failure that a fault explains. The run's time limit bounds that. */
  async #call(method: string, path: string, body?: unknown) {
    for (; ; await this.#setting.pause()) {
      const reply = await this.#setting.call(method, path, body)
      if (reply === null || reply.status > 500) continue
      const isDeletedAlready = method === 'DELETE' && reply.status === 404
      assert.ok(reply.status < 300 || isDeletedAlready, `${method} ${path}: ${JSON.stringify(reply)}`)
      return reply.body
    }
  }
}

// Workers of a group with limits, which hold their jobs through the faults and fail some. A job starts between the
// request and the response of its receive, and runs from that response until its outcome is sent or its lock ends. A
// worker that confirms its starts may stall first, and its jobs start only then.
//
//   - no period holds more starts than the rate allows, in the group or of one key; retries count
//   - no more jobs run at once than the concurrency allows, in the group or of one key
//   - every job is done in the end, so no permit is lost for good

import { strict as assert } from 'node:assert'
import { type GroupLimits, parseRate, type Rate } from '../../../protocol/group-limits.ts'
import type { ScheduleSetting } from './schedules.ts'

export interface LimitSetting extends ScheduleSetting {
  readonly now: () => number
}

export interface Run {
  readonly key: string
  readonly askedAtMs: number
  readonly receivedAtMs: number
  endMs: number
}

/** A window of up to a second is not stored. */
const CHOICES: readonly GroupLimits[] = [
  { rate: '3/s' },
  { rate: '8/10s' },
  { key_rate: '2/10s' },
  { concurrency: 2 },
  { key_concurrency: 1 },
  { rate: '4/s', concurrency: 3, key_rate: '3/5s', key_concurrency: 2 },
]
const KEYS = ['a', 'a', 'b', 'c']
const WORKERS = 5
const CONFIRMING_WORKERS = 3
const LOCK_SECONDS = 15
const MAX_HOLDING_MS = 6000
const MAX_OPEN = 10
/** From the request of the receive, as in jobs/worker.ts. */
const MAX_START_WAIT_MS = 5000

export class LimitedJobs {
  readonly #setting: LimitSetting
  readonly #limits: GroupLimits
  readonly #runs: (Run & { readonly job: number })[] = []
  /** When a success was first sent for each job. Even a late one ends the lock of the job's next holder. */
  readonly #succeededAtMs = new Map<number, number>()
  readonly #open = new Set<number>()
  #queue = ''
  #sentCount = 0
  #isSending = true
  #clients: Promise<unknown> = Promise.resolve()

  constructor(setting: LimitSetting) {
    this.#setting = setting
    this.#limits = setting.random.pick(CHOICES)
  }

  get #group(): string {
    return `${this.#queue}/groups/workers`
  }

  /** Needs a healthy cluster. */
  async start(): Promise<void> {
    const kind = this.#setting.random.pick([{}, {}, { priorities: true }, { queue_mode: 'FIFO' }])
    const definition = { name: 'limited', time_wait: 0, deduplication_window: 3600, groups: [{ name: 'workers' }] }
    this.#queue = `/queues/${(await this.#call('POST', '/queues', { ...definition, ...kind })).id}`
    await this.#call('PUT', `${this.#group}/limits`, this.#limits)
  }

  /** Resolves after `drain` has begun, once all jobs are done. */
  watch(): Promise<unknown> {
    const workers = Array.from({ length: WORKERS }, (_, at) => this.#work(at < CONFIRMING_WORKERS))
    this.#clients = Promise.all([this.#sendAll(), ...workers])
    return this.#clients
  }

  async drain(): Promise<void> {
    this.#isSending = false
    await this.#clients
  }

  /** Returns the number of starts. */
  verify(): number {
    for (const run of this.#runs) run.endMs = Math.min(run.endMs, this.#succeededAtMs.get(run.job) ?? run.endMs)
    verifyLimits(this.#runs, this.#limits)
    return this.#runs.length
  }

  /** A de-duplication id chooses the partition, so each key lies in all. */
  async #sendAll(): Promise<void> {
    const { random, pause } = this.#setting
    for (; this.#isSending; await pause()) {
      const messages = Array.from({ length: MAX_OPEN - this.#open.size }, () => {
        this.#open.add(++this.#sentCount)
        return { body: this.#sentCount, key: random.pick(KEYS), deduplication_id: `${this.#sentCount}` }
      })
      for (let isStored = messages.length === 0; !isStored; await pause()) {
        const response = await this.#call('POST', `${this.#queue}/messages`, { messages })
        isStored = response.messages.every(({ state }) => state === 0)
      }
    }
  }

  async #work(confirmsStarts: boolean): Promise<void> {
    const { call, random, now, pause } = this.#setting
    for (; this.#isSending || this.#open.size > 0; await pause()) {
      const askedAtMs = now()
      const wait = random.chance(0.3) ? '&time_wait=1' : ''
      const query = `max_msgs=${random.between(1, 3)}&lock_seconds=${LOCK_SECONDS}${wait}`
      const reply = await call('GET', `${this.#group}/messages?${query}&confirms_start=${confirmsStarts}`)
      if (reply?.status !== 200 || reply.body.length === 0) continue
      const times = { askedAtMs, receivedAtMs: now(), endMs: askedAtMs + LOCK_SECONDS * 1000 }
      if (reply.body[0].confirm_start) {
        const stallMs = this.#isSending && random.chance(0.5) ? random.between(0, MAX_START_WAIT_MS) : 0
        while (now() < askedAtMs + stallMs) await pause()
        if (now() > askedAtMs + MAX_START_WAIT_MS) continue
        times.askedAtMs = times.receivedAtMs = now()
      }
      const runs = reply.body.map(({ message }) => ({ job: message.body, key: message.key, ...times }))
      this.#runs.push(...runs)
      const isHeld = (this.#limits.concurrency ?? this.#limits.key_concurrency) && this.#isSending && random.chance(0.7)
      for (const untilMs = now() + (isHeld ? random.between(0, MAX_HOLDING_MS) : 0); now() < untilMs;) await pause()
      for (const run of runs) run.endMs = Math.min(run.endMs, now())
      const message = reply.body.map(({ handler }) => ({ handler, status: random.chance(0.15) ? 'fail' : 'success' }))
      for (const [at, { job }] of runs.entries()) {
        if (message[at].status === 'success') this.#succeededAtMs.getOrInsert(job, now())
      }
      for (let isOpen = true; isOpen; await pause()) {
        const { results } = await this.#call('POST', `${this.#group}/ack`, { independent: true, message })
        for (const [at, job] of reply.body.entries()) {
          if (results[at] === 'confirmed' && message[at].status === 'success') this.#open.delete(job.message.body)
        }
        isOpen = results.includes('unavailable')
      }
    }
  }

  /** Repeats the call after a failure that a fault explains. The run's time limit bounds that. */
  async #call(method: string, path: string, body?: unknown) {
    for (; ; await this.#setting.pause()) {
      const reply = await this.#setting.call(method, path, body)
      if (reply === null || reply.status > 500) continue
      assert.ok(reply.status < 300, `${method} ${path}: ${JSON.stringify(reply)}`)
      return reply.body
    }
  }
}

/** Throws unless the runs keep all the limits. */
export function verifyLimits(runs: readonly Run[], limits: GroupLimits): void {
  verifyPart('the group', runs, limits.rate, limits.concurrency)
  for (const [key, ofKey] of Map.groupBy(runs, ({ key }) => key)) {
    verifyPart(`the key ${key}`, ofKey, limits.key_rate, limits.key_concurrency)
  }
}

function verifyPart(name: string, runs: readonly Run[], rate: string | undefined, concurrency = Infinity): void {
  const { count, periodMs } = rate === undefined ? { count: Infinity, periodMs: 0 } : (parseRate(rate) as Rate)
  for (const { askedAtMs: fromMs, receivedAtMs: atMs } of runs) {
    const started = runs.filter((run) => run.askedAtMs >= fromMs && run.receivedAtMs < fromMs + periodMs)
    assert.ok(started.length <= count, `${name} keeps its rate of ${rate}: ${JSON.stringify(started)}`)
    const running = runs.filter((run) => run.receivedAtMs <= atMs && atMs < run.endMs)
    assert.ok(
      running.length <= concurrency,
      `${name} keeps its concurrency of ${concurrency}: ${JSON.stringify(running)}`,
    )
  }
}

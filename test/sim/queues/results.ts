// Jobs whose workers give another result in each attempt, or none, and callers who wait for them and ask again later.
// A done job has the result of a success that was submitted for it, and keeps it for good.

import { strict as assert } from 'node:assert'
import type { QueueSetting } from './workload.ts'

type Setting = Pick<QueueSetting, 'call' | 'pause' | 'random'>

const NOTHING = 'nothing'
const GROUP = '/queues/results/groups/workers'
const MAX_OPEN = 12
const STALE_HANDLE = 10542209
const BEING_CREATED = 10240032
/** A node that has just started may not know the queue's name yet. */
const UNKNOWN_NAMES = [10240015, 10240016]

interface Job {
  /** Unknown if the response to its send was lost. */
  id?: string
  readonly submitted: Set<string>
  /** As the first response that said `done` had it, or the success that alone was confirmed. */
  result?: string
  isWaitedFor: boolean
}

export class JobsWithResults {
  readonly counts = { results: 0, resultsReadAgain: 0 }
  readonly #setting: Setting
  readonly #jobs: Job[] = []
  #attemptCount = 0
  #isSending = true
  #isOver = false

  constructor(setting: Setting) {
    this.#setting = setting
  }

  /** Needs the healthy cluster. The audit needs all topics to exist, and the first result creates one. */
  async start(): Promise<void> {
    const { call, random } = this.#setting
    const queue = { name: 'results', queue_mode: random.pick(['NORMAL', 'FIFO']), groups: [{ name: 'workers' }] }
    assert.equal((await call('POST', '/queues', queue))?.status, 201)
    while (this.counts.results === 0) {
      await this.#send()
      await this.#work()
      await this.#wait()
    }
  }

  /** Rejects at the first breach. */
  async run(): Promise<void> {
    const repeat = async (step: () => Promise<void>) => {
      for (; !this.#isOver; await this.#setting.pause()) await step()
    }
    const steps = [this.#send, this.#work, this.#work, this.#wait, this.#wait, this.#askAgain]
    await Promise.all(steps.map((step) => repeat(step.bind(this))))
  }

  /** After the faults, every job ends, and every result is read once more. */
  async drain(): Promise<void> {
    this.#isSending = false
    while (this.#open.length > 0) await this.#setting.pause()
    this.#isOver = true
    await this.readAgain()
  }

  /** Reads each result that a wait has returned so far. */
  async readAgain(): Promise<void> {
    for (const job of this.#jobs.filter(({ isWaitedFor }) => isWaitedFor)) {
      while (!(await this.#read(job, `/queues/results/jobs/${job.id}`))) await this.#setting.pause()
    }
  }

  get #open(): Job[] {
    return this.#jobs.filter(({ id, isWaitedFor }) => id !== undefined && !isWaitedFor)
  }

  /** Resolves to null after a failure that a fault explains. */
  async #call(method: 'GET' | 'POST', path: string, body?: unknown) {
    const reply = await this.#setting.call(method, path, body)
    const isExplained = [STALE_HANDLE, BEING_CREATED, ...UNKNOWN_NAMES].includes(reply?.body.code)
    if (reply === null || reply.status > 500 || isExplained) return null
    assert.ok(reply.status < 300, `${method} ${path}: ${JSON.stringify(reply)}`)
    return reply.body
  }

  async #send(): Promise<void> {
    const { random } = this.#setting
    if (!this.#isSending || this.#open.length >= MAX_OPEN) return
    const jobs = Array.from({ length: random.between(1, 3) }, (): Job => ({ submitted: new Set(), isWaitedFor: false }))
    const messages = jobs.map((job) => ({ body: this.#jobs.push(job) - 1, key: random.pick(['a', 'b', 'c', 'd']) }))
    const response = await this.#call('POST', '/queues/results/messages', { messages, return_id: true })
    for (const [at, job] of jobs.entries()) job.id = response?.messages[at].id
  }

  async #work(): Promise<void> {
    const { random, pause } = this.#setting
    const done = new Set(this.#jobs.filter(({ result }) => result !== undefined))
    const received = (await this.#call('GET', `${GROUP}/messages?max_msgs=4&time_wait=1&lock_seconds=4`)) ?? []
    if (received.length === 0) return
    const jobs: Job[] = received.map(({ message }) => this.#jobs[message.body])
    const message = received.map(({ handler, message: { body } }, at) => {
      assert.ok(!done.has(jobs[at]!), `the job ${body} is delivered after it was done`)
      const result = random.chance(0.15) ? undefined : `attempt ${++this.#attemptCount}`
      jobs[at]!.submitted.add(result ?? NOTHING)
      return { handler, status: 'success', result }
    })
    // Without `independent`, only the success that has finished a job is confirmed.
    const independent = random.chance(0.6)
    let response = await this.#call('POST', `${GROUP}/ack`, { independent, message })
    for (let left = 3; independent && left > 0 && !(response?.fail === 0); left--) {
      await pause()
      response = await this.#call('POST', `${GROUP}/ack`, { independent, message })
    }
    if (independent) return
    for (let at = 0; at < (response?.success ?? 0); at++) this.#onDone(jobs[at]!, message[at].result)
  }

  async #wait(): Promise<void> {
    if (this.#open.length === 0) return
    const job = this.#setting.random.pick(this.#open)
    if (!(await this.#read(job, `${GROUP}/jobs/${job.id}/wait?time_wait=2`)) || job.isWaitedFor) return
    job.isWaitedFor = true
    if (job.result !== NOTHING) this.counts.results++
  }

  async #askAgain(): Promise<void> {
    const { random } = this.#setting
    const job = random.pick(this.#jobs.filter(({ isWaitedFor }) => isWaitedFor).slice(-20))
    const path = random.pick([`/queues/results/jobs/${job.id}`, `${GROUP}/jobs/${job.id}/wait?time_wait=0`])
    if (await this.#read(job, path)) this.counts.resultsReadAgain++
  }

  /** Resolves to whether the job is shown as done. */
  async #read(job: Job, path: string): Promise<boolean> {
    const wasDone = job.result !== undefined
    const response = await this.#call('GET', path)
    if (response === null) return false
    const { state, result } = response.groups?.[0] ?? response
    // A new leader shows a job as running until it has learned whether the result is stored.
    const mayBe = wasDone ? ['done', 'running'] : ['done', 'running', 'waiting', 'retrying']
    assert.ok(mayBe.includes(state), `the job ${this.#jobs.indexOf(job)} is ${JSON.stringify(response)}`)
    if (state === 'done') this.#onDone(job, result)
    return state === 'done'
  }

  #onDone(job: Job, result: string = NOTHING): void {
    const what = `the job ${this.#jobs.indexOf(job)} is done with ${result}`
    assert.ok(job.submitted.has(result), `${what}, although its workers gave ${[...job.submitted]}`)
    job.result ??= result
    assert.equal(result, job.result, `${what}, after it was done with ${job.result}`)
  }
}

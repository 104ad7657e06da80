// Load on queues from before an upgrade: de-duplication ids in a NORMAL queue, keys in a FIFO queue, and renewals and
// retry delays in both. Requests go to the nodes of both releases.

import assert from 'node:assert/strict'
import type { SeededRandom } from '../../host/simulated/random.ts'
import { logIn, type Session } from '../clients/dms/session.ts'
import { sleep } from '../clients/harness.ts'
import { until } from '../harness/until.ts'

const KEYS = 3
const PAUSE_MS = 100
const RETRY_DELAY_MS = 500
/** The sender waits for the worker, so that draining is short. */
const MAX_OPEN = 6
const BEING_CREATED = 10240032
const STALE_HANDLE = 10542209
const DRAIN_LIMIT_MS = 300_000

export interface JobCluster {
  /** The REST addresses of the nodes that are up. */
  readonly running: () => string[]
  readonly random: SeededRandom
}

interface Job {
  isSent: boolean
  /** A success was submitted, and may have been applied. */
  hasSucceeded: boolean
  isConfirmed: boolean
  notBeforeMs: number
  /** Its partition and offset, once it was received. */
  place: string | null
}

export class JobLoad {
  readonly #cluster: JobCluster
  readonly #session: Session
  readonly #isFifo: boolean
  readonly #queue: string
  readonly #group: string
  readonly #jobs: Job[] = []
  readonly #faults: string[] = []
  readonly #counts = { duplicates: 0, renewals: 0, delays: 0 }
  readonly #sender: Promise<void>
  readonly #worker: Promise<void>
  #isSending = true
  #isWorking = true

  static async start(address: string, mode: 'NORMAL' | 'FIFO', cluster: JobCluster): Promise<JobLoad> {
    const session = await logIn(address)
    const { path } = await session.createQueue({ name: `jobs-${mode}`, queue_mode: mode })
    const group = `${path}/groups/${await session.createGroup(path, { name: 'workers' })}`
    return new JobLoad(cluster, session, mode === 'FIFO', path, group)
  }

  private constructor(cluster: JobCluster, session: Session, isFifo: boolean, queue: string, group: string) {
    this.#cluster = cluster
    this.#session = session
    this.#isFifo = isFifo
    this.#queue = queue
    this.#group = group
    this.#sender = this.#repeat(
      () => this.#isSending,
      () => this.#send(),
    )
    this.#worker = this.#repeat(
      () => this.#isWorking,
      () => this.#work(),
    )
  }

  /** Once all nodes are upgraded: waits until every feature has worked, and ends the load. */
  async verify(): Promise<void> {
    const unlessFaulty = (what: string, holds: () => boolean) =>
      until(what, () => holds() || this.#faults.length > 0, { limitMs: DRAIN_LIMIT_MS })
    const [counts, before] = [this.#counts, { ...this.#counts }]
    await unlessFaulty('a lock is renewed', () => counts.renewals > before.renewals)
    await unlessFaulty('a retry is delayed', () => counts.delays > before.delays)
    await unlessFaulty('a duplicate is dropped', () => this.#isFifo || counts.duplicates > before.duplicates)
    this.#isSending = false
    await this.#sender
    await unlessFaulty('all jobs are done', () => this.#open().length === 0)
    this.#isWorking = false
    await this.#worker
    process.stdout.write(`# ${JSON.stringify({ jobs: this.#jobs.length, ...counts })}\n`)
    assert.deepEqual(this.#faults, [])
  }

  #open(): number[] {
    return this.#jobs.flatMap(({ isSent, hasSucceeded }, number) => (isSent && !hasSucceeded ? [number] : []))
  }

  async #repeat(isOn: () => boolean, operation: () => Promise<void>): Promise<void> {
    try {
      for (; isOn(); await sleep(PAUSE_MS)) await operation()
    } catch (error) {
      this.#faults.push(String(error instanceof Error ? error.stack : error))
    }
  }

  /** Resolves to the body, or to null after a failure that the upgrade explains. */
  async #call(method: string, path: string, body?: unknown) {
    const addresses = this.#cluster.running()
    const { projectId, token } = this.#session
    const url = `http://${this.#cluster.random.pick(addresses)}/v2/${projectId}${path}`
    try {
      const response = await fetch(url, { method, headers: { 'X-Auth-Token': token }, body: JSON.stringify(body) })
      const json = await response.json()
      if (response.status > 500 || [BEING_CREATED, STALE_HANDLE].includes(json.code)) return null
      assert.ok(response.ok, `${method} ${path}: ${response.status} ${JSON.stringify(json)}`)
      return json
    } catch (error) {
      // This is how fetch reports a refused or lost connection.
      if (error instanceof TypeError) return null
      throw error
    }
  }

  async #send(): Promise<void> {
    if (this.#open().length >= MAX_OPEN) return
    const job = { isSent: false, hasSucceeded: false, isConfirmed: false, notBeforeMs: 0, place: null }
    const body = this.#jobs.push(job) - 1
    const message = this.#isFifo ? { body, key: `key-${body % KEYS}` } : { body, deduplication_id: `job-${body}` }
    const send = async () => (await this.#call('POST', `${this.#queue}/messages`, { messages: [message] }))?.messages[0]
    job.isSent = (await send())?.state === 0
    const repeated = this.#isFifo ? undefined : await send()
    if (repeated?.state !== 0) return
    assert.ok(!job.isSent || repeated.duplicate, `${body} is not taken for a duplicate`)
    if (job.isSent) this.#counts.duplicates++
    job.isSent = true
  }

  async #work(): Promise<void> {
    const [received] = (await this.#call('GET', `${this.#group}/messages?max_msgs=1&time_wait=1&lock_seconds=10`)) ?? []
    if (received === undefined) return
    const number: number = received.message.body
    const job = this.#jobs[number]!
    const isFirst = job.place === null
    this.#check(number, `${received.partition}:${received.message_offset}`)
    const settle = async (fields: object) => {
      const message = [{ handler: received.handler, ...fields }]
      return (await this.#call('POST', `${this.#group}/ack`, { message })) !== null
    }
    if (isFirst && number % 4 === 1 && (await settle({ status: 'renew', lock_seconds: 12 }))) this.#counts.renewals++
    if (isFirst && number % 4 === 2) {
      const notBeforeMs = Date.now() + RETRY_DELAY_MS
      if (await settle({ status: 'fail', delay_time: RETRY_DELAY_MS })) {
        job.notBeforeMs = notBeforeMs
        this.#counts.delays++
        return
      }
    }
    job.hasSucceeded = true
    job.isConfirmed = await settle({ status: 'success' })
  }

  #check(number: number, place: string): void {
    const job = this.#jobs[number]!
    job.place ??= place
    assert.equal(place, job.place, `${number} is stored twice`)
    assert.ok(!job.isConfirmed, `${number} is delivered after its success was confirmed`)
    assert.ok(Date.now() >= job.notBeforeMs, `${number} is retried early`)
    const passed = this.#open().filter((other) => other < number && other % KEYS === number % KEYS)
    if (this.#isFifo) assert.deepEqual(passed, [], `${number} overtakes others of its key`)
  }
}

// A queue whose messages pass their retention while nodes fail, and do not expire. One group has finished them all
// before the faults. The other works during the faults, and keeps some jobs unfinished until long after them.

import { strict as assert } from 'node:assert'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { QueueSetting } from '../queues/workload.ts'

const JOB_COUNT = 40
const LOCK_SECONDS = 5
/** The retention, and more than a round of the deletion of finished messages. */
const UNFINISHED_MS = 100_000

type Setting = Pick<QueueSetting, 'call' | 'pause' | 'now' | 'random'>

export class LastingJobs {
  readonly #setting: Setting
  readonly #random: SeededRandom
  #queue = ''
  #sentAtMs = 0
  #lastPosition = ''
  /** By group, the jobs for which no success has been submitted. */
  readonly #unfinished = { early: new Set<number>(), late: new Set<number>() }

  constructor(setting: Setting) {
    this.#setting = setting
    this.#random = setting.random
  }

  /** Needs the healthy cluster. */
  async fill(): Promise<void> {
    const { call, now } = this.#setting
    const created = await call('POST', '/queues', {
      name: 'lasting',
      queue_mode: this.#random.pick(['NORMAL', 'FIFO']),
      retention_seconds: 60,
      expire: false,
      deduplication_window: 1,
      groups: [{ name: 'early' }, { name: 'late' }],
    })
    assert.equal(created?.status, 201, JSON.stringify(created))
    this.#queue = `/queues/${created.body.id}`
    const messages = Array.from({ length: JOB_COUNT }, (_, body) => ({ body, key: `key-${body}` }))
    const sent = await call('POST', `${this.#queue}/messages`, { messages })
    assert.ok(sent?.body.messages.every(({ state }) => state === 0))
    this.#sentAtMs = now()
    for (const jobs of Object.values(this.#unfinished)) for (const { body } of messages) jobs.add(body)
    while (this.#unfinished.early.size > 0) await this.#work('early', JOB_COUNT, () => true)
  }

  /** Resolves when the late group has nothing left and the finished messages are gone. */
  async run(isWithinModel: boolean): Promise<void> {
    const { call, now, pause } = this.#setting
    const keptFrom = this.#random.below(JOB_COUNT)
    const isDone = (job: number) => (job < keptFrom || job % 2 === 0) && job < JOB_COUNT - 1 && this.#random.chance(0.8)
    for (; now() < this.#sentAtMs + UNFINISHED_MS; await pause()) await this.#work('late', 2, isDone)
    for (; !(await this.#isEmpty(isWithinModel)); await pause()) await this.#work('late', 10, () => true)
    if (!isWithinModel) return
    assert.deepEqual([...this.#unfinished.late], [], 'no unfinished job disappears')
    while ((await call('GET', `${this.#queue}/messages/${this.#lastPosition}/fate`))?.status !== 404) await pause()
  }

  async #isEmpty(isWithinModel: boolean): Promise<boolean> {
    const { groups } = (await this.#setting.call('GET', `${this.#queue}/groups`))?.body ?? {}
    const expired = groups?.filter((group) => group.expired_messages > 0) ?? []
    assert.ok(!isWithinModel || expired.length === 0, `no unfinished job disappears: ${JSON.stringify(expired)}`)
    return groups?.every((group) => group.available_messages === 0) === true
  }

  async #work(name: 'early' | 'late', count: number, isDone: (job: number) => boolean): Promise<void> {
    const { call } = this.#setting
    const group = `${this.#queue}/groups/${name}`
    const reply = await call('GET', `${group}/messages?max_msgs=${count}&time_wait=1&lock_seconds=${LOCK_SECONDS}`)
    for (const { message, handler, partition, message_offset } of reply?.status === 200 ? reply.body : []) {
      this.#lastPosition = `${partition}/${message_offset}`
      const outcome = isDone(message.body) ? { status: 'success' } : { status: 'fail', delay_time: 5000 }
      if (outcome.status === 'success') this.#unfinished[name].delete(message.body)
      await call('POST', `${group}/ack`, { message: [{ handler, ...outcome }] })
    }
  }
}

// A sender, workers and a reader of dead letters on one queue, over REST at any node, while nodes fail. Workers
// succeed, fail and drop messages at random, and some messages always fail. The nodes are simulated
// (../cluster/queue.ts) or real (test/clients/cluster/queues.ts); history.ts has the checks.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import { QueueHistory } from './history.ts'

export interface Reply {
  readonly status: number
  // biome-ignore lint/suspicious/noExplicitAny: parsed JSON, which the checks take apart
  readonly body: any
}

export interface QueueSetting {
  /** Calls some node, with a path below the project. Resolves to null if there is no response. */
  readonly call: (method: 'GET' | 'POST', path: string, body?: unknown) => Promise<Reply | null>
  /** The time between two operations of a client. */
  readonly pause: () => Promise<void>
  readonly now: () => number
  readonly random: SeededRandom
  readonly mode: 'NORMAL' | 'FIFO'
  /** Half of the messages are delayed by up to this. A delay takes a message out of the FIFO order. */
  readonly maxDelayMs: number
  /** How often a worker drops its messages, which then return after 15 s. */
  readonly dropChance: number
}

interface Consumed {
  readonly message: { readonly body: number }
  readonly handler: string
}

const WORKERS = 2
const MAX_CONSUME_COUNT = 3
const POISON_INTERVAL = 9
/** The sender waits for the workers, so that draining is short. */
const MAX_OPEN = 20
const BEING_CREATED = 10240032
const STALE_HANDLE = 10542209

export class QueueWorkload {
  readonly history = new QueueHistory()
  readonly #setting: QueueSetting
  #queue = ''
  #group = ''
  #isSending = true
  #isOver = false
  #sender: Promise<void> = Promise.resolve()
  #consumers: Promise<void>[] = []

  constructor(setting: QueueSetting) {
    this.#setting = setting
  }

  /** Creates the queue and the group on a healthy cluster, and starts the clients. */
  async start(): Promise<void> {
    const { mode } = this.#setting
    const queue = { name: mode, queue_mode: mode, redrive_policy: 'enable', max_consume_count: MAX_CONSUME_COUNT }
    this.#queue = `/queues/${(await this.#create('/queues', queue)).id}`
    const { groups } = await this.#create(`${this.#queue}/groups`, { groups: [{ name: 'workers' }] })
    this.#group = `${this.#queue}/groups/${groups[0].id}`
    this.#sender = this.#repeat(
      () => this.#isSending,
      () => this.#send(),
    )
    const isOn = () => !this.#isOver
    this.#consumers = Array.from({ length: WORKERS }, () => this.#repeat(isOn, () => this.#work()))
    this.#consumers.push(this.#repeat(isOn, () => this.#readDeadLetters()))
  }

  /** Resolves once another message has been sent, and the clients and the group's counters agree that none is left. */
  async drain(): Promise<void> {
    const { history } = this
    const { sent } = history.counts
    const until = async (isDone: () => boolean | Promise<boolean>) => {
      while (history.faults.length === 0 && !(await isDone())) await this.#setting.pause()
    }
    await until(() => history.counts.sent > sent)
    this.#isSending = false
    await this.#sender
    await until(async () => history.open.length === 0 && (await this.#isEmpty()))
    this.#isOver = true
    await Promise.all(this.#consumers)
    history.verify(this.#setting.mode === 'FIFO')
  }

  async #create(path: string, body: unknown) {
    const reply = await this.#setting.call('POST', path, body)
    if (reply?.status !== 201) throw new Error(`POST ${path}: ${JSON.stringify(reply)}`)
    return reply.body
  }

  async #repeat(isOn: () => boolean, operation: () => Promise<void>): Promise<void> {
    try {
      for (; isOn(); await this.#setting.pause()) await operation()
    } catch (error) {
      this.history.faults.push(String(error instanceof Error ? error.stack : error))
    }
  }

  /** Resolves to the body, or to null after a failure that a fault explains. Any other failure is thrown. */
  async #call(method: 'GET' | 'POST', path: string, body?: unknown) {
    const reply = await this.#setting.call(method, path, body)
    if (reply === null || reply.status > 500 || [BEING_CREATED, STALE_HANDLE].includes(reply.body.code)) return null
    if (reply.status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(reply)}`)
    return reply.body
  }

  async #send(): Promise<void> {
    const { random, now, maxDelayMs } = this.#setting
    if (this.history.open.length >= MAX_OPEN) return
    const messages = Array.from({ length: random.between(1, 4) }, () => {
      const delayTime = random.chance(0.5) ? random.between(0, maxDelayMs) : 0
      return { body: this.history.add(now() + delayTime), delayTime }
    })
    const results = (await this.#call('POST', `${this.#queue}/messages`, { messages }))?.messages ?? []
    for (const [index, { state }] of results.entries()) if (state === 0) this.history.onSent(messages[index]!.body)
  }

  async #work(): Promise<void> {
    const { random, now, dropChance } = this.#setting
    const { history } = this
    const requestedAt = history.tick()
    const query = `max_msgs=${random.between(1, 5)}&time_wait=1&ack_wait=15`
    const consumed: Consumed[] = (await this.#call('GET', `${this.#group}/messages?${query}`)) ?? []
    if (consumed.length === 0) return
    const numbers = consumed.map(({ message }) => message.body)
    history.onDelivered(numbers, requestedAt, now())
    if (random.chance(dropChance)) return
    if (random.chance(0.3)) await this.#setting.pause()
    const statuses = numbers.map((number) =>
      number % POISON_INTERVAL === 4 || random.chance(0.1) ? 'fail' : 'success',
    )
    const successCount = statuses.includes('fail') ? statuses.indexOf('fail') : statuses.length
    for (const number of numbers.slice(0, successCount)) history.onSuccess(number)
    const message = consumed.map(({ handler }, index) => ({ handler, status: statuses[index] }))
    const confirmedCount = (await this.#call('POST', `${this.#group}/ack`, { message }))?.success ?? 0
    if (confirmedCount > successCount) throw new Error(`${confirmedCount} of ${statuses} are confirmed`)
    for (const number of numbers.slice(0, confirmedCount)) history.onConfirmed(number)
  }

  async #readDeadLetters(): Promise<void> {
    const consumed: Consumed[] = (await this.#call('GET', `${this.#group}/deadletters?time_wait=1&ack_wait=15`)) ?? []
    for (const { message } of consumed) this.history.onDeadLetter(message.body)
    const message = consumed.map(({ handler }) => ({ handler, status: 'success' }))
    if (message.length > 0) await this.#call('POST', `${this.#group}/deadletters/ack`, { message })
  }

  async #isEmpty(): Promise<boolean> {
    const group = (await this.#call('GET', `${this.#queue}/groups?include_deadletter=true`))?.groups[0]
    return group?.available_messages === 0 && group.available_deadletters === 0
  }
}

// A backlog of mixed priorities that grows while nodes fail. Each job is sent twice at once, with one de-duplication id
// and usually two priorities. At the end the queue is read at one node:
//
//   - each id is stored once, in a partition of the priority that it was sent with
//   - no job passes a more urgent one, unless the nine responses before it had that higher priority
//   - a priority never has ten responses in a row while a lower one waits

import { strict as assert } from 'node:assert'
import type { ScheduleSetting } from './schedules.ts'

export interface PrioritySetting extends ScheduleSetting {
  /** Always calls the same node, because each node has its own turns. */
  readonly callOneNode: ScheduleSetting['call']
  /** Changes whenever a partition of the topic, or of the groups' state, gets a leader. Null if that is unknown. */
  readonly leaderEpochs: (topic: string) => Promise<string | null>
}

const PRIORITIES = ['high', 'normal', 'low']
const IN_PARTITION_ORDER = ['normal', 'high', 'low']
const MAX_STREAK = 9
const PAUSES_PER_SEND = 4
const MAX_IDS = 60
/** Of each priority, so that the lower ones need their turns. */
const FINAL_COUNT = 12

export class PriorityBacklog {
  readonly #setting: PrioritySetting
  /** The id that the sends of each de-duplication id have returned. */
  readonly #ids = new Map<string, string>()
  /** By partition and offset, because a delivery can be repeated. */
  readonly #stored = new Map<string, { readonly name: string; readonly id: string }>()
  /** The priority of each response; null if a change of leader or a lost response may have disturbed the order. */
  #order: string[] | null = []
  #created = { id: '', kafka_topic: '', partition_count: 0 }
  #sender: Promise<void> = Promise.resolve()
  #isSending = true

  constructor(setting: PrioritySetting) {
    this.#setting = setting
  }

  get #queue(): string {
    return `/queues/${this.#created.id}`
  }

  /** Needs a healthy cluster. The first id is older than the priorities. */
  async start(): Promise<void> {
    const definition = { name: 'urgent', deduplication_window: 3600, groups: [{ name: 'workers' }] }
    this.#created = await this.#call('POST', '/queues', definition)
    await this.#send('0', 'normal')
    this.#created = { ...this.#created, ...(await this.#call('PATCH', this.#queue, { priorities: true })) }
  }

  /** Resolves after `drain` has begun. */
  watch(): Promise<void> {
    this.#sender = this.#sendAll()
    return this.#sender
  }

  async drain(): Promise<void> {
    const { callOneNode, leaderEpochs, pause } = this.#setting
    this.#isSending = false
    await this.#sender
    await Promise.all([...this.#ids.keys()].map((name) => this.#send(name, 'high')))
    const last = PRIORITIES.flatMap((priority) => Array.from({ length: FINAL_COUNT }, () => priority))
    await Promise.all(last.map((priority, at) => this.#send(`last-${at}`, priority)))
    const epochs = await leaderEpochs(this.#created.kafka_topic)
    const group = `${this.#queue}/groups/workers`
    while ((await this.#call('GET', `${this.#queue}/groups`)).groups[0].available_messages !== 0) {
      const reply = await callOneNode('GET', `${group}/messages?max_msgs=1&time_wait=1&ack_wait=15`)
      const job = reply?.status === 200 ? reply.body[0] : undefined
      if (job === undefined || job.delivery_count > 1) this.#order = null
      if (job === undefined) await pause()
      else {
        this.#onDelivered(job)
        await callOneNode('POST', `${group}/ack`, { message: [{ handler: job.handler, status: 'success' }] })
      }
    }
    if (epochs === null || (await leaderEpochs(this.#created.kafka_topic)) !== epochs) this.#order = null
  }

  /** Returns the number of jobs whose order was checked. */
  verify(): number {
    const stored = Array.from(this.#stored.values(), ({ name, id }) => `${name} ${id}`)
    const sent = Array.from(this.#ids, ([name, id]) => `${name} ${id}`)
    assert.deepEqual(stored.sort(), sent.sort(), 'each de-duplication id stores one job, whatever its priority')
    const order = this.#order ?? []
    verifyTurns(order, 'high')
    verifyTurns(
      order.filter((priority) => priority !== 'high'),
      'normal',
    )
    return order.length
  }

  async #sendAll(): Promise<void> {
    const { random, pause } = this.#setting
    while (this.#isSending) {
      const isNew = this.#ids.size < MAX_IDS && random.chance(0.6)
      const name = `${isNew ? this.#ids.size : random.below(this.#ids.size)}`
      await Promise.all([0, 1].map(() => this.#send(name, random.pick(PRIORITIES))))
      for (let left = PAUSES_PER_SEND; left > 0; left--) await pause()
    }
  }

  async #send(name: string, priority: string): Promise<void> {
    const messages = [{ body: { name, priority }, priority, deduplication_id: name }]
    const { id } = (await this.#call('POST', `${this.#queue}/messages`, { messages, return_id: true })).messages[0]
    assert.equal(id, this.#ids.getOrInsert(name, id), `the sends of ${name} return one id`)
  }

  #onDelivered({ message, message_id: id, partition, message_offset: offset }): void {
    const { name, priority } = message.body
    const ofPartition = IN_PARTITION_ORDER[Math.floor(partition / this.#created.partition_count)]
    assert.deepEqual([message.priority ?? 'normal', ofPartition], [priority, priority], `${name} keeps its priority`)
    this.#stored.set(`${partition}:${offset}`, { name, id })
    this.#order?.push(priority)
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

/** All others in `order` are lower than `higher`. All jobs were waiting from the start. */
function verifyTurns(order: readonly string[], higher: string): void {
  let streak = 0
  for (const [at, priority] of order.entries()) {
    const rest = order.slice(at)
    if (!rest.includes(higher) || rest.every((one) => one === higher)) return
    assert.equal(priority === higher, streak < MAX_STREAK, `${higher} goes first, nine times in ten: ${order}`)
    streak = priority === higher ? streak + 1 : 0
  }
}

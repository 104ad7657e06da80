// The scenarios of queues, over REST. A message is stored once. It is confirmed for one delivery or becomes one dead
// letter, and is delivered neither after that nor under a renewed lock. A handle is valid while its lock lasts.

import { strict as assert } from 'node:assert'
import { CATALOG_TOPIC, GROUP_TOPIC, SHARE_TOPIC } from '../../../protocol/internal-topics.ts'
import { logIn, startQueue } from '../cluster/queue.ts'
import { isAboveReplication, type Scenario, type Trial } from './every-message.ts'
import { CONTROLLER, FOLLOWER, OLD_LEADER, type ScriptedCluster, SUCCESSOR } from './scripted-cluster.ts'

export const QUEUE_PROPERTIES = {
  ...Object.fromEntries(Object.entries(startQueue.properties!).filter(([name]) => name.startsWith('milena.service'))),
  'milena.queues.partitions': '1',
  'default.replication.factor': '1',
}

const STALE_HANDLE = 10542209
const BEING_CREATED = 10240032
const LOCK_SECONDS = 2
/** Longer than any case. */
const HOUR_SECONDS = 3600

type Subject = 'messages' | 'state'

/** The topic whose leader changes, and the node at which the operation's worker calls. */
const VARIANTS: [Subject, string, number][] = [
  ['messages', 'atLeader', OLD_LEADER],
  ['messages', 'forwarded', CONTROLLER],
  ['state', 'atLeader', CONTROLLER],
]

export const QUEUE_SCENARIOS: Scenario[] = VARIANTS.map(([subject, name, nodeId]) => ({
  name: `queue/${subject}/${name}`,
  properties: QUEUE_PROPERTIES,
  isTarget: (message) => isAboveReplication(message) && !message.kind.endsWith('Catalog'),
  prepare: (cluster) => prepare(cluster, subject, nodeId),
}))

/** The returned function resolves to null if the call may or may not have taken effect. */
export async function restClient(cluster: ScriptedCluster) {
  let nextNodeId = CONTROLLER
  const { call } = await logIn(cluster, () => nextNodeId)
  return async (nodeId: number, method: string, path: string, body?: unknown) => {
    nextNodeId = nodeId
    const reply = await call(method, path, body)
    if (reply === null || reply.status > 500 || reply.body.code === BEING_CREATED) return null
    assert.ok(reply.status < 300 || reply.body.code === STALE_HANDLE, `${method} ${path}: ${JSON.stringify(reply)}`)
    return reply
  }
}

interface Job {
  readonly number: number
  readonly handler: string
}

async function prepare(cluster: ScriptedCluster, subject: Subject, nodeId: number): Promise<Trial> {
  const queue = new Queue(cluster, await restClient(cluster))
  await cluster.runUntilSettled(queue.create(subject))
  let sending: Promise<unknown> = Promise.resolve()
  return {
    async operate() {
      sending = queue.send(nodeId, 2)
      await sending
      const [done, rejected, failed] = await queue.receive(nodeId)
      await queue.acknowledge(nodeId, [failed, 'fail'], [rejected, 'reject'])
      await queue.acknowledge(nodeId, [done, 'success'])
    },
    async work(deliver) {
      await sending
      await queue.send(CONTROLLER, 2)
      const jobs = await cluster.until('messages are received', async () => {
        const received = await queue.receive(CONTROLLER)
        return received.length > 0 && received
      })
      // The oldest message keeps the start offset from passing the others, which would hide their state.
      const [kept, ...others] = jobs
      await queue.acknowledge(CONTROLLER, [kept, 'renew'])
      for (const job of others) await queue.acknowledge(CONTROLLER, [job, 'success'])
      await deliver()
      await queue.release()
    },
    async probe() {
      await Promise.all([queue.receive(OLD_LEADER), queue.renewAgain(OLD_LEADER)])
    },
    check: () => queue.drain(),
  }
}

class Queue {
  readonly #cluster: ScriptedCluster
  readonly #call: Awaited<ReturnType<typeof restClient>>
  #topic = ''
  #queue = ''
  #group = ''
  #sentCount = 0
  readonly #offsets = new Map<number, number>()
  readonly #confirmed = new Set<number>()
  readonly #rejected = new Set<number>()
  /** An acknowledgement that would end these has had no response. */
  readonly #inDoubt = new Set<number>()
  /** The jobs for which a renewal was sent, and whether it is confirmed. */
  readonly #renewed = new Map<Job, boolean>()

  constructor(cluster: ScriptedCluster, call: Awaited<ReturnType<typeof restClient>>) {
    this.#cluster = cluster
    this.#call = call
  }

  async create(subject: Subject): Promise<void> {
    const cluster = this.#cluster
    cluster.subject = subject === 'state' ? SHARE_TOPIC : ''
    await cluster.createTopics([GROUP_TOPIC, SHARE_TOPIC])
    const settings = { redrive_policy: 'enable', max_consume_count: 100, deduplication_window: HOUR_SECONDS }
    const { body } = (await this.#call(CONTROLLER, 'POST', '/queues', { name: 'jobs', ...settings }))!
    this.#queue = `/queues/${body.id}`
    const added = await this.#call(CONTROLLER, 'POST', `${this.#queue}/groups`, { groups: [{ name: 'workers' }] })
    this.#group = `${this.#queue}/groups/${added!.body.groups[0].id}`
    this.#topic = body.kafka_topic
    cluster.subject ||= this.#topic
    const topics = [...cluster.services(CONTROLLER).metadata.image.topics.values()].map(({ name }) => name)
    await cluster.placeTopics(topics.filter((name) => !name.startsWith('__')))
    // The catalog is led by a node that does not fail, because every call needs it.
    await cluster.reassign(CATALOG_TOPIC, [CONTROLLER, SUCCESSOR, FOLLOWER])
    // The first send sets up the de-duplication, whose messages would otherwise be most of the operation's.
    await this.send(CONTROLLER, 1)
  }

  /** Repeats the call with the same de-duplication ids until all messages are stored. */
  async send(nodeId: number, count: number): Promise<void> {
    const numbers = Array.from({ length: count }, () => ++this.#sentCount)
    const messages = numbers.map((body) => ({ body, deduplication_id: `id-${body}` }))
    await this.#cluster.until('messages are sent', async () => {
      const reply = await this.#call(nodeId, 'POST', `${this.#queue}/messages`, { messages })
      nodeId = CONTROLLER
      return reply?.body.messages.every(({ state }) => state === 0)
    })
  }

  async receive(nodeId: number): Promise<Job[]> {
    const ended = new Set([...this.#confirmed, ...this.#rejected])
    const locks = [...this.#renewed].flatMap(([job, isConfirmed]) => (isConfirmed ? job : []))
    const query = `max_msgs=10&time_wait=1&lock_seconds=${LOCK_SECONDS}`
    const received = (await this.#call(nodeId, 'GET', `${this.#group}/messages?${query}`))?.body ?? []
    return received.map(({ message: { body: number }, handler, message_offset: offset }) => {
      assert.ok(!ended.has(number), `message ${number} is delivered after its confirmed end`)
      const isLocked = locks.some((job) => job.number === number && this.#renewed.has(job))
      assert.ok(!isLocked, `message ${number} is delivered under a renewed lock`)
      assert.equal(offset, this.#offsets.get(number) ?? offset, `message ${number} is stored once`)
      this.#offsets.set(number, offset)
      return { number, handler }
    })
  }

  /** Each entry is a call of its own. Resolves to whether the last one got a definite response. */
  async acknowledge(nodeId: number, ...entries: [Job | undefined, string][]): Promise<boolean> {
    let isDefinite = true
    for (const [job, status] of entries) if (job !== undefined) isDefinite = await this.#settle(nodeId, job, status)
    return isDefinite
  }

  async #settle(nodeId: number, job: Job, status: string): Promise<boolean> {
    const { number, handler } = job
    const [isRenewal, wasLocked] = [status === 'renew', this.#renewed.get(job) === true]
    if (isRenewal && !wasLocked) this.#renewed.set(job, false)
    const message = [{ handler, status, ...(isRenewal && { lock_seconds: HOUR_SECONDS }) }]
    const reply = await this.#call(nodeId, 'POST', `${this.#group}/ack`, { message })
    if (reply === null && (status === 'success' || status === 'reject')) this.#inDoubt.add(number)
    if (reply?.body.code === STALE_HANDLE) {
      assert.ok(!(wasLocked && this.#renewed.has(job)), `the handle of message ${number} is refused under its lock`)
    } else if (reply !== null && isRenewal) {
      if (this.#renewed.has(job)) this.#renewed.set(job, true)
    } else if (reply !== null && (status === 'success' || status === 'reject')) {
      assert.ok(!this.#confirmed.has(number) && !this.#rejected.has(number), `message ${number} ends twice`)
      ;(status === 'success' ? this.#confirmed : this.#rejected).add(number)
    }
    return reply !== null
  }

  async renewAgain(nodeId: number): Promise<void> {
    for (const [job, isConfirmed] of [...this.#renewed]) if (isConfirmed) await this.#settle(nodeId, job, 'renew')
  }

  async release(): Promise<void> {
    for (const job of [...this.#renewed.keys()]) {
      this.#renewed.delete(job)
      await this.#cluster.until('a message is released', () => this.#settle(CONTROLLER, job, 'release'))
    }
  }

  /** Another leader loads the stored state, and delivers what is left. Then each message must have had one end. */
  async drain(): Promise<void> {
    const cluster = this.#cluster
    // A stale write may have changed the stored state behind the present leader's back, so that leader delivers first.
    await cluster.sleep(LOCK_SECONDS * 1000)
    await this.receive(CONTROLLER)
    const { leader, replicas } = cluster.partitionOf(this.#topic)
    const next = leader === SUCCESSOR ? OLD_LEADER : SUCCESSOR
    await cluster.reassign(this.#topic, [next, ...replicas.filter((id) => id !== next)])
    const group = await cluster.until('the queue is empty', async () => {
      for (const job of await this.receive(CONTROLLER)) await this.#settle(CONTROLLER, job, 'success')
      const listed = await this.#call(CONTROLLER, 'GET', `${this.#queue}/groups?include_deadletter=true`)
      return listed?.body.groups.find(({ available_messages }) => available_messages === 0)
    })
    assert.equal(group.produced_messages, this.#sentCount, 'each message is stored once')
    const path = `${this.#group}/deadletters?max_msgs=10&time_wait=1`
    const read = () => cluster.until('the dead letters are read', () => this.#call(CONTROLLER, 'GET', path))
    const letters = group.produced_deadletters === 0 ? [] : (await read()).body.map(({ message }) => message.body)
    for (let number = 1; number <= this.#sentCount; number++) {
      const letterCount = letters.filter((one) => one === number).length
      const endCount = letterCount + Number(this.#confirmed.has(number))
      assert.ok(
        endCount === 1 || (endCount === 0 && this.#inDoubt.has(number)),
        `message ${number} has ${endCount} ends`,
      )
      assert.ok(letterCount === 1 || !this.#rejected.has(number), `the rejected message ${number} is a dead letter`)
    }
  }
}

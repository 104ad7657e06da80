// A queue whose messages pass their retention while nodes fail. One group has workers that are too slow, one has none,
// and one has none and wants only some labels. In the end each group accounts for every message exactly once.
// Beside it runs a queue whose messages do not expire (lasting-jobs.ts).

import { strict as assert } from 'node:assert'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import type { QueueSetting } from '../queues/workload.ts'
import { LastingJobs } from './lasting-jobs.ts'
import { logIn, startQueue } from './queue.ts'
import type { Stage, StartWorkload, Workload } from './workload.ts'

const RETENTION_MS = 60_000
/** The messages are sent over this time, and so they expire for as long. */
const SENDING_MS = 20_000
const SENDS = 16
const WORKERS = 2
const DRAIN_LIMIT_MS = 300_000
const BEING_CREATED = 10240032
const STALE_HANDLE = 10542209

export const startExpiry: StartWorkload = Object.assign(start, {
  properties: { ...startQueue.properties, 'log.retention.check.interval.ms': '1000' },
  // A full disk deletes expired messages before the groups have read their labels or made dead letters.
  faultsBeyondModel: ['fullDisk'],
})

interface Job {
  readonly isLabelled: boolean
  /** `unknown`: it was submitted, and may or may not have been applied. */
  success: 'none' | 'unknown' | 'confirmed'
  /** A failure or a rejection was confirmed, so it must not simply expire if the queue has dead letters. */
  hasFailed: boolean
  isLetter: boolean
  /** The path of its fate, once it has been received. */
  position: string | null
}

async function start({ cluster, pace, isWithinModel = true }: Stage): Promise<Workload> {
  const random = cluster.simulation.random.fork()
  const { call } = await logIn(cluster, () => random.pick(cluster.nodeIds))
  const pause = () => new Promise<void>((resolve) => pace.later(resolve))
  const lasting = new LastingJobs({ call, pause, random: random.fork(), now: () => cluster.simulation.nowMs })
  await cluster.runUntilSettled(lasting.fill())
  const queue = new ExpiringQueue(cluster, call, random, pause)
  await cluster.runUntilSettled(queue.fill())
  await cluster.simulation.run(RETENTION_MS - SENDING_MS - random.between(1000, 6000))
  queue.startWorkers()
  const lastingRun = lasting.run(isWithinModel)
  cluster.watch(lastingRun)
  return {
    eventsPerOperation: 400,
    // The workers throw through `cluster.watch`.
    check() {},
    keptOffset: (topic) => (topic.startsWith('k-') ? Number.POSITIVE_INFINITY : 0),
    async drain() {
      let isDrained = false
      cluster.watch(Promise.all([queue.drain(isWithinModel), lastingRun]).then(() => (isDrained = true)))
      await cluster.runUntil(() => isDrained, DRAIN_LIMIT_MS)
    },
    verify: () => queue.counts,
  }
}

class ExpiringQueue {
  readonly counts = { expired: 0, expiredLetters: 0, rejections: 0, releases: 0, confirmed: 0 }
  readonly #cluster: FaultyCluster
  readonly #send: QueueSetting['call']
  readonly #random: SeededRandom
  readonly #pause: () => Promise<void>
  readonly #hasLetters: boolean
  readonly #jobs: Job[] = []
  #queue = ''
  #group = ''
  /** When the last message has passed its retention. */
  #expiredAtMs = 0
  #isWorking = true
  #workers: Promise<void>[] = []

  constructor(cluster: FaultyCluster, send: QueueSetting['call'], random: SeededRandom, pause: () => Promise<void>) {
    this.#cluster = cluster
    this.#send = send
    this.#random = random
    this.#pause = pause
    this.#hasLetters = random.chance(0.6)
  }

  /** Needs the healthy cluster, so that the number of messages is known. */
  async fill(): Promise<void> {
    const random = this.#random
    const { id } = await this.#create('/queues', {
      name: 'expiring',
      ...random.pick([{ queue_mode: 'NORMAL' }, { queue_mode: 'NORMAL', fair: true }, { queue_mode: 'FIFO' }]),
      retention_seconds: RETENTION_MS / 1000,
      deduplication_window: 1,
      ...(this.#hasLetters && { redrive_policy: 'enable', max_consume_count: 3 }),
    })
    this.#queue = `/queues/${id}`
    const definitions = [{ name: 'slow' }, { name: 'absent' }, { name: 'labelled', tags: ['eu'] }]
    const { groups } = await this.#create(`${this.#queue}/groups`, { groups: definitions })
    this.#group = `${this.#queue}/groups/${groups[0].id}`
    for (let round = 0; round < SENDS; round++) {
      const messages = Array.from({ length: random.between(1, 8) }, () => {
        const isLabelled = random.chance(0.3)
        const body =
          this.#jobs.push({ isLabelled, success: 'none', hasFailed: false, isLetter: false, position: null }) - 1
        return { body, key: `key-${random.below(20)}`, tags: [isLabelled ? 'eu' : 'us'] }
      })
      const results = (await this.#create(`${this.#queue}/messages`, { messages })).messages
      assert.ok(
        results.every(({ state }) => state === 0),
        'the healthy cluster stores every message',
      )
      await sleep(this.#cluster.clientHost.timers, SENDING_MS / SENDS)
    }
    this.#expiredAtMs = this.#cluster.simulation.nowMs + RETENTION_MS
  }

  startWorkers(): void {
    this.#workers = Array.from({ length: WORKERS }, async () => {
      for (; this.#isWorking; await this.#pause()) await this.#work()
    })
    for (const worker of this.#workers) this.#cluster.watch(worker)
  }

  /** The workers stop, so that the rest ends without any receive. */
  async drain(isWithinModel: boolean): Promise<void> {
    this.#isWorking = false
    await Promise.all(this.#workers)
    const { timers } = this.#cluster.clientHost
    while (!(await this.#isEmpty())) await sleep(timers, 5000)
    // Longer than any lock, and then a round of the leaders' search for expired messages.
    await sleep(timers, 25_000)
    if (this.#hasLetters) await this.#readLetters()
    await this.#verify(isWithinModel)
  }

  async #create(path: string, body: object) {
    const reply = await this.#send('POST', path, body)
    assert.equal(reply?.status, 201, `POST ${path}: ${JSON.stringify(reply)}`)
    return reply.body
  }

  /** Resolves to null if the call may or may not have taken effect. */
  async #call(method: 'GET' | 'POST', path: string, body?: unknown) {
    const reply = await this.#send(method, path, body)
    if (reply === null || reply.status > 500 || reply.body.code === BEING_CREATED) return null
    const isExpected =
      reply.status < 300 || reply.body.code === STALE_HANDLE || (reply.status === 404 && /fate$/.test(path))
    assert.ok(isExpected, `${method} ${path}: ${JSON.stringify(reply)}`)
    return reply
  }

  async #get(path: string) {
    for (; ; await this.#pause()) {
      const reply = await this.#call('GET', path)
      if (reply !== null) return reply
    }
  }

  async #work(): Promise<void> {
    const random = this.#random
    const query = `max_msgs=1&time_wait=1&lock_seconds=${random.pick([1, 5, 12])}`
    const [received] = (await this.#call('GET', `${this.#group}/messages?${query}`))?.body ?? []
    if (received === undefined) return
    const job = this.#jobs[received.message.body]!
    job.position = `${received.partition}/${received.message_offset}`
    if (random.chance(0.15)) return
    for (let pauses = random.below(4); pauses > 0; pauses--) await this.#pause()
    const status = random.pick(['success', 'success', 'fail', 'release', this.#hasLetters ? 'reject' : 'fail'])
    const delayMs = status === 'fail' ? random.pick([0, 2000, 3_600_000]) : undefined
    if (status === 'success' && job.success === 'none') job.success = 'unknown'
    const message = [{ handler: received.handler, status, delay_time: delayMs }]
    const reply = await this.#call('POST', `${this.#group}/ack`, { message })
    if (reply?.status !== 200) return
    if (status === 'success') job.success = 'confirmed'
    job.hasFailed ||= status === 'fail' || status === 'reject'
    this.counts.rejections += Number(status === 'reject')
    this.counts.releases += Number(status === 'release')
  }

  async #groups() {
    for (; ; await this.#pause()) {
      const { groups } = (await this.#get(`${this.#queue}/groups?include_deadletter=true`)).body
      if (groups.every((group) => group.expired_messages !== undefined)) return groups
    }
  }

  /** Counting a group loads it. Two of them are left to the leaders' own search until the end. */
  async #isEmpty(): Promise<boolean> {
    const { groups } = (await this.#get(`${this.#queue}/groups?page_size=1&current_page=1`)).body
    const nowMs = this.#cluster.simulation.nowMs
    return groups[0].available_messages === 0 && nowMs >= this.#expiredAtMs
  }

  async #readLetters(): Promise<void> {
    const positions = new Map<number, number>()
    while ((await this.#groups())[0].available_deadletters > 0) {
      const letters = (await this.#get(`${this.#group}/deadletters?time_wait=1&lock_seconds=5`)).body
      for (const { message, message_offset: offset, origin } of letters) {
        assert.ok(this.#jobs[message.body], `a dead letter has lost its content: ${JSON.stringify(message)}`)
        assert.equal(positions.get(message.body) ?? offset, offset, `${message.body} is a dead letter once`)
        this.counts.expiredLetters += Number(origin.cause === 'expired' && !positions.has(message.body))
        positions.set(message.body, offset)
        this.#jobs[message.body]!.isLetter = true
      }
      const message = letters.map(({ handler }) => ({ handler, status: 'success' }))
      if (message.length > 0) await this.#call('POST', `${this.#group}/deadletters/ack`, { message })
    }
  }

  async #verify(isWithinModel: boolean): Promise<void> {
    const jobs = this.#jobs
    const count = (isMeant: (job: Job) => boolean) => jobs.filter(isMeant).length
    const [slow, absent, labelled] = await this.#groups()
    assert.equal(absent.expired_messages, jobs.length, 'a group without workers counts every message once')
    const excess = labelled.expired_messages - count((job) => job.isLabelled)
    assert.ok(isWithinModel ? excess === 0 : excess >= 0, `a group of one label counts ${excess} more`)
    const least = count(({ success, isLetter }) => success === 'none' && !isLetter)
    const most = count(({ success, isLetter }) => success !== 'confirmed' && !isLetter)
    const expired = slow.expired_messages
    assert.ok(least <= expired && expired <= most, `${expired} are counted as expired, in place of ${least} to ${most}`)
    for (const [number, { success, isLetter, hasFailed, position }] of jobs.entries()) {
      assert.ok(!(isLetter && success === 'confirmed'), `${number} is confirmed and a dead letter`)
      const isOwed = isWithinModel && this.#hasLetters && hasFailed && success === 'none'
      assert.ok(isLetter || !isOwed, `the retry of ${number} has neither happened nor become a dead letter`)
      if (position === null) continue
      const fates = (await this.#get(`${this.#queue}/messages/${position}/fate`)).body.groups ?? []
      for (const { name, state } of fates) {
        const mayBeDone = name === 'slow' && success !== 'none' && !isLetter
        assert.ok(mayBeDone || state !== 'acknowledged', `${number} is shown as acknowledged in the group ${name}`)
      }
    }
    Object.assign(this.counts, { expired, confirmed: count(({ success }) => success === 'confirmed') })
  }
}

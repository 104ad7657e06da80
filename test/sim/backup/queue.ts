// A queue of jobs over REST, half of them delayed. A worker writes each job's result to a topic and then acknowledges
// the job, or fails it, which makes it a dead letter. In every restore point, each job that was sent before the last
// complete barrier has a result, is delivered, or is a dead letter. A complete point delivers none twice, and none that
// was acknowledged or cancelled before it.

import { strict as assert } from 'node:assert'
import { batchOf } from '../../harness/broker.ts'
import { logIn } from '../cluster/queue.ts'
import { createTopics } from '../cluster/workload.ts'
import type { QueueSetting } from '../queues/workload.ts'
import { connectTo } from '../routing-client.ts'
import { type BackupStage, type BackupWorkload, inspect, type Restored, readAll } from './workload.ts'

const RESULTS = 'results'
const MAX_DELAY_MS = 2000
const POISON_INTERVAL = 4
const CANCEL_INTERVAL = 5
/** A lock that the point has may have to expire first. */
const MAX_DRAIN_MS = 45_000

type Call = QueueSetting['call']

interface Paths {
  readonly id: string
  readonly queue: string
  readonly group: string
}

interface Consumed {
  readonly message: { readonly body: number }
  readonly handler: string
}

export async function startJobs(stage: BackupStage): Promise<BackupWorkload> {
  const { cluster } = stage
  const random = cluster.simulation.random.fork()
  await createTopics(stage, { [RESULTS]: 1 })
  const { call } = await logIn(cluster, () => random.pick(cluster.nodeIds))
  const mode = { queue_mode: random.pick(['NORMAL', 'FIFO']) }
  const create = (definition: object) => cluster.runUntilSettled(createQueue(call, { ...mode, ...definition }))
  const letters = random.chance(0.4) ? await create({ name: 'letters' }) : null
  const redrive = { redrive_policy: 'enable', max_consume_count: 1, dead_letter_queue_id: letters?.id }
  return new Jobs(stage, call, await create({ name: 'jobs', ...redrive }), letters)
}

async function createQueue(call: Call, definition: object): Promise<Paths> {
  const create = async (path: string, body: object) => {
    const reply = await call('POST', path, body)
    assert.equal(reply?.status, 201, `POST ${path}: ${JSON.stringify(reply)}`)
    return reply.body
  }
  const { id } = await create('/queues', definition)
  const { groups } = await create(`/queues/${id}/groups`, { groups: [{ name: 'workers' }] })
  return { id, queue: `/queues/${id}`, group: `/queues/${id}/groups/${groups[0].id}` }
}

async function receive(call: Call, path: string, count: number): Promise<Consumed[]> {
  const reply = await call('GET', `${path}?time_wait=1&ack_wait=15&max_msgs=${count}`)
  return reply?.status === 200 ? reply.body : []
}

class Jobs implements BackupWorkload {
  readonly #stage: BackupStage
  readonly #jobs: Paths
  readonly #letters: Paths | null
  /** When the response came, by job. */
  readonly #sentMs = new Map<number, number>()
  readonly #acknowledgedMs = new Map<number, number>()
  /** The jobs that may have been cancelled. */
  readonly #cancelling = new Set<number>()
  #count = 0
  #running = new AbortController()

  constructor(stage: BackupStage, call: Call, jobs: Paths, letters: Paths | null) {
    this.#stage = stage
    this.#jobs = jobs
    this.#letters = letters
    this.#repeat(() => this.#send(call))
    this.#repeat((signal) => this.#work(call, signal))
  }

  check(): void {
    this.#stage.cluster.check()
  }

  stop(): void {
    this.#running.abort()
  }

  async consume(): Promise<void> {
    const { call } = await logIn(this.#stage.cluster, () => 1)
    this.#running = new AbortController()
    this.#repeat((signal) => this.#work(call, signal))
  }

  async verify({ cluster, point: { timeMs, completeMs } }: Restored): Promise<void> {
    const before = (times: Map<number, number>) => [...times].flatMap(([job, ms]) => (ms < completeMs! ? job : []))
    const results = (await inspect(cluster, (client) => readAll(client, RESULTS))).map(({ value }) => Number(value))
    // Only a single controller commits a due job or a dead letter alone.
    if (!cluster.hasOneController) await cluster.startAll()
    const { call } = await logIn(cluster, () => 1)
    await cluster.simulation.run(MAX_DELAY_MS)
    const delivered: number[] = []
    const lost = () =>
      before(this.#sentMs).filter(
        (job) => !this.#cancelling.has(job) && !results.includes(job) && !delivered.includes(job),
      )
    for (const endMs = cluster.simulation.nowMs + MAX_DRAIN_MS; ; await cluster.simulation.run(10)) {
      const taken = await cluster.runUntilSettled(this.#take(call))
      delivered.push(...taken)
      if (taken.length === 0 && (lost().length === 0 || cluster.simulation.nowMs > endMs)) break
    }
    assert.ok(lost().length === 0, `the jobs ${lost()} are lost`)
    const revived = before(this.#acknowledgedMs).filter((job) => delivered.includes(job))
    assert.ok(revived.length === 0, `the acknowledged jobs ${revived} are delivered again`)
    const repeated = delivered.filter((job, at) => delivered.indexOf(job) < at)
    assert.ok(completeMs !== timeMs || repeated.length === 0, `the jobs ${repeated} are delivered twice`)
  }

  #repeat(operation: (signal: AbortSignal) => Promise<void>): void {
    const { cluster, pace } = this.#stage
    const { signal } = this.#running
    const run = async (): Promise<void> => {
      for (; !signal.aborted; await new Promise<void>((resolve) => pace.later(resolve))) await operation(signal)
    }
    cluster.watch(run())
  }

  async #send(call: Call): Promise<void> {
    const { simulation, clientHost } = this.#stage.cluster
    const { random } = simulation
    const messages = Array.from({ length: random.between(1, 3) }, () => {
      const delayTime = random.pick([0, 0, 20, random.between(1, MAX_DELAY_MS)])
      return { body: this.#count++, delayTime }
    })
    const results =
      (await call('POST', `${this.#jobs.queue}/messages`, { messages, return_id: true }))?.body.messages ?? []
    for (const [at, { body }] of messages.entries()) {
      if (results[at]?.state === 0) this.#sentMs.set(body, clientHost.clock.now())
    }
    const { body: job } = messages[0]!
    if (results[0]?.state !== 0 || job % CANCEL_INTERVAL !== 0) return
    this.#cancelling.add(job)
    const reply = await call('POST', `${this.#jobs.queue}/messages/cancel`, { ids: [results[0].id] })
    if (reply?.status !== 200) return
    if (reply.body.messages[0].result === 'cancelled') this.#acknowledgedMs.set(job, clientHost.clock.now())
    else this.#cancelling.delete(job)
  }

  async #work(call: Call, signal: AbortSignal): Promise<void> {
    const { group } = this.#jobs
    for (const {
      message: { body: job },
      handler,
    } of await receive(call, `${group}/messages`, 3)) {
      const isDone = job % POISON_INTERVAL !== 0 && !signal.aborted && (await this.#writeResult(job))
      if (signal.aborted) return
      const reply = await call('POST', `${group}/ack`, { message: [{ handler, status: isDone ? 'success' : 'fail' }] })
      if (isDone && reply?.body.success === 1) this.#acknowledgedMs.set(job, this.#stage.cluster.clientHost.clock.now())
    }
  }

  async #writeResult(job: number): Promise<boolean> {
    const { clientHost, bootstrap } = this.#stage.cluster
    const client = await connectTo(clientHost, bootstrap, 'worker')
    const records = batchOf([String(job)], { timestamp: clientHost.clock.now() })
    const topicData = [{ name: RESULTS, partitionData: [{ index: 0, records }] }]
    const response = await client.send('Produce', 9, { acks: -1, timeoutMs: 30_000, topicData })
    client.close()
    return response?.responses[0]?.partitionResponses[0]?.errorCode === 0
  }

  /** Receives and acknowledges some jobs and dead letters of a restored cluster. */
  async #take(call: Call): Promise<number[]> {
    const { group } = this.#jobs
    const paths = [`${group}/messages`, this.#letters ? `${this.#letters.group}/messages` : `${group}/deadletters`]
    const taken = paths.map(async (path) => {
      const consumed = await receive(call, path, 10)
      if (consumed.length === 0) return []
      const message = consumed.map(({ handler }) => ({ handler, status: 'success' }))
      const reply = await call('POST', `${path.replace(/\/messages$/, '')}/ack`, { message })
      assert.equal(reply?.body.success, message.length, `an acknowledgement gets ${JSON.stringify(reply)}`)
      return consumed.map((one) => one.message.body)
    })
    return (await Promise.all(taken)).flat()
  }
}

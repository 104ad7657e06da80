// Simulated nodes with the delayed topic `jobs`, in which a test can come between a forwarder and its calls.

import { loadForwarders } from '../../../../broker/delivery/delay/delay.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { type BatchOptions, buildBatch } from '../../../../protocol/records/builder.ts'
import { DELAY_HEADER } from '../../../../protocol/records/queue-headers.ts'
import { createReplicated, Nodes, WITH_KEY } from '../../../harness/nodes.ts'

await loadForwarders()

export const [TOPIC, INLET, VIEW] = ['jobs', 'jobs.delayed', 'view']
export const DAY_MS = 86_400_000
export const PROPERTIES = {
  ...WITH_KEY,
  'log.retention.check.interval.ms': '500',
  'log.initial.task.delay.ms': '0',
  'log.cleaner.backoff.ms': '300',
  'log.retention.ms': '-1',
  'milena.journal.size': '65536',
}

export interface Call {
  readonly name: string
  readonly nodeId: number
  readonly body: { readonly topicId?: string; readonly key?: string }
  /** Any node can send it, also after its own has crashed. */
  send(from?: number): Promise<unknown>
}

export const delayed = (value: string | null, delayMs: number, key: string | null = null) => ({
  key: key === null ? null : Buffer.from(key),
  value: value === null ? null : Buffer.from(value),
  headers: [{ key: DELAY_HEADER, value: Buffer.from(String(delayMs)) }],
})

export class MovingCluster {
  readonly nodes: Nodes
  readonly ids: readonly number[]
  onCall = (call: Call): Promise<unknown> => call.send()
  readonly #attempts = new Map()

  constructor(nodes: Nodes, ids: readonly number[]) {
    this.nodes = nodes
    this.ids = ids
    for (const id of ids) this.#intercept(id)
  }

  /** The first of the nodes leads the topic. */
  static async start(ids: number[], configs = {}): Promise<MovingCluster> {
    const cluster = new MovingCluster(await Nodes.start(ids.length, PROPERTIES), ids)
    await cluster.create(TOPIC, ids, { 'milena.delay.enable': 'true', ...configs })
    return cluster
  }

  async create(name: string, ids: number[], configs: object): Promise<void> {
    await createReplicated(await this.nodes.connect(1), name, ids, configs)
    await this.run(500)
  }

  run = (ms: number) => this.nodes.simulation.run(ms)
  leaderOf = (topic: string) => this.nodes.services(1).router.leaderOf(topic, 0)
  idOf = (topic: string) => this.nodes.services(1).metadata.image.topics.byName(topic)!.id
  log = (topic: string, id = this.leaderOf(topic)) => this.nodes.services(id).replicas.partition(topic, 0)!.log

  async restart(id: number): Promise<void> {
    this.nodes.node(id).crash()
    await this.nodes.start(id, PROPERTIES)
    this.#intercept(id)
    await this.run(2000)
  }

  /** The logs forget their producers. */
  async letDaysPass(days: number): Promise<void> {
    for (let day = 0; day < days; day++) {
      for (const id of this.ids) this.nodes.node(id).clockSkewMs += DAY_MS
      await this.run(1500)
    }
  }

  async send(topic: string, records: object[], options: BatchOptions = {}): Promise<void> {
    const client = await this.nodes.connect(this.leaderOf(topic))
    const batch = buildBatch({ timestamp: this.nodes.node(1).wallClockMs(), records, ...options })
    const { errorCode, errorMessage } = await client.produce(topic, batch)
    client.close()
    if (errorCode !== ErrorCode.NONE) throw new Error(`${topic}: error ${errorCode}, ${errorMessage}`)
  }

  async values(topic: string): Promise<(string | null)[]> {
    const client = await this.nodes.connect(this.leaderOf(topic))
    const values = []
    for (let offset = this.log(topic).logStartOffset; ;) {
      const read = (await client.fetch(topic, offset, { maxWaitMs: 0 })).read.filter((one) => one.offset >= offset)
      if (read.length === 0) return values
      for (const { value } of read) values.push(value && Buffer.from(value).toString())
      offset = read.at(-1)!.offset + 1
    }
  }

  #intercept(nodeId: number): void {
    const calls = this.nodes.services(nodeId).privateCalls
    this.#attempts.set(nodeId, calls.attempt.bind(calls))
    calls.attempt = (to, call, body, timeoutMs) => {
      const send = (from = nodeId) => this.#attempts.get(from)(to, call, body, timeoutMs)
      return this.onCall({ name: call.name, nodeId, body, send })
    }
  }
}

// A simulated cluster with tiered storage, and one tiered topic of one partition.

import { loadTiering } from '../../../broker/assembly/tiering.ts'
import { loadBalancer } from '../../../broker/controller/balance/upkeep.ts'
import { MANIFESTS } from '../../../broker/tiering/context.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { batchOf, type Client } from '../../harness/broker.ts'
import { createReplicated, KEY_PATH, masterKey, Nodes, WITH_KEY } from '../../harness/nodes.ts'

await loadTiering()
await loadBalancer()

export const TOPIC = 'events'
export const TIERING = {
  ...WITH_KEY,
  'remote.log.storage.system.enable': 'true',
  'milena.remote.url': 'https://store/bucket/prefix',
  'remote.log.manager.task.interval.ms': '500',
  'log.retention.check.interval.ms': '500',
  'log.initial.task.delay.ms': '0',
  'log.segment.delete.delay.ms': '0',
}
/** Every record is uploaded in the next round, and then leaves the disk. */
export const EAGER = { 'local.retention.ms': '1', 'milena.remote.max.delay.ms': '0', 'retention.ms': '-1' }
export const [EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING] = [-2, -3, -4, -5, -6]

/** An undefined value removes a property. */
const withTiering = (properties: object) =>
  Object.fromEntries(Object.entries({ ...TIERING, ...properties }).filter(([, value]) => value !== undefined))

export class TieredCluster {
  readonly nodes: Nodes
  readonly topicId: string
  /** What was acknowledged, by offset. */
  readonly written: string[] = []
  readonly #clients = new Map<number, Client>()
  readonly properties = TIERING

  private constructor(nodes: Nodes, topicId: string) {
    this.nodes = nodes
    this.topicId = topicId
  }

  /** The first of `replicas` leads. Node 1 is the controller, and has to keep running. */
  static async start(configs: Record<string, string> = EAGER, replicas = [1], properties = {}) {
    const nodes = await Nodes.start(Math.max(...replicas), withTiering(properties))
    const all = { 'remote.storage.enable': 'true', ...configs }
    const cluster = new TieredCluster(nodes, await createReplicated(await nodes.connect(1), TOPIC, replicas, all))
    await cluster.until(() => cluster.partition?.isLeader === true)
    return cluster
  }

  /** New machines, none of them started, with nothing but the master key and a copy of the bucket. */
  afterDisaster(): TieredCluster {
    const cluster = new TieredCluster(new Nodes(), this.topicId)
    cluster.nodes.simulation.nowMs = this.nodes.simulation.nowMs
    for (const id of [1, 2, 3]) cluster.nodes.writeFile(id, KEY_PATH, masterKey(1))
    for (const [key, bytes] of this.bucket.objects) cluster.bucket.objects.set(key, bytes)
    cluster.written.push(...this.written)
    return cluster
  }

  get bucket() {
    return this.nodes.simulation.bucket
  }

  get leaderId(): number {
    return this.nodes.services(1).metadata.image.topics.byName(TOPIC)?.partitions[0]?.leader ?? -1
  }

  get partition() {
    return this.leaderId < 0 ? undefined : this.nodes.services(this.leaderId).replicas.partition(TOPIC, 0)
  }

  get manifest() {
    return this.nodes.services(1).catalog.get(MANIFESTS, `${this.topicId}/0`)?.value
  }

  /** The keys of the topic's objects, and of the packs of records. */
  get keys(): string[] {
    return [...this.bucket.objects.keys()]
      .filter((key) => key.includes(this.topicId) || /^v1\/packs\/\d+-\d/.test(key))
      .sort()
  }

  run(durationMs: number): Promise<void> {
    return this.nodes.simulation.run(durationMs)
  }

  until(holds: () => boolean, limitMs = 120_000): Promise<void> {
    return this.nodes.simulation.runUntil(holds, limitMs)
  }

  async client(id = this.leaderId): Promise<Client> {
    if (!this.#clients.has(id)) this.#clients.set(id, await this.nodes.connect(id))
    return this.#clients.get(id)!
  }

  async restart(id: number, properties = {}): Promise<void> {
    this.#clients.delete(id)
    await this.nodes.start(id, withTiering(properties))
  }

  /** One batch, stamped with the present time unless `timestamp` is given. */
  async produce(count: number, { timestamp = this.nodes.node(1).wallClockMs(), size = 0 } = {}): Promise<void> {
    const values = Array.from({ length: count }, (_, index) => `v${this.written.length + index}`.padEnd(size, '.'))
    const { errorCode, baseOffset } = await (await this.client()).produce(TOPIC, batchOf(values, { timestamp }))
    if (errorCode !== ErrorCode.NONE) throw new Error(`produce: ${errorName(errorCode)}`)
    if (Number(baseOffset) !== this.written.length) throw new Error(`offset ${baseOffset} is given out again`)
    this.written.push(...values)
  }

  /** Until the leader's disk has none of the records. */
  evicted(): Promise<void> {
    return this.until(() => {
      const log = this.partition?.log
      return log !== undefined && log.segments[0]!.baseOffset === log.logEndOffset
    })
  }

  /** Each batch becomes one segment in the bucket. */
  async tier(...counts: number[]): Promise<void> {
    for (const count of counts) {
      await this.produce(count)
      await this.until(() => this.manifest?.endOffset === this.written.length)
    }
    await this.evicted()
  }

  /** The values from an offset to the high watermark. Throws at an error, a gap, or a fetch that brings nothing. */
  async consume(from = 0): Promise<string[]> {
    const client = await this.client()
    const values: string[] = []
    for (;;) {
      const offset = from + values.length
      const { errorCode, highWatermark, read } = await client.fetch(TOPIC, offset)
      if (errorCode !== ErrorCode.NONE) throw new Error(`fetch of ${offset}: ${errorName(errorCode)}`)
      if (offset === Number(highWatermark)) return values
      const fresh = read.filter((record) => record.offset >= offset)
      if (fresh[0]?.offset !== offset) throw new Error(`a fetch of ${offset} begins at ${fresh[0]?.offset}`)
      values.push(...fresh.map(({ value }) => Buffer.from(value!).toString()))
    }
  }

  async listOffset(timestamp: number): Promise<number> {
    const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: BigInt(timestamp) }]
    const request = { replicaId: -1, isolationLevel: 0, timeoutMs: 30_000, topics: [{ name: TOPIC, partitions }] }
    const { errorCode, offset } = (await (await this.client()).request('ListOffsets', 11, request)).topics[0]!
      .partitions[0]!
    if (errorCode !== ErrorCode.NONE) throw new Error(`ListOffsets: ${errorName(errorCode)}`)
    return Number(offset)
  }

  /** Resolves to the low watermark. */
  async deleteRecords(offset: number): Promise<number> {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, offset: BigInt(offset) }] }]
    const response = await (await this.client()).request('DeleteRecords', 2, { topics, timeoutMs: 10_000 })
    const { errorCode, lowWatermark } = response.topics[0]!.partitions[0]!
    if (errorCode !== ErrorCode.NONE) throw new Error(`DeleteRecords: ${errorName(errorCode)}`)
    return Number(lowWatermark)
  }

  /** Resolves to the error message, or to null. */
  async configure(configs: Record<string, string>): Promise<string | null> {
    const changes = Object.entries(configs).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const resources = [{ resourceType: 2, resourceName: TOPIC, configs: changes }]
    const client = await this.client(1)
    const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
    return responses[0]!.errorMessage
  }
}

// A simulated cluster with short delays for the balancer, and the project's own client to administer it.

import { strict as assert } from 'node:assert'
import type { PropertyValue } from '../../../../broker/assembly/options.ts'
import { alterConfigs, type ConfigChanges, describeConfigs } from '../../../../client/admin/configs.ts'
import { listReassignments, startReassignments } from '../../../../client/admin/reassignments.ts'
import { createTopic, listTopics } from '../../../../client/admin/topics.ts'
import { WireClient } from '../../../../client/connection/wire-client.ts'
import { produceRecords } from '../../../../client/records/producer.ts'
import { readRecords } from '../../../../client/records/reader.ts'
import { seed } from '../../../host/implementations.ts'
import { FaultyCluster } from '../../../sim/faulty-cluster.ts'

type Properties = Readonly<Record<string, PropertyValue>>

export const DELAY_MS = 2000
export const ENABLED = { 'milena.auto.balance.enable': true }
export const RATE = 'milena.auto.balance.bytes.per.second'
/** A partition that `fill` has written takes more than a minute at this rate. */
export const SLOW = { ...ENABLED, [RATE]: 1024 }
const RECORD_SIZE = 10_000
export const RECORD_COUNT = 12

export class Balanced extends FaultyCluster {
  /** By node id, for its next start. */
  readonly own = new Map<number, Properties>()
  #client: WireClient | null = null

  static async with(nodeCount: number, properties: Properties = ENABLED, { etcdMembers = 0, racks = '' } = {}) {
    const timing = {
      'milena.auto.balance.delay.ms': DELAY_MS,
      'broker.heartbeat.interval.ms': 500,
      'replica.fetch.max.bytes': 1,
      'milena.journal.size': 0,
    }
    const cluster = new Balanced({ ...timing, ...properties }, seed, { etcdMembers })
    for (const [index, rack] of [...racks].entries()) cluster.own.set(index + 1, { 'broker.rack': rack })
    await cluster.startAll(Array.from({ length: nodeCount }, (_, index) => index + 1))
    return cluster
  }

  override launch(id: number, properties: Properties = {}, signal?: AbortSignal) {
    return super.launch(id, { ...this.own.get(id), ...properties }, signal)
  }

  get client(): WireClient {
    this.#client ??= new WireClient(this.clientHost, { bootstrap: this.bootstrap })
    return this.#client
  }

  /** All nodes crash. The client forgets its connections, which it would find broken only at their next use. */
  cutPower(): void {
    for (const id of this.nodeIds) this.takeDown(id, 'crash')
    this.#client?.close()
    this.#client = null
  }

  async create(name: string, assignments: number[][], configs: Record<string, string> = {}): Promise<void> {
    await this.runUntilSettled(createTopic(this.client, { name, assignments, configs }))
    await this.simulation.run(50)
  }

  /** Writes RECORD_COUNT batches. */
  async fill(topic: string, partition = 0): Promise<void> {
    for (let count = 0; count < RECORD_COUNT; count++) {
      const record = { partition, value: new Uint8Array(RECORD_SIZE).fill(count) }
      await this.runUntilSettled(produceRecords(this.client, topic, [record]))
    }
  }

  /** The first byte of each value. */
  read(topic: string): Promise<(number | undefined)[]> {
    const records = readRecords(this.client, topic)
    return this.runUntilSettled(Array.fromAsync(records, ({ value }) => value?.[0]))
  }

  async describe(topic: string) {
    const topics = await this.runUntilSettled(listTopics(this.client, { includeInternal: true }))
    return topics.find(({ name }) => name === topic)?.partitions ?? []
  }

  async replicas(topic: string): Promise<number[][]> {
    return (await this.describe(topic)).map(({ replicas }) => [...replicas])
  }

  /** For each node, its number of the topic's replicas and of its leaderships. */
  async load(topic: string) {
    const partitions = await this.describe(topic)
    return {
      replicas: this.nodeIds.map((id) => partitions.filter(({ replicas }) => replicas.includes(id)).length),
      leaders: this.nodeIds.map((id) => partitions.filter(({ leader }) => leader === id).length),
    }
  }

  /** As `topic-partition>new replicas`. */
  async moving(): Promise<string[]> {
    const running = await this.runUntilSettled(listReassignments(this.client))
    return running.map(({ topic, partition, adding }) => `${topic}-${partition}>${adding}`)
  }

  async reassign(topic: string, targets: readonly (number[] | null)[], throttle?: number): Promise<void> {
    const before = await this.replicas(topic)
    const moves = targets.flatMap((to, partition) =>
      to === null ? [] : { topic, partition, from: before[partition]!, to },
    )
    assert.deepEqual(await this.runUntilSettled(startReassignments(this.client, moves, { throttle })), [])
  }

  /** A number names a broker, and the empty string the cluster. */
  async configure(subject: string | number, changes: ConfigChanges): Promise<void> {
    await this.runUntilSettled(alterConfigs(this.client, resourceOf(subject), changes))
    await this.simulation.run(50)
  }

  /** The values that are set on the subject itself. */
  async configs(subject: string | number, keys?: string[]): Promise<Record<string, string | null>> {
    const entries = await this.runUntilSettled(describeConfigs(this.client, resourceOf(subject), { keys }))
    return Object.fromEntries(entries.filter(({ isOverride }) => isOverride).map(({ name, value }) => [name, value]))
  }

  /** Runs until `read` returns `wanted`. */
  async reaches<T>(read: () => Promise<T>, wanted: T, limitMs = 40_000): Promise<void> {
    const endMs = this.simulation.nowMs + limitMs
    while (JSON.stringify(await read()) !== JSON.stringify(wanted) && this.simulation.nowMs < endMs) {
      await this.simulation.run(250)
    }
    assert.deepEqual(await read(), wanted)
  }

  get startedCount(): number {
    return this.countLogged('automatic move started')
  }
}

function resourceOf(subject: string | number) {
  return { type: typeof subject === 'number' || subject === '' ? 'broker' : 'topic', name: String(subject) } as const
}

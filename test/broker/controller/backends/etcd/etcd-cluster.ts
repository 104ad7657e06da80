// A simulated cluster on the etcd model, and what its tests do as a client.

import assert from 'node:assert/strict'
import type { PropertyValue } from '../../../../../broker/assembly/options.ts'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { batchOf } from '../../../../harness/broker.ts'
import { SimulatedCluster } from '../../../../harness/cluster.ts'
import { seed } from '../../../../host/implementations.ts'
import { createTopicsRequest, topicOf } from '../../harness.ts'
import type { EtcdModel } from './model.ts'

type Properties = Readonly<Record<string, PropertyValue>>

export const NODES = [1, 2, 3] as const
/** Overrides that start a node of the cluster as a single node. */
export const WITHOUT_ETCD = { 'milena.etcd.endpoints': undefined }

export class EtcdCluster extends SimulatedCluster {
  declare readonly etcd: EtcdModel
  #writeCount = 0

  constructor(properties: Properties = {}, etcdMembers = 1) {
    super(properties, seed, { etcdMembers })
  }

  /** Three nodes, and the topic `t` with one partition on all of them. */
  static async withTopic(properties: Properties = {}, etcdMembers = 1): Promise<EtcdCluster> {
    const cluster = new EtcdCluster(properties, etcdMembers)
    await cluster.startAll()
    assert.equal(await cluster.create('t'), ErrorCode.NONE)
    await cluster.write('first')
    return cluster
  }

  async startAll(ids: readonly number[] = NODES): Promise<void> {
    await this.simulation.complete(Promise.all(ids.map(async (id) => this.brokers.set(id, await this.launch(id)))))
  }

  async stopAll(): Promise<void> {
    await this.simulation.complete(Promise.all([...this.brokers.values()].map((broker) => broker.stop())))
  }

  /** The nodes that are not the controller. */
  get standbys(): number[] {
    return NODES.filter((id) => id !== this.controllerId)
  }

  /** Resolves to the id of the controller, once it is another than `previous`. */
  async successorOf(previous: number | null, limitMs: number): Promise<number> {
    await this.simulation.runUntil(() => ![null, previous].includes(this.controllerId), limitMs)
    return this.controllerId!
  }

  /** The error code. */
  async create(name: string, via = 1, replicationFactor = 3): Promise<number> {
    const configs = [{ name: 'min.insync.replicas', value: '2' }]
    const request = createTopicsRequest(topicOf(name, { replicationFactor, configs }))
    return (await (await this.connect(via)).request('CreateTopics', 7, request)).topics[0]!.errorCode
  }

  async describe(via = 1) {
    const { brokers, topics } = await (await this.connect(via)).request('Metadata', 12, { topics: null })
    return {
      brokers: brokers.map(({ nodeId }) => nodeId).sort(),
      topics: topics.map(({ name }) => name).sort(),
      partition: topics.find(({ name }) => name === 't')?.partitions[0],
    }
  }

  /** Appends to `t` with acks=all; retries for ten virtual seconds. */
  async write(value: string, via = 1): Promise<void> {
    await this.#atLeader(via, async (id) => (await this.connect(id)).produce('t', batchOf([value])))
    this.#writeCount++
  }

  /** The values in `t`, once its high watermark covers all writes. */
  async read(via = 1): Promise<string[]> {
    const { read } = await this.#atLeader(via, async (id) => {
      const fetched = await (await this.connect(id)).fetch('t', 0)
      return fetched.highWatermark < this.#writeCount ? null : fetched
    })
    return read.map(({ value }) => Buffer.from(value!).toString())
  }

  logged(id: number, pattern: RegExp): number {
    return this.logLines(id).filter((line) => pattern.test(line)).length
  }

  async #atLeader<Result extends { errorCode: number }>(via: number, ask: (id: number) => Promise<Result | null>) {
    for (let attempt = 0; attempt < 100; attempt++) {
      await this.simulation.run(100)
      const leaderId = (await this.describe(via)).partition?.leaderId ?? -1
      const result = leaderId < 0 ? null : await ask(leaderId)
      if (result?.errorCode === ErrorCode.NONE) return result
    }
    throw new Error(`seed ${this.simulation.seed}: the partition is not served`)
  }
}

// Three simulated brokers with one partition `t-0`. Node 1 is the controller.

import type { PropertyValue } from '../../../broker/assembly/options.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { endWaitsOf } from '../../sim/end-waits.ts'
import { FaultyCluster, type PartitionState } from '../../sim/faulty-cluster.ts'
import { creatableTopic } from '../../sim/placement.ts'

type Configs = Readonly<Record<string, string | null>>

export class Replicated extends FaultyCluster {
  static async with(replicas: number[], configs: Configs = {}, properties: Record<string, PropertyValue> = {}) {
    const cluster = new Replicated(properties)
    await cluster.startAll([1, 2, 3])
    const topic = {
      ...creatableTopic('t', 1, () => replicas),
      configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
    }
    const client = await cluster.connect(1)
    await client.request('CreateTopics', 7, { topics: [topic], timeoutMs: 10_000, validateOnly: false })
    await cluster.simulation.run(100)
    return cluster
  }

  /** Logged errors fail a test unless this is set. */
  expectsErrors = false

  /** Each node is in the rack of its number. */
  override launch(id: number, properties: Record<string, PropertyValue> = {}, signal?: AbortSignal) {
    const { logger } = this.node(id)
    const { onEvent } = logger
    logger.onEvent = (event) => {
      if (!this.expectsErrors) onEvent?.(event)
    }
    return super.launch(id, { 'broker.rack': `rack${id}`, ...properties }, signal)
  }

  async state(): Promise<PartitionState> {
    return (await this.partitions()).find(({ topic }) => topic === 't')!
  }

  /** Runs until the partition's state holds, and returns the simulated milliseconds that it took. */
  async until(holds: (state: PartitionState) => boolean, limitMs = 60_000): Promise<number> {
    const { clock } = this.simulation.node('client').host
    const startMs = clock.monotonic()
    while (!holds(await this.state())) {
      if (clock.monotonic() - startMs > limitMs) throw new Error(`still ${JSON.stringify(await this.state())}`)
      await this.simulation.run(100)
    }
    return clock.monotonic() - startMs
  }

  /** Holds an unclean election, as an operator does. */
  async endWait(): Promise<void> {
    if ((await endWaitsOf(this, ['t'])) === 0) throw new Error(`not elected: ${JSON.stringify(await this.state())}`)
  }

  /** Changes the topic's configs, or those of a broker. null removes a value. */
  async configure(values: Configs, brokerId?: number): Promise<void> {
    const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: value ? 0 : 1 }))
    const resourceType = brokerId === undefined ? RESOURCE.topic : RESOURCE.broker
    const resources = [{ resourceType, resourceName: String(brokerId ?? 't'), configs }]
    const client = await this.connect(brokerId ?? 1)
    const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
    if (responses[0]?.errorCode !== 0) throw new Error(`not configured: ${responses[0]?.errorMessage}`)
  }

  /** null cancels the reassignment. */
  async reassign(replicas: number[] | null): Promise<void> {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
    const client = await this.connect(1)
    const { responses } = await client.request('AlterPartitionReassignments', 0, { timeoutMs: 10_000, topics })
    if (responses[0]?.partitions[0]?.errorCode !== 0) throw new Error('the reassignment was refused')
  }

  /** The committed values of one replica. */
  async valuesAt(id: number): Promise<string[]> {
    const client = await this.connect(id)
    const values: string[] = []
    for (let offset = 0; ;) {
      const { read, errorCode } = await client.fetch('t', offset, { rackId: 'any' })
      if (errorCode !== 0) throw new Error(`node ${id} responds with error ${errorCode} at offset ${offset}`)
      if (read.length === 0) return values
      for (const { value } of read) values.push(Buffer.from(value ?? []).toString())
      offset += read.length
    }
  }
}

// A broker process with tiered storage, and the requests with which the benchmarks drive it.

import { realHost } from '../../host/real/host.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { type Broker, freePorts, startBroker } from '../../test/clients/brokers.ts'
import { KEYS } from '../../test/clients/tiering/seaweed.ts'
import { until } from '../../test/harness/until.ts'
import { WireClient } from '../../test/harness/wire-client.ts'
import { Connection } from '../load/connection.ts'
import { FetchRequest } from '../load/fetch-request.ts'
import { FetchScanner } from '../load/fetch-scanner.ts'
import { SLOW_ADDRESS } from './slow-store.ts'

const WAIT = { limitMs: 120_000, pollMs: 20 }

export const RECORDS_PER_BATCH = 1000
export const BATCH_SIZE = RECORDS_PER_BATCH * 1024
const IN_FLIGHT = 5
const TIMEOUT_MS = 120_000
const EARLIEST_LOCAL = -4n

export const storeProperties = (prefix: string): Record<string, string> => ({
  ...KEYS,
  'milena.remote.url': `http://${SLOW_ADDRESS}/bucket/${prefix}`,
})

export class TieredNode {
  readonly broker: Broker
  readonly client: WireClient
  readonly #metricsUrl: string

  private constructor(broker: Broker, client: WireClient, metricsUrl: string) {
    this.broker = broker
    this.client = client
    this.#metricsUrl = metricsUrl
  }

  static async start(prefix: string, more: readonly string[] = []): Promise<TieredNode> {
    const metricsUrl = `http://127.0.0.1:${await freePorts(1)}`
    const settings = Object.entries({
      ...storeProperties(prefix),
      'remote.log.storage.system.enable': true,
      'milena.http.listeners': metricsUrl,
      'remote.log.manager.task.interval.ms': 500,
      'log.retention.check.interval.ms': 500,
      'log.initial.task.delay.ms': 0,
      'log.segment.delete.delay.ms': 0,
    }).map((pair) => pair.join('='))
    const broker = await startBroker('milena', [...settings, ...more])
    return new TieredNode(broker, await connect(broker), metricsUrl)
  }

  async metric(name: string): Promise<number> {
    const text = await (await fetch(`${this.#metricsUrl}/metrics`)).text()
    return Number(new RegExp(`^${name} (.*)`, 'm').exec(text)?.[1])
  }

  /** The records of either kind of topic leave the disk as soon as they may. */
  async createTopic(name: string, isTiered: boolean): Promise<void> {
    const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '2000' }
    const values = { 'segment.bytes': '67108864', ...(isTiered ? tiered : { 'retention.ms': '2000' }) }
    const configs = Object.entries(values).map(([key, value]) => ({ name: key, value }))
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs }]
    await this.client.send('CreateTopics', 7, { topics, timeoutMs: TIMEOUT_MS, validateOnly: false })
    await this.untilLocalStart(name, 0)
  }

  /** With acks=all. Resolves when all records have left the disk. */
  async produce(name: string, batchCount: number): Promise<void> {
    const value = realHost().random.fill(new Uint8Array(1024))
    const records = Array.from({ length: RECORDS_PER_BATCH }, () => ({ key: null, value, headers: [] }))
    const partitionData = [{ index: 0, records: buildBatch({ timestamp: Date.now(), records }) }]
    let [left, endOffset] = [batchCount, 0]
    const send = async (): Promise<void> => {
      while (left-- > 0) {
        const request = { acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name, partitionData }] }
        const result = (await this.client.send('Produce', 9, request))?.responses[0]?.partitionResponses[0]
        if (result?.errorCode !== ErrorCode.NONE) throw new Error(`Produce: error ${result?.errorCode}`)
        endOffset = Math.max(endOffset, Number(result.baseOffset) + RECORDS_PER_BATCH)
      }
    }
    await Promise.all(Array.from({ length: IN_FLIGHT }, send))
    await this.untilLocalStart(name, endOffset)
  }

  untilLocalStart(name: string, offset: number): Promise<unknown> {
    const topics = [{ name, partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: EARLIEST_LOCAL }] }]
    return until(
      `the local start of ${name}`,
      async () => {
        const response = await this.client.send('ListOffsets', 8, { replicaId: -1, isolationLevel: 0, topics })
        return Number(response?.topics[0]?.partitions[0]?.offset) >= offset
      },
      WAIT,
    )
  }

  /** Reads one partition with one fetch in flight. It copies no records, because it shares a thread with the proxy. */
  async consume(topic: string, fromOffset: number, toOffset: number): Promise<void> {
    const request = new FetchRequest(topic, new Map([[0, fromOffset]]))
    const { promise, resolve } = Promise.withResolvers<void>()
    const scanner = new FetchScanner({
      onBatch: ({ lastOffset }) => void request.offsets.set(0, lastOffset + 1),
      onResponse: () => (request.offsets.get(0)! < toOffset ? connection.write(request.next()) : resolve()),
    })
    const connection = await Connection.open(this.broker.bootstrap, (bytes) => scanner.push(bytes))
    connection.write(request.next())
    await promise
    connection.close()
  }
}

export async function connect({ bootstrap }: Broker): Promise<WireClient> {
  const port = Number(bootstrap.split(':')[1])
  return new WireClient(await realHost().network.connect({ host: '127.0.0.1', port }), 'bench')
}

// The client of a large cluster. It writes to many partitions in one request, remembers each acknowledged record, and
// reads them all back.

import { strict as assert } from 'node:assert'
import { NetworkError } from '../../../host/network.ts'
import { sleep, within } from '../../../host/scheduling/sleep.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { WireClient } from '../../harness/wire-client.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { fetchedRecords } from '../fetched.ts'

const TIMEOUT_MS = 5000
const RETRY_MS = 500
const PARTITIONS_PER_REQUEST = 100

export interface Account {
  readonly topic: string
  readonly index: number
  /** By offset. */
  readonly acknowledged: Map<number, string>
}

export type Topic = ResponseOf<'Metadata'>['topics'][number]
/** Resolves to the accounts that need another attempt. */
type Attempt = (leaderId: number, accounts: readonly Account[]) => Promise<readonly Account[]>

export class Ledger {
  /** The partitions that get records. */
  readonly accounts: Account[] = []
  readonly #cluster: FaultyCluster
  #sequence = 0

  constructor(cluster: FaultyCluster) {
    this.#cluster = cluster
  }

  get anyNodeId(): number {
    const cluster = this.#cluster
    return cluster.simulation.random.pick(cluster.nodeIds.filter((id) => cluster.stateOf(id) === 'running'))
  }

  /** Resolves to null if the node does not respond. */
  async send<Name extends ApiName>(id: number, name: Name, version: number, request: RequestInputOf<Name>) {
    const { network, timers } = this.#cluster.clientHost
    try {
      const connection = await within(
        timers,
        RETRY_MS,
        network.connect({ host: this.#cluster.machine(id), port: 9092 }),
        null,
      )
      if (connection === null) return null
      const client = new WireClient(connection, 'ledger')
      return await within(timers, TIMEOUT_MS, client.send(name, version, request), null).finally(() => client.close())
    } catch (error) {
      if (error instanceof NetworkError) return null
      throw error
    }
  }

  /** All topics if `names` is null. */
  async describe(names: readonly string[] | null): Promise<Topic[]> {
    const request = { topics: names?.map((name) => ({ name })) ?? null, allowAutoTopicCreation: false }
    return (await this.send(this.anyNodeId, 'Metadata', 12, request))?.topics ?? this.describe(names)
  }

  /** Resolves when each of the partitions has acknowledged one more record. */
  write(accounts: readonly Account[] = this.accounts): Promise<void> {
    return this.#atLeaders(accounts, async (leaderId, some) => {
      const value = String(this.#sequence++)
      const topicData = byTopic(some).map(([name, ofTopic]) => ({
        name,
        partitionData: ofTopic.map(({ index }) => ({ index, records: batchOf([`${name}-${index} ${value}`]) })),
      }))
      const response = await this.send(leaderId, 'Produce', 9, { acks: -1, timeoutMs: TIMEOUT_MS, topicData })
      return some.filter(({ topic, index, acknowledged }) => {
        const rows = response?.responses.find(({ name }) => name === topic)?.partitionResponses
        const row = rows?.find((one) => one.index === index)
        if (row?.errorCode !== ErrorCode.NONE) return true
        assert.ok(!acknowledged.has(Number(row.baseOffset)), `an offset of ${topic}-${index} is acknowledged twice`)
        acknowledged.set(Number(row.baseOffset), `${topic}-${index} ${value}`)
        return false
      })
    })
  }

  /** A new leader may still hide committed records, so each partition first gets one more. */
  async verify(): Promise<void> {
    await this.write()
    // A fetch ends at the end of a segment.
    const positions = new Map<Account, number>()
    await this.#atLeaders(this.accounts, async (leaderId, some) => {
      const topics = byTopic(some).map(([topic, ofTopic]) => ({
        topic,
        partitions: ofTopic.map((one) => ({
          partition: one.index,
          fetchOffset: BigInt(positions.get(one) ?? 0),
          partitionMaxBytes: 1_000_000,
        })),
      }))
      const response = await this.send(leaderId, 'Fetch', 12, { maxWaitMs: 0, minBytes: 0, topics })
      return some.filter((account) => {
        const { topic, index, acknowledged } = account
        const rows = response?.responses.find((one) => one.topic === topic)?.partitions
        const row = rows?.find(({ partitionIndex }) => partitionIndex === index)
        if (row?.errorCode !== ErrorCode.NONE) return true
        const read = new Map(fetchedRecords(row.records).map((one) => [one.offset, Buffer.from(one.value!).toString()]))
        const position = positions.get(account) ?? 0
        const next = Math.max(position - 1, ...read.keys()) + 1
        const hasMore = next < row.highWatermark
        positions.set(account, next)
        for (const [offset, value] of acknowledged) {
          if (offset < position || (hasMore && offset >= next)) continue
          assert.equal(read.get(offset), value, `the acknowledged offset ${offset} of ${topic}-${index} is lost`)
        }
        return hasMore
      })
    })
  }

  async #atLeaders(accounts: readonly Account[], attempt: Attempt): Promise<void> {
    const described = await this.describe(byTopic(accounts).map(([name]) => name))
    const topics = new Map(described.map(({ name, partitions }) => [name, partitions]))
    const byLeader = Map.groupBy(accounts, ({ topic, index }) => topics.get(topic)?.[index]?.leaderId ?? -1)
    const left: Account[] = []
    for (const [leaderId, led] of byLeader) {
      while (led.length > 0) {
        const some = led.splice(0, PARTITIONS_PER_REQUEST)
        left.push(...(leaderId < 0 ? some : await attempt(leaderId, some)))
      }
    }
    if (left.length === 0) return
    await sleep(this.#cluster.clientHost.timers, RETRY_MS)
    await this.#atLeaders(left, attempt)
  }
}

const byTopic = (accounts: readonly Account[]) => [...Map.groupBy(accounts, ({ topic }) => topic)]

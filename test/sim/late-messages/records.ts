// The scenarios of replication. Acknowledged records stay at their offsets, and no consumer is sent back.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { fetchedRecords } from '../fetched.ts'
import { LEADER_CHANGES } from './changes.ts'
import type { Scenario, Trial } from './every-message.ts'
import { FOLLOWER, isSuccess, OLD_LEADER, REPLICAS, type ScriptedCluster, SUCCESSOR } from './scripted-cluster.ts'

const TOPIC = 'events'
/** A lost batch ends beyond what a successor writes, and within the batch that waits when the old leader is back. */
const LONG_BATCH = 12
const WORK_BATCH = 8
const COPY_MS = 30

export const RECORD_SCENARIOS: Scenario[] = [
  {
    name: 'records',
    isTarget: () => true,
    prepare: (cluster) => Records.prepare(cluster, (records) => records.writeAndRead(LONG_BATCH)),
  },
  {
    name: 'divergence',
    isTarget: () => true,
    // A hand-over would wait for the successor.
    changes: ['unaware', 'unawareBack', 'restarted'],
    prepare: (cluster) => Records.prepare(cluster, (records) => diverge(cluster, records)),
  },
  {
    name: 'isr',
    changes: [...LEADER_CHANGES, 'timedOut', 'followerWiped'],
    isTarget: ({ kind, isIdle }) => kind === 'AlterPartition' || (kind === 'MetadataFetch' && !isIdle),
    prepare: (cluster) => Records.prepare(cluster, (records) => shrinkAndExpand(cluster, records)),
  },
]

/** The old leader and one follower get records that the successor lacks when it is elected. */
async function diverge(cluster: ScriptedCluster, records: Records): Promise<void> {
  const release = cluster.traffic.hold(
    ({ kind, from, to }) => kind === 'Fetch' && from === OLD_LEADER && to === SUCCESSOR,
  )
  cluster.watch(records.write(TOPIC, LONG_BATCH))
  cluster.watch(cluster.until('the leader changes', () => cluster.partitionOf(TOPIC).leaderEpoch > 0).then(release))
  await cluster.sleep(COPY_MS)
}

/** A follower falls behind, leaves the ISR, and joins it again. */
async function shrinkAndExpand(cluster: ScriptedCluster, records: Records): Promise<void> {
  const release = cluster.traffic.hold(({ kind, to }) => kind === 'Fetch' && to === FOLLOWER)
  await records.write(TOPIC, 1)
  release()
  await cluster.until('the ISR is full', () => cluster.partitionOf(TOPIC).isr.length === REPLICAS.length)
}

class Records {
  readonly #cluster: ScriptedCluster
  /** By offset, the values that were acknowledged or read. */
  readonly #known = new Map<number, string>()
  #count = 0

  constructor(cluster: ScriptedCluster) {
    this.#cluster = cluster
  }

  static async prepare(cluster: ScriptedCluster, operate: (records: Records) => Promise<void>): Promise<Trial> {
    const records = new Records(cluster)
    cluster.subject = TOPIC
    // The second topic stays with the old leader, and so keeps its followers' fetchers and connections alive.
    await cluster.runUntilSettled(cluster.createTopics([TOPIC, 'other'], () => REPLICAS))
    await cluster.runUntilSettled(records.writeAndRead(1))
    let workCount = 0
    return {
      operate: () => operate(records),
      async work(deliver) {
        await records.writeAndRead(1)
        await Promise.all([deliver(), records.writeAndRead(++workCount * WORK_BATCH)])
      },
      probe: () => Promise.all([records.write(OLD_LEADER, 1), records.read(OLD_LEADER, records.#endOffset)]),
      async check() {
        const values = await cluster.until('the log is read', () => records.read(TOPIC, 0))
        assert.equal(values.length, records.#endOffset, 'the log has all acknowledged records')
        assert.equal(new Set(values).size, values.length, 'no record is stored twice')
      },
    }
  }

  get #endOffset(): number {
    return Math.max(-1, ...this.#known.keys()) + 1
  }

  async writeAndRead(count: number): Promise<void> {
    await this.#cluster.until('a write is acknowledged', () => this.write(TOPIC, count))
    await this.#cluster.until('the latest offset is known', () => this.#listLatest())
    await this.#cluster.until('the log is read', () => this.read(TOPIC, 0))
  }

  /** Each attempt has new values. Resolves to whether it was acknowledged. */
  async write(to: number | string, count: number): Promise<boolean> {
    const values = Array.from({ length: count }, () => `v${this.#count++}`)
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records: batchOf(values) }] }]
    const response = await this.#cluster.ask(to, 'Produce', 9, { acks: -1, timeoutMs: 10_000, topicData })
    const { errorCode, baseOffset } = response?.responses[0]?.partitionResponses[0] ?? {}
    if (!isSuccess(errorCode)) return false
    for (const [index, value] of values.entries()) this.#note(Number(baseOffset) + index, value)
    return true
  }

  /** An offset that was committed is never out of range. */
  async read(from: number | string, offset: number): Promise<string[] | null> {
    const partitions = [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 20 }]
    const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: TOPIC, partitions }], forgottenTopicsData: [] }
    const fetched = (await this.#cluster.ask(from, 'Fetch', 11, request))?.responses[0]?.partitions[0]
    if (!isSuccess(fetched?.errorCode)) return null
    return fetchedRecords(fetched!.records).map(({ offset, value }) => this.#note(offset, String(Buffer.from(value!))))
  }

  async #listLatest(): Promise<boolean> {
    const endOffset = this.#endOffset
    const currentLeaderEpoch = this.#cluster.partitionOf(TOPIC).leaderEpoch
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, currentLeaderEpoch, timestamp: -1n }] }]
    const response = await this.#cluster.ask(TOPIC, 'ListOffsets', 7, { replicaId: -1, topics })
    const { errorCode, offset } = response?.topics[0]?.partitions[0] ?? {}
    const isOtherEpoch = errorCode === ErrorCode.UNKNOWN_LEADER_EPOCH || errorCode === ErrorCode.FENCED_LEADER_EPOCH
    if (isOtherEpoch || !isSuccess(errorCode)) return false
    assert.ok(offset! >= endOffset, `the latest offset ${offset} is below the committed ${endOffset}`)
    return true
  }

  #note(offset: number, value: string): string {
    assert.equal(value, this.#known.get(offset) ?? value, `offset ${offset} keeps its record`)
    this.#known.set(offset, value)
    return value
  }
}

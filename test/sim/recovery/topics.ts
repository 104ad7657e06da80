// The topics of the recovery campaign, each with one partition and one writer that remembers what was acknowledged.

import { strict as assert } from 'node:assert'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { shuffled, type Target } from '../cluster/faults.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { fetchedRecords, isRetriable } from '../fetched.ts'
import { type ClientSetting, LastingClient } from '../lasting-client.ts'
import { creatableTopic } from '../placement.ts'
import type { Requester } from '../routing-client.ts'

export interface Topic {
  readonly name: string
  readonly id: string
  /** The name of the partition, and of its folder. */
  readonly partition: string
  readonly replicas: readonly number[]
  readonly isCompacted: boolean
  readonly minInsyncReplicas: number
  readonly allowsUnclean: boolean
  /** The records that were acknowledged with acks=all, by id. */
  readonly committed: Map<string, Entry>
}

export interface Entry {
  /** An offset alone does not identify a record, because an unclean election gives it to another. */
  readonly id: string
  readonly offset: number
  readonly key: string
  readonly isTombstone: boolean
}

export function entriesOf(batches: Uint8Array, addedOffset = 0): Entry[] {
  return fetchedRecords(batches).map((record) => {
    const [offset, key] = [record.offset + addedOffset, String(Buffer.from(record.key!))]
    const value = record.value && Buffer.from(record.value)
    return { id: `${key}=${value} at offset ${offset}`, offset, key, isTombstone: value === null }
  })
}

export function describe({ partition, replicas, minInsyncReplicas, allowsUnclean }: Topic): string {
  return `${partition} (replicas ${replicas}, min ISR ${minInsyncReplicas}, unclean ${allowsUnclean ? 'on' : 'off'})`
}

/** Within the model of faults, a topic has three replicas or more, a minimum of 2, and no unclean elections. */
export async function createTopic({ cluster, random, isWithinModel }: Target, isCompacted: boolean): Promise<Topic> {
  const name = isCompacted ? 'compacted' : 'plain'
  const replicas = shuffled(cluster.nodeIds, random).slice(0, random.pick(isWithinModel ? [3, 3, 4] : [2, 2, 3, 4]))
  const minimums = isCompacted && replicas.length === 2 ? [1, 1, 2] : [1, 2, 2]
  const minInsyncReplicas = isWithinModel ? 2 : random.pick(minimums)
  const allowsUnclean = !isWithinModel && random.chance(0.3)
  const configs = {
    'delete.retention.ms': random.pick([0, 300]),
    'segment.ms': random.pick(isCompacted ? [200, 1000] : [2000, 86_400_000]),
  }
  return createWith(cluster, { name, replicas, isCompacted, minInsyncReplicas, allowsUnclean }, configs)
}

export async function createWith(
  cluster: FaultyCluster,
  settings: Omit<Topic, 'id' | 'partition' | 'committed'>,
  moreConfigs: Readonly<Record<string, string | number>>,
): Promise<Topic> {
  const { name, replicas, isCompacted, minInsyncReplicas, allowsUnclean } = settings
  const configs = Object.entries({
    'cleanup.policy': isCompacted ? 'compact' : 'delete',
    'min.insync.replicas': minInsyncReplicas,
    'unclean.leader.election.enable': allowsUnclean,
    'retention.ms': -1,
    'min.cleanable.dirty.ratio': 0,
    ...moreConfigs,
  }).map(([name, value]) => ({ name, value: String(value) }))
  const topics = [{ ...creatableTopic(name, 1, () => [...replicas]), configs }]
  const client = await cluster.connect(1)
  const response = await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  client.close()
  const { errorCode, topicId: id } = response.topics[0]!
  assert.equal(errorCode, ErrorCode.NONE, `${name} is created`)
  const topic = { id, partition: `${name}-0`, ...settings, committed: new Map() }
  cluster.note(`create ${describe(topic)}`)
  return topic
}

const UNCOMMITTED: ReadonlySet<number> = new Set([
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.REQUEST_TIMED_OUT,
])

export class Writer extends LastingClient {
  readonly #topic: Topic
  readonly #random: SeededRandom
  /** Writes with acks=1 give a leader records that no other replica has. */
  readonly #acksOneChance: number
  readonly #liveKeys: string[] = []
  #recordCount = 0

  constructor(setting: ClientSetting, topic: Topic, random: SeededRandom, acksOneChance = random.pick([0, 0.2])) {
    super(setting)
    this.#topic = topic
    this.#random = random
    this.#acksOneChance = acksOneChance
  }

  protected onConnected(client: Requester): void {
    this.write(client, {})
  }

  /** Sends one batch, and calls `onConnected` for the next. */
  protected write(client: Requester, fields: Partial<Parameters<typeof buildBatch>[0]>): void {
    if (this.isStopped) return
    const { name, committed } = this.#topic
    const acks = this.#random.chance(this.#acksOneChance) ? 1 : -1
    const records = buildBatch({
      timestamp: this.host.clock.now(),
      records: Array.from({ length: this.#random.between(1, 2) }, () => this.nextRecord()),
      ...fields,
    })
    const topicData = [{ name, partitionData: [{ index: 0, records }] }]
    this.ask(client, 'Produce', 9, { acks, timeoutMs: 2000, transactionalId: null, topicData }, (response) => {
      if (response === null) return this.reconnect(client)
      const { errorCode, baseOffset } = response.responses[0]!.partitionResponses[0]!
      if (errorCode !== ErrorCode.NONE) {
        assert.ok(isRetriable(errorCode) || UNCOMMITTED.has(errorCode), `${name}: ${errorName(errorCode)} for a write`)
        return this.reconnect(client)
      }
      if (acks === -1) for (const entry of entriesOf(records, Number(baseOffset))) committed.set(entry.id, entry)
      this.later(() => this.onConnected(client))
    })
  }

  /** Most keys are written once, so compaction does not excuse their loss. A deleted key is not used again. */
  protected nextRecord() {
    const [random, keys] = [this.#random, this.#liveKeys]
    const value = Buffer.from(`value${++this.#recordCount}`)
    if (this.#topic.isCompacted && random.chance(0.6)) {
      if (keys.length === 0 || random.chance(0.8)) return { key: Buffer.from('hot'), value }
      return { key: Buffer.from(keys.splice(random.below(keys.length), 1)[0]!), value: null }
    }
    keys.push(`key${this.#recordCount}`)
    return { key: Buffer.from(keys.at(-1)!), value }
  }
}

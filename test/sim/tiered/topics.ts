// What all tiered workloads share: how their topics are tiered, and how a partition is read from its earliest offset.

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { batchLastOffset, viewOf } from '../../../protocol/records/batch.ts'
import { BatchCursor } from '../../../protocol/records/cursor.ts'
import { clientSetting, type Stage, type Workload } from '../cluster/workload.ts'
import { fetchedRecords, isRetriable } from '../fetched.ts'
import { LastingClient, Setback } from '../lasting-client.ts'
import type { Requester } from '../routing-client.ts'
import type { BucketAudit } from './bucket-audit.ts'

export interface TieredStage extends Stage {
  readonly audit: BucketAudit
  readonly isEncrypted: boolean
}

export interface TieredPartition {
  readonly topic: string
  readonly partition: number
  /** Records below this offset may have been deleted by now. Without it, none may. */
  deletableOffset?(): number
}

export interface TieredWorkload extends Workload {
  readonly partitions: readonly TieredPartition[]
}

const EARLIEST = -2n
const [SET, DELETE] = [0, 1]

/** Records leave the disk within a second or two, so most reads are from the bucket. */
export async function tier(stage: TieredStage, topic: string, more: Configs = {}): Promise<void> {
  const { random } = stage.cluster.simulation
  const values = {
    'remote.storage.enable': 'true',
    'milena.encryption.enable': String(stage.isEncrypted),
    'local.retention.ms': random.pick(['1', '1', '1000']),
    'milena.remote.max.delay.ms': random.pick(['0', '0', '700']),
    'segment.ms': random.pick(['1', '300', '86400000']),
    'retention.ms': '-1',
    ...more,
  }
  await configure(stage.cluster, RESOURCE.topic, topic, values)
}

/** null removes a config. */
type Configs = Readonly<Record<string, string | null>>

export async function configure(
  cluster: Stage['cluster'],
  resourceType: number,
  resourceName: string,
  values: Configs,
) {
  const configs = Object.entries(values).map(([name, value]) => ({
    name,
    value,
    configOperation: value === null ? DELETE : SET,
  }))
  const resources = [{ resourceType, resourceName, configs }]
  const client = await cluster.connect(1)
  const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  client.close()
  assert.equal(responses[0]?.errorCode, ErrorCode.NONE, `${resourceName} is configured: ${responses[0]?.errorMessage}`)
}

export interface Reading {
  /** By offset, also of aborted transactions. */
  readonly values: Map<number, string>
  /** As `producerId@firstOffset`. */
  readonly aborted: Set<string>
  readonly startOffset: number
  endOffset: number
}

/** Reads a partition from its earliest offset to its last stable one, again and again. */
export class Rereader extends LastingClient {
  /** The last pass that was completed. */
  reading: Reading | null = null
  readonly #source: TieredPartition
  readonly #onRecord: (offset: number, value: string) => void

  constructor(stage: Stage, source: TieredPartition, onRecord = (_offset: number, _value: string) => {}) {
    // It checks the topics of all workloads, so it is the administrator.
    const host = stage.cluster.clientHost
    super({ ...clientSetting(stage, `the reader of ${source.topic}-${source.partition}`), host })
    this.#source = source
    this.#onRecord = onRecord
  }

  protected onConnected(client: Requester): void {
    this.#read(client)
      .catch((error: unknown) => {
        if (!(error instanceof Setback)) this.fault ??= error
      })
      .then(() => this.reconnect(client))
  }

  get #deletableOffset(): number {
    return this.#source.deletableOffset?.() ?? 0
  }

  async #read(client: Requester): Promise<void> {
    const startOffset = await this.#earliestOffset(client)
    const reading: Reading = { values: new Map(), aborted: new Set(), startOffset, endOffset: startOffset }
    for (let stableOffset = Number.POSITIVE_INFINITY; reading.endOffset < stableOffset;) {
      stableOffset = Math.min(stableOffset, await this.#fetch(client, reading))
    }
    this.reading = reading
  }

  async #earliestOffset(client: Requester): Promise<number> {
    const { topic: name, partition: partitionIndex } = this.#source
    const topics = [{ name, partitions: [{ partitionIndex, currentLeaderEpoch: -1, timestamp: EARLIEST }] }]
    const response = await this.responseOf(client, 'ListOffsets', 7, { replicaId: -1, isolationLevel: 0, topics })
    const { errorCode, offset } = response.topics[0]!.partitions[0]!
    this.#checkError(errorCode, 'ListOffsets')
    this.#checkStart(Number(offset))
    return Number(offset)
  }

  /** Resolves to the last stable offset. */
  async #fetch(client: Requester, reading: Reading): Promise<number> {
    const { topic, partition } = this.#source
    const offset = reading.endOffset
    const maxBytes = this.host.random.below(4) === 0 ? 1 : 1 << 20
    const topics = [{ topic, partitions: [{ partition, fetchOffset: BigInt(offset), partitionMaxBytes: maxBytes }] }]
    const request = { maxWaitMs: 200, minBytes: 1, maxBytes, isolationLevel: 1, topics, forgottenTopicsData: [] }
    const response = await this.responseOf(client, 'Fetch', 11, { ...request, rackId: '' })
    const fetched = response.responses[0]!.partitions[0]!
    // A replaced leader does not know that an object has expired, and takes it for lost.
    const isGone = [ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.CORRUPT_MESSAGE].includes(fetched.errorCode)
    if (isGone && offset < this.#deletableOffset) throw new Setback('the records are deleted')
    this.#checkError(fetched.errorCode, `a fetch of ${offset}`)
    this.#checkStart(Number(fetched.logStartOffset))
    const records = fetched.records ?? new Uint8Array()
    const cursor = new BatchCursor()
    cursor.reset(records, viewOf(records), 0, records.length)
    while (cursor.next()) {
      const { baseOffset, position } = cursor
      const isNext = position === 0 ? baseOffset <= offset : baseOffset === reading.endOffset
      assert.ok(isNext, `${this.name} gets offset ${baseOffset} in the place of ${reading.endOffset}`)
      reading.endOffset = batchLastOffset(viewOf(records), position) + 1
    }
    for (const record of fetchedRecords(records).filter((one) => one.offset >= offset)) {
      const value = String(Buffer.from(record.value ?? []))
      reading.values.set(record.offset, value)
      this.#onRecord(record.offset, value)
    }
    for (const one of fetched.abortedTransactions ?? []) reading.aborted.add(`${one.producerId}@${one.firstOffset}`)
    return Number(fetched.lastStableOffset)
  }

  #checkStart(offset: number): void {
    const limit = this.#deletableOffset
    assert.ok(offset <= limit, `${this.name} gets the earliest offset ${offset}, but ${limit} was not to be deleted`)
  }

  #checkError(errorCode: number, what: string): void {
    if (errorCode === ErrorCode.NONE) return
    assert.ok(isRetriable(errorCode), `${this.name}: ${what} fails with ${errorName(errorCode)}`)
    throw new Setback(what)
  }
}

/** One pass that reaches at least `endOffset`. */
export async function readWhole(stage: Stage, source: TieredPartition, endOffset = 0): Promise<Reading> {
  const reader = new Rereader(stage, source)
  reader.start()
  await stage.cluster
    .runUntil(() => reader.fault !== null || (reader.reading?.endOffset ?? -1) >= endOffset)
    .catch((cause: Error) => {
      throw new Error(`${reader.name} is at ${reader.reading?.endOffset} of ${endOffset}: ${cause.message}`, { cause })
    })
  reader.stop()
  if (reader.fault !== null) throw reader.fault
  return reader.reading!
}

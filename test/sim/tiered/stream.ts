// An idempotent producer alone in a tiered partition, so that a record's offset is its sequence number, and a consumer
// that keeps reading all of it. Records may go by DeleteRecords, by age or by size, and no others may.

import { strict as assert } from 'node:assert'
import { RecordDeleter } from '../cluster/record-deleter.ts'
import { drainProducer } from '../cluster/records.ts'
import { clientSetting, createTopics } from '../cluster/workload.ts'
import { LastingProducer } from '../producer.ts'
import { Rereader, readWhole, type TieredStage, type TieredWorkload, tier } from './topics.ts'

export type Deletion = 'none' | 'request' | 'age' | 'size'

const RETENTION_MS = 6000
const RETENTION_SIZE = 20_000
/** More than a record takes besides its value, alone in an encrypted batch. */
const MAX_OVERHEAD = 160

const CONFIGS: Readonly<Record<Deletion, Record<string, string>>> = {
  none: {},
  request: {},
  age: { 'retention.ms': String(RETENTION_MS) },
  size: { 'retention.bytes': String(RETENTION_SIZE) },
}

export interface Stream extends TieredWorkload {
  /** The values that were sent, by offset. */
  readonly sent: readonly string[]
  stop(): void
}

export async function startStream(stage: TieredStage, topic: string, deletion: Deletion): Promise<Stream> {
  const { simulation } = stage.cluster
  await createTopics(stage, { [topic]: 1 })
  await tier(stage, topic, CONFIGS[deletion])
  const sent: string[] = []
  const firstSentMs: number[] = []
  const headersOf = (value: string) => {
    const offset = Number.parseInt(value.slice(topic.length + 1), 10)
    sent[offset] = value
    firstSentMs[offset] ??= simulation.nowMs
    return []
  }
  const writes = { isIdempotent: true, sizes: [1, 1000], random: simulation.random.fork(), headersOf }
  const producer = new LastingProducer({ ...clientSetting(stage, topic), topic, partition: 0, ...writes })
  // The deleter stays far enough behind the producer for its offset to lie in the bucket.
  const older = {
    partition: 0,
    get acknowledged() {
      return producer.acknowledged.slice(0, Math.floor(0.7 * producer.acknowledged.length))
    },
  }
  const deleter = new RecordDeleter({ ...clientSetting(stage, 'deleter'), topic }, older)
  const deletableOffset = {
    none: () => 0,
    request: () => deleter.keptOffset,
    age: () => firstSentMs.findLastIndex((timeMs) => simulation.nowMs - timeMs >= RETENTION_MS - 1) + 1,
    size: () => lastOffsetWith(RETENTION_SIZE, sent),
  }[deletion]
  const source = { topic, partition: 0, deletableOffset }
  const checkRecord = (offset: number, value: string) => {
    assert.ok(value === sent[offset], `${topic} has ${value.split('.')[0]} at offset ${offset}`)
  }
  const reader = new Rereader(stage, source, checkRecord)
  const clients = [producer, reader, ...(deletion === 'request' ? [deleter] : [])]
  for (const client of clients) client.start()
  const stop = () => {
    for (const client of clients) client.stop()
  }
  return {
    partitions: [source],
    sent,
    stop,
    check() {
      for (const { fault } of clients) if (fault !== null) throw fault
    },
    async drain() {
      await drainProducer(stage, producer)
      stop()
      for (const { baseOffset, baseSequence } of producer.acknowledged) {
        assert.equal(baseOffset, baseSequence, `${topic} has each batch acknowledged at the offset of its sequence`)
      }
      const { values, endOffset } = await readWhole(stage, source, sent.length)
      for (const [offset, value] of values) checkRecord(offset, value)
      assert.equal(endOffset, sent.length, `${topic} ends with the last record that was sent`)
    },
    verify: () => ({ records: sent.length }),
  }
}

/** The greatest offset from which on the records may take this many bytes. */
function lastOffsetWith(size: number, values: readonly string[]): number {
  let offset = values.length
  for (let left = size; left > 0 && offset > 0;) left -= values[--offset]!.length + MAX_OVERHEAD
  return offset
}

// The schema registry's records in a snapshot. Its topic is compacted, so it cannot be tiered. Without it a restored
// cluster could not decode the records in the bucket, and would give their schemas' ids to other schemas.

import { hasCode } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { ProduceError, produceRecords } from '../../../client/records/producer.ts'
import { type PartitionRange, resolveRanges } from '../../../client/records/ranges.ts'
import { readChunks } from '../../../client/records/reader.ts'
import type { Logger } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { eventOf, highestIdRecord, MAX_ID } from '../../../schemas/topic-records.ts'
import type { MetadataImage } from '../../metadata/image.ts'

/** In base64. This leaves three quarters of a snapshot for the rest of the state. */
const MAX_SIZE = 64 * 1024 * 1024
/** The quotes, brackets and commas of a record in the snapshot. */
const RECORD_OVERHEAD = 10
/** A restore skips this many ids. Producers may still hold those that were issued after the snapshot. */
const ID_GAP = 1_000_000
/** As the registry reads. The retries are short, because the keeper has to renew its claim between its rounds. */
const READING = { partitions: [0], isolation: 'read_uncommitted', retryForMs: 2000 } as const

type SavedRecord = readonly [key: string, value: string | null]

export interface SavedSchemas {
  readonly topic: string
  /** What compaction would leave of partition 0, in its order and in base64. */
  readonly records: readonly SavedRecord[]
  /** The records end where they would have exceeded MAX_SIZE. */
  readonly isCut: boolean
  /** Of the whole topic, also if the records are cut. */
  readonly highestId: number
}

const base64 = ({ buffer, byteOffset, length }: Uint8Array) =>
  Buffer.from(buffer, byteOffset, length).toString('base64')
const sizeOf = ([key, value]: SavedRecord) => key.length + (value?.length ?? 0) + RECORD_OVERHEAD

/** The id that a record of the topic shows to be issued, or 0. */
function idOf(key: Uint8Array, value: Uint8Array | null): number {
  const event = eventOf({ key: Buffer.from(key).toString(), value: value && Buffer.from(value).toString() })
  if (event.kind === 'SCHEMA') return event.stored?.id ?? 0
  return 'id' in event ? event.id : 0
}

/** Reads the topic again only when it has changed. */
export class SchemaSaver {
  readonly #client: KafkaClient
  readonly #topic: string
  #last: { readonly position: string; readonly saved: SavedSchemas } | null = null

  constructor(client: KafkaClient, topic: string) {
    this.#client = client
    this.#topic = topic
  }

  /** Rejects if the topic cannot be read. */
  async save(image: MetadataImage): Promise<SavedSchemas | null> {
    const topic = this.#topic
    const found = image.topics.byName(topic)
    if (found === undefined) return null
    const { leader, leaderEpoch } = found.partitions[0]!
    if (leader < 0) throw new Error(`${topic} has no leader`)
    const ranges = await resolveRanges(this.#client, topic, READING)
    const position = `${found.id} ${leaderEpoch} ${ranges[0]!.endOffset}`
    if (this.#last?.position !== position) this.#last = { position, saved: await this.#read(ranges) }
    return this.#last.saved
  }

  async #read(ranges: readonly PartitionRange[]): Promise<SavedSchemas> {
    const latest = new Map<string, SavedRecord>()
    let size = 0
    let highestId = 0
    for await (const { records } of readChunks(this.#client, this.#topic, ranges, READING)) {
      for (const { key, value } of records) {
        if (key === null) continue
        highestId = Math.max(highestId, idOf(key, value))
        if (size > MAX_SIZE) continue
        const record = [base64(key), value && base64(value)] as const
        const replaced = latest.get(record[0])
        size += sizeOf(record) - (replaced === undefined ? 0 : sizeOf(replaced))
        if (size > MAX_SIZE) continue
        latest.delete(record[0])
        latest.set(record[0], record)
      }
    }
    return { topic: this.#topic, records: [...latest.values()], isCut: size > MAX_SIZE, highestId }
  }
}

/** Can be repeated, because the last record of each key decides. Rejects with ClientError. */
export async function writeSchemas(client: KafkaClient, saved: SavedSchemas, logger: Logger) {
  const { topic, records, highestId } = saved
  // Near the end of the range, half of the remaining ids stay usable.
  const skipped = highestIdRecord(highestId + Math.min(ID_GAP, Math.floor((MAX_ID - highestId) / 2)))
  const last = [base64(Buffer.from(skipped.key)), base64(Buffer.from(skipped.value!))] as const
  let pending = [...records, last].map(([key, value]) => ({
    partition: 0,
    key: Buffer.from(key, 'base64'),
    value: value === null ? null : Buffer.from(value, 'base64'),
  }))
  while (pending.length > 0) {
    try {
      await produceRecords(client, topic, pending)
      return
    } catch (error) {
      // The topic's limit may have been lowered since the record was written. That must not stop the whole restore.
      const isTooLarge: boolean = hasCode(error, ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)
      if (!(error instanceof ProduceError && isTooLarge)) throw error
      logger.error('restore: a schema is too large for its topic', { topic, key: String(pending[error.tag]!.key) })
      pending = pending.slice(error.tag + 1)
    }
  }
}

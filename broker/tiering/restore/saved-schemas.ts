// The schema registry's records in a snapshot. Its topic is compacted, so it cannot be tiered. Without it a restored
// cluster could not decode the records in the bucket, and would give their schemas' ids to other schemas.

import { hasCode } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { ProduceError, produceRecords } from '../../../client/records/producer.ts'
import { type PartitionRange, resolveRanges } from '../../../client/records/ranges.ts'
import { readChunks } from '../../../client/records/reader.ts'
import type { Logger } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { MetadataImage } from '../../metadata/image.ts'

/** In base64. This leaves three quarters of a snapshot for the rest of the state. */
const MAX_SIZE = 64 * 1024 * 1024
/** The quotes, brackets and commas of a record in the snapshot. */
const RECORD_OVERHEAD = 10
/** As the registry reads. The retries are short, because the keeper has to renew its claim between its rounds. */
const READING = { partitions: [0], isolation: 'read_uncommitted', retryForMs: 2000 } as const

type SavedRecord = readonly [key: string, value: string | null]

export interface SavedSchemas {
  readonly topic: string
  /** What compaction would leave of partition 0, in its order and in base64; null if that exceeds MAX_SIZE. */
  readonly records: readonly SavedRecord[] | null
}

const base64 = ({ buffer, byteOffset, length }: Uint8Array) =>
  Buffer.from(buffer, byteOffset, length).toString('base64')
const sizeOf = ([key, value]: SavedRecord) => key.length + (value?.length ?? 0) + RECORD_OVERHEAD

/** Reads the topic again only when it has changed. */
export class SchemaSaver {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #logger: Logger
  #last: { readonly position: string; readonly saved: SavedSchemas } | null = null

  constructor(client: KafkaClient, topic: string, logger: Logger) {
    this.#client = client
    this.#topic = topic
    this.#logger = logger
  }

  /** Rejects if the topic cannot be read, because an incomplete snapshot would replace a complete one. */
  async save(image: MetadataImage): Promise<SavedSchemas | null> {
    const topic = this.#topic
    const found = image.topics.byName(topic)
    if (found === undefined) return null
    const { leader, leaderEpoch } = found.partitions[0]!
    if (leader < 0) throw new Error(`${topic} has no leader`)
    const ranges = await resolveRanges(this.#client, topic, READING)
    const position = `${found.id} ${leaderEpoch} ${ranges[0]!.endOffset}`
    if (this.#last?.position !== position)
      this.#last = { position, saved: { topic, records: await this.#read(ranges) } }
    return this.#last.saved
  }

  async #read(ranges: readonly PartitionRange[]): Promise<SavedRecord[] | null> {
    const latest = new Map<string, SavedRecord>()
    let size = 0
    for await (const { records } of readChunks(this.#client, this.#topic, ranges, READING)) {
      for (const { key, value } of records) {
        if (key === null) continue
        const record = [base64(key), value && base64(value)] as const
        const replaced = latest.get(record[0])
        size += sizeOf(record) - (replaced === undefined ? 0 : sizeOf(replaced))
        latest.delete(record[0])
        latest.set(record[0], record)
      }
      if (size <= MAX_SIZE) continue
      this.#logger.error('the schemas are too large for the snapshot', { maxBytes: MAX_SIZE })
      return null
    }
    return [...latest.values()]
  }
}

/** Can be repeated, because the last record of each key decides. Rejects with ClientError. */
export async function writeSchemas(client: KafkaClient, { topic, records }: SavedSchemas, logger: Logger) {
  let pending = (records ?? []).map(([key, value]) => ({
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

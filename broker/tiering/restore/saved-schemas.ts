// Restores the schema registry, so that it gives no id out again. A snapshot of format 1 holds its records too.

import { hasCode } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { ProduceError, produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import type { Logger } from '../../../host/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { eventOf, highestIdRecord, issuedId, withIdGap } from '../../../schemas/topic-records.ts'

/** As the registry reads. */
const READING = { partitions: [0], isolation: 'read_uncommitted' } as const

type SavedRecord = readonly [key: string, value: string | null]

export interface SavedSchemas {
  readonly topic: string
  /** What compaction would leave of partition 0, in its order and in base64. */
  readonly records: readonly SavedRecord[]
  /** The later records did not fit into the snapshot. */
  readonly isCut: boolean
  /** Of the whole topic, also if the records are cut. */
  readonly highestId: number
}

const base64 = ({ buffer, byteOffset, length }: Uint8Array) =>
  Buffer.from(buffer, byteOffset, length).toString('base64')

const idOf = (key: Uint8Array, value: Uint8Array | null): number =>
  issuedId(eventOf({ key: Buffer.from(key).toString(), value: value && Buffer.from(value).toString() }))

/** For a topic whose log is restored. Rejects with ClientError. */
export async function skipIssuedIds(client: KafkaClient, topic: string, logger: Logger): Promise<void> {
  let highestId = 0
  for await (const { key, value } of readRecords(client, topic, READING)) {
    if (key !== null) highestId = Math.max(highestId, idOf(key, value))
  }
  await writeSchemas(client, { topic, records: [], isCut: false, highestId }, logger)
}

/** Can be repeated, because the last record of each key decides. Rejects with ClientError. */
export async function writeSchemas(client: KafkaClient, saved: SavedSchemas, logger: Logger) {
  const { topic, records, highestId } = saved
  // Producers may still hold the ids that were issued after the snapshot.
  const skipped = highestIdRecord(withIdGap(highestId))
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

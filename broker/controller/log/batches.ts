// How every quorum cuts records into the batches of the metadata log.

import { LeaderChangeMessage } from '../../../protocol/messages/control-records.ts'
import type { RecordInput } from '../../../protocol/records/builder.ts'
import { controlRecord } from '../../../protocol/records/control.ts'
import type { MetadataRecord } from '../../metadata/records.ts'

/** Kafka reads batches of the metadata log of up to 8 MiB. */
export const MAX_BATCH_SIZE = 8 * 1024 * 1024
/** The batch size of divisible appends. A broker applies a whole batch in one turn. */
const RECORDS_PER_BATCH = 400

/** The records of each batch. */
export function* batchesOf(records: readonly MetadataRecord[], divisible: boolean): Iterable<RecordInput[]> {
  const step = divisible ? RECORDS_PER_BATCH : records.length
  for (let index = 0; index < records.length; index += step) {
    yield records.slice(index, index + step).map(({ bytes }) => ({ key: null, value: bytes }))
  }
}

/** The first record of a leadership. */
export function leaderChangeRecord(leaderId: number): RecordInput {
  const self = [{ voterId: leaderId }]
  const message = { version: 0, leaderId, voters: self, grantingVoters: self }
  return controlRecord('leaderChange', LeaderChangeMessage.encodeBytes(message, 0))
}

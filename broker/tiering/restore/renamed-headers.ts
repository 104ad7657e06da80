// The records of a queue name its groups and its topic in headers. A restored queue has new ids, and a group would skip
// a retried job that is marked for its old id. The new ids are as long as the old ones, so they are written over them.

import { restoredName } from '../../../protocol/backups.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { compress } from '../../../protocol/records/compression.ts'
import { forEachHeader } from '../../../protocol/records/headers.ts'
import { BATCH_LENGTH, CRC, LOG_OVERHEAD, RECORDS } from '../../../protocol/records/layout.ts'
import { ONLY_GROUP_HEADER } from '../../../protocol/records/queue-headers.ts'
import { walkRecords } from '../../../protocol/records/record.ts'
import { isQueueGroup, isQueueTopic } from '../../metadata/derived-topics.ts'

/** Outside a group's own dead letters, these name another queue. */
const ORIGIN_HEADERS = ['__dlq.errors.topic', '__dlq.errors.group']

const textOf = (bytes: Uint8Array) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')

const isId = (text: string): boolean => isQueueGroup(text) || isQueueTopic(text)

/** May change `bytes`, which is one batch that is not encrypted. */
export function withRenamedHeaders(bytes: Uint8Array, topic: string, idPrefix: string): Uint8Array {
  const view = batch.viewOf(bytes)
  if (batch.isOldMessage(view, 0) || batch.isControl(view, 0)) return bytes
  const names = isQueueGroup(topic) ? [ONLY_GROUP_HEADER, ...ORIGIN_HEADERS] : [ONLY_GROUP_HEADER]
  let changed: Uint8Array | undefined
  walkRecords(bytes, view, 0, 0, (_record, { bytes: plain, position }, headersSize) => {
    forEachHeader(plain.subarray(position, position + headersSize), (name, value) => {
      if (value === null || !names.includes(textOf(name)) || !isId(textOf(value))) return
      value.set(Buffer.from(restoredName(textOf(value), idPrefix), 'latin1'))
      changed = plain
    })
    return true
  })
  if (changed === undefined) return bytes
  const codec = batch.batchCodec(view, 0)!
  const renamed = codec === 'none' ? bytes : Buffer.concat([bytes.subarray(0, RECORDS), compress(codec, changed)])
  const renamedView = batch.viewOf(renamed)
  renamedView.setInt32(BATCH_LENGTH, renamed.length - LOG_OVERHEAD)
  renamedView.setUint32(CRC, batch.computeCrc(renamed, renamedView, 0))
  return renamed
}

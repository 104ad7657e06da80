// Records in message formats 0 and 1: produced by old versions, and fetched by them.

import { message, messageSet, OLD_CODECS } from '../../protocol/records/old-messages.ts'
import { batch, fetchBody, patched, TIME, Topic } from '../scenarios/data.ts'
import type { Session } from '../session.ts'

/** The messages that Produce has in this version. */
export function oldRecords(version: number, codec: (typeof OLD_CODECS)[number] = 'none'): Buffer {
  const magic = version < 2 ? 0 : 1
  const messages = [
    message(magic, 'value', { key: 'key', timestamp: TIME }),
    message(magic, null, { offset: 1, timestamp: TIME + 1 }),
  ]
  return messageSet(magic, codec, messages, 1)
}

async function fetchAll(s: Session, topic: Topic): Promise<void> {
  for (const version of s.versionsOf('Fetch')) await s.ask(`of ${topic.name}`, 'Fetch', version, fetchBody(topic))
}

export async function produceMessages(s: Session): Promise<void> {
  const compacted = await Topic.create(s, 'old-compacted', 1, { 'cleanup.policy': 'compact' })
  const small = await Topic.create(s, 'old-small', 1, { 'max.message.bytes': '200' })
  const recent = await Topic.create(s, 'old-recent', 1, { 'message.timestamp.difference.max.ms': '1000' })
  const stamped = await Topic.create(s, 'old-stamped', 1, { 'message.timestamp.type': 'LogAppendTime' })
  for (const version of s.versionsOf('Produce')) {
    const topic = await Topic.create(s, `old-produced-v${version}`, 2)
    const records = oldRecords(version)
    await topic.produce('acks 1', version, records, { acks: 1 })
    await s.ask(`in format 2, after v${version}`, 'Fetch', 11, fetchBody(topic))
    for (const codec of OLD_CODECS) await topic.produce(`codec ${codec}`, version, oldRecords(version, codec))
    await fetchAll(s, topic)
    await topic.produce('acks 2', version, records, { acks: 2 })
    await topic.produce('to an unknown partition', version, records, {}, 5)
    await topic.produce('a wrong checksum', version, patched(records, 12, 1, 2, 3, 4), {}, 1)
    await topic.produce('the other old format', version, oldRecords(version < 2 ? 2 : 0), {}, 1)
    await topic.produce('format 2', version, batch(2), {}, 1)
    await topic.produce('a partial last message', version, records.subarray(0, -3), {}, 1)
    await compacted.produce('without a key', version, records)
    await small.produce('too large', version, message(0, 'x'.repeat(300)))
    await recent.produce('of long ago', version, records)
    await stamped.produce('under LogAppendTime', version, oldRecords(version, 'gzip'))
  }
  await fetchAll(s, stamped)
}

export async function fetchMessages(s: Session): Promise<void> {
  for (const [name, configs] of Object.entries({
    'old-unconverted': { 'message.downconversion.enable': 'false' },
    'old-zstd-topic': { 'compression.type': 'zstd' },
  })) {
    const topic = await Topic.create(s, name, 1, configs)
    await topic.fill(batch(2))
    await fetchAll(s, topic)
  }
  for (const compression of [...OLD_CODECS, 'zstd'] as const) {
    const topic = await Topic.create(s, `old-${compression}`)
    await topic.fill(batch(3, { compression }))
    await fetchAll(s, topic)
  }
}

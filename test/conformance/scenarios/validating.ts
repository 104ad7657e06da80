// Record validation: batches with malformed or unusual records and compression frames, and what is stored of them.

import { CODECS } from '../../../protocol/records/layout.ts'
import * as unusual from '../../protocol/records/unusual-batches.ts'
import type { Scenario, Session } from '../session.ts'
import { fetchBody, Topic } from './data.ts'

const VERSION = 9

async function malformedRecords(s: Session): Promise<void> {
  const topics = {
    plain: await Topic.create(s, 'malformed'),
    stamped: await Topic.create(s, 'malformed-stamped', 1, { 'message.timestamp.type': 'LogAppendTime' }),
    decompressing: await Topic.create(s, 'malformed-decompressing', 1, { 'compression.type': 'uncompressed' }),
  }
  for (const [kind, topic] of Object.entries(topics)) {
    for (const codec of kind === 'plain' ? CODECS : (['none', 'gzip'] as const)) {
      for (const [label, content] of Object.entries(unusual.MALFORMED_RECORDS)) {
        await topic.produce(`malformed: ${label}, ${codec}, ${kind}`, VERSION, unusual.compressedBatch(codec, content))
      }
      // A topic that stamps its records would store this, at an offset that depends on what was stored above.
      if (kind === 'stamped') continue
      const future = unusual.compressedBatch(codec, unusual.hiddenFutureRecord(Date.now()))
      await topic.produce(`a hidden future record, ${codec}, ${kind}`, VERSION, future)
    }
  }
}

async function unusualRecords(s: Session): Promise<void> {
  for (const codec of ['none', 'gzip'] as const) {
    const topic = await Topic.create(s, `unusual-${codec}`)
    for (const [label, content] of Object.entries(unusual.UNUSUAL_RECORDS)) {
      const response = await topic.produce(`${label}, ${codec}`, VERSION, unusual.compressedBatch(codec, content))
      const fetchOffset = response?.responses[0]?.partitionResponses[0]?.baseOffset ?? -1n
      await s.ask(`stored: ${label}, ${codec}`, 'Fetch', 12, fetchBody(topic, { fetchOffset }))
    }
  }
}

async function misnumberedRecords(s: Session): Promise<void> {
  const topic = await Topic.create(s, 'misnumbered')
  for (const codec of ['none', 'gzip'] as const) {
    for (const [label, content] of Object.entries(unusual.MISNUMBERED_RECORDS)) {
      await topic.produce(`misnumbered: ${label}, ${codec}`, VERSION, unusual.compressedBatch(codec, content))
    }
  }
}

async function compressionFrames(s: Session): Promise<void> {
  for (const [kind, frames] of Object.entries({
    unreadable: unusual.UNREADABLE_FRAMES,
    readable: unusual.READABLE_FRAMES,
    former: unusual.FORMERLY_READABLE_FRAMES,
  })) {
    const topic = await Topic.create(s, `frames-${kind}`)
    for (const [label, [codec, records]] of Object.entries(frames)) {
      await topic.produce(`${kind} ${label}`, VERSION, unusual.batchAround(codec, { records }))
    }
  }
}

export const validatingScenarios: Readonly<Record<string, Scenario>> = {
  malformedRecords,
  unusualRecords,
  misnumberedRecords,
  compressionFrames,
}

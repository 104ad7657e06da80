// Records of any time and codec in topics of every kind, settings that change under them, deletions, and the offsets
// that are found by time.

import { CODECS } from '../../../protocol/records/layout.ts'
import { batch, fetchBody, TIME, Topic } from '../scenarios/data.ts'
import type { Session } from '../session.ts'
import { Walk } from './walk.ts'

const LATEST = -1
const SETTINGS: Readonly<Record<string, readonly string[]>> = {
  'message.timestamp.type': ['CreateTime', 'LogAppendTime'],
  // What another library compresses is not the same bytes.
  'compression.type': ['producer', 'uncompressed'],
  'max.message.bytes': ['300', '1048588'],
  'message.timestamp.before.max.ms': ['1000', '9223372036854775807'],
  'cleanup.policy': ['delete', 'compact,delete'],
  'min.insync.replicas': ['1', '2'],
  'segment.index.bytes': ['1000', 'nonsense'],
}

export async function records(s: Session, seed: number): Promise<void> {
  const walk = new Walk(s, 'records', seed)
  const { random } = walk
  const topic = await Topic.create(s, walk.name('topic'), 1, {
    'retention.ms': '-1',
    'segment.ms': '9223372036854775807',
  })
  let end = 0
  /** Whether the largest time may be that of a deleted record: a row of test/conformance/accepted.md. */
  let isTrimmed = false

  const produce = async () => {
    const compression = random.pick(CODECS)
    const count = random.between(1, 5)
    const timestamp = TIME + random.below(50)
    const value = 'v'.repeat(random.pick([1, 10, 100]))
    const key = random.chance(0.1) ? { key: null } : {}
    const records = batch(count, { compression, timestamp, value, ...key })
    const label = `produce ${count} at ${timestamp - TIME}, ${compression}`
    const response = await topic.produce(`${walk.next()} ${label}`, walk.version('Produce', 7), records)
    const row = response?.responses[0]?.partitionResponses[0]
    if (row?.errorCode === 0) end = Number(row.baseOffset) + count
  }
  const list = async () => {
    const time = random.pick([LATEST, -2, -3, -4, -5, TIME + random.below(60), TIME + random.below(60)])
    if (time === -3 && isTrimmed) return
    const version = walk.version('ListOffsets', time < -3 ? 9 : 7)
    const partitions = [{ partitionIndex: 0, timestamp: BigInt(time) }]
    await walk.ask(`offset at ${time < 0 ? time : time - TIME}`, 'ListOffsets', version, {
      ...{ replicaId: -1, isolationLevel: random.below(2), timeoutMs: 1000 },
      topics: [{ name: topic.name, partitions }],
    })
  }
  const fetch = async () => {
    const fetchOffset = BigInt(random.between(0, end + 1))
    const body = fetchBody(topic, { fetchOffset })
    await walk.ask(`fetch from ${fetchOffset}`, 'Fetch', walk.version('Fetch', 10), body)
  }
  const trim = async () => {
    const offset = BigInt(random.chance(0.1) ? end + 1 : random.below(end + 1))
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0, offset }] }]
    isTrimmed = true
    await walk.ask(`delete to ${offset}`, 'DeleteRecords', walk.version('DeleteRecords'), {
      topics,
      timeoutMs: 120_000,
    })
  }
  /** Told by DescribeConfigs, a setting may not have reached the log: a batch would be taken by the old one. */
  const configure = async () => {
    const name = random.pick(Object.keys(SETTINGS))
    const [configOperation, value] = [random.pick([0, 0, 0, 1, 2, 3]), random.pick(SETTINGS[name]!)]
    const configs = [{ name, value: configOperation === 1 ? null : value, configOperation }]
    const validateOnly = random.chance(0.2)
    const resources = [{ resourceType: 2, resourceName: topic.name, configs }]
    const verb = ['set', 'delete', 'append', 'subtract'][configOperation]
    const label = `${verb} ${name} ${value}${validateOnly ? ', if it may be' : ''}`
    await walk.ask(label, 'IncrementalAlterConfigs', 1, { resources, validateOnly })
    await walk.known()
    await new Promise((resolve) => setTimeout(resolve, 100))
    const asked = [{ resourceType: 2, resourceName: topic.name, configurationKeys: Object.keys(SETTINGS) }]
    await walk.ask('settings', 'DescribeConfigs', 4, {
      resources: asked,
      includeSynonyms: true,
      includeDocumentation: false,
    })
  }

  await walk.steps(150, [
    [8, produce],
    [6, list],
    [3, fetch],
    [1, trim],
    [1, configure],
  ])
}

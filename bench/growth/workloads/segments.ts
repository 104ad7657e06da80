// A workload that grows in the segments of one partition, with every kind of read.

import { until } from '../../../test/harness/until.ts'
import type { Admin } from '../../load/admin.ts'
import { checked, produce, type Workload } from '../workload.ts'

const TOPIC = 'orders'
const TOPIC_RESOURCE = 2
const MAX_TIMESTAMP = -3
/** Each batch is later than the one before by more than `segment.ms`, so each gets a segment of its own. */
const STEP_MS = 10

export async function fetchAt(admin: Admin, topic: string, offset: number, isolationLevel: number): Promise<void> {
  const partitions = [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1024 }]
  const request = { maxWaitMs: 0, minBytes: 1, isolationLevel, topics: [{ topic, partitions }] }
  checked((await admin.ask('Fetch', 11, request)).responses[0]?.partitions[0])
}

export const segments: Workload = {
  name: 'segments',
  count: 1000,
  settings: ['log.retention.check.interval.ms=500', 'log.initial.task.delay.ms=0', 'log.segment.delete.delay.ms=0'],
  async run(run) {
    const { admin, count } = run
    const timeOf = (index: number) => Date.UTC(2020, 0) + index * STEP_MS
    await admin.topic(TOPIC, 1, { 'segment.ms': '1', 'retention.ms': '-1' })
    await run.step('append', async () => {
      for (let index = 0; index < count; index++) await produce(admin, TOPIC, { timestamp: timeOf(index) })
    })
    await run.restart(() => admin.awaitLeaders(TOPIC, 1))
    await run.each('read', (reader, index) => fetchAt(reader, TOPIC, index, 0))
    await run.each('read_committed', (reader, index) => fetchAt(reader, TOPIC, index, 1))
    await run.each('search by time', (reader, index) => reader.offsetsAt(TOPIC, 1, timeOf(index)))
    await run.each('search for the largest time', async (reader) => {
      const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, timestamp: BigInt(MAX_TIMESTAMP) }] }]
      checked((await reader.ask('ListOffsets', 7, { replicaId: -1, topics })).topics[0]?.partitions[0])
    })
    await run.step('retention', async () => {
      const configs = [{ name: 'retention.ms', configOperation: 0, value: '1' }]
      const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: TOPIC, configs }]
      checked((await admin.ask('IncrementalAlterConfigs', 1, { resources, validateOnly: false })).responses[0])
      await until('the segments are deleted', async () => {
        const { results } = await admin.ask('DescribeLogDirs', 4, { topics: [{ topic: TOPIC, partitions: [0] }] })
        return results[0]?.topics[0]?.partitions[0]?.partitionSize === 0n
      })
    })
  },
}

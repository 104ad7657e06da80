// Many partitions with one record each, which the periodic work of the nodes has to cover. Each round reads one.

import assert from 'node:assert/strict'
import { nextRecord } from '../../../client/admin/next-record.ts'
import { createTopic, describeTopics } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { untilInSync } from '../../clients/cluster/servers.ts'
import type { SoakCluster } from '../cluster.ts'
import type { Workload } from '../workload.ts'

const PER_TOPIC = 100

const topicOf = (index: number): string => `wide-${Math.floor(index / PER_TOPIC)}`

/** Creates them before it resolves, so that the other workloads begin on a cluster at rest. */
export async function manyPartitions({ admin, nodes }: SoakCluster, count: number): Promise<Workload> {
  for (let first = 0; first < count; first += PER_TOPIC) {
    const [name, partitions] = [topicOf(first), Math.min(PER_TOPIC, count - first)]
    await createTopic(admin, { name, partitions, replicationFactor: 3, configs: { 'retention.ms': '-1' } })
    const records = Array.from({ length: partitions }, (_, partition) => ({ partition, value: Buffer.from(name) }))
    await produceRecords(admin, name, records)
  }
  await untilInSync(nodes)
  const read = async (index: number) => {
    const place = (await describeTopics(admin, [topicOf(index)]))[0]!.partitions[index % PER_TOPIC]!
    assert.equal((await nextRecord(admin, place.leader!, place, 0n)).kind, 'readable')
  }
  // A partition's first read loads its indexes, which would look like a leak if it came after the warm-up.
  for (let index = 0; index < count; index++) await read(index)
  return {
    name: `${count} lasting partitions`,
    periodMs: 2000,
    start: async (_cluster, random) => () => read(random.below(count)),
  }
}

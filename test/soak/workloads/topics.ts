// Each round creates and fills a topic. A few rounds later, when restore points have it, a new group reads it and it is
// deleted.

import { Partitioners } from 'kafkajs'
import { deleteGroup } from '../../../client/admin/groups.ts'
import { createTopic, deleteTopic } from '../../../client/admin/topics.ts'
import { sameLines } from '../../clients/harness.ts'
import { kafkajsClient, readValues } from '../clients.ts'
import { numbered, type Workload } from '../workload.ts'

const RECORD_COUNT = 10
const LIVE_TOPICS = 4
const KINDS = [
  {},
  { 'cleanup.policy': 'compact' },
  { 'remote.storage.enable': 'true', 'milena.remote.max.delay.ms': '0' },
]

export const topics: Workload = {
  name: 'topics and groups',
  periodMs: 5000,
  async start({ admin, asAdmin }, random) {
    const live: string[] = []
    return async (number) => {
      const topic = `passing-${number}`
      const configs = { 'retention.ms': '-1', ...random.pick(KINDS) }
      const partitions = random.between(1, 2)
      await createTopic(admin, { name: topic, partitions, configs })
      const options = { idempotent: true, createPartitioner: Partitioners.DefaultPartitioner }
      const producer = kafkajsClient(asAdmin, topic).producer(options)
      const messages = numbered(topic, RECORD_COUNT).map((value, at) => ({
        key: value,
        value,
        partition: at % partitions,
      }))
      try {
        await producer.connect()
        // kafkajs can store a record twice if a send goes to several brokers: see clients/cluster/client-bugs.ts.
        for (const some of Map.groupBy(messages, ({ partition }) => partition).values()) {
          await producer.send({ topic, messages: some })
        }
      } finally {
        await producer.disconnect()
      }
      if (live.push(topic) <= LIVE_TOPICS) return

      const oldest = live.shift()!
      sameLines(await readValues(asAdmin, oldest, `${oldest}-readers`, RECORD_COUNT), numbered(oldest, RECORD_COUNT))
      if (random.chance(0.3)) await deleteGroup(admin, `${oldest}-readers`)
      await deleteTopic(admin, oldest)
    }
  },
}

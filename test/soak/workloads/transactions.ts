// Each round has a new transactional id, which commits, aborts, and sometimes leaves a transaction to time out. One
// consumer lasts for the whole run, and must see exactly what was committed.

import { Partitioners } from 'kafkajs'
import { groupOffsets } from '../../../client/admin/group-offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { sameLines } from '../../clients/harness.ts'
import { eventually, until } from '../../harness/until.ts'
import { kafkajsClient, READ_LIMIT_MS } from '../clients.ts'
import { numbered, type Workload } from '../workload.ts'

const topic = 'ledger'
const PARTITIONS = 3
const TIMEOUT_MS = 20_000
const ROUNDS_PER_TIMEOUT = 40

export const transactions: Workload = {
  name: 'transactions',
  periodMs: 5000,
  async start(cluster, random) {
    const { admin, asAdmin } = cluster
    const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '20000' }
    await createTopic(admin, { name: topic, partitions: PARTITIONS, configs: tiered })
    const seen: string[] = []
    const consumer = kafkajsClient(asAdmin, topic).consumer({ groupId: topic, maxWaitTimeInMs: 1000 })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })

    return async (number) => {
      const id = `teller-${number}`
      const options = { transactionalId: id, transactionTimeout: TIMEOUT_MS, maxInFlightRequests: 1 }
      const producer = kafkajsClient(asAdmin, id).producer({
        ...options,
        createPartitioner: Partitioners.DefaultPartitioner,
      })
      const begin = async (values: readonly string[]) => {
        const transaction = await producer.transaction()
        // kafkajs can store a record twice if a send goes to several brokers: see clients/cluster/client-bugs.ts.
        for (const [partition, value] of values.entries()) {
          await transaction.send({ topic, messages: [{ partition, value }] })
        }
        return transaction
      }
      const committed = numbered(id, PARTITIONS)
      try {
        await producer.connect()
        if (random.chance(0.5)) await (await begin(numbered(`aborted-${id}`, PARTITIONS))).abort()
        const transaction = await begin(committed)
        const offsets = [{ topic, partitions: [{ partition: 0, offset: `${number}` }] }]
        await transaction.sendOffsets({ consumerGroupId: id, topics: offsets })
        await transaction.commit()
        if (number % ROUNDS_PER_TIMEOUT === 1) await begin(numbered(`abandoned-${id}`, 1))
      } finally {
        await producer.disconnect()
      }
      await until(`${id} is read`, () => committed.every((value) => seen.includes(value)), { limitMs: READ_LIMIT_MS })
      sameLines(seen.splice(0), committed)
      await eventually(`the offset of ${id} is committed`, async () => {
        const [stored] = await groupOffsets(admin, { id, type: 'classic' })
        return stored?.offset === BigInt(number)
      })
      await cluster.abandonGroup(id, topic)
    }
  },
}

// Workloads that grow in producer ids and in transactions.

import { until } from '../../../test/harness/until.ts'
import { checked, produce, type Workload } from '../workload.ts'
import { fetchAt } from './segments.ts'

const TOPIC = 'orders'
const TIMEOUT = { transactionTimeoutMs: 900_000 }

export const producers: Workload = {
  name: 'producers',
  count: 3000,
  async run(run) {
    await run.admin.topic(TOPIC, 1)
    await run.each('init and produce', async (admin) => {
      const { producerId } = checked(await admin.ask('InitProducerId', 4, { transactionalId: null, ...TIMEOUT }))
      await produce(admin, TOPIC, { producerId, producerEpoch: 0, baseSequence: 0 })
    })
    await run.restart(() => run.admin.awaitLeaders(TOPIC, 1))
  },
}

/** All are open at the same time, and then aborted. */
export const transactions: Workload = {
  name: 'transactions',
  count: 1000,
  settings: ['transaction.state.log.num.partitions=1'],
  async run(run) {
    await run.admin.topic(TOPIC, 1)
    await run.admin.ask('FindCoordinator', 2, { key: 'any', keyType: 1 })
    await until('the transactions are loaded', async () => {
      return (await run.admin.ask('InitProducerId', 4, { transactionalId: 'any', ...TIMEOUT })).errorCode === 0
    })
    const producerIds: bigint[] = []
    await run.each('begin', async (admin, index) => {
      const transactionalId = `id-${index}`
      const { producerId } = checked(await admin.ask('InitProducerId', 4, { transactionalId, ...TIMEOUT }))
      producerIds[index] = producerId
      await produce(
        admin,
        TOPIC,
        { producerId, producerEpoch: 0, baseSequence: 0, transactional: true },
        transactionalId,
      )
    })
    await run.each('abort', async (admin, index) => {
      const producer = { transactionalId: `id-${index}`, producerId: producerIds[index]!, producerEpoch: 0 }
      checked(await admin.ask('EndTxn', 5, { ...producer, committed: false }))
    })
    await run.restart(() => run.admin.awaitLeaders(TOPIC, 1))
    const end = 2 * run.count
    await run.step('produce behind them', () => produce(run.admin, TOPIC))
    await run.each('read_committed behind them', (admin) => fetchAt(admin, TOPIC, end, 1))
  },
}

// Workloads that grow in topics, with and without dots in their names.

import { checked, produce, type Workload } from '../workload.ts'

function topicsNamed(title: string, nameOf: (index: number) => string): Workload {
  return {
    name: title,
    count: 1000,
    async run(run) {
      await run.each('create', (admin, index) => admin.createTopic(nameOf(index), 1, { 'retention.ms': '-1' }))
      await run.each('produce', (admin, index) => produce(admin, nameOf(index)))
      await run.each('Metadata of one', async (admin, index) => {
        checked((await admin.ask('Metadata', 12, { topics: [{ name: nameOf(index) }] })).topics[0])
      })
      await run.restart(() => run.admin.awaitLeaders(nameOf(0), 1))
      await run.each('delete', (admin, index) => admin.deleteTopic(nameOf(index)))
    },
  }
}

export const topics = topicsNamed('topics', (index) => `orders-${index}`)
export const dottedTopics = topicsNamed('dotted topics', (index) => `shop.orders_${index}`)

// A reassignment is adding a replica back to its former node, and all nodes lose power before that node has opened it.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf } from '../../../harness/broker.ts'
import { Replicated } from '../replicated.ts'

async function move(cluster: Replicated, target: number[]) {
  await cluster.reassign(target)
  await cluster.until(({ replicas, isr }) => String(replicas) === String(target) && isr.length === target.length)
  await cluster.simulation.run(1000)
}

async function write(cluster: Replicated, value: string) {
  const client = await cluster.connect((await cluster.state()).leaderId)
  return (await client.produce('t', batchOf([value]))).errorCode
}

for (const deadId of [2, 3, 4]) {
  await t.test(`the partition serves without node ${deadId}`, async (t) => {
    const cluster = await Replicated.with([2, 3, 1], { 'min.insync.replicas': '2' })
    await cluster.startAll([4, 5])
    await move(cluster, [2, 3, 5])
    await write(cluster, 'before')
    await move(cluster, [2, 3, 4])
    await write(cluster, 'away')
    cluster.node(5).pause()
    await cluster.reassign([2, 3, 5])
    await cluster.simulation.run(100)
    for (const id of [1, 2, 3, 4, 5]) cluster.takeDown(id, 'crash')
    // The controller fences all brokers first, so node 5 starts while the partition has no leader.
    for (const id of [1, 5, 2, 3, 4].filter((one) => one !== deadId)) {
      cluster.beginStart(id)
      await cluster.simulation.run(15_000)
    }
    await cluster.until(({ isr }) => isr.length >= 2)
    t.equal(await write(cluster, 'after'), ErrorCode.NONE)
    t.same(await cluster.valuesAt((await cluster.state()).leaderId), ['before', 'away', 'after'])
  })
}

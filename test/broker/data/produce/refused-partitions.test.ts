// Batches that are in flight behind one that got a retriable error.

import t from 'tap'
import { RefusedPartitions } from '../../../../broker/data/produce/refused-partitions.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batchOf } from '../../../harness/broker.ts'
import { Replicated } from '../../replication/replicated.ts'

const { NONE, NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER } = ErrorCode

async function produce(client, ...sequences: number[]): Promise<number[]> {
  const codes: number[] = []
  for (const baseSequence of sequences) {
    const batch = batchOf([`${baseSequence}`], { producerId: 7n, producerEpoch: 0, baseSequence })
    codes.push((await client.produce('t', batch)).errorCode)
  }
  return codes
}

/** Node 3 refuses batch 1 on the returned connection, and then becomes the leader. */
async function refuseAndLead() {
  const cluster = await Replicated.with([2, 3])
  await produce(await cluster.connect(2), 0)
  const client = await cluster.connect(3)
  await produce(client, 1)
  await cluster.stop(2)
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.simulation.run(100)
  return { cluster, client }
}

await t.test('they get the same error, and their retries are stored in order', async (t) => {
  const { cluster, client } = await refuseAndLead()
  t.same(await produce(client, 2, 3, 4, 5), Array(4).fill(NOT_LEADER_OR_FOLLOWER))
  t.same(await produce(client, 1, 2, 3), [NONE, NONE, NONE])
  t.same(await cluster.valuesAt(3), ['0', '1', '2', '3'])
})

await t.test('a real gap is reported by the fifth attempt', async (t) => {
  const { client } = await refuseAndLead()
  t.same(await produce(client, 2, 2, 2, 2, 2), [...Array(4).fill(NOT_LEADER_OR_FOLLOWER), OUT_OF_ORDER_SEQUENCE_NUMBER])
})

await t.test('a gap is reported at once on another connection, and after a stored batch', async (t) => {
  const { cluster, client } = await refuseAndLead()
  t.same(await produce(await cluster.connect(3), 2), [OUT_OF_ORDER_SEQUENCE_NUMBER])
  t.same(await produce(client, 1, 3), [NONE, OUT_OF_ORDER_SEQUENCE_NUMBER])
})

await t.test('a gap is reported at once long after the refusal', async (t) => {
  const { cluster, client } = await refuseAndLead()
  await cluster.simulation.run(10_000)
  t.same(await produce(client, 2), [OUT_OF_ORDER_SEQUENCE_NUMBER])
})

await t.test('an earlier batch that is committed after the refusal does not end it', async (t) => {
  const refused = new RefusedPartitions()
  const review = (requestNumber: number, errorCode: number) => {
    const response = { index: 0, errorCode }
    refused.review(requestNumber, [{ name: 't', partitionResponses: [response] }], 0)
    return response.errorCode
  }
  t.same(
    [review(1, NOT_ENOUGH_REPLICAS), review(0, NONE), review(2, OUT_OF_ORDER_SEQUENCE_NUMBER)],
    [NOT_ENOUGH_REPLICAS, NONE, NOT_ENOUGH_REPLICAS],
  )
})

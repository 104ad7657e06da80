// DUPLICATE_SEQUENCE_NUMBER means success to a producer, so it promises what an acknowledgement promises.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { Replicated } from './replicated.ts'

const batch = (baseSequence) => batchOf([`${baseSequence}`], { producerId: 7n, producerEpoch: 0, baseSequence })

await t.test('an old retry is a duplicate at the next leader, and after its restart', async (t) => {
  const cluster = await Replicated.with([2, 3])
  const first = await cluster.connect(2)
  t.equal((await first.produce('t', batch(1))).errorCode, ErrorCode.NONE)
  cluster.node(2).kill()
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.simulation.run(100)
  const outcomes = async (...sequences) => {
    const client = await cluster.connect(3)
    const codes: number[] = []
    for (const sequence of sequences) codes.push((await client.produce('t', batch(sequence))).errorCode)
    return codes
  }
  t.same(await outcomes(2, 3, 4, 5, 6, 7), [0, 0, 0, 0, 0, 0])
  const expected = [ErrorCode.DUPLICATE_SEQUENCE_NUMBER, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER]
  t.same(await outcomes(1, 0), expected)
  await cluster.stop(3)
  await cluster.start(3)
  await cluster.until(({ leaderId }) => leaderId === 3)
  await cluster.simulation.run(100)
  t.same(await outcomes(1, 0), expected)
  t.same(await cluster.valuesAt(3), ['1', '2', '3', '4', '5', '6', '7'])
})

await t.test('an old retry is not confirmed before the original is committed', async (t) => {
  const cluster = await Replicated.with([2, 3], {}, { 'broker.session.timeout.ms': '30000' })
  const client = await cluster.connect(2)
  cluster.node(3).pause()
  for (let sequence = 0; sequence < 6; sequence++) await client.produce('t', batch(sequence), { acks: 1 })
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: batch(0) }] }]
  const { responses } = await client.request('Produce', 9, { acks: -1, timeoutMs: 1000, topicData })
  t.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.REQUEST_TIMED_OUT)
  cluster.node(3).resume()
  t.equal((await client.produce('t', batch(0))).errorCode, ErrorCode.DUPLICATE_SEQUENCE_NUMBER)
})

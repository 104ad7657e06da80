// Node 3 becomes a replica after the first records were deleted, and then leads.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { Replicated } from './replicated.ts'

const idempotent = () => batchOf(['a', 'b'], { producerId: 7n, producerEpoch: 0, baseSequence: 0 })

for (const [where, offset] of Object.entries({ 'at its end': 5n, 'inside a batch': 3n })) {
  await t.test(`a new replica knows the producers of deleted records, if the log starts ${where}`, async (t) => {
    const cluster = await Replicated.with([2])
    const first = await cluster.connect(2)
    await first.produce('t', idempotent())
    await first.produce('t', batchOf(['c', 'd', 'e']))
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }]
    await first.request('DeleteRecords', 2, { topics, timeoutMs: 10_000 })
    await cluster.reassign([3])
    await cluster.until(({ leaderId }) => leaderId === 3)
    cluster.takeDown(3, 'crash')
    await cluster.startAll()
    await cluster.until(({ leaderId }) => leaderId === 3)
    const { errorCode, baseOffset } = await (await cluster.connect(3)).produce('t', idempotent())
    t.strictSame([errorCode, Number(baseOffset)], [ErrorCode.NONE, 0])
  })
}

for (const [which, offset] of Object.entries({ some: 4n, all: 6n })) {
  await t.test(
    `a new replica knows the offsets of a producer's last five batches if ${which} are deleted`,
    async (t) => {
      const batch = (baseSequence: number) => batchOf(['a'], { producerId: 7n, producerEpoch: 0, baseSequence })
      const sequences = [0, 1, 2, 3, 4, 5]
      const cluster = await Replicated.with([2])
      const first = await cluster.connect(2)
      for (const sequence of sequences) await first.produce('t', batch(sequence))
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }]
      await first.request('DeleteRecords', 2, { topics, timeoutMs: 10_000 })
      await cluster.reassign([3])
      await cluster.until(({ leaderId }) => leaderId === 3)
      await cluster.simulation.run(100)
      const second = await cluster.connect(3)
      for (const sequence of [...sequences, 6]) {
        const { errorCode, baseOffset } = await second.produce('t', batch(sequence))
        const expected = sequence === 0 ? [ErrorCode.DUPLICATE_SEQUENCE_NUMBER, -1] : [ErrorCode.NONE, sequence]
        t.strictSame([errorCode, Number(baseOffset)], expected)
      }
    },
  )
}

import t from 'tap'
import { abortedBatches, ReadBatches } from '../../../../broker/delivery/share/read-batches.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../../protocol/records/control.ts'
import { seed } from '../../../host/implementations.ts'

const BATCH_COUNT = 60
const { random } = simulate(seed).node('a').host

/** Three producers commit and abort in turns, among batches without a transaction. Each batch has one record. */
function randomLog() {
  const batches: Uint8Array[] = []
  const aborted: { producerId: bigint; firstOffset: number; markerOffset: number; offsets: number[] }[] = []
  const open = new Map<bigint, number[]>()
  for (let baseOffset = 0; baseOffset < BATCH_COUNT; baseOffset++) {
    const producerId = BigInt(random.below(4))
    const fields = { baseOffset, timestamp: 0, producerId, producerEpoch: 0 }
    const offsets = open.get(producerId)
    if (offsets !== undefined && random.below(2) === 0) {
      const type = random.below(2) === 0 ? 'commit' : 'abort'
      batches.push(buildEndTransactionBatch(fields, type, 0))
      if (type === 'abort') aborted.push({ producerId, firstOffset: offsets[0]!, markerOffset: baseOffset, offsets })
      open.delete(producerId)
    } else {
      const transactional = producerId > 0n
      batches.push(buildBatch({ ...fields, baseSequence: 0, transactional, records: [{ key: null, value: null }] }))
      if (transactional) open.set(producerId, [...(offsets ?? []), baseOffset])
    }
  }
  return { batches, aborted: aborted.sort((a, b) => a.firstOffset - b.firstOffset) }
}

t.test(`exactly the batches of aborted transactions are skipped, wherever a read begins (seed ${seed})`, async (t) => {
  for (let round = 0; round < 20; round++) {
    const { batches, aborted } = randomLog()
    const from = random.below(BATCH_COUNT / 2)
    const listed = aborted.filter(({ markerOffset }) => markerOffset >= from)
    const expected = aborted.flatMap(({ offsets }) => offsets.filter((offset) => offset >= from))
    t.strictSame(
      abortedBatches(new ReadBatches(batches.slice(from)), listed).bases,
      expected.sort((a, b) => a - b),
    )
  }
})

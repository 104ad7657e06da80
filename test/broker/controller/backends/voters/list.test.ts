import t from 'tap'
import { listIn, listText } from '../../../../../broker/controller/backends/voters/calls.ts'
import { firstList, newVoter } from '../../../../../broker/controller/backends/voters/list/list.ts'

const voters = [1, 2, 3].map((nodeId) => newVoter(nodeId, [{ name: 'CONTROLLER', host: `host${nodeId}`, port: 9093 }]))
const list = { ...firstList([1, 2, 3]), epoch: 4, voters, removedIds: [5] }

t.test('a list of voters is read as it was written, and never with a wrong bit', async (t) => {
  const bytes = Buffer.from(listText(list))
  t.strictSame(listIn(bytes.toString()), list)
  const accepted: string[] = []
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    const damaged = Buffer.from(bytes)
    damaged[bit >> 3] ^= 1 << (bit & 7)
    if (listIn(damaged.toString()) !== null) accepted.push(damaged.toString())
  }
  t.strictSame(accepted, [])
})

t.test('the list that release 0.8 has stored for voters which could not change is read as any other', async (t) => {
  const stored = { version: 1, epoch: 2, isDynamic: false, voters: [newVoter(1)], removedIds: [], founderIds: [1] }
  t.strictSame(listIn(JSON.stringify({ ...stored, crc: 1281289522 })), { ...firstList([1]), epoch: 2 })
})

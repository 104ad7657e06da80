import t from 'tap'
import { listIn, listText } from '../../../../../broker/controller/backends/voters/calls.ts'
import { newVoter, staticList } from '../../../../../broker/controller/backends/voters/list/list.ts'

const voters = [1, 2, 3].map((nodeId) => newVoter(nodeId, [{ name: 'CONTROLLER', host: `host${nodeId}`, port: 9093 }]))
const list = { ...staticList([1, 2, 3]), epoch: 4, isDynamic: true, voters, removedIds: [5] }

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

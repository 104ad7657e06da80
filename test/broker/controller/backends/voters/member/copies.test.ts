import t from 'tap'
import { judge } from '../../../../../../broker/controller/backends/voters/member/copies.ts'

const GOOD = { revision: '9', compactRevision: '4', hash: '1' }
const KINDS = { good: GOOD, down: null, flipped: { ...GOOD, hash: '2' }, drifted: { ...GOOD, revision: '7' } }
const copiesOf = (kinds) => new Map(kinds.map((kind, index) => [index + 1, KINDS[kind]]))

function* combinations(count) {
  if (count === 0) yield []
  else for (const rest of combinations(count - 1)) for (const kind of Object.keys(KINDS)) yield [...rest, kind]
}

t.test(
  'one voter takes a new copy if all serve and a majority agrees against it, and otherwise none does',
  async (t) => {
    const wrong = []
    for (const kinds of [1, 2, 3, 4, 5].flatMap((count) => [...combinations(count)])) {
      const copies = copiesOf(kinds)
      const majority = kinds.find((kind) => 2 * kinds.filter((one) => one === kind).length > kinds.length)
      const isDue = majority !== undefined && !kinds.includes('down') && new Set(kinds).size > 1
      const going = [...copies.keys()].flatMap((id) => {
        const { witnessId = null } = judge(id, copies)
        return witnessId === null ? [] : [`${kinds[id - 1] === majority} ${kinds[witnessId - 1] === majority}`]
      })
      if (going.join() !== (isDue ? 'false true' : '')) wrong.push(kinds.join())
    }
    t.strictSame(wrong, [])
  },
)

t.test('a difference is reported also if nobody can tell which copy is right', async (t) => {
  const detail = 'the copies of voter 1 and of voter 3 differ'
  t.strictSame(judge(1, copiesOf(['good', 'down', 'flipped'])), { is: 'different', detail, witnessId: null })
  t.equal(judge(1, copiesOf(['good', 'drifted', 'good'])).detail, 'the copies of voters 1, 3 and of voter 2 differ')
})

t.test('a voter that is down is no difference, and neither is a compaction between two hashes', async (t) => {
  t.equal(judge(1, copiesOf(['good', 'down', 'good'])).is, 'equal')
  t.equal(judge(1, copiesOf(['good', 'down', 'down'])).is, 'inconclusive')
  const copies = copiesOf(['good', 'good']).set(3, { ...GOOD, compactRevision: '8', hash: '5' })
  t.equal(judge(3, copies).is, 'inconclusive')
})

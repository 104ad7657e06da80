import t from 'tap'
import { majorityObstacle } from '../../cli/commands/cluster-can-stop.ts'

/** Node 9 is only a broker. */
const stoppable = (voterIds, downIds) => [...voterIds, 9].filter((id) => !majorityObstacle(id, voterIds, downIds))

t.test('a node can stop if the voters keep their majority', async (t) => {
  t.strictSame(stoppable([1, 2, 3], []), [1, 2, 3, 9])
  t.strictSame(stoppable([1, 2, 3], [3]), [3, 9])
  t.strictSame(stoppable([1, 2, 3, 4, 5], [3]), [1, 2, 3, 4, 5, 9])
  t.strictSame(stoppable([1, 2, 3, 4, 5], [3, 4]), [3, 4, 9])
})

t.test('one of two voters can stop, because waiting does not help', async (t) => {
  t.strictSame(stoppable([1, 2], []), [1, 2, 9])
})

t.test('no node can stop while the voters have no majority', async (t) => {
  t.strictSame(stoppable([1, 2, 3], [2, 3]), [])
})

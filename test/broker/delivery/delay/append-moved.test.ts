import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { appendError } from '../../../../storage/log/append/append-result.ts'
import { delayed, INLET, MovingCluster, TOPIC } from './moving-cluster.ts'

t.test('a due record that its topic refuses is not taken for moved, and arrives later', async (t) => {
  const cluster = await MovingCluster.start([1])
  const target = cluster.nodes.services(1).replicas.partition(TOPIC, 0)!
  const { appendAsLeader } = target
  const refused = t.capture(target, 'appendAsLeader', () => appendError(ErrorCode.NOT_ENOUGH_REPLICAS, 'refused'))
  await cluster.send(INLET, [delayed('due', 10)])
  await cluster.run(2000)
  t.ok(refused().length > 0)
  t.strictSame(await cluster.values(TOPIC), [])
  target.appendAsLeader = appendAsLeader
  await cluster.run(30_000)
  t.strictSame(await cluster.values(TOPIC), ['due'])
})

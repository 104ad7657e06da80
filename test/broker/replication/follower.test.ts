// A follower on a real log, to which the test gives the leader's responses.

import t from 'tap'
import { Partition } from '../../../broker/replication/partition.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { append, openLog } from '../../storage/logs.ts'

const EMPTY_RESPONSE = {
  errorCode: ErrorCode.NONE,
  divergence: null,
  logStartOffset: 0,
  highWatermark: 0,
  uncompactedOffset: 0,
  batches: new Uint8Array(),
}

/** The log has three records of epoch 0. */
async function following() {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const log = openLog(node)
  for (let count = 0; count < 3; count++) append(log)
  await simulation.run(10)
  const { clock, logger } = node.host
  const partition = new Partition('id', log, { nodeId: 1, clock, logger, beforeTruncation() {} })
  partition.apply({ leader: 2, leaderEpoch: 1, partitionEpoch: 1, replicas: [1, 2], isr: [1, 2] })
  return { simulation, log, follower: partition.follower! }
}

t.test('a follower fetches ahead only once the leader has accepted a fetch at the end of its log', async (t) => {
  const { simulation, log, follower } = await following()
  t.equal(follower.prepare(), null)
  t.notOk(follower.mayFetchAhead)
  await simulation.complete(follower.take({ ...EMPTY_RESPONSE, divergence: { epoch: 0, endOffset: 2 } })!.run())
  t.equal(follower.prepare(), null)
  t.strictSame([log.logEndOffset, follower.mayFetchAhead], [2, false])
  follower.take(EMPTY_RESPONSE)
  t.ok(follower.mayFetchAhead)
})

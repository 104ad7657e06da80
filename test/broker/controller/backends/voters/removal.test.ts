// The removal of one of four voters, on the model of their members. test/sim/voters has the random cases.

import t from 'tap'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { seed } from '../../../../host/implementations.ts'
import { FaultyCluster } from '../../../../sim/faulty-cluster.ts'
import { requestChange, voterIdsOf, whyNotSettled } from '../../../../sim/voters/changes.ts'
import { changesMembers } from './model/raft.ts'

async function fourVoters() {
  const cluster = new FaultyCluster({}, seed, { voterCount: 4 })
  await cluster.startAll([1, 2, 3, 4])
  await cluster.simulation.run(1000)
  const leaderId = cluster.voters!.leaderId!
  const [leavingId, ...otherIds] = cluster.nodeIds.filter((id) => id !== leaderId)
  return { cluster, leaderId, leavingId, otherIds }
}

await t.test('a member has stopped when its removal is proposed, and votes again if the leader is lost', async (t) => {
  const { cluster, leaderId, leavingId, otherIds } = await fourVoters()
  const { log } = cluster.voters!.members.get(leaderId)!.raft.state
  cluster.watch(requestChange(cluster, 'remove', leavingId, leaderId))
  await cluster.runUntil(() => log.some(({ command }) => changesMembers(command)))
  t.notOk(cluster.voters!.members.has(leavingId))
  for (const id of cluster.nodeIds) cluster.takeDown(id, 'crash')
  await t.resolves(cluster.startAll([leavingId, ...otherIds]))
  await cluster.startAll()
  await cluster.runUntil(() => whyNotSettled(cluster) === undefined)
  t.strictSame(voterIdsOf(cluster), [leaderId, ...otherIds].sort())
})

await t.test('while one of four voters is dead, only that one can be removed', async (t) => {
  const { cluster, leaderId, leavingId, otherIds } = await fourVoters()
  const remove = (id: number) => cluster.runUntilSettled(requestChange(cluster, 'remove', id, leaderId))
  cluster.takeDown(otherIds[0], 'kill')
  await cluster.simulation.run(5000)
  t.strictSame([await remove(leavingId), await remove(otherIds[0])], [ErrorCode.INVALID_REQUEST, ErrorCode.NONE])
})

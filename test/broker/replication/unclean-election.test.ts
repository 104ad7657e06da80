// What a replica that has restarted after a crash tells the others about its log, once it is elected.

import t from 'tap'
import { RECOVERING } from '../../../broker/controller/partitions/partition-change.ts'
import { LeaderRecovery } from '../../../broker/replication/elections/leader-recovery.ts'
import { Partition } from '../../../broker/replication/partition.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { append, openLog } from '../../storage/logs.ts'

const LEADERLESS = {
  leader: -1,
  leaderEpoch: 1,
  leaderRecoveryState: 0,
  replicas: [1, 2, 3],
  addingReplicas: [],
  isr: [],
  eligibleLeaderReplicas: [],
  lastKnownElr: [],
}

function reportsLoss(election: object): boolean {
  const node = simulate(1).node('a')
  const log = openLog(node)
  append(log)
  const partition = new Partition('id', log, { nodeId: 1, clock: node.host.clock })
  const handlers = new Map()
  const recovery = new LeaderRecovery({
    nodeId: 1,
    host: node.host,
    calls: { serve: ({ name }, handle) => handlers.set(name, handle) },
    placement: { directoryHolding() {}, missing: new Map(), incomplete: { isDistrusted: () => false } },
    isControllerKafka: () => false,
    find: () => partition,
  })
  recovery.onOpened(partition, LEADERLESS)
  recovery.admits(partition, { ...LEADERLESS, leader: 1, leaderEpoch: 2, isr: [1], ...election })
  const { logs } = handlers.get('DescribeLogEnds')({ logs: [{ topicId: 'id', index: 0, lastEpoch: -1, endOffset: 0 }] })
  return logs[0].hasLoss
}

t.test('a replica that was not eligible counts as lacking records after an unclean election', async (t) => {
  t.ok(reportsLoss({ leaderRecoveryState: RECOVERING }))
})

t.test('a replica that was eligible does not, nor one that is elected cleanly', async (t) => {
  t.notOk(reportsLoss({ leaderRecoveryState: RECOVERING, eligibleLeaderReplicas: [2] }))
  t.notOk(reportsLoss({ leaderRecoveryState: RECOVERING, lastKnownElr: [2] }))
  t.notOk(reportsLoss({}))
})

// A leader neither shows nor acknowledges deferred records that a kill -9 would take back.

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { open, record } from '../../storage/durability/journal/journaled-logs.ts'
import { lead, soleReplica } from './sole-replica.ts'

t.test('new metadata between an acks=1 append and its write does not pass deferred records', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const opened = open(node)
  const log = opened.log(0)
  await simulation.complete(opened.directory.whenRecovered())
  const partition = soleReplica(node.host.clock, log, 1)
  for (const pauseMs of [1000, 1000, 20]) {
    partition.appendAsLeader(record('durable'), 'client', -1)
    await simulation.run(pauseMs)
  }
  node.disk.options.hangs = 'sync'
  partition.appendAsLeader(record('deferred'), 'client', -1)
  await simulation.run(1)
  t.same([log.undeferredEndOffset, log.writtenEndOffset], [3, 4])

  let isAnswered = false
  partition.whenWritten(4, { onOffset: () => (isAnswered = true) })
  partition.appendAsLeader(record('acks=1'), 'client', 1)
  lead(partition, 2)
  t.same([log.highWatermark, isAnswered], [3, false])
  await simulation.run(1)
  t.same([log.highWatermark, isAnswered], [5, true])
})

// Closing a token tells whether its own batch is stored, whatever became of the tokens before and after it.

import t from 'tap'
import { CopyTarget } from '../../../../broker/delivery/copy/target.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { openLog } from '../../../storage/logs.ts'
import { soleReplica } from '../../replication/sole-replica.ts'

t.test('exactly the tokens whose writes have succeeded count as stored', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const partition = soleReplica(node.host.clock, openLog(node), 0)
  // A deferred write that fails is repeated, so its batch would be stored after all.
  partition.mayDefer = () => false
  const handlers = new Map()
  let nextProducerId = 0n
  new CopyTarget({
    host: node.host,
    calls: { serve: ({ name }, handle) => handlers.set(name, handle) },
    replicas: { partitionById: () => partition },
    config: { logConfigFor: () => partition.log.config },
    producerIds: { next: async () => nextProducerId++ },
    validations: { accept: (_partition, _rules, batch) => batch },
  })
  const call = (name: string, request: object) => simulation.complete(handlers.get(name)(request))
  const succeeds = [true, false, true, true, false, false, true]
  const tokens: string[] = []
  for (const isWritten of succeeds) {
    node.disk.fault = (operation) => (operation === 'write' && !isWritten ? 'full' : null)
    const { token } = await call('IssueTicket', { topicId: 'id', index: 0 })
    const batch = buildBatch({ timestamp: 1, records: [{ key: null, value: Uint8Array.of(1) }] })
    await call('AppendCopy', { token, batch, isOversized: false })
    tokens.push(token)
    await simulation.run(10)
    node.disk.fault = () => null
    await simulation.run(30_000)
  }
  const stored: boolean[] = []
  for (const token of tokens) stored.push((await call('CloseTicket', { token, from: 0 })).isStored)
  t.strictSame(stored, succeeds)
})

import t from 'tap'
import { LogFiller } from '../../../broker/replication/repair/log-filler.ts'
import { isExclusive } from '../../../host/memory/slab.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { openLog } from '../../storage/logs.ts'

t.test('a copy releases the pooled memory that it has read', async (t) => {
  for (const way of ['appendPiece', 'appendRest']) {
    const simulation = simulate(1)
    const node = simulation.node('a')
    const original = openLog(node)
    const copy = openLog(node, {}, { directory: '/data/copy-0' })
    const batch = buildBatch({ timestamp: 1, records: [{ key: null, value: Buffer.from('v') }] })
    const pooled = node.host.slabs.take(batch.length)
    pooled.set(batch)
    original.append(pooled, 0, 'client')
    await simulation.run(10)
    await simulation.complete(Promise.resolve(new LogFiller(copy, original)[way](1)))
    await simulation.run(10)
    t.equal(copy.logEndOffset, 1)
    for (const log of [original, copy]) log.close()
    t.ok(isExclusive(pooled), way)
  }
})

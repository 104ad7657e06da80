// Where the records of dead letters are read when their partition does not stay in its log directory.

import t from 'tap'
import { SourceRecords } from '../../../../broker/delivery/share/dead-letters/source-records.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { append, openLog } from '../../../storage/logs.ts'

for (const when of ['before', 'during'] as const) {
  t.test(`a record is found though its partition has moved ${when} the read`, async (t) => {
    const simulation = simulate(1)
    const node = simulation.node('a')
    const open = (directory: string) => openLog(node, {}, { directory }, { tailCacheSize: 0 })
    const [old, moved] = [open('/a/q-0'), open('/b/q-0')]
    for (const log of [old, moved]) append(log, 'payload')
    await simulation.run(10)
    for (const log of [old, moved]) log.updateHighWatermark(1)
    const partition = { log: old }
    const records = new SourceRecords(partition, [{ firstOffset: 0, lastOffset: 0 }])
    const move = (): void => {
      old.abandon()
      partition.log = moved
    }
    if (when === 'before') move()
    const read = records.read(0)
    if (when === 'during') move()
    await simulation.complete(read)
    t.equal(Buffer.from(records.get(0)?.value ?? []).toString(), 'payload')
  })
}

// The cleaner of Kafka 4 rewrites old messages as batches of format 2 without a leader epoch. Such a batch keeps its
// last offset when a later cleaning removes its last records.

import t from 'tap'
import { computeCrc, setLeaderEpoch, viewOf } from '../../../../protocol/records/batch.ts'
import { CRC, LAST_OFFSET_DELTA, NO_LEADER_EPOCH } from '../../../../protocol/records/layout.ts'
import { StoppedDisk } from '../../../sim/stopped-disk.ts'
import { ALL, bytesOf, CURRENT, IDLE_CLEANER, inSync, pathOf, prepared, putNew, served, WRAPPED } from './harness.ts'

/** The offsets 0 to 11, without the last record. */
function cleanedSegment(): Uint8Array {
  const batch = bytesOf(CURRENT, ALL.slice(9, 11))
  const view = viewOf(batch)
  setLeaderEpoch(view, 0, NO_LEADER_EPOCH)
  view.setInt32(LAST_OFFSET_DELTA, 2)
  view.setUint32(CRC, computeCrc(batch, view, 0))
  return Buffer.concat([bytesOf(WRAPPED, ALL.slice(0, 9)), batch])
}

for (const ids of [[2], [3], [2, 3]]) {
  await t.test(`a follower joins although the last record is compacted on node ${ids.join(' and ')}`, async (t) => {
    const directory = { format: WRAPPED, entries: ALL.slice(0, 12), cleanedOffset: 12 }
    const cluster = await prepared(directory, { configs: IDLE_CLEANER })
    for (const id of ids) new StoppedDisk(cluster.node(id)).write(pathOf(0), cleanedSegment())
    await inSync(cluster)
    await putNew(cluster)
    t.equal(await served(cluster, 3, 10), ids.includes(3) ? '10=v10 12=new' : '10=v10 11=v11 12=new')
  })
}

// How an elected replica's log is compared with a bucket whose last batch has no leader epoch.

import t from 'tap'
import { alignmentOf } from '../../../broker/tiering/alignment.ts'
import { TieredCluster } from './harness.ts'

t.test('a checksum that release 0.4 has carried past its batch does not count against the log', async (t) => {
  const cluster = await TieredCluster.start({ 'remote.storage.enable': 'false' })
  await cluster.produce(2)
  const manifest = { endOffset: 2, lastEpoch: -1, lastCrc: 0, extents: [{}] }
  t.equal(alignmentOf(cluster.partition!.log, { ...manifest, lastCrcEnd: 2 }), 'restarts')
  t.equal(alignmentOf(cluster.partition!.log, { ...manifest, lastCrcEnd: 1 }), 'continues')
})

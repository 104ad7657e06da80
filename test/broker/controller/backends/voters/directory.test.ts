// A voter's folder while calls to its disk fail.

import t from 'tap'
import { seed } from '../../../../host/implementations.ts'
import { FaultyCluster } from '../../../../sim/faulty-cluster.ts'

const MAX_OPENS = 30

await t.test('a voter keeps its member, whichever opens of its start lack a file descriptor', async (t) => {
  const cluster = new FaultyCluster({}, seed, { voterCount: 3 })
  await cluster.startAll([1, 2, 3])
  for (const id of cluster.nodeIds) cluster.takeDown(id, 'kill')
  const { disk } = cluster.node(1)
  cluster.expectErrors(1, /too many open files/)
  for (let failing = 0; failing < MAX_OPENS; failing++) {
    let count = 0
    // The folder is looked for twice, because the metadata's directory is also a log directory.
    disk.lacksDescriptor = () => [failing, failing + 1].includes(count++)
    cluster.beginStart(1)
    await cluster.simulation.run(100)
    cluster.takeDown(1, 'kill')
  }
  disk.lacksDescriptor = null
  t.notOk(disk.names('/data/milena-quorum').includes('etcd.replaced'))
  await t.resolves(cluster.startAll([1, 2]))
})

import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { readTextFile, writeFile } from '../../../storage/checkpoint.ts'
import { readMetaProperties, readOrFormat } from '../../../storage/directory/meta-properties.ts'

t.test('meta.properties of another version or without an id is refused', async (t) => {
  const { disk } = simulate(1).node('a').host
  t.equal(readMetaProperties(disk, '/data'), null)
  for (const text of [
    'version=0\nnode.id=1',
    'version=1\nnode.id=one\ncluster.id=x\ndirectory.id=y',
    'version=1\nnode.id=1',
  ]) {
    writeFile(disk, '/data/meta.properties', text)
    t.throws(() => readMetaProperties(disk, '/data'), /meta.properties/)
  }
})

t.test('meta.properties is written and read as Java does it', async (t) => {
  const { host } = simulate(1).node('a')
  const ids = 'version=1\nnode.id=1\ndirectory.id=y\n'
  writeFile(host.disk, '/data/meta.properties', `${ids}cluster.id=prod\\:eu\\u002d1\\=\n`)
  t.match(readMetaProperties(host.disk, '/data'), { clusterId: 'prod:eu-1=' })
  host.disk.makeDirectory('/other')
  t.equal(readOrFormat(host, '/other', { clusterId: 'prod:eu=', nodeId: 1 }).clusterId, 'prod:eu=')
  t.match(readTextFile(host.disk, '/other/meta.properties'), /^cluster\.id=prod\\:eu\\=$/m)
  t.match(readMetaProperties(host.disk, '/other'), { clusterId: 'prod:eu=' })
})

t.test('a directory of Kafka before 3.7 is given a directory.id, once', async (t) => {
  const { host } = simulate(1).node('a')
  writeFile(host.disk, '/data/meta.properties', 'version=1\nnode.id=1\ncluster.id=x\n')
  const first = readOrFormat(host, '/data', { clusterId: null, nodeId: 1 })
  t.match(first, { clusterId: 'x', directoryId: /^[\w-]{22}$/ })
  t.strictSame(readMetaProperties(host.disk, '/data'), first)
})

t.test('version 0 names the node by broker.id, and is refused if it is too old to have a cluster id', async (t) => {
  const { disk } = simulate(1).node('a').host
  writeFile(disk, '/data/meta.properties', 'version=0\nbroker.id=0\ncluster.id=x\n')
  t.match(readMetaProperties(disk, '/data'), { nodeId: 0, clusterId: 'x' })
  writeFile(disk, '/data/meta.properties', 'version=0\nbroker.id=0\n')
  t.throws(() => readMetaProperties(disk, '/data'), /ZooKeeper: migrate the cluster to KRaft/)
})

import t from 'tap'
import { featureRecords } from '../../../../broker/controller/log/bootstrap.ts'
import { newRecord } from '../../../../broker/metadata/records.ts'
import { parseProperties } from '../../../../storage/java-properties.ts'
import { EtcdCluster, WITHOUT_ETCD } from './etcd/etcd-cluster.ts'
import * as kraft from './kraft-directories.ts'

const [MIGRATION, PRE_MIGRATION, POST_MIGRATION] = [1, 2, 3]
const META = `version=0\nbroker.id=2\ncluster.id=${kraft.CLUSTER_ID}\ndirectory.id=c29tZS1kaXJlY3RvcnktMQ\n`
const UNFINISHED = /has not finished its migration from ZooKeeper: .* without zookeeper\.metadata\.migration\.enable/

const stateRecord = (zkMigrationState: number) => newRecord('ZkMigrationStateRecord', 21, { zkMigrationState })

/** Node 2 has begun with ZooKeeper, and has seen these states of the migration. */
function afterStates(states: readonly number[]): EtcdCluster {
  const cluster = new EtcdCluster()
  const { disk } = cluster.node(2).host
  const log = kraft.metadataBatch([...featureRecords(), ...states.map(stateRecord)])
  kraft.writeFiles(disk, [['/data/meta.properties', META]])
  if (states.length > 0) kraft.writeFiles(disk, [[kraft.SEGMENT, log]])
  return cluster
}

t.test('a migrated directory is served, and keeps the values of its meta.properties', async (t) => {
  const cluster = afterStates([PRE_MIGRATION, MIGRATION, POST_MIGRATION])
  kraft.formatController(cluster, [stateRecord(POST_MIGRATION)])
  await cluster.start(1, kraft.AS_CONTROLLER)
  await cluster.start(2, kraft.AS_BROKER)
  await cluster.stop(2)
  cluster.node(2).host.disk.removeDirectory(kraft.LOG)
  await cluster.start(2, kraft.AS_BROKER)
  t.strictSame((await cluster.describe(2)).brokers, [1, 2])
  const text = Buffer.from(cluster.node(2).disk.bytes('/data/meta.properties')).toString()
  t.strictSame(parseProperties(text), { ...parseProperties(META), version: '00' })
})

t.test('a directory whose migration has not begun or not ended is refused untouched, with any settings', async (t) => {
  for (const states of [[], [PRE_MIGRATION], [PRE_MIGRATION, MIGRATION]]) {
    const cluster = afterStates(states)
    const before = kraft.filesOf(cluster.node(2).host.disk)
    const message = states.length === 0 ? /ZooKeeper: migrate the cluster to KRaft with Kafka 3\.9/ : UNFINISHED
    for (const settings of [WITHOUT_ETCD, kraft.AS_BROKER, {}]) await t.rejects(cluster.start(2, settings), message)
    t.strictSame(kraft.filesOf(cluster.node(2).host.disk), before)
  }
})

t.test('a cluster that still writes to ZooKeeper is not served from a new directory either', async (t) => {
  const cluster = new EtcdCluster()
  kraft.formatController(cluster, [stateRecord(MIGRATION)])
  await t.rejects(cluster.start(1, WITHOUT_ETCD), UNFINISHED)
})

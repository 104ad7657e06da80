import t from 'tap'
import { Broker } from '../../../broker/assembly/broker.ts'
import { snapshotBatches, snapshotFileName } from '../../../broker/controller/log/snapshot-file.ts'
import { type MetadataRecord, newRecord } from '../../../broker/metadata/records.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { seed } from '../../host/implementations.ts'

const level = (name: string, featureLevel: number) => newRecord('FeatureLevelRecord', 33, { name, featureLevel })
const setting = (name: string, value: string) =>
  newRecord('ConfigRecord', 33, { resourceType: 2, resourceName: 'letters', name, value })

/** How a broker ends that is given a directory with these records. */
async function refusal(records: readonly MetadataRecord[]): Promise<string> {
  const simulation = simulate(seed)
  const { host } = simulation.node('broker')
  const directory = '/a/__cluster_metadata-0'
  host.disk.makeDirectory(directory)
  const file = host.disk.open(`${directory}/${snapshotFileName({ endOffset: 0, epoch: 0 })}`, 'write')
  file.writeSync([...snapshotBatches(records, 0, 1, 1, null)], 0)
  file.close()
  const meta = host.disk.open('/a/meta.properties', 'write')
  meta.writeSync([Buffer.from('version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n')], 0)
  meta.close()
  host.disk.syncDirectory('/')
  const properties = { listeners: 'PLAINTEXT://broker:9092', 'log.dirs': '/a' }
  return simulation.complete(
    Broker.start({ host, properties }).then(
      () => 'started',
      (error: Error) => `${error.name}: ${error.message}`,
    ),
  )
}

t.test('the directory of a newer Kafka, or with topics in tiered storage, is not served', async (t) => {
  const usual = level('metadata.version', 33)
  t.match(
    await refusal([level('metadata.version', 34)]),
    /^StorageFault: \/a is of .*: metadata\.version is at level 34/,
  )
  t.match(
    await refusal([usual, level('new.version', 1)]),
    /^StorageFault: .* new\.version is at level 1, .* not know it/,
  )
  t.match(await refusal([usual, setting('remote.storage.enable', 'true')]), /^StorageFault: .* topic letters in tiered/)
  t.equal(await refusal([usual, setting('remote.storage.enable', 'false')]), 'started')
})

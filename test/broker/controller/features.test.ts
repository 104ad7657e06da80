import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { updateFeatures } from '../../../broker/controller/features.ts'
import { snapshotBatches, snapshotFileName } from '../../../broker/controller/log/snapshot-file.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { newRecord } from '../../../broker/metadata/records.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MetadataMachine } from './harness.ts'
import { after, imageOf, stateOf } from './replicated.ts'

const ELR = 'eligible.leader.replicas.version'

t.test('a feature asks for what it rests on; metadata goes down only where nothing is lost', async (t) => {
  const update = (level: number, feature: string, maxVersionLevel: number, upgradeType = 1) =>
    updateFeatures(
      { ...stateOf(imageOf([1], [1], 1, level)), config: new BrokerConfig() },
      {
        ...{ timeoutMs: 1000, validateOnly: false },
        featureUpdates: [{ feature, maxVersionLevel, allowDowngrade: false, upgradeType }],
      },
    ).response.errorCode
  const refused = ErrorCode.INVALID_UPDATE_VERSION
  t.equal(update(22, ELR, 1), refused)
  t.equal(update(23, ELR, 1), 0)
  t.equal(update(29, 'metadata.version', 24, 2), 0)
  t.equal(update(29, 'metadata.version', 22, 2), refused)
  t.equal(update(29, 'metadata.version', 33), 0)
  t.equal(update(33, 'group.version', 1), refused, 'a broker is registered without it')
})

t.test('eligible leader replicas begin with one min.insync.replicas for the whole cluster', async (t) => {
  const own = { resourceType: RESOURCE.broker, resourceName: '1', name: 'min.insync.replicas', value: '3' }
  const image = after(imageOf([1], [1], 1), [newRecord('ConfigRecord', 33, own)])
  const config = new BrokerConfig({ 'min.insync.replicas': '2' })
  const featureUpdates = [{ feature: ELR, maxVersionLevel: 1, allowDowngrade: false, upgradeType: 1 }]
  const { records } = updateFeatures(
    { ...stateOf(image), config },
    { timeoutMs: 1, validateOnly: false, featureUpdates },
  )
  const { configs } = after(image, records)
  t.same([...configs.of(RESOURCE.broker, '')], [['min.insync.replicas', '2']])
  t.equal(configs.of(RESOURCE.broker, '1').size, 0)
})

t.test('a cluster of Kafka 3.6 is upgraded as kafka-features does it, all at once, its voters included', async (t) => {
  const machine = new MetadataMachine(41)
  const { disk } = machine.node.host
  const bootstrap = snapshotFileName({ endOffset: 0, epoch: 0 })
  disk.makeDirectory('/data/__cluster_metadata-0')
  const file = disk.open(`/data/__cluster_metadata-0/${bootstrap}`, 'write')
  const level = newRecord('FeatureLevelRecord', 14, { name: 'metadata.version', featureLevel: 14 })
  file.writeSync([...snapshotBatches([level], 0, 0, 0, null)], 0)
  file.close()
  let running = await machine.start()
  t.equal(running.quorum.voters.kraftVersion, 0)
  const levels = { [ELR]: 1, 'group.version': 1, 'kraft.version': 1, 'metadata.version': 33, 'transaction.version': 2 }
  const featureUpdates = Object.entries(levels).map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel }))
  const request = {
    timeoutMs: 1000,
    featureUpdates: featureUpdates.map((one) => ({ ...one, allowDowngrade: false, upgradeType: 1 })),
  }
  const update = (validateOnly: boolean) =>
    machine.simulation.complete(running.controller.send('UpdateFeatures', { ...request, validateOnly }))
  t.match(await update(true), { errorCode: ErrorCode.NONE })
  t.equal(running.quorum.voters.kraftVersion, 0)
  t.match(await update(false), { errorCode: ErrorCode.NONE })
  t.same(running.metadata.image.brokers.get(1)?.logDirs, [], 'the record had no room for them')
  await machine.simulation.run(3_000)
  t.same(running.metadata.image.brokers.get(1)?.logDirs, [machine.directoryId])
  for (const how of ['now', 'after a crash']) {
    const { features } = running.metadata.image
    t.same(Object.fromEntries(Object.keys(levels).map((name) => [name, features.get(name)])), levels, how)
    t.match(running.quorum.voters, { kraftVersion: 1, voters: [{ voterId: 1, voterDirectoryId: machine.directoryId }] })
    machine.node.crash()
    machine.node.restart()
    running = await machine.start()
  }
})

t.test('a new cluster takes min.insync.replicas from the properties of its first controller', async (t) => {
  const { controller } = await new MetadataMachine(1, { 'min.insync.replicas': '2' }).start()
  t.equal(controller.image.configs.of(RESOURCE.broker, '').get('min.insync.replicas'), '2')
})

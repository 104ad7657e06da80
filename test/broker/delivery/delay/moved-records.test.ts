import t from 'tap'
import { MovedRecords } from '../../../../broker/delivery/delay/moved-records.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { RESTORING } from '../../../../broker/metadata/restore-progress.ts'
import { delayed, INLET, MovingCluster } from './moving-cluster.ts'

t.test('a replica learns which records are released, but not while a restore writes that progress', async (t) => {
  const cluster = await MovingCluster.start([1])
  const dueMs = cluster.nodes.node(1).wallClockMs() + 10
  await cluster.send(INLET, [delayed('released', 10)])
  await cluster.run(60_000)
  const { metadata, replicas, privateCalls: calls } = cluster.nodes.services(1)
  // This instance has no forwarder, as on a follower, so it reads the progress after the first question.
  const moved = new MovedRecords({ host: cluster.nodes.node(1).host, metadata, replicas, calls })
  const isReleased = async () => {
    moved.releasedTest({ topic: INLET, partition: 0 })
    await cluster.run(500)
    return moved.releasedTest({ topic: INLET, partition: 0 })({ offset: 0, due: dueMs })
  }
  const { configs } = metadata.image
  const configsOf = configs.of.bind(configs)
  configs.of = (type, name) =>
    type === RESOURCE.broker && name === '' ? new Map([[RESTORING, 'state:key']]) : configsOf(type, name)
  t.notOk(await isReleased())
  configs.of = configsOf
  t.ok(await isReleased())
})

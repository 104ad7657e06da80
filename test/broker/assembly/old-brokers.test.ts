// Brokers of releases before 0.8 never run beside this one, but their stopped cluster starts.

import t from 'tap'
import { MILENA_FEATURE } from '../../../broker/metadata/features.ts'
import { Nodes } from '../../harness/nodes.ts'

const LEVEL_OF_0_7 = 4

/** Three nodes that run, and whose registrations are those of release 0.7. */
async function oldCluster(): Promise<Nodes> {
  const nodes = await Nodes.start(3, {})
  await nodes.registerAsOld([1, 2, 3], LEVEL_OF_0_7)
  return nodes
}

const runningIds = (nodes: Nodes) =>
  [...nodes.services(1).metadata.image.brokers.values()].flatMap(({ id, fenced }) => (fenced ? [] : id)).sort()

for (const [role, id, others] of [
  ['a broker', 3, '1, 2'],
  ['the controller', 1, '2, 3'],
] as const) {
  t.test(`${role} refuses to join a cluster that runs release 0.7`, async (t) => {
    const nodes = await oldCluster()
    await nodes.stop(id)
    await t.rejects(nodes.start(id, {}), new RegExp(`broker ${others} runs a release before 0.8: upgrade every node`))
  })
}

t.test(
  'a cluster of release 0.7 starts after a power failure, and then refuses a broker of that release',
  async (t) => {
    const nodes = await oldCluster()
    for (const id of [1, 2, 3]) nodes.node(id).crash()
    await nodes.simulation.complete(Promise.all([1, 2].map((id) => nodes.launch(id, {}))))
    t.strictSame(runningIds(nodes), [1, 2])
    const { max } = MILENA_FEATURE
    MILENA_FEATURE.max = LEVEL_OF_0_7
    const start = nodes.start(3, {}).finally(() => (MILENA_FEATURE.max = max))
    await t.rejects(start, /refuses to register broker 3: UNSUPPORTED_VERSION/)
    t.match(nodes.log(1), /a broker is refused: it runs a release before 0.8; upgrade it.*3/)
    await nodes.start(3, {})
    await nodes.simulation.run(1000)
    t.strictSame(runningIds(nodes), [1, 2, 3])
  },
)

t.test('a broker of release 0.7 that was cut off stays fenced', async (t) => {
  const nodes = await oldCluster()
  const controller = nodes.services(1).activeController()
  const { epoch: brokerEpoch } = controller.image.brokers.get(3)
  const heartbeat = { brokerId: 3, brokerEpoch, currentMetadataOffset: BigInt(controller.image.offset) }
  const fencing = { ...heartbeat, wantFence: true, wantShutDown: false, offlineLogDirs: [], cordonedLogDirs: null }
  await nodes.simulation.complete(controller.send('BrokerHeartbeat', fencing))
  await nodes.simulation.run(10_000)
  t.strictSame(runningIds(nodes), [1, 2])
})

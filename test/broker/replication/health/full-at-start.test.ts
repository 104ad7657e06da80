import t from 'tap'
import { FAULTS, recordedBits } from '../../../../broker/metadata/broker-health.ts'
import { Nodes } from '../../../harness/nodes.ts'

await t.test('a broker that starts on a full disk has reported it before it may lead', async (t) => {
  const nodes = await Nodes.start(2)
  await nodes.stop(2)
  const { options, usedSize } = nodes.node(2).disk
  options.capacity = usedSize + 200_000
  const seen = new Set<number | undefined>()
  nodes.services(1).metadata.subscribe(({ brokers }) => {
    if (!brokers.get(2)!.fenced) seen.add(recordedBits(brokers.get(2)))
  })
  await nodes.start(2)
  await nodes.simulation.run(3000)
  t.strictSame([...seen], [FAULTS.disk_full.bit])
})

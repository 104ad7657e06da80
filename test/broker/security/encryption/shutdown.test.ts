import t from 'tap'
import { batchOf } from '../../../harness/broker.ts'
import { createReplicated, Nodes } from '../../../harness/nodes.ts'

t.test('a shutdown while a key is being loaded logs no error', async (t) => {
  const nodes = await Nodes.start(2)
  const { simulation } = nodes
  const client = await nodes.connect(2)
  await createReplicated(client, 'secret', [2], { 'milena.encryption.enable': 'true' })
  // Node 2 still reaches the controller, but not the leader of the catalog.
  simulation.network.block('node2', { host: 'node1', port: 9092 })
  simulation.network.reset('node1', 'node2')
  await simulation.run(1000)
  const topicData = [{ name: 'secret', partitionData: [{ index: 0, records: batchOf(['x']) }] }]
  void client.send('Produce', 9, { acks: -1, timeoutMs: 30_000, transactionalId: null, topicData })
  await simulation.run(10)
  await nodes.stop(2)
  await simulation.run(100)
  t.notMatch(nodes.log(2), /ERROR/)
})

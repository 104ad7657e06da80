// The warning for an instance with two brokers, on a cluster of three nodes of which two share a zone.

import t from 'tap'
import { EtcdModel } from '../../broker/controller/backends/etcd/model.ts'
import { RestClient, SERVICE } from '../rest-client.ts'
import { FakeService } from './fake-brokers.ts'

const service = new FakeService()
const etcd = new EtcdModel(service.nodes.simulation)
for (const [index, rack] of ['a', 'a', 'b'].entries()) {
  await service.startNode(index + 1, { ...SERVICE, 'milena.etcd.endpoints': etcd.endpoints, 'broker.rack': rack })
}
await service.run(10)
const api = await RestClient.logIn(service.nodes)
const create = async (order: object) =>
  (await api.expect(200, 'POST', `/v2/${api.projectId}/instances`, { storage_space: 15, ssl_enable: false, ...order }))
    .body

await t.test('an order for two brokers is accepted with a warning', async (t) => {
  t.match(await create({ name: 'pair', broker_num: 2 }), { instance_id: String, warnings: [/has two brokers/] })
})

await t.test('an order for three brokers is warned if its zone has only two nodes', async (t) => {
  t.match(await create({ name: 'capped', broker_num: 3, available_zones: ['a'] }), { warnings: [/has two brokers/] })
})

await t.test('for one broker or three, the response has only the id', async (t) => {
  for (const count of [1, 3]) {
    t.strictSame(Object.keys(await create({ name: `size-${count}`, broker_num: count })), ['instance_id'])
  }
})

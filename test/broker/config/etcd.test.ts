import t from 'tap'
import { Broker } from '../../../broker/assembly/broker.ts'
import { separateEtcdRefusal } from '../../../broker/config/etcd.ts'

t.test('any property for a separate etcd is refused with the command that moves its data', async (t) => {
  for (const name of ['milena.etcd.endpoints', 'milena.etcd.ssl.keystore.location', 'milena.cluster.name']) {
    t.match(separateEtcdRefusal({ [name]: 'x' }), new RegExp(`^${name} is set.*milena cluster move-from-etcd`))
  }
  const properties = { 'milena.etcd.endpoints': 'http://127.0.0.1:1' }
  await t.rejects(Broker.start({ properties }), { name: 'ConfigError', message: /milena cluster move-from-etcd/ })
})

t.test("an empty value, a default, and the sockets of an instance's broker are not", async (t) => {
  t.equal(separateEtcdRefusal({ 'milena.etcd.endpoints': ' ', 'milena.cluster.name': 'default' }), null)
  t.equal(separateEtcdRefusal({ 'milena.etcd.endpoints': 'unix:///voter-0', 'milena.operator.listener': 'A' }), null)
})

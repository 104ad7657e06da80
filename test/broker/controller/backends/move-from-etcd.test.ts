// The move marker and the copy of a move to voters, interrupted at each call. One model of etcd stands for both stores.

import t from 'tap'
import { etcdEndpoints } from '../../../../broker/config/etcd.ts'
import { EtcdClient } from '../../../../broker/controller/backends/etcd/client.ts'
import { EtcdError } from '../../../../broker/controller/backends/etcd/etcd-error.ts'
import { LogStore, PART_SIZE } from '../../../../broker/controller/backends/etcd/store.ts'
import { hasMoved, instanceIdsIn, moveToVoters } from '../../../../broker/controller/backends/move/from-etcd.ts'
import { EtcdCluster } from './etcd/etcd-cluster.ts'

const INSTANCE = '0123456789abcdef0123456789abcdef'
const HEAD = { epoch: 1, endOffset: 7, writer: 'writer' }

function setUp() {
  const { etcd: model, clientHost, simulation } = new EtcdCluster()
  const client = new EtcdClient(clientHost, etcdEndpoints(model.endpoints.split(',')))
  for (const name of ['old', `old.${INSTANCE}`, 'old.other']) {
    const set = (key: string, value: string) => model.store.set(`/milena/${name}/${key}`, value)
    set('cluster', `{"layout":1,"clusterId":"${name}"}`)
    set('head', '1:7:writer')
    set('snapshot', `snapshot of ${name}`)
    for (let offset = 0; offset < 130; offset++) set(`log/${offset}/1/0`, `batch ${offset}`)
    for (let part = 0; part < (name === 'old' ? 4 : 1); part++) set(`snapshot-parts/a/${part}`, 'x'.repeat(PART_SIZE))
  }
  const stores = (used = client, quorumId = 'first') =>
    [
      { client: used, name: 'old' },
      { client: used, name: 'default', quorumId },
    ] as const
  const move = (used = client) =>
    simulation.complete(moveToVoters(...stores(used), () => instanceIdsIn(stores(used)[0])))
  const keysOf = (name: string) => {
    const keys = model.store.keys.filter((key) => key.startsWith(`/milena/${name}/`))
    return new Map(keys.map((key) => [key.slice(name.length + 9), model.store.get(key)]))
  }
  return { store: model.store, simulation, client, stores, move, keysOf }
}

t.test('a move that fails at any call is finished by the next, and its last write may arrive late', async (t) => {
  for (let failing = 1, isInterrupted = true; isInterrupted; failing++) {
    const { store, simulation, client, stores, move, keysOf } = setUp()
    const before = [keysOf('old'), keysOf(`old.${INSTANCE}`), keysOf('old.other')]
    let count = 0
    let late = null
    const txn = (...words) => {
      if (++count < failing) return client.txn(...words)
      late = words
      return Promise.reject(new EtcdError('unavailable', 'interrupted'))
    }
    const failingClient = { txn, range: client.range.bind(client), firstKey: client.firstKey.bind(client) }
    await move(failingClient).catch((error) => t.equal(error.message, 'interrupted'))
    isInterrupted = late !== null
    if (store.get('/milena/default/head') !== undefined) t.strictSame(keysOf(`default.${INSTANCE}`), before[1])
    await move()
    t.strictSame([keysOf('default'), keysOf(`default.${INSTANCE}`), keysOf('old.other')], before, `call ${failing}`)
    t.equal(keysOf('default.other').size, 0)

    // The nodes have gone on, and have deleted the instance.
    store.set('/milena/default/head', '2:8:next')
    await simulation.complete(client.txn([], [{ deleteFrom: '/milena/default.', to: '/milena/default/' }]))
    const served = keysOf('default')
    if (late !== null) await simulation.complete(client.txn(...late))
    await move()
    t.strictSame([keysOf('default'), keysOf(`default.${INSTANCE}`).size], [served, 0])
    t.equal(await simulation.complete(hasMoved(...stores())), true)
  }
})

t.test('once the keys are marked, neither a controller nor a takeover that has begun can write', async (t) => {
  const { simulation, client, move } = setUp()
  await move()
  for (const name of ['old', `old.${INSTANCE}`]) {
    const log = new LogStore(client, name)
    t.equal(await simulation.complete(log.appendPart(HEAD, 0, Buffer.of(1), { ...HEAD, endOffset: 8 })), false)
    await t.rejects(simulation.complete(log.load()), /head in etcd does not hold what Milena wrote/)
    await t.rejects(simulation.complete(log.readState()), /the cluster has moved to voters/)
  }
})

t.test('nothing is marked while the cluster or an instance has a controller', async (t) => {
  for (const name of ['old', `old.${INSTANCE}`]) {
    const { store, move } = setUp()
    store.set(`/milena/${name}/leader`, '{}')
    await t.rejects(move(), /still has a controller in etcd/)
    t.equal(store.get('/milena/old/head'), '1:7:writer')
  }
})

t.test('voters with metadata, other voters and a move marker of a later release are refused', async (t) => {
  const { store, simulation, client, stores, move } = setUp()
  const backup = store.backup()
  store.set('/milena/default/head', '1:1:other')
  await t.rejects(simulation.complete(hasMoved(...stores())), /the voters have metadata already/)
  store.restore(backup)
  await move()
  await t.rejects(simulation.complete(hasMoved(...stores(client, 'second'))), /marked for a move to other voters/)
  store.set('/milena/old/cluster', store.get('/milena/old/cluster')!.replace('"version":1', '"version":2'))
  await t.rejects(move(), /of a later release/)
})

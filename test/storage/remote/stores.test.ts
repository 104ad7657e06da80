import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { FileStore } from '../../../storage/remote/file-store.ts'
import { seed } from '../../host/implementations.ts'
import { STORE_CONTRACT } from './store-contract.ts'

for (const kind of ['directory', 'simulated bucket']) {
  for (const [name, check] of Object.entries(STORE_CONTRACT)) {
    t.test(`${kind}: ${name}`, async (t) => {
      const simulation = simulate(seed)
      simulation.bucket.pageSize = 2
      const { disk, random, bucket } = simulation.node('a').host
      const store = kind === 'directory' ? new FileStore(disk, random, '/data') : bucket!
      await t.resolves(simulation.complete(check(store)))
    })
  }
}

t.test('an object in a directory survives a power failure', async (t) => {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const storeOf = ({ disk, random }: typeof node.host) => new FileStore(disk, random, '/data')
  await simulation.complete(storeOf(node.host).put('a/b/c', [Buffer.from('kept')]))
  node.crash()
  t.equal(String(await simulation.complete(storeOf(node.restart()).get('a/b/c', 0, 4))), 'kept')
})

t.test('a directory that does not exist is no empty bucket', async (t) => {
  const { disk, random } = simulate(seed).node('a').host
  await t.rejects(new FileStore(disk, random, '/unmounted').list('', ''), { reason: 'failed' })
})

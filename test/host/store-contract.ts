// What every object store must do. It runs on the directory, on the simulated bucket, and on a real S3 server.

import { strict as assert } from 'node:assert'
import { listAll, type ObjectStore } from '../../host/object-store.ts'

const text = (bytes: Uint8Array) => Buffer.from(bytes).toString()
const keysOf = async (store: ObjectStore, prefix: string, after = '') =>
  (await Array.fromAsync(listAll(store, prefix, after))).map(({ key }) => key)

export const STORE_CONTRACT: Readonly<Record<string, (store: ObjectStore) => Promise<void>>> = {
  async 'a range of the joined parts is read back'(store) {
    await store.put('ranges/a b+c', [Buffer.from('0123'), Buffer.from('456789')])
    assert.equal(text(await store.get('ranges/a b+c', 3, 4)), '3456')
    assert.equal(text(await store.get('ranges/a b+c', 0, 10)), '0123456789')
  },

  async 'a missing object and a short one are told apart'(store) {
    await store.put('errors/short', [Buffer.from('abc')])
    await assert.rejects(store.get('errors/none', 0, 1), { reason: 'missing' })
    await assert.rejects(store.get('errors/short', 1, 3), { reason: 'damaged' })
    await assert.rejects(store.get('errors/short', 3, 1), { reason: 'damaged' })
  },

  async 'a listing is in the order of the keys, below a prefix and after a key'(store) {
    const keys = ['list/a/1/x', 'list/a/10/x', 'list/a/2/x', 'list/b/1/x']
    for (const key of [...keys.toReversed(), 'lists/x']) await store.put(key, [Buffer.from('12')])
    assert.deepEqual(await keysOf(store, 'list/'), keys)
    assert.deepEqual(await keysOf(store, 'list/', keys[1]), keys.slice(2))
    assert.deepEqual(await keysOf(store, 'list/a/1/', 'list/a/1/absent'), [keys[0]])
    assert.deepEqual((await store.list('list/a/1/', '')).objects, [{ key: keys[0], size: 2 }])
    assert.deepEqual(await keysOf(store, 'nothing/'), [])
  },

  async 'a deletion can be repeated'(store) {
    await store.put('deleted/x', [Buffer.from('x')])
    await store.delete('deleted/x')
    await store.delete('deleted/x')
    assert.deepEqual(await keysOf(store, 'deleted/'), [])
  },
}

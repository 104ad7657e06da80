// A topic that has sealed records, and no key in this node's view of the catalog.

import t from 'tap'
import { KeyStore } from '../../../../broker/security/encryption/key-store.ts'
import { SealedSearch } from '../../../../broker/security/encryption/sealed-search.ts'

/** This node knows epoch 4 of the catalog, and the other broker knows `leaderEpoch`. */
function obtain(leaderEpoch: number) {
  const topic = () => ({ id: 'id', partitions: [{ replicas: [2], leaderEpoch: 4 }] })
  const metadata = { image: { topics: { byId: topic, byName: topic }, brokers: new Map([[2, { id: 2 }]]) } }
  const calls = { serve() {}, toBroker: async () => ({ isFound: true, leaderEpoch }) }
  const catalog = { get() {}, async sync() {} }
  return new KeyStore(null, catalog, null, metadata, new SealedSearch({ metadata, calls })).obtain('id')
}

t.test('a key is not called lost on the word of a leader that has been replaced', async (t) => {
  await t.rejects(obtain(5), /the catalog is unavailable/)
  await t.rejects(obtain(4), /lost its data key/)
})

import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { LinkWatch } from '../../../../broker/replication/health/link-watch.ts'

/** Broker 1 can call neither 2 nor 3, and its probes fail from 1,000 ms on. Resolves to those that seem alive. */
async function aliveAfterFetchesAt(lastFetchMs: number) {
  const brokers = new Map([1, 2, 3].map((id) => [id, { id, fenced: false, inControlledShutdown: false, features: [] }]))
  const watch = new LinkWatch({
    metadata: { image: { brokers } },
    host: { clock: { monotonic: () => 1000 } },
    replicas: { partitions: () => [{ leader: { isr: { follower: () => ({ lastFetchMs }) } } }] },
    router: { nodeId: 1, silentSinceMs: new Map([2, 3].map((id) => [id, 0])) },
    paths: { probe: async () => false },
  })
  for (let round = 0; round < 5; round++) {
    watch.check(1)
    await setImmediate()
  }
  return watch.lostPeers(1)
}

await t.test('without a third node, only a fetch after the first failed probe shows that a broker runs', async (t) => {
  t.strictSame(await aliveAfterFetchesAt(1500), [2, 3])
  t.strictSame(await aliveAfterFetchesAt(500), [])
})

// The listings by which a cluster checks that it owns its bucket.

import t from 'tap'
import { newestObjects, padded } from '../../../broker/tiering/newest-objects.ts'
import { OWNER_PREFIX } from '../../../broker/tiering/ownership.ts'
import { EAGER, TieredCluster } from './harness.ts'

t.test('a listing skips the markers that were deleted long ago, and still finds another cluster', async (t) => {
  const cluster = await TieredCluster.start(EAGER, [1], { 'remote.log.manager.task.interval.ms': '100' })
  const { bucket } = cluster
  const markers = () => [...bucket.objects.keys()].filter((key) => key.startsWith(OWNER_PREFIX))
  const markerAt = (sequence: number) => `${OWNER_PREFIX}${String(sequence).padStart(16, '0')}-ff`
  // The rare search for orphans lists from the start, so the listings are watched well before its first round.
  await cluster.until(() => markers().some((key) => key > markerAt(60)))
  const store = cluster.nodes.node(1).host.bucket
  const calls = t.capture(store, 'list', store.list)
  await cluster.tier(1)
  const starts = calls().flatMap(({ args: [prefix, after] }) => (prefix === OWNER_PREFIX ? [after] : []))
  t.ok(starts.length > 0 && starts.every((after) => after > markerAt(10)))
  t.ok(markers().length <= 3, 'old markers are still deleted')
  bucket.objects.set(markerAt(9000), Buffer.from('{}'))
  await cluster.run(30_000)
  t.match(cluster.nodes.log(1), /another cluster uses the bucket/)
})

t.test('the newest of three million markers is found with a few listings', async (t) => {
  const total = 3_141_592
  let count = 0
  const list = async (_: string, after: string) => {
    const first = after === '' ? 1 : Number.parseInt(after.slice(2), 10) + Number(after.includes('-'))
    const length = Math.min(1000, total + 1 - first)
    count++
    const objects = Array.from({ length }, (_, at) => ({ key: `m/${padded(first + at)}-0`, size: 1 }))
    return { objects, isLast: first + length > total }
  }
  t.equal((await newestObjects({ list }, 'm/')).at(-1)!.key, `m/${padded(total)}-0`)
  t.ok(count < 30, `${count} listings`)
})

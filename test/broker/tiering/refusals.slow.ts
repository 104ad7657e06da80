// Backups in a bucket that is locked against deletions, or that throttles.

import t from 'tap'
import { backedUp, backupCoordinatorOf, configureCluster, RESTORE } from './backup-steps.ts'
import type { TieredCluster } from './harness.ts'

const tieringOf = ({ nodes }: TieredCluster) => nodes.services(1).tiering

t.test('points and restores go on in a locked bucket, which is tidied once the lock ends', async (t) => {
  const live = await backedUp()
  const { bucket } = live
  bucket.isLocked = () => true
  await configureCluster(live, { 'milena.backup.retention.ms': '0' })
  await live.deleteRecords(3)
  // A marker whose response is lost cannot be written again.
  bucket.refusesPut = (key) => {
    if (!key.includes('/owner/')) return false
    bucket.objects.set(key, Buffer.from('{}'))
    bucket.refusesPut = () => false
    return true
  }
  await live.run(3000)
  const expired = [...bucket.objects.keys()].filter((key) => /owner|snapshots|segment|pack/.test(key))
  for (let count = 0; count < 20; count++) {
    await live.produce(1)
    await live.run(600)
  }
  await live.run(2000)
  t.equal(backupCoordinatorOf(live).problem, null)
  t.match(tieringOf(live).bucketProblem, /expired objects stay in the bucket .* 403/)
  const next = live.afterDisaster()
  next.bucket.isLocked = () => true
  await next.restart(1, RESTORE)
  await next.run(3000)
  t.strictSame(await next.consume(3), live.written.slice(3))
  bucket.isLocked = (key) => !expired.includes(key)
  await live.until(() => !expired.some((key) => bucket.objects.has(key)), 200_000)
  bucket.isLocked = () => false
  await live.until(() => tieringOf(live).bucketProblem === null)
})

t.test('a point that an operator takes, and every step of a restore, outlast throttling', async (t) => {
  const live = await backedUp()
  const { simulation } = live.nodes
  live.bucket.faults.refused = 1
  const taken = tieringOf(live).backups.take()
  await live.run(5000)
  live.bucket.faults.refused = 0
  t.match(await simulation.complete(taken), { pin: 'manual', lacking: { length: 0 } })
  const next = live.afterDisaster()
  let count = 0
  Object.defineProperty(next.bucket.faults, 'refused', { get: () => ++count % 2 })
  await next.restart(1, RESTORE)
  await next.run(3000)
  t.strictSame(await next.consume(), live.written)
})

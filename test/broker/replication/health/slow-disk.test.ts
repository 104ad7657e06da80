// A broker whose disk is far slower than its peers' gives way, and returns when the disk has recovered.

import t from 'tap'
import { SlowDiskDetector } from '../../../../broker/replication/health/slow-disk-detector.ts'
import { DEGRADED, medianLatency, SOUND, slowDisksAt, start, writeFor } from './slow-disk-scene.ts'

await t.test('a leader with a degraded disk gives way, and returns without any write', async (t) => {
  const cluster = await start([3, 2, 1])
  const soundMs = await medianLatency(cluster)
  const { options } = cluster.node(3).disk
  t.notOk(cluster.node(3).disk.names('/data').includes('.milena-fsync-probe'), 'a sound disk is not probed')
  options.syncLatencyMs = DEGRADED
  t.strictSame(await writeFor(cluster, 30_000), ['3:123', '2:12'])
  const ratio = (await medianLatency(cluster)) / soundMs
  t.ok(ratio <= 1.5, `writes take ${ratio.toFixed(2)} times as long as with sound disks`)
  t.strictSame(await slowDisksAt(cluster, 1), ['3 /data'])
  await cluster.simulation.run(20_000)
  t.strictSame((await cluster.state()).isr.toSorted(), [1, 2], 'it stays out although it has caught up')
  options.syncLatencyMs = SOUND
  await cluster.until(({ isr }) => isr.length === 3, 30_000)
  t.strictSame(await slowDisksAt(cluster, 1), [])
})

/** Each row has the latencies of this node and its peers, for one second. Returns 1 for each in which the disk lags. */
function lagsOf(rows: number[][], bytesPerSecond = [0, 0, 0]): string {
  const detector = new SlowDiskDetector(0)
  const lags = rows.map(([ownMs, ...peersMs], index) => {
    const [workSize, ...peerSizes] = bytesPerSecond.map((rate) => rate * index)
    const peers = new Map(peersMs.map((fsyncMs, id) => [id, { fsyncMs, workSize: peerSizes[id] }]))
    detector.add({ atMs: 1000 * (index + 1), fsyncMs: new Map([['/data', ownMs]]), workSize, peers }, 5000)
    return Number(detector.isLagging)
  })
  return lags.join('')
}
const times = (count: number, ...rows: number[][]) => Array.from({ length: count }, () => rows).flat()

await t.test('a disk lags only if it stays far slower than most peers that are as busy', async (t) => {
  const degraded = times(12, [400, 2, 2])
  t.equal(lagsOf(degraded), '000000000111')
  t.equal(lagsOf(degraded, [50e6, 50e6, 45e6]), '000000000111', 'all are busy')
  t.equal(lagsOf(degraded, [50e6, 50e6, 0]), '000000000111', 'one peer is as busy')
  t.equal(lagsOf(degraded, [500_000, 0, 0]), '000000000111', 'a little work explains nothing')
  const never = {
    'it is busier': lagsOf(degraded, [100e6, 50e6, 50e6]),
    'all are slow': lagsOf(times(30, [400, 300, 100])),
    'two of three are slow': lagsOf(times(30, [400, 400, 2])),
    'a peer does not respond': lagsOf(times(30, [400, Number.POSITIVE_INFINITY, 2])),
    'it has no peers': lagsOf(times(30, [400])),
    'it is quick enough': lagsOf(times(30, [40, 1, 1])),
    'it has spikes': lagsOf(times(15, [400, 2, 2], [2, 2, 2])),
  }
  for (const [name, lags] of Object.entries(never)) t.notMatch(lags, /1/, name)
})

await t.test('a lag ends only when the disk has clearly kept up for a while', async (t) => {
  const after = (rows: number[][]) => lagsOf([...times(10, [400, 2, 2]), ...rows]).slice(10)
  t.equal(after(times(12, [40, 2, 2])), '111111111111', 'it is just below the limit')
  t.equal(after(times(6, [2, 2, 2], [400, 2, 2])), '111111111111', 'it is quick at times')
  t.equal(after(times(12, [2, 2, 2])), '111111110000')
  t.equal(after(times(12, [400, 400, 400])), '111111110000', 'the others have become as slow')
})

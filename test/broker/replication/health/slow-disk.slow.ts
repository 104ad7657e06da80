// Slow disks beside other faults, other releases and other loads.

import t from 'tap'
import { PrivateCalls } from '../../../../broker/network/peers/private-calls.ts'
import { batchOf } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { starve } from '../../../sim/cluster/starvation.ts'
import { creatableTopic } from '../../../sim/placement.ts'
import { DEGRADED, medianLatency, SOUND, slowDisksAt, start, write, writeFor } from './slow-disk-scene.ts'

const setLatency = (cluster, ids: number[], syncLatencyMs: number[]) => {
  for (const id of ids) Object.assign(cluster.node(id).disk.options, { syncLatencyMs })
}

for (const latency of [DEGRADED, [60, 60], [1, 800], [3000, 3000]]) {
  await t.test(`a follower whose fsyncs take ${latency.join(' to ')} ms leaves the ISR and stays out`, async (t) => {
    const cluster = await start([1, 2, 3])
    const soundMs = await medianLatency(cluster)
    setLatency(cluster, [3], latency)
    t.strictSame(await writeFor(cluster, 30_000), ['1:123', '1:12'])
    const ratio = (await medianLatency(cluster)) / soundMs
    t.ok(ratio <= 1.5, `writes take ${ratio.toFixed(2)} times as long as with sound disks`)
    t.strictSame(await writeFor(cluster, 60_000), ['1:12'])
    setLatency(cluster, [3], SOUND)
    t.strictSame(await writeFor(cluster, 30_000), ['1:12', '1:123'])
  })
}

await t.test("one slow directory of the controller's node is enough, and is named", async (t) => {
  const cluster = await start([1, 2, 3], { 'log.dirs': '/data/a,/data/b' })
  await write(cluster)
  const { disk } = cluster.node(1)
  const path = ['/data/a', '/data/b'].find((one) => disk.names(one).includes('t-0'))!
  disk.mount(path).options.syncLatencyMs = DEGRADED
  t.strictSame(await writeFor(cluster, 30_000), ['1:123', '2:23'])
  t.strictSame(await slowDisksAt(cluster, 2), [`1 ${path}`])
})

await t.test('a disk that is slow again and again stays out in between', async (t) => {
  const cluster = await start([1, 2, 3])
  const returns: boolean[] = []
  for (let count = 0; count < 5; count++) {
    setLatency(cluster, [3], DEGRADED)
    await writeFor(cluster, 25_000)
    setLatency(cluster, [3], SOUND)
    returns.push((await writeFor(cluster, 35_000)).includes('1:123'))
  }
  t.strictSame(returns, [true, true, false, false, false])
})

await t.test('a disk that recovers to a latency just below the limit returns in the end', async (t) => {
  const cluster = await start([1, 2, 3])
  setLatency(cluster, [3], DEGRADED)
  t.strictSame(await writeFor(cluster, 30_000), ['1:123', '1:12'])
  setLatency(cluster, [3], [40, 40])
  await cluster.simulation.run(330_000)
  t.strictSame(await writeFor(cluster, 5000), ['1:123'])
})

await t.test('a slow directory without logs moves nothing', async (t) => {
  const cluster = await start([1, 2, 3], { 'log.dirs': '/data/a,/data/b' })
  await write(cluster)
  const { disk } = cluster.node(3)
  const [used, empty] = disk.names('/data/a').includes('t-0') ? ['/data/a', '/data/b'] : ['/data/b', '/data/a']
  // One slow commit starts the probes.
  for (const path of [used, empty]) disk.mount(path).options.syncLatencyMs = DEGRADED
  await write(cluster)
  disk.mount(used).options.syncLatencyMs = SOUND
  t.strictSame(await writeFor(cluster, 30_000), ['1:123'])
})

await t.test('a slow broker hands over, but stays in an ISR that needs it', async (t) => {
  const cluster = await start([3, 2])
  setLatency(cluster, [3], DEGRADED)
  t.strictSame(await writeFor(cluster, 40_000), ['3:23', '2:23'])
})

const FAILURES = {
  'loses power': (cluster) => cluster.takeDown(2, 'crash'),
  'has a disk that hangs': (cluster) => Object.assign(cluster.node(2).disk.options, { hangs: 'sync' }),
}
for (const [name, fail] of Object.entries(FAILURES)) {
  await t.test(`a slow broker stands in for a leader that ${name}`, async (t) => {
    const cluster = await start([2, 3, 1])
    setLatency(cluster, [3], DEGRADED)
    t.equal((await writeFor(cluster, 30_000)).at(-1), '2:12')
    fail(cluster)
    t.equal((await writeFor(cluster, 40_000)).at(-1), '1:13')
    t.not(await write(cluster), null)
  })
}

await t.test('a slow broker succeeds a leader that cannot commit, if nobody else can', async (t) => {
  const cluster = await start([2, 3])
  setLatency(cluster, [3], DEGRADED)
  await writeFor(cluster, 30_000)
  cluster.expectsErrors = true
  cluster.node(2).disk.fault = (operation) => (operation === 'write' ? 'full' : null)
  t.equal((await writeFor(cluster, 10_000)).at(-1), '3:23')
})

await t.test('if all disks are slow, they are listed and nothing moves', async (t) => {
  const cluster = await start([3, 2, 1])
  setLatency(cluster, [1, 2, 3], [200, 600])
  t.strictSame(await writeFor(cluster, 60_000), ['3:123'])
  t.strictSame(await slowDisksAt(cluster, 1), ['1 /data', '2 /data', '3 /data'])
  setLatency(cluster, [1, 2], SOUND)
  t.strictSame(await writeFor(cluster, 30_000), ['3:123', '2:12'])
})

await t.test('a disk that is slow under a load which the others do not have moves nothing', async (t) => {
  const cluster = await start([3, 2, 1])
  const client = await cluster.connect(3)
  const topics = [creatableTopic('hot', 1, () => [3])]
  await client.request('CreateTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  setLatency(cluster, [3], [150, 150])
  const value = 'x'.repeat(900_000)
  for (const endMs = cluster.simulation.nowMs + 20_000; cluster.simulation.nowMs < endMs;) {
    await client.produce('hot', batchOf([value], { timestamp: cluster.clientHost.clock.now() }))
    await cluster.simulation.run(150)
  }
  t.strictSame(await slowDisksAt(cluster, 1), ['3 /data'])
  t.notMatch(cluster.log().join('\n'), /unhealthy/)
})

await t.test('a starved CPU is no slow disk', async (t) => {
  const cluster = await start([1, 2, 3], { 'broker.session.timeout.ms': '20000' })
  // The node runs for 5 ms at a time, so each of its fsyncs spans a pause.
  setLatency(cluster, [3], [6, 6])
  starve(cluster.simulation, cluster.node(3), cluster.simulation.random.fork())
  await writeFor(cluster, 60_000)
  t.ok(cluster.node(3).disk.names('/data').includes('.milena-fsync-probe'), 'its commits have been slow')
  t.notMatch(cluster.log().join('\n'), /far slower/)
})

await t.test('a peer that cannot be asked is left out of the comparison', async (t) => {
  const { serve } = PrivateCalls.prototype
  const cluster = await start([1, 2, 3])
  await cluster.stop(2)
  cluster.takeDown(2, 'kill')
  const lacksCall = t.capture(PrivateCalls.prototype, 'serve', function (call, handle) {
    if (call.name !== 'SampleDisks') serve.call(this, call, handle)
  })
  await cluster.startAll()
  lacksCall.restore()
  await cluster.until(({ isr }) => isr.length === 3)
  setLatency(cluster, [3], DEGRADED)
  t.strictSame(await writeFor(cluster, 30_000), ['1:123', '1:12'])
})

await t.test('a single node lists its slow disk until it is quick again, and stays healthy', async (t) => {
  const cluster = await SimulatedCluster.start(1)
  const client = await cluster.connect(1)
  await client.createTopic('t')
  setLatency(cluster, [1], DEGRADED)
  await client.produce('t', batchOf(['x']))
  await cluster.simulation.run(15_000)
  t.strictSame(await slowDisksAt(cluster, 1), ['1 /data'])
  setLatency(cluster, [1], SOUND)
  await cluster.simulation.run(15_000)
  t.strictSame(await slowDisksAt(cluster, 1), [])
  let syncCount = 0
  cluster.node(1).disk.fault = (_, path) => {
    if (path.endsWith('probe')) syncCount++
    return null
  }
  await cluster.simulation.run(15_000)
  t.equal(syncCount, 0, 'the probes have ended')
  t.notMatch(cluster.logLines(1).join('\n'), /unhealthy/)
})

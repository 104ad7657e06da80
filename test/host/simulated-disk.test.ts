// The time that blocking calls of a simulated disk take, and the media that are mounted on it.

import t from 'tap'
import { awaitIo, withFile } from '../../host/disk.ts'
import type { Connection } from '../../host/network.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { SimulatedCluster } from '../harness/cluster.ts'
import { seed } from './implementations.ts'

/** Two machines with a connection. `events` lists what happens, each with the simulation's time in milliseconds. */
async function connected() {
  const simulation = simulate(seed)
  simulation.network.latencyMs = [1, 1]
  const node = simulation.node('a', { disk: { syncLatencyMs: [100, 100], cacheLatencyMs: [10, 10] } })
  const events: string[] = []
  const note = (name: string) => () => void events.push(`${name} ${simulation.nowMs - 2}`)
  const listening = (name: string) => ({ onBytes: note(name), onDrain() {}, onClose() {} })
  let peer: Connection
  await simulation.node('b').host.network.listen({ host: 'b', port: 1 }, (accepted) => {
    peer = accepted
    accepted.start(listening('sent'))
  })
  const connection = await simulation.complete(node.host.network.connect({ host: 'b', port: 1 }))
  connection.start(listening('received'))
  await simulation.run(0)
  const file = node.host.disk.open('/data/f', 'write')
  return { simulation, node, host: node.host, connection, peer, file, events, note }
}

await t.test('blocking calls advance the clocks of their process, and delay all that follows them', async (t) => {
  const { simulation, node, host, connection, peer, file, events, note } = await connected()
  const [monotonicMs, wallMs] = [host.clock.monotonic(), host.clock.now()]
  host.timers.after(5, note('earlier timer'))
  peer.write([Uint8Array.of(1)])
  file.writeSync([Uint8Array.of(1)], 0)
  file.readSync(new Uint8Array(1), 0)
  file.syncSync()
  connection.write([Uint8Array.of(1)])
  host.disk.syncDirectory('/data')
  host.timers.after(5, note('later timer'))
  file.sync(note('fsync'))
  t.strictSame([host.clock.monotonic() - monotonicMs, host.clock.now() - wallMs], [220, 220])
  await simulation.run(1000)
  t.strictSame(events, ['sent 121', 'received 220', 'earlier timer 220', 'later timer 225', 'fsync 320'])
  t.equal(node.longestStallMs, 220)
})

await t.test('other events run between turns that block', async (t) => {
  const { simulation, node, host, file, events, note } = await connected()
  let leftCount = 10
  const slice = () => {
    file.syncSync()
    if (--leftCount > 0) host.timers.endOfTurn(slice)
  }
  host.timers.endOfTurn(slice)
  host.timers.after(250, note('timer'))
  await simulation.run(2000)
  t.strictSame([events, leftCount, node.longestStallMs], [['timer 300'], 0, 100])
})

await t.test('after a blocking call that hangs, nothing runs in the process or leaves it', async (t) => {
  const { simulation, node, host, connection, file, events, note } = await connected()
  node.disk.options.hangs = 'pool'
  file.writeSync([Uint8Array.of(1)], 0)
  connection.write([Uint8Array.of(1)])
  file.syncSync()
  connection.write([Uint8Array.of(2)])
  host.timers.after(5, note('timer'))
  await simulation.run(5000)
  t.strictSame(events, ['sent 11'])
  delete node.disk.options.hangs
  await simulation.run(1000)
  t.strictSame(events, ['sent 11', 'timer 5110', 'sent 5111'])
  t.equal(node.longestStallMs, 5110)
})

await t.test("a turn with 2,000 blocking fsyncs loses the broker's session", async (t) => {
  const cluster = await SimulatedCluster.start(2)
  await cluster.simulation.run(1000)
  const isFenced = () => cluster.logLines(1).some((line) => /broker is fenced: its session/.test(line))
  t.notOk(isFenced())
  for (let count = 0; count < 2000; count++) cluster.node(2).host.disk.syncDirectory('/data')
  await cluster.simulation.run(5000)
  t.ok(isFenced())
})

await t.test('a mounted medium', async (t) => {
  function mounted() {
    const simulation = simulate(seed)
    const node = simulation.node('a', { directories: ['/one', '/two'], disk: { syncLatencyMs: [1, 1] } })
    const [one, two] = [node.disk.mount('/one'), node.disk.mount('/two/')]
    const write = (path: string) =>
      withFile(node.host.disk, path, 'write', (file) => {
        file.writeSync([new Uint8Array(8192)], 0)
        file.syncSync()
      })
    return { simulation, node, disk: node.host.disk, one, two, write }
  }

  await t.test("has its own space, which also counts against the disk's", async (t) => {
    const { node, disk, one, two, write } = mounted()
    one.options.capacity = 8192
    write('/one/a')
    disk.syncDirectory('/one')
    t.throws(() => write('/one/b'), { reason: 'full' })
    write('/two/a')
    t.match(disk.space('/one'), { freeSize: 0, totalSize: 8192 })
    disk.syncDirectory('/two')
    node.crash()
    t.strictSame([one.usedSize, two.usedSize, node.disk.usedSize], [8192, 8192, 16_384])
    node.restart()
    node.disk.options.capacity = node.disk.usedSize
    t.throws(() => write('/two/b'), { reason: 'full' })
  })

  await t.test("has its own faults besides the disk's", async (t) => {
    const { node, one, write } = mounted()
    one.fault = () => 'failed'
    t.throws(() => write('/one/a'), { reason: 'failed' })
    write('/two/a')
    node.disk.fault = () => 'denied'
    t.throws(() => write('/two/a'), { reason: 'denied' })
  })

  await t.test('is slow or hangs by itself', async (t) => {
    const { simulation, disk, one } = mounted()
    const done: string[] = []
    const sync = (path: string) =>
      awaitIo((end) => disk.syncDirectoryLater(path, end)).then(() => done.push(`${path} ${simulation.nowMs}`))
    one.options.syncLatencyMs = [400, 400]
    await simulation.complete(Promise.all([sync('/one'), sync('/two')]))
    one.options.hangs = 'sync'
    void [sync('/one'), sync('/two')]
    await simulation.run(10_000)
    t.strictSame(done, ['/two 1', '/one 400', '/two 401'])
  })

  await t.test('refuses a rename or a link to another', async (t) => {
    const { disk, write } = mounted()
    write('/one/a')
    t.throws(() => disk.rename('/one/a', '/two/a'), /cross-device/)
    t.throws(() => disk.link('/one/a', '/two/a'), /cross-device/)
    disk.link('/one/a', '/one/b')
    disk.rename('/one/a', '/one/c')
  })
})

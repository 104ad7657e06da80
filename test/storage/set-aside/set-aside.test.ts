// Setting the end of an open log aside: what is kept, what it costs, and when it goes.

import t from 'tap'
import { append, DIRECTORY, openDirectory, readAllOffsets, TOPIC_ID } from '../logs.ts'
import { BATCH_SIZE, CONFIG, filledLog, range } from './cuts.ts'

const FIRST = `${DIRECTORY}/00000000000000000000.log`

t.test('a cut outlasts its truncation and a power failure, with the appends that were not yet written', async (t) => {
  const { node, log, add, keep, kept } = await filledLog(1)
  log.updateHighWatermark(20)
  add([35])
  await keep(7)
  t.same(readAllOffsets(log), range(0, 36))
  log.truncateTo(7)
  node.crash()
  node.restart()
  const again = openDirectory(node)
  const cut = { topicId: TOPIC_ID, fromOffset: 7, endOffset: 36, highWatermark: 20, reason: 'diverged' }
  t.has(again.setAside.list(), [{ ...cut, size: 29 * BATCH_SIZE, expiresAtMs: -1 }])
  t.same(await kept(again), [range(7, 36)])
})

t.test('whole segments take no space, and a later cut inside one does not change what was kept', async (t) => {
  const { node, log, add, keep, kept, simulation } = await filledLog(2)
  node.disk.options.capacity = node.disk.usedSize + 10 * BATCH_SIZE
  await keep(9)
  delete node.disk.options.capacity
  await simulation.complete(log.truncateLater(15, () => {}))
  add([100, 101])
  await simulation.run(100)
  t.same(await kept(), [range(9, 35)])
})

t.test('segments are copied where hard links are refused', async (t) => {
  const { node, log, keep, kept } = await filledLog(3)
  const refused = new Set<string>()
  node.disk.fault = (operation, path) =>
    operation === 'open' && /-delete.*0\.log$/.test(path) && !refused.has(path) && refused.add(path) ? 'denied' : null
  await keep(9)
  log.truncateTo(9)
  t.same([refused.size, await kept()], [3, [range(9, 35)]])
})

t.test('a repeated cut is kept once, and other records at the same offsets are kept too', async (t) => {
  const { directory, log, add, keep, kept } = await filledLog(4)
  const first = directory.setAside.keep(log, 33, 'diverged')
  await keep(33)
  await first
  log.truncateTo(33)
  add([43, 44])
  await keep(33)
  t.same(await kept(), [range(33, 35), range(43, 45)])
})

t.test('a cut waits for two rounds of fsyncs, however many files it has', async (t) => {
  const { simulation, node, directory, log } = await filledLog(5)
  node.disk.options.syncLatencyMs = [100, 100]
  const keeping = directory.setAside.keep(log, 7, 'diverged').then(() => 'kept')
  t.equal(await Promise.race([keeping, simulation.run(250)]), 'kept')
})

t.test('a power failure at any moment leaves a whole cut or none', async (t) => {
  const counts = new Set<number>()
  for (let seed = 0; seed < 20; seed++) {
    const { simulation, node, directory, log, kept, folders } = await filledLog(seed)
    node.disk.options.syncLatencyMs = [1, 1]
    void directory.setAside.keep(log, 17, 'diverged')
    await simulation.run(seed / 2)
    node.crash()
    node.restart()
    const again = openDirectory(node)
    counts.add(again.setAside.list().length)
    await simulation.complete(again.setAside.keep(again.openLog('topic', TOPIC_ID, 0, CONFIG), 17, 'diverged'))
    await simulation.run(500)
    t.same([await kept(again), folders().length], [[range(17, 35)], 1], `seed ${seed}`)
  }
  t.same([...counts].sort(), [0, 1])
})

t.test('a read skips damaged and unreadable bytes, and finds the batches after them', async (t) => {
  const { simulation, node, directory, keep, kept } = await filledLog(5)
  node.disk.flipBit(FIRST, 2 * BATCH_SIZE + 9, 1)
  node.disk.makeUnreadable(FIRST, 5 * BATCH_SIZE + 530)
  await keep(0)
  t.same(await kept(), [[0, 1, 3, 4, ...range(6, 35)]])
  const read = directory.setAside.read(directory.setAside.list()[0]!.id, 0, 1 << 20)
  t.has(await simulation.complete(read), { nextPosition: 3 * BATCH_SIZE, skippedSize: BATCH_SIZE })
  await t.rejects(directory.setAside.read('../topic-0', 0, 1), { reason: 'missing' })
})

t.test('nothing counts as kept if the device fails, or the log is cut meanwhile', async (t) => {
  const { simulation, node, directory, log, keep, folders } = await filledLog(6)
  node.disk.fault = (operation) => (operation === 'read' ? 'failed' : null)
  await t.rejects(keep(3), { reason: 'failed' })
  node.disk.fault = null
  node.disk.options.syncLatencyMs = [10, 10]
  const keeping = directory.setAside.keep(log, 3, 'diverged')
  await simulation.run(2)
  log.truncateTo(12)
  await t.rejects(simulation.complete(keeping), { reason: 'exhausted' })
  t.same(folders(), [])
})

t.test('a small cut on a full disk uses the reserve', async (t) => {
  const { simulation, node, directory, keep, kept } = await filledLog(7)
  node.disk.options.capacity = 1 << 24
  directory.space.protect('/data')
  await simulation.run(100)
  node.disk.options.capacity = node.disk.usedSize
  await keep(1)
  t.same(await kept(), [range(1, 35)])
})

t.test('a copy that cannot fit neither fills the disk nor spends its reserve', async (t) => {
  const { simulation, node, directory, log, keep } = await filledLog(11)
  node.disk.options.capacity = 1 << 24
  directory.space.protect('/data')
  log.config = { ...CONFIG, segmentBytes: 1 << 24 }
  append(log, 'v'.repeat(1_000_000))
  await simulation.run(100)
  node.disk.options.capacity = node.disk.usedSize + 200_000
  await t.rejects(keep(35), /bytes of disk space must be free/)
  t.same(directory.space.fullDirectories(), [])
})

t.test('a cut outlasts its replica, and goes after its retention', async (t) => {
  const { simulation, directory, log, keep, kept, folders } = await filledLog(8)
  await keep(5)
  directory.deleteLog(log, true)
  await simulation.run(55_000)
  t.same(await kept(), [range(5, 35)])
  await simulation.run(20_000)
  t.same([directory.setAside.list(), folders()], [[], []])
})

t.test('a topic that old metadata has lacked does not count as deleted at a later start', async (t) => {
  const { simulation, node, directory, keep, kept } = await filledLog(9)
  await keep(30)
  await simulation.complete(directory.setAside.reconcile(() => false, false))
  node.crash()
  node.restart()
  const again = openDirectory(node)
  await simulation.complete(again.setAside.reconcile(() => false, true))
  t.same(await kept(again), [range(30, 35)])
})

t.test('a cut leaves out deleted records, and can end before the log does', async (t) => {
  const { simulation, directory, log, kept } = await filledLog(10)
  log.updateHighWatermark(35)
  log.deleteRecordsBefore(3)
  await simulation.complete(directory.setAside.keep(log, 0, 'replaced', 24))
  t.same(await kept(), [range(3, 24)])
})

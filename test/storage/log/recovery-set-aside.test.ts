// What recovery cuts from a log, or cannot replay into it, is set aside first.

import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import type { SimulatedNode } from '../../../host/simulated/node.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { JOURNAL_MARKER, segmentFileName } from '../../../storage/file-names.ts'
import { append, losePower, open } from '../durability/journal/journaled-logs.ts'
import { openDirectory, TOPIC_ID } from '../logs.ts'
import { BATCH_SIZE, CONFIG, filledLog, range } from '../set-aside/cuts.ts'

const pathOf = (offset: number, topic = 'topic') => `/data/${topic}-0/${segmentFileName(offset, '.log')}`

function reopen(node: SimulatedNode, topic = 'topic', known = {}) {
  node.crash()
  node.restart()
  const directory = openDirectory(node)
  return { directory, open: () => directory.openLog(topic, TOPIC_ID, 0, CONFIG, known) }
}

function resize(node: SimulatedNode, path: string, size: number): void {
  const file = node.host.disk.open(path, 'write')
  file.truncate(size)
  file.syncSync()
  file.close()
}

t.test('the rest of a damaged coordinator log is kept byte for byte', async (t) => {
  const topic = '__consumer_offsets'
  const { node, kept, folders } = await filledLog(1, topic)
  node.disk.flipBit(pathOf(10, topic), 2 * BATCH_SIZE + 100, 0)
  const end = node.disk.bytes(pathOf(10, topic)).slice(2 * BATCH_SIZE)
  const { directory, open } = reopen(node, topic, { recoveryPoint: 18 })
  t.equal(open().logEndOffset, 12)
  t.has(directory.setAside.list(), [{ fromOffset: 12, endOffset: 35, reason: 'damaged' }])
  t.same(await kept(directory), [range(13, 35)])
  t.equal(Buffer.compare(node.disk.bytes(`/data/${folders()[0]}/records/${segmentFileName(12, '.log')}`), end), 0)
})

for (const [name, baseOffset, size, cuts] of [
  ['the segments after a gap are kept', 10, 5 * BATCH_SIZE, [range(20, 35)]],
  ['the segments after garbage are kept', 10, 11 * BATCH_SIZE, [range(20, 35)]],
  ['half a batch is kept', 30, 4.5 * BATCH_SIZE, [[]]],
  ['zeros are not kept', 30, 8 * BATCH_SIZE, []],
] as const) {
  t.test(name, async (t) => {
    const { node, kept } = await filledLog(2)
    resize(node, pathOf(baseOffset), size)
    const { directory, open } = reopen(node)
    t.not(open().recoveryReport!.bytesCut, 0)
    t.same(await kept(directory), cuts)
  })
}

t.test('a batch with a damaged leader epoch is kept', async (t) => {
  const { node, kept } = await filledLog(3)
  node.disk.flipBit(pathOf(30), 4 * BATCH_SIZE + 13, 0)
  const { directory, open } = reopen(node, 'topic', { replicatedEpoch: 3 })
  t.equal(open().logEndOffset, 34)
  t.same(await kept(directory), [[34]])
})

t.test('on a full disk half a batch is cut, and sound batches wait for space', async (t) => {
  const { node, kept } = await filledLog(4)
  resize(node, pathOf(30), 4.5 * BATCH_SIZE)
  node.disk.fault = (operation, path) => (operation === 'write' && path.includes('-delete') ? 'full' : null)
  t.equal(reopen(node).open().logEndOffset, 34)
  node.disk.flipBit(pathOf(30), 100, 0)
  const { directory, open } = reopen(node)
  t.throws(open, { reason: 'full' })
  node.disk.fault = null
  t.equal(open().logEndOffset, 30)
  t.same(await kept(directory), [range(31, 34)])
})

/** Offset 0 is durable in its segment, and the offsets 1 and 2 only in the journal. */
async function journaled() {
  const simulation = simulate(5)
  const node = simulation.node('a')
  const { directory, log } = open(node)
  await directory.whenRecovered()
  for (const value of 'abc') {
    append(log(0), value)
    await simulation.run(2000)
  }
  return { simulation, node }
}

const offsetsOf = (batches: Uint8Array) => readRecords(batches).map(({ offset }) => offset)

t.test('Kafka is kept out after a power failure, until the journal is replayed', async (t) => {
  const { simulation, node } = await journaled()
  losePower(node)
  const state = () => [offsetsOf(node.disk.bytes(pathOf(0))), node.disk.names('/data').includes(JOURNAL_MARKER)]
  t.same(state(), [[0], true])
  const { directory, log } = open(node)
  log(0)
  await simulation.complete(directory.whenRecovered())
  t.same(state(), [[0, 1, 2], false])
})

t.test('a torn write that the journal restores is not kept', async (t) => {
  const { node } = await journaled()
  resize(node, pathOf(0), node.disk.file(pathOf(0)).size - 5)
  losePower(node)
  const { directory, log } = open(node)
  t.same([log(0).logEndOffset, directory.setAside.list()], [3, []])
})

t.test('journaled batches after a gap are kept', async (t) => {
  const { simulation, node } = await journaled()
  resize(node, pathOf(0), 0)
  losePower(node)
  const { directory, log } = open(node)
  t.equal(log(0).logEndOffset, 0)
  const { id, reason } = directory.setAside.list()[0]!
  const { batches } = await simulation.complete(directory.setAside.read(id, 0, 1000))
  t.same([reason, offsetsOf(batches)], ['unreplayed', [1, 2]])
})

t.test('a stray log is read without the journaled batches that its segments have', async (t) => {
  const { simulation, node } = await journaled()
  node.kill()
  node.restart()
  const { directory } = open(node)
  directory.markStray('topic', 0)
  const read = await simulation.complete(directory.setAside.read(directory.setAside.list()[0]!.id, 0, 1000))
  t.same([offsetsOf(read.batches), read.nextPosition, read.skippedSize], [[0, 1, 2], -1, 0])
})

t.test('a stray log takes its journaled batches along', async (t) => {
  const { simulation, node } = await journaled()
  losePower(node)
  const { directory } = open(node)
  directory.markStray('topic', 0, { mayReturn: true })
  const { id, topicId } = directory.setAside.list()[0]!
  const first = await simulation.complete(directory.setAside.read(id, 0, 1000))
  const second = await simulation.complete(directory.setAside.read(id, first.nextPosition, 1000))
  t.same([offsetsOf(first.batches), offsetsOf(second.batches), second.nextPosition], [[0], [1, 2], -1])
  runBlocking(directory.takingBack('topic', topicId, 0, CONFIG))
  losePower(node)
  t.same(offsetsOf(node.disk.bytes(pathOf(0))), [0, 1, 2], 'they are replayed when it returns')
})

t.test('a log that only the journal has becomes a stray log, and can return', async (t) => {
  const { simulation, node } = await journaled()
  losePower(node)
  node.host.disk.rename('/data/topic-0', '/lost')
  node.host.disk.syncDirectory('/data')
  const { directory } = open(node)
  directory.keepJournaledLogs(() => false)
  await simulation.complete(directory.whenRecovered())
  const { topicId } = directory.setAside.list().find(({ partition }) => partition === 0)!
  runBlocking(directory.takingBack('topic', topicId, 0, CONFIG))
  losePower(node)
  t.same(offsetsOf(node.disk.bytes(pathOf(1))), [1, 2])
})

// Whole logs that belong to no replica are listed, read, kept, and taken back.

import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import { append, openDirectory, TOPIC_ID } from '../logs.ts'
import { BATCH_SIZE, CONFIG, filledLog, range } from './cuts.ts'

const OTHER_ID = 'B'.repeat(22)

/** The log has the offsets 3 to 34, and its directory is closed. */
async function stopped() {
  const world = await filledLog(1)
  world.log.updateHighWatermark(35)
  world.log.deleteRecordsBefore(3)
  await world.simulation.complete(world.directory.close(1))
  return { ...world, open: () => openDirectory(world.node, { setAsideRetentionMs: () => 1000 }) }
}

t.test('a stray log is read from its start offset, and stays until its topic is deleted', async (t) => {
  const { simulation, open, kept, folders } = await stopped()
  const directory = open()
  const { setAside } = directory
  directory.markStray('topic', 0)
  await simulation.complete(setAside.reconcile(() => false, true))
  await simulation.run(100_000)
  await simulation.complete(setAside.measure())
  t.has(setAside.list(), [{ reason: 'stray', fromOffset: 3, endOffset: 35, highWatermark: 35, expiresAtMs: -1 }])
  t.same(await kept(directory), [range(3, 35)])
  setAside.removeTopics((id) => id === TOPIC_ID)
  await simulation.run(1000)
  t.same(folders(), [])
})

t.test('the stray log of an earlier release is listed without its padding, and other folders are not', async (t) => {
  const { simulation, node, open, kept } = await stopped()
  const { disk } = node.host
  const last = '/data/topic-0/00000000000000000030.log'
  writeFile(disk, last, Buffer.concat([node.disk.bytes(last), new Uint8Array(100_000)]))
  disk.rename('/data/topic-0', `/data/topic-0.${'a'.repeat(32)}-stray`)
  disk.makeDirectory(`/data/photos-0.${'b'.repeat(32)}-stray`)
  const directory = open()
  await simulation.complete(directory.setAside.measure())
  t.has(directory.setAside.list(), [{ topic: 'topic', topicId: TOPIC_ID, endOffset: 35, size: 35 * BATCH_SIZE }])
  t.same(await kept(directory), [range(0, 35)])
})

t.test('a stray log takes the place of a topic with its name and another id', async (t) => {
  const { simulation, open, kept } = await stopped()
  const between = open()
  append(between.openLog('topic', OTHER_ID, 0, CONFIG), '99')
  await simulation.complete(between.close(2))
  const directory = open()
  runBlocking(directory.takingBack('topic', TOPIC_ID, 0, CONFIG))
  const { logStartOffset, logEndOffset } = directory.openLog('topic', TOPIC_ID, 0, CONFIG)
  t.same([logStartOffset, logEndOffset, await kept(directory)], [3, 35, [[99]]])
})

t.test('a stray log returns only if it was meant to, and its replica has had no other log since', async (t) => {
  for (const mayReturn of [false, true]) {
    const { simulation, open } = await stopped()
    const between = open()
    between.markStray('topic', 0, { mayReturn })
    if (mayReturn) between.setAside.supersede(TOPIC_ID, 0)
    await simulation.complete(between.close(2))
    const directory = open()
    runBlocking(directory.takingBack('topic', TOPIC_ID, 0, CONFIG))
    t.notOk(directory.hasLog('topic', 0))
  }
})

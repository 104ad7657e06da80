// Snapshots of the metadata log: what a start does without the newest of them, and without the log before it.

import t from 'tap'
import { snapshotFileName } from '../../../broker/controller/log/snapshot-file.ts'
import { restoreLevel } from '../../../broker/controller/topics/downloaded-topics.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { contentsOf, createTopicsRequest, MetadataMachine, topicOf } from './harness.ts'

/** Topics t0, t1, … and a snapshot after every few of them. */
async function withSnapshots(seed: number, topicCount: number, maxLogSize = 400) {
  const machine = new MetadataMachine(seed, { 'metadata.log.max.record.bytes.between.snapshots': String(maxLogSize) })
  const running = await machine.start()
  for (let index = 0; index < topicCount; index++) {
    await machine.simulation.complete(running.channel.send('CreateTopics', createTopicsRequest(topicOf(`t${index}`))))
    await machine.simulation.run(50)
  }
  return { machine, running }
}

t.test('a damaged snapshot gives way to the one before', async (t) => {
  const { machine, running } = await withSnapshots(22, 12)
  const newest = running.quorum.latestSnapshot!
  await machine.stop(running)
  machine.node.restart()
  const file = machine.node.host.disk.open(`/data/__cluster_metadata-0/${snapshotFileName(newest)}`, 'write')
  file.writeSync([Uint8Array.of(1, 2, 3)], 200)
  file.close()
  const again = machine.open()
  t.ok((again.quorum.latestSnapshot?.endOffset ?? 0) < newest.endOffset)
  t.same(contentsOf(again.controller.image), contentsOf(running.controller.image))
})

t.test('without a sound snapshot of what the log begins with there is no start, and nothing is removed', async (t) => {
  const { machine, running } = await withSnapshots(24, 12)
  t.ok(running.quorum.logStartOffset > 0)
  await machine.stop(running)
  const { disk } = machine.node.restart()
  const directory = '/data/__cluster_metadata-0'
  const names = () => disk.list(directory).flatMap(({ name }) => (name.endsWith('.checkpoint') ? [name] : []))
  const before = names()
  for (const name of before.filter((one) => !one.startsWith('0'.repeat(20)))) {
    const file = disk.open(`${directory}/${name}`, 'write')
    file.writeSync([Uint8Array.of(1, 2, 3)], 200)
    file.close()
  }
  t.throws(() => machine.open(true), {
    name: 'StorageFault',
    message: /no readable snapshot covers the earlier records; run milena metadata recover/,
  })
  t.same(names(), before)
})

t.test('a log that is cut below its snapshot goes on behind it', async (t) => {
  const { machine, running } = await withSnapshots(23, 8)
  const { endOffset } = running.quorum.latestSnapshot!
  machine.node.kill()
  const { disk } = machine.node.restart()
  const directory = '/data/__cluster_metadata-0'
  const segments = disk.list(directory).filter(({ name }) => /\.(log|index|timeindex)$/.test(name))
  for (const { name } of segments) disk.remove(`${directory}/${name}`)
  const again = await machine.start()
  t.equal(again.quorum.logStartOffset, endOffset)
  t.ok(again.metadata.image.topics.byName('t3') !== undefined)
  const { topics } = await machine.simulation.complete(
    again.channel.send('CreateTopics', createTopicsRequest(topicOf('more'))),
  )
  t.match(topics, [{ errorCode: ErrorCode.NONE }])
})

t.test('what several starts have added comes to a snapshot too', async (t) => {
  const { machine, running } = await withSnapshots(25, 24, 3000)
  const { endOffset } = running.quorum.latestSnapshot!
  let latest = running
  for (let starts = 0; starts < 12; starts++) {
    await machine.stop(latest)
    machine.node.restart()
    latest = await machine.start()
    await machine.simulation.run(50)
  }
  t.ok(latest.quorum.latestSnapshot!.endOffset > endOffset)
})

t.test('a start that begins with a snapshot knows at once what came after it', async (t) => {
  const { machine, running } = await withSnapshots(26, 12)
  t.ok(running.quorum.logStartOffset > 0)
  await machine.simulation.complete(running.channel.send('CreateTopics', createTopicsRequest(topicOf('last'))))
  machine.node.kill()
  machine.node.restart()
  const again = machine.open()
  await machine.simulation.complete(again.metadata.start())
  t.ok(again.metadata.image.topics.byName('last') !== undefined)
})

for (const next of ['change', 'crash', 'stop']) {
  t.test(`if the snapshot at the end of a restore fails, one is written after a ${next}, and only one`, async (t) => {
    const { machine, running } = await withSnapshots(26, 0, 1_000_000)
    const { node, simulation } = machine
    const { controller, quorum, channel } = running
    node.disk.fault = (_operation, path) => (path.includes('.checkpoint') ? 'full' : null)
    for (const level of [1, 0] as const)
      await simulation.complete(controller.appendRestored([restoreLevel(controller.image, level)]))
    const { offset } = controller.image
    await simulation.run(100)
    t.match(node.logger.lines().join(), /snapshot could not be written/)
    node.disk.fault = null
    const restarted = async () => {
      node.crash()
      node.restart()
      const again = await machine.start()
      await simulation.run(100)
      return again.quorum
    }
    if (next === 'change') await simulation.complete(channel.send('CreateTopics', createTopicsRequest(topicOf('t'))))
    if (next === 'stop') {
      running.metadata.stop()
      controller.close()
    } else await simulation.run(100)
    const { latestSnapshot } = next === 'crash' ? await restarted() : quorum
    t.ok(latestSnapshot!.endOffset > offset)
    t.same((await restarted()).latestSnapshot, latestSnapshot)
  })
}

t.test('a stop during the snapshot at the end of a restore leaves a sound log', async (t) => {
  for (let waitMs = 0; waitMs < 6; waitMs += 0.5) {
    const { machine, running } = await withSnapshots(27, 1, 1_000_000)
    const { controller, quorum, metadata } = running
    for (const level of [1, 0] as const)
      await machine.simulation.complete(controller.appendRestored([restoreLevel(controller.image, level)]))
    const { offset } = controller.image
    const change = running.channel.send('CreateTopics', createTopicsRequest(topicOf('t'))).catch(String)
    await machine.simulation.run(waitMs)
    metadata.stop()
    controller.close()
    quorum.close()
    await machine.simulation.complete(change)
    await machine.simulation.run(20)
    machine.node.restart()
    const again = machine.open(true).quorum
    t.strictSame([again.latestSnapshot!.endOffset > offset, again.findDamageNow()], [true, null], `after ${waitMs} ms`)
  }
})

t.test("the controller's own broker does not wait for a record after a snapshot of the whole log", async (t) => {
  const { machine, running } = await withSnapshots(23, 3)
  const { simulation } = machine
  const { channel, quorum } = running
  const end = { endOffset: quorum.highWatermark, epoch: quorum.leaderEpoch }
  const answered: number[] = []
  for (const known of [-1, quorum.highWatermark]) void channel.fetch(end, known, true).then(() => answered.push(known))
  await simulation.run(100)
  t.strictSame(answered, [-1], 'only a fetch that knows the high watermark waits')
})

// A running controller finds damage in its stored log, and writes the log again from memory.

import t from 'tap'
import { snapshotFileName } from '../../../broker/controller/log/snapshot-file.ts'
import { readStoredLog } from '../../../broker/controller/log/stored-log.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import { seed } from '../../host/implementations.ts'
import { EtcdCluster } from './backends/etcd/etcd-cluster.ts'
import { createTopicsRequest, MetadataMachine, topicOf } from './harness.ts'

const DIRECTORY = '/data/__cluster_metadata-0'
const OFTEN = { 'milena.scrub.period.ms': '1000' }
const SNAPSHOTS = { 'metadata.log.max.record.bytes.between.snapshots': '500' }
const REPAIR = /is written again from memory/
const TOPIC_COUNT = 8

async function withTopics(properties: Record<string, string>, ownSeed = seed) {
  const machine = new MetadataMachine(ownSeed, properties)
  const running = await machine.start()
  const { simulation, node } = machine
  const send = (name: string) => running.controller.send('CreateTopics', createTopicsRequest(topicOf(name)))
  for (let index = 0; index < TOPIC_COUNT; index++) {
    await simulation.complete(send(`t${index}`))
    await simulation.run(200)
  }
  writeFile(node.host.disk, '/data/meta.properties', '', true)
  node.host.disk.syncDirectory('/data')
  node.host.disk.syncDirectory('/')
  const paths = (suffix: string) =>
    node.disk
      .names(DIRECTORY)
      .sort()
      .flatMap((name) => (name.endsWith(suffix) ? `${DIRECTORY}/${name}` : []))
  const { latestSnapshot } = running.quorum
  return {
    ...{ machine, running, simulation, node, disk: node.disk, send, paths },
    segment: paths('.log').findLast((path) => node.disk.bytes(path).length > 0)!,
    snapshot: latestSnapshot && `${DIRECTORY}/${snapshotFileName(latestSnapshot)}`,
    repairCount: () => node.logger.lines().filter((line) => REPAIR.test(line)).length,
    topicCountAfterStart(cleanShutdown = false): number {
      node.restart()
      return machine.open(cleanShutdown).controller.image.topics.size
    },
  }
}

const DAMAGES: Record<string, (scene: Awaited<ReturnType<typeof withTopics>>) => void> = {
  'a flipped record': ({ disk, segment }) => disk.flipBit(segment, 70, 1),
  'a flipped offset': ({ disk, segment }) => disk.flipBit(segment, 6, 1),
  'a flipped leader epoch': ({ disk, segment }) => disk.flipBit(segment, 13, 1),
  'an unreadable sector': ({ disk, segment }) => disk.makeUnreadable(segment, 70),
  'an emptied segment': ({ node, segment }) => writeFile(node.host.disk, segment, '', true),
  'a removed segment': ({ disk, segment }) => disk.unlink(segment),
  'a flipped snapshot': ({ disk, snapshot }) => disk.flipBit(snapshot, 200, 1),
  'a removed snapshot': ({ disk, snapshot }) => disk.unlink(snapshot),
  'a flipped quorum-state': ({ disk }) => disk.flipBit(`${DIRECTORY}/quorum-state`, 0, 1),
  'a removed directory': ({ disk, node, paths }) => {
    for (const path of paths('')) disk.unlink(path)
    node.host.disk.removeDirectory(DIRECTORY)
  },
}

for (const [name, damage] of Object.entries(DAMAGES)) {
  t.test(`${name} is repaired once, and the log goes on`, async (t) => {
    const scene = await withTopics({ ...OFTEN, ...SNAPSHOTS })
    t.equal(scene.repairCount(), 0)
    damage(scene)
    await scene.simulation.run(2000)
    for (let index = 0; index < TOPIC_COUNT; index++) await scene.simulation.complete(scene.send(`later${index}`))
    await scene.simulation.run(2000)
    t.strictSame([scene.repairCount(), scene.running.metadata.image.topics.size], [1, 2 * TOPIC_COUNT])
    scene.node.crash()
    t.equal(scene.topicCountAfterStart(), 2 * TOPIC_COUNT)
  })

  t.test(`${name} is repaired at a clean stop`, async (t) => {
    const scene = await withTopics(SNAPSHOTS)
    await scene.simulation.complete(scene.running.lifecycle.stop())
    damage(scene)
    scene.running.controller.close()
    scene.running.quorum.close()
    t.equal(scene.repairCount(), 1)
    t.equal(readStoredLog(scene.node.host.disk, DIRECTORY)?.image.topics.size, TOPIC_COUNT)
    t.equal(scene.topicCountAfterStart(true), TOPIC_COUNT)
  })
}

t.test('a repair commits the records that wait for an fsync', async (t) => {
  const scene = await withTopics({})
  const waiting = scene.send('waiting')
  scene.running.quorum.rewrite(scene.running.controller.image, (error) => t.equal(error, null))
  t.has(await scene.simulation.complete(waiting), { topics: [{ errorCode: ErrorCode.NONE }] })
  await scene.simulation.complete(scene.send('next'))
  scene.node.crash()
  t.equal(scene.topicCountAfterStart(), TOPIC_COUNT + 2)
})

t.test('a full disk postpones the repair, which then keeps the damaged file', async (t) => {
  const scene = await withTopics(OFTEN)
  const { disk, simulation } = scene
  DAMAGES['a flipped record'](scene)
  disk.fault = (_, path) => (path.endsWith('.tmp') ? 'full' : null)
  await simulation.run(2000)
  await simulation.complete(scene.send('meanwhile'))
  const damaged = disk.bytes(scene.segment)
  disk.fault = null
  await simulation.run(2000)
  t.strictSame(
    scene.paths('.damaged').map((path) => disk.bytes(path)),
    [damaged],
  )
  t.equal(scene.topicCountAfterStart(), TOPIC_COUNT + 1)
})

for (const name of ['a flipped snapshot', 'a flipped record']) {
  t.test(`a power failure at any step of a repair loses nothing: ${name}`, async (t) => {
    const outcomes: unknown[] = []
    for (let step = 0, isDone = false; !isDone; step++) {
      const scene = await withTopics(name === 'a flipped record' ? {} : SNAPSHOTS, seed + step)
      DAMAGES[name](scene)
      let left = step
      scene.disk.fault = () => (left-- > 0 ? null : 'failed')
      scene.running.quorum.rewrite(scene.running.controller.image, (error) => {
        isDone = error === null
      })
      scene.node.crash()
      scene.disk.fault = null
      // Until the new segment exists, the start refuses the damaged one, as it would have without a repair.
      if (scene.paths('.log').at(-1) === scene.segment && name === 'a flipped record') {
        t.throws(scene.topicCountAfterStart, /run milena metadata recover/)
      } else outcomes.push(scene.topicCountAfterStart())
    }
    t.strictSame([...new Set(outcomes)], [TOPIC_COUNT])
  })
}

for (const folder of ['/log/', '/snapshot-parts/']) {
  t.test(`a damaged key under ${folder} in etcd is replaced`, async (t) => {
    const cluster = await EtcdCluster.withTopic({ ...OFTEN, ...SNAPSHOTS })
    const { store } = cluster.etcd
    await cluster.simulation.run(3000)
    store.set(store.keys.findLast((key) => key.includes(folder))!, 'rot')
    await cluster.simulation.run(3000)
    const first = cluster.controllerId!
    t.equal(cluster.logged(first, REPAIR), 1)
    cluster.node(first).kill()
    const next = await cluster.successorOf(first, 30_000)
    t.equal(await cluster.create('later', next, 2), ErrorCode.NONE)
    t.strictSame((await cluster.describe(next)).topics, ['later', 't'])
  })
}

t.test('an older snapshot that the log no longer continues does not stand in for a damaged one', async (t) => {
  const scene = await withTopics(SNAPSHOTS)
  const older = scene.disk.bytes(scene.snapshot)
  scene.send('last')
  scene.running.quorum.rewrite(scene.running.controller.image, (error) => t.equal(error, null))
  await scene.simulation.run(100)
  writeFile(scene.node.host.disk, scene.snapshot, older)
  scene.disk.flipBit(scene.paths('.checkpoint').at(-1), 200, 1)
  t.throws(scene.topicCountAfterStart, /no readable snapshot covers the earlier records/)
})

// A log has moved to another directory, and the controller has not heard of that.

import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { batch, move, placesOf, TWO } from '../../../harness/log-dirs.ts'
import { formatAtVersion } from '../../../harness/metadata-version.ts'
import { seed } from '../../../host/implementations.ts'
import { RECORD_COUNT } from '../../controller/balance/balanced.ts'
import { Disks } from './disks.ts'

/** Node 2 moves the only replica of `t` while it is cut off. `faultOf` returns the fault of its disks meanwhile. */
async function moved({ faultOf = (_from, _node) => null, isFilled = true, metadataVersion = 0 } = {}) {
  const cluster = new Disks({ ...TWO, 'metadata.log.dir': '/m' }, seed)
  const { network } = cluster.simulation
  if (metadataVersion > 0) formatAtVersion(cluster.node(1).host.disk, '/m', metadataVersion)
  cluster.node(2).disk.options.capacity = 2 ** 30
  await cluster.startAll([1, 2])
  await cluster.create('t', [[2]])
  if (isFilled) await cluster.fill('t')
  await cluster.simulation.run(1000)
  const client = await cluster.connect(2)
  const [from] = await placesOf(client, 't')
  const to = from === '/a' ? '/b' : '/a'
  const { disk } = cluster.node(2)
  network.partition(cluster.machine(1), cluster.machine(2))
  disk.fault = faultOf(from, cluster.node(2))
  await move(client, 't', 0, to)
  await cluster.runUntil(() => cluster.logLines(2).some((line) => /a log has moved|a move .* has stopped/.test(line)))
  await cluster.simulation.run(10)
  disk.fault = null
  const heal = () => network.heal(cluster.machine(1), cluster.machine(2))
  const crash = () => {
    cluster.takeDown(2, 'crash')
    network.reset(cluster.machine(1), cluster.machine(2))
    heal()
  }
  return { cluster, client, from, to, heal, crash }
}

const renameFails =
  (from: string, reason = 'failed') =>
  (call, path) =>
    call === 'rename' && path === `${from}/t-0` ? reason : null

const FAULTS = {
  none: () => null,
  'the old disk is full': (from) => (call, path) => (call === 'write' && path.startsWith(`${from}/`) ? 'full' : null),
  'the first fsync fails': (from) => (call, path) => (call === 'sync' && path === from ? 'failed' : null),
  'the rename fails': (from) => renameFails(from),
  'the rename finds no space': (from) => renameFails(from, 'full'),
  'the new disk fails after the rename of the copy': (from) => {
    let syncCount = -1
    return (call, path) => {
      if (path.startsWith(from) || path.startsWith('/m')) return null
      if (syncCount > 0) return 'failed'
      if ((call === 'rename' && path.endsWith('-future')) || (call === 'sync' && syncCount === 0)) syncCount++
      return null
    }
  },
  'the fsync after the rename fails': (from) => {
    let isRenamed = false
    return (call, path) => {
      isRenamed ||= renameFails(from)(call, path) !== null
      return isRenamed && call === 'sync' && path === from ? 'failed' : null
    }
  },
}

for (const [name, faultOf] of Object.entries(FAULTS)) {
  await t.test(`a start has all acknowledged records, or waits for its absent disk: ${name}`, async (t) => {
    for (const [absent, isReported] of [[null], ['from'], ['to'], ['to', true]]) {
      const { cluster, client, heal, crash, ...disks } = await moved({ faultOf })
      if (isReported) {
        heal()
        await cluster.simulation.run(15_000)
      }
      const { errorCode } = await client.produce('t', batch('late'))
      crash()
      if (absent !== null) cluster.swap(2, disks[absent])
      await cluster.up(2)
      if (absent !== null && (await cluster.waiting()).length > 0) await cluster.restartSwapped(2, disks[absent])
      const count = RECORD_COUNT + (errorCode === ErrorCode.NONE ? 1 : 0)
      t.equal(await cluster.count(), count, `absent: ${absent}, reported: ${isReported}`)
    }
  })
}

await t.test('a log leaves a full disk with the help of its reserve', async (t) => {
  const faultOf = (from, { disk }) => {
    const reserveSize = () => disk.bytes(`${from}/.milena-reserve`).length
    const wholeSize = reserveSize()
    return (call, path) => (reserveSize() === wholeSize ? FAULTS['the old disk is full'](from)(call, path) : null)
  }
  const { client, to } = await moved({ faultOf })
  t.strictSame(await placesOf(client, 't'), [to])
})

await t.test('a topic can be deleted and created again while its failed move has left two logs', async (t) => {
  for (const metadataVersion of [0, 14]) {
    const { cluster, heal, crash } = await moved({ faultOf: FAULTS['the rename fails'], metadataVersion })
    await (await cluster.connect(1)).request('DeleteTopics', 5, { topicNames: ['t'], timeoutMs: 100 })
    heal()
    await cluster.simulation.run(10_000)
    await cluster.create('t', [[2]])
    await cluster.fill('t')
    crash()
    await cluster.up(2)
    t.equal(await cluster.count(), RECORD_COUNT)
  }
})

await t.test('a start without the new disk waits for it', async (t) => {
  const { cluster, client, to, crash } = await moved()
  t.equal((await client.produce('t', batch('late'))).errorCode, ErrorCode.NONE)
  crash()
  cluster.swap(2, to)
  await cluster.up(2)
  t.strictSame(await cluster.waiting(), ['missing'])
  await cluster.restartSwapped(2, to)
  t.equal(await cluster.count(), RECORD_COUNT + 1)
})

await t.test('the operator chooses between two logs if the metadata records no directories', async (t) => {
  const { cluster, from, crash } = await moved({ faultOf: FAULTS['the rename fails'], metadataVersion: 14 })
  crash()
  await cluster.up(2)
  t.equal((await (await cluster.connect(2)).produce('t', batch('late'))).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  t.match(cluster.logLines(2).join(), /two log directories, and the metadata names none/)
  await cluster.restartSwapped(2, `${from}/t-0`)
  t.equal(await cluster.count(), RECORD_COUNT)
})

await t.test('an empty log that has moved is not taken for missing', async (t) => {
  const { cluster, crash } = await moved({ isFilled: false })
  await cluster.simulation.run(100)
  crash()
  await cluster.up(2)
  t.strictSame([await cluster.waiting(), await cluster.count()], [[], 0])
})

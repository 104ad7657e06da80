import t from 'tap'
import { PartitionCopy } from '../../../broker/mirror/copy/partition-copy.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Mirrored } from './mirrored.ts'
import { ScriptedSource } from './scripted-source.ts'

t.test('a backlog is fetched without listing all idle partitions each time, and does not starve them', async (t) => {
  const { world, source, target } = await ScriptedSource.with()
  const [busy, quiet] = Array.from({ length: 100 }, (_, index) => source.create(`t${index}`))
  await world.mirror()
  await world.caughtUp()
  const listedCounts = []
  const fetch = source.Fetch.bind(source)
  source.Fetch = (request) => {
    listedCounts.push(request.topics.length)
    const response = fetch(request)
    const [filled] = response.responses.find(({ topic }) => topic === 't0')?.partitions ?? []
    if (filled) filled.records = filled.records.subarray(0, busy.batches[0].bytes.length)
    return response
  }
  for (let count = 0; count < 20; count++) busy.add(['x'.repeat(150_000)])
  await world.simulation.run(200)
  quiet.add(['prompt'])
  await world.simulation.run(300)
  t.same(await target.range('t1'), [0, 1])
  t.ok((await target.range('t0'))[1] < 20, 'the backlog remains')
  t.ok(listedCounts.includes(1), `${listedCounts}`)
  await world.caughtUp()
})

t.test('a partition that has caught up is not visited until it changes at the source, or is paused', async (t) => {
  const world = await Mirrored.with()
  const { source, target, simulation } = world
  await source.create('t', {}, 3)
  await source.produce('t', ['first'], { partition: 1 })
  await world.mirror()
  await world.caughtUp()
  await simulation.run(2000)
  const { nextOffset } = PartitionCopy.prototype
  const visited = new Set()
  PartitionCopy.prototype.nextOffset = function (nowMs) {
    visited.add(this.partition.index)
    return nextOffset.call(this, nowMs)
  }
  await source.produce('t', ['busy'])
  await simulation.run(2000)
  PartitionCopy.prototype.nextOffset = nextOffset
  t.same([...visited], [0])
  const topics = [{ name: 't', partitions: [{ partitionIndex: 1, offset: 1n }] }]
  await source.send('DeleteRecords', { topics, timeoutMs: 1000 })
  await simulation.run(1500)
  t.same(await target.range('t', 1), [1, 1])
  await world.operate('pause')
  await simulation.run(1000)
  await source.produce('t', ['late'], { partition: 2 })
  await world.operate('resume')
  await world.caughtUp()
  t.same(await target.range('t', 2), [0, 1])
})

t.test('a session that the source has evicted is opened again, and the copy is not compared anew', async (t) => {
  const { world, source } = await ScriptedSource.with()
  source.create('t').add(['a'])
  await world.mirror()
  await world.caughtUp()
  const requests = new Set()
  const fetch = source.Fetch.bind(source)
  source.Fetch = (request) => {
    requests.add(`epoch ${request.sessionEpoch}: ${request.topics[0]?.partitions[0].fetchOffset ?? 'nothing'}`)
    if (request.sessionEpoch === 0) return { ...fetch(request), sessionId: 7 }
    return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND, responses: [] }
  }
  await world.simulation.run(1000)
  t.same([...requests], ['epoch 0: 1', 'epoch 1: nothing'])
})

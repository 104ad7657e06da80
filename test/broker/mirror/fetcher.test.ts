import t from 'tap'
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

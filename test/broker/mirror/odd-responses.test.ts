import t from 'tap'
import { ScriptedSource } from './scripted-source.ts'

/** Once the first record is copied, `change` gets each Fetch response. */
async function changing(change) {
  const { world, source, target } = await ScriptedSource.with()
  const log = source.create('a').add(['0'])
  await world.mirror()
  await world.caughtUp()
  const fetch = source.Fetch.bind(source)
  source.Fetch = (request) => {
    const response = fetch(request)
    change(response, response.responses[0].partitions[0], log)
    return response
  }
  log.add(['1'])
  await world.simulation.run(5000)
  const status = (await world.operate('describe')).topics[0].partitions[0]
  source.Fetch = fetch
  await world.caughtUp()
  return { ...status, count: (await target.records('a')).length }
}

t.test('records beyond the high watermark, which Kafka has read earlier, are no failure', async (t) => {
  const status = await changing((_, partition) => partition.highWatermark--)
  t.has(status, { isFailed: false, problem: null, endOffset: 1, count: 2 })
})

t.test('a source that sends only earlier records is reported', async (t) => {
  const status = await changing((_, partition, log) => Object.assign(partition, { records: log.batches[0].bytes }))
  t.match(status, { isFailed: true, problem: /no whole batch/, count: 2 })
})

t.test('a source that leaves a partition out of its responses is reported', async (t) => {
  t.match(await changing(({ responses }) => responses.pop()), { problem: /sends nothing/, count: 2 })
})

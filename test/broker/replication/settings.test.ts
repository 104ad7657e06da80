// What topic configs and properties change in a replicated partition.

import t from 'tap'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { batchOf } from '../harness.ts'
import { Replicated } from './replicated.ts'

const FLUSH = 'milena.flush.on.acks.all'

await t.test('milena.flush.on.acks.all of a topic decides whether acks=all waits for the fsyncs', async (t) => {
  const cluster = await Replicated.with([2, 3])
  const client = await cluster.connect(2)
  const listed = async () => {
    const resources = [{ resourceType: RESOURCE.topic, resourceName: 't', configurationKeys: null }]
    const { results } = await client.request('DescribeConfigs', 4, { resources })
    return results[0]!.configs.filter(({ name }) => name.startsWith('milena.')).map(({ name, value }) => [name, value])
  }
  const nodesThatSync = async () => {
    await cluster.simulation.run(100)
    const synced = new Set<number>()
    for (const id of [2, 3]) {
      cluster.node(id).disk.fault = (operation, path) => {
        if (operation === 'sync' && path.includes('/t-0/')) synced.add(id)
        return null
      }
    }
    t.equal((await client.produce('t', batchOf(['a']))).errorCode, 0)
    return [...synced].sort()
  }
  t.strictSame(await listed(), [])
  t.strictSame(await nodesThatSync(), [2, 3])
  await cluster.configure({ [FLUSH]: 'false' })
  t.strictSame(await nodesThatSync(), [])
  t.strictSame(await listed(), [[FLUSH, 'false']])
  await cluster.configure({ [FLUSH]: null })
  t.strictSame(await nodesThatSync(), [2, 3])
})

// A restart does the same work for each partition, however many there are. V8's block coverage counts the work, which
// unlike time does not depend on the machine. It does not see loops inside built-in functions such as `indexOf`.

import { Session } from 'node:inspector/promises'
import t, { type Test } from 'tap'

const session = new Session()
session.connect()
t.teardown(() => session.disconnect())
await session.post('Profiler.enable')
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
// V8 counts blocks only in code that it compiles from now on.
const { batchOf, SimulatedBroker } = await import('../harness/broker.ts')

const PRODUCT = ['broker', 'protocol', 'storage'].map((folder) => new URL(`../../${folder}/`, import.meta.url).href)
const FEW = 200
const FACTOR = 3
/** Hash tables grow in steps, and a power failure loses a random share of the files. */
const TOLERANCE = 1.1

type Ending = 'a clean stop' | 'kill -9' | 'a power failure'

/** How many blocks of the product's code have run since the last call. */
async function takeBlockCount(): Promise<number> {
  const { result } = await session.post('Profiler.takePreciseCoverage')
  return result
    .filter(({ url }) => PRODUCT.some((folder) => url.startsWith(folder)))
    .flatMap(({ functions }) => functions.flatMap(({ ranges }) => ranges))
    .reduce((sum, { count }) => sum + count, 0)
}

async function workOfRestart(t: Test, ending: Ending, count: number) {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  await client.createTopic('many', count)
  const partitionData = Array.from({ length: count }, (_, index) => ({ index, records: batchOf(['a']) }))
  await client.request('Produce', 9, { acks: -1, timeoutMs: 10_000, topicData: [{ name: 'many', partitionData }] })
  if (ending === 'a clean stop') await world.stop()
  else if (ending === 'kill -9') world.node.kill()
  else world.node.crash()

  let diskCalls = 0
  world.node.disk.fault = () => {
    diskCalls++
    return null
  }
  await takeBlockCount()
  await world.restart()
  const work = { diskCalls, blocks: await takeBlockCount() }

  const partitions = partitionData.map(({ index }) => ({ partitionIndex: index, timestamp: -1n }))
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: 'many', partitions }] }
  const { topics } = await (await world.connect()).request('ListOffsets', 5, request)
  t.equal(topics[0]?.partitions.filter(({ offset }) => offset === 1n).length, count, 'every partition has its record')
  world.node.kill()
  return work
}

for (const ending of ['a clean stop', 'kill -9', 'a power failure'] as const) {
  t.test(`the work of a restart after ${ending} is linear in the number of partitions`, async (t) => {
    const few = await workOfRestart(t, ending, FEW)
    const many = await workOfRestart(t, ending, FEW * FACTOR)
    for (const unit of ['blocks', 'diskCalls'] as const) {
      const growth = many[unit] / few[unit]
      t.ok(growth > 1 && growth <= FACTOR * TOLERANCE, `${unit}: ${few[unit]}, then ${many[unit]}`)
    }
  })
}

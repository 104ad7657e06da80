// No flood fills the heap of a real broker. It then still says who is at fault, serves others, and starts again.
// FLOODS=PATTERN chooses the floods by name; `FLOODS=.` runs all.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { until } from '../harness/until.ts'
import { BrokerProcess } from './broker-process.ts'
import { FLOOD_ID, FLOODS, runFlood, WIDE_PARTITIONS } from './floods.ts'
import { LoadClient } from './load-client.ts'
import { createTopic } from './topic.ts'

const HEAP_MIB = 96
const CHOSEN = new RegExp(process.env.FLOODS ?? 'long group ids|fetches that wait')
const PROPERTIES = {
  'group.initial.rebalance.delay.ms': '0',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '2',
}
const MILENA = ['--conditions=milena-source', join(import.meta.dirname, '../../cli/milena.mjs')]

/** `problems` exits with 1 if it lists one. */
const milena = (port: number, command: string): Promise<string> =>
  promisify(execFile)(process.execPath, [...MILENA, command, '--json', '--bootstrap', `127.0.0.1:${port}`], {
    maxBuffer: 64 * 1024 * 1024,
  }).then(
    ({ stdout }) => stdout,
    ({ stdout, stderr }) => stdout + stderr,
  )

async function loadCoordinators(client: LoadClient): Promise<void> {
  await until('the coordinators have loaded', async () => {
    for (const keyType of [0, 1]) await client.request('FindCoordinator', 3, { key: 'any', keyType })
    const partitions = [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: '' }]
    const codes: (number | undefined)[] = []
    for (const id of ['a', 'b']) {
      const commit = { groupId: id, memberId: '', topics: [{ name: 'wide', partitions }] }
      const joining = { groupId: `s${id}`, memberId: 'm', memberEpoch: 0, subscribedTopicNames: ['none'] }
      await client.request('ShareGroupHeartbeat', 1, joining)
      codes.push((await client.request('OffsetCommit', 8, commit))?.topics[0]?.partitions[0]?.errorCode)
      const initializing = { transactionalId: id, transactionTimeoutMs: 1000 }
      codes.push((await client.request('InitProducerId', 2, initializing))?.errorCode)
    }
    return codes.every((code) => code === 0)
  })
}

for (const [name, flood] of Object.entries(FLOODS).filter(([one]) => CHOSEN.test(one))) {
  t.test(`a broker outlasts ${name}`, async (t) => {
    const broker = new BrokerProcess(PROPERTIES, [`--max-old-space-size=${HEAP_MIB}`])
    const connections: LoadClient[] = []
    t.teardown(() => broker.remove())
    await broker.start()
    const { port } = broker
    await createTopic(port, 'wide', WIDE_PARTITIONS)
    const client = await LoadClient.connect(port, FLOOD_ID)
    await loadCoordinators(client)
    t.equal(await runFlood(flood, { client, port, connections }), flood.refusal)
    t.ok(broker.isRunning, 'it runs', { log: broker.logLines.slice(-8) })
    t.comment(`${Math.round(await broker.heapSize())} of ${HEAP_MIB} MiB are used after ${name}`)
    if (flood.problem) {
      const isListed = async () => flood.problem!.test(await milena(port, 'problems'))
      await until('the problem is listed', isListed, { limitMs: 60_000, pollMs: 1000 })
      t.match(await milena(port, 'clients'), `"${FLOOD_ID}"`)
    }
    for (const one of [client, ...connections]) one.destroy()
    await broker.kill()
    await broker.start()
    const again = await LoadClient.connect(port)
    await t.resolves(loadCoordinators(again), 'its earlier clients go on after a restart')
    again.destroy()
  })
}

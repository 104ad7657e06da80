// An elected replica has to replace its compacted log by another one's, and that source fails. Node 1 is the
// controller. Node 2 is the last leader, and returns with a directory from a backup.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { LATE_SCRUB, withConstants } from '../../harness/constants.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { stagedFolder, stopBoth } from './compacted.ts'
import { Replicated } from './replicated.ts'

const FOLDER = '/data/t-0'
const CONFIGS = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '1' }
const PROPERTIES = { 'log.cleaner.backoff.ms': '100', 'milena.journal.size': '0' }

async function put(cluster: Replicated, keys: readonly string[]): Promise<void> {
  const client = await cluster.connect((await cluster.state()).leaderId)
  for (const key of keys) {
    const records = [{ key: Buffer.from(key), value: Buffer.from(key) }]
    const { errorCode } = await client.produce('t', buildBatch({ timestamp: cluster.clientHost.clock.now(), records }))
    if (errorCode !== ErrorCode.NONE) throw new Error(`${key} is refused with error ${errorCode}`)
    await cluster.simulation.run(5)
  }
}

/** Both replicas are down. Node 2 has `a` and `b`; node 3 also has a gap after them, and then `c` and `d`. */
async function withOldLeader(): Promise<Replicated> {
  const cluster = await Replicated.with([2, 3], CONFIGS, PROPERTIES)
  await put(cluster, ['a', 'b'])
  await stopBoth(cluster)
  const backup = StoppedDisk.copyOf(cluster, 2)
  await cluster.startAll()
  await cluster.until(({ isr }) => isr.length === 2)
  await put(cluster, ['c', 'c', 'd'])
  await cluster.simulation.run(1000)
  await stopBoth(cluster)
  new StoppedDisk(cluster.node(2)).restore(backup)
  return cluster
}

function segmentsOf(disk: StoppedDisk): string[] {
  return disk.files(FOLDER).filter((path) => path.endsWith('.log'))
}

async function keysAt(cluster: Replicated, id: number): Promise<string[]> {
  const client = await cluster.connect(id)
  const keys = new Set<string>()
  for (let offset = 0; offset < 5; offset++) {
    const { read } = await client.fetch('t', offset, { rackId: 'any', maxWaitMs: 0 })
    for (const { key } of read) keys.add(Buffer.from(key!).toString())
  }
  return [...keys]
}

for (const outage of [null, 'crash', 'kill', 'stop'] as const) {
  const name = outage === null ? '' : `, also after a ${outage}`
  await t.test(`an elected replica keeps its log and waits for the source of its copy${name}`, async (t) => {
    using _ = withConstants(LATE_SCRUB)
    const cluster = await withOldLeader()
    await cluster.startAll([3])
    cluster.beginStart(2)
    await cluster.runUntil(() => stagedFolder(cluster, 2) !== undefined)
    cluster.takeDown(3, 'kill')
    if (outage !== null) {
      // The start reports the records that the replica has learnt to be missing.
      cluster.expectErrors(2, /records are missing from the end of a log/)
      cluster.takeDown(2, outage)
      await cluster.runUntil(() => cluster.stateOf(2) === 'down')
      cluster.beginStart(2)
    }
    await cluster.simulation.run(30_000)
    t.ok(cluster.node(2).disk.bytes(`${FOLDER}/00000000000000000000.log`).length > 0)
    await cluster.startAll()
    await cluster.until(({ isr }) => isr.length === 2)
    await cluster.simulation.run(1000)
    for (const id of [2, 3]) t.strictSame(await keysAt(cluster, id), ['a', 'b', 'c', 'd'])
    t.notOk(cluster.node(2).host.disk.exists('/data/.milena-lost-records'))
  })
}

await t.test('a replica keeps its log if the source has damage where that log would be replaced', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const cluster = await withOldLeader()
  cluster.expectsErrors = true
  const disk = new StoppedDisk(cluster.node(3))
  const path = segmentsOf(disk)[0]!
  const bytes = disk.read(path)
  disk.write(path, bytes.with(65, bytes[65]! + 1))
  await cluster.startAll([3])
  await cluster.startAll([2])
  await cluster.simulation.run(20_000)
  t.strictSame(await keysAt(cluster, 2), ['a', 'b', 'c', 'd'])
})

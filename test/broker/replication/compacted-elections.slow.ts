// A compacted log that diverges below its high watermark loses no acks=all record, whichever replica is elected.

import t from 'tap'
import { CONFIGS, hasLogged, isServed, put, putUnsynced, read, UNCLEAN } from './compacted.ts'
import { Replicated } from './replicated.ts'

const KEY_COUNT = 20

const ABSENCES = {
  'the ELR': { leave: () => {}, comeBack: (cluster) => cluster.node(3).resume() },
  'the last known ELR': {
    leave: (cluster) => cluster.takeDown(3, 'kill'),
    comeBack: (cluster) => cluster.beginStart(3),
  },
}

function launchThirdWith(cluster: Replicated, properties) {
  const launch = cluster.launch.bind(cluster)
  cluster.launch = (id, own = {}, ...rest) => launch(id, id === 3 ? { ...own, ...properties } : own, ...rest)
}

async function restart(cluster: Replicated, id: number, outage = 'stop') {
  cluster.takeDown(id, outage)
  await cluster.runUntil(() => cluster.stateOf(id) === 'down')
  await cluster.startAll([id])
}

/** The high watermark of node 3 outlasts a crash, and that of the other nodes does not. */
async function start(configs = { 'cleanup.policy': 'compact' }, more = {}) {
  const properties = {
    'replica.fetch.max.bytes': '1',
    'broker.session.timeout.ms': '30000',
    ...more,
  }
  const cluster = await Replicated.with([2, 3], { ...configs, 'min.insync.replicas': '2' }, properties)
  cluster.expectsErrors = true
  launchThirdWith(cluster, { 'replica.high.watermark.checkpoint.interval.ms': '100' })
  await restart(cluster, 3)
  await cluster.until(({ isr }) => isr.length === 2)
  return cluster
}

/** Where the segments of a node hold the text. */
function placesOf(cluster: Replicated, id: number, text: string): [string, number][] {
  const { disk } = cluster.node(id)
  const paths = disk.names('/data/t-0').flatMap((name) => (name.endsWith('.log') ? `/data/t-0/${name}` : []))
  return paths.map((path) => [path, Buffer.from(disk.bytes(path)).indexOf(text)]).filter(([, at]) => at >= 0)
}

function damage(cluster: Replicated, id: number, text: string) {
  for (const place of placesOf(cluster, id, text)) cluster.node(id).disk.flipBit(...place, 0)
}

/** Writes keys with acks=all, and then new values of two of them with acks=1. Resolves to the keys. */
async function writeKeys(cluster: Replicated) {
  for (let index = 0; index < KEY_COUNT; index++) await put(cluster, `key${index}`, 'v')
  const { live } = await read(cluster, 2)
  await putUnsynced(cluster, 'key0', 'x'.repeat(50_000))
  await cluster.simulation.run(5)
  await putUnsynced(cluster, 'key2', 'z')
  await cluster.simulation.run(700)
  return live
}

/** Node 2 leads again, without the acks=1 records that lie below the high watermark of the absent node 3. */
async function loseUnsynced(cluster: Replicated, leave) {
  cluster.node(3).pause()
  cluster.takeDown(2, 'crash')
  // The power failure has torn the first of them, unless it has removed it.
  damage(cluster, 2, 'xxxxxxxx')
  leave(cluster)
  await cluster.simulation.run(40_000)
  await cluster.startAll([2])
  await cluster.endWait()
  await cluster.simulation.run(40_000)
}

async function checkReplicas(t, cluster: Replicated, live: string[]) {
  await cluster.until(({ isr }) => isr.includes(2) && isr.includes(3), 400_000)
  await cluster.simulation.run(2000)
  for (const id of [2, 3]) t.strictSame((await read(cluster, id)).live, live, `node ${id}`)
}

async function returnSource(t, cluster: Replicated, live: string[]) {
  await cluster.simulation.run(60_000)
  await cluster.startAll([2])
  await checkReplicas(t, cluster, live)
}

for (const [list, { leave, comeBack }] of Object.entries(ABSENCES)) {
  await t.test(`a replica in ${list} stays complete when it follows a leader elected in its absence`, async (t) => {
    const cluster = await start()
    const live = await writeKeys(cluster)
    await loseUnsynced(cluster, leave)
    comeBack(cluster)
    await cluster.runUntil(() => hasLogged(cluster, 3, 'log truncated below its high watermark'))
    cluster.takeDown(2, 'crash')
    await returnSource(t, cluster, live)
  })
}

/** Node 3 is elected while it is frozen, and will have to copy a record of a later epoch from node 2, which is down. */
async function electThird(cluster: Replicated) {
  await putUnsynced(cluster, 'key1', 'uncommitted')
  await cluster.simulation.run(700)
  cluster.takeDown(2, 'kill')
  await cluster.simulation.run(40_000)
  await cluster.startAll([3])
  cluster.node(3).pause()
  // Its last request for metadata expires, so it learns of its election together with the return of node 2.
  await cluster.simulation.run(10_000)
  const topicPartitions = [{ topic: 't', partitions: [0] }]
  await (await cluster.connect(1)).request('ElectLeaders', 2, { electionType: 1, topicPartitions, timeoutMs: 20_000 })
  await cluster.until(({ leaderId }) => leaderId === 3)
}

async function electDiverged(given?: Replicated) {
  const cluster = given ?? (await start())
  const live = await writeKeys(cluster)
  await loseUnsynced(cluster, ABSENCES['the last known ELR'].leave)
  await electThird(cluster)
  return { cluster, live }
}

/** Recovery would cut the log at a fault that is there before the start. */
async function startSourceWith(cluster: Replicated, inject) {
  await cluster.startAll([2])
  inject()
  cluster.node(3).resume()
  await cluster.simulation.run(60_000)
}

await t.test('an elected replica does not empty its log for a damaged source', async (t) => {
  const { cluster, live } = await electDiverged()
  await startSourceWith(cluster, () => damage(cluster, 2, 'key7'))
  await checkReplicas(t, cluster, live)
})

await t.test('an elected replica does not wait for an uncommitted record that is damaged', async (t) => {
  const { cluster, live } = await electDiverged()
  await startSourceWith(cluster, () => damage(cluster, 2, 'uncommitted'))
  t.ok(hasLogged(cluster, 3, 'cannot copy the records that it lacks'))
  await checkReplicas(t, cluster, live)
})

await t.test('an elected replica gives up a source that responds but cannot be read', async (t) => {
  const { cluster, live } = await electDiverged()
  await startSourceWith(cluster, () => cluster.node(2).disk.makeUnreadable(...placesOf(cluster, 2, 'key7')[0]))
  t.ok(hasLogged(cluster, 3, UNCLEAN))
  t.ok(await isServed(cluster, 3))
  // The I/O error has taken the directory of node 2 offline, so its disk is replaced.
  cluster.wipe(2)
  await returnSource(t, cluster, live)
})

await t.test('an elected replica does not truncate the only value of a key for a damaged source', async (t) => {
  const cluster = await start(CONFIGS, { 'log.cleaner.backoff.ms': '100' })
  await cluster.configure({ 'log.cleaner.backoff.ms': '3600000' }, 2)
  await cluster.simulation.run(300)
  const { live } = await electDiverged(cluster)
  await startSourceWith(cluster, () => damage(cluster, 2, 'key7'))
  await checkReplicas(t, cluster, live)
})

// A replica that has to empty its compacted log for a copy loses no committed record, whichever replica is elected.

import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { move } from '../../harness/log-dirs.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import { CONFIGS, compact, hasLogged, put, putUnsynced, read, stop } from './compacted.ts'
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
  const properties = { 'replica.fetch.max.bytes': '1', 'milena.replica.recovery.wait.ms': '10000', ...more }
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
  await cluster.until(({ leaderId }) => leaderId === 2, 900_000)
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
  await t.test(`a replica leaves ${list} before it empties its log for a leader elected in its absence`, async (t) => {
    const cluster = await start()
    const live = await writeKeys(cluster)
    await loseUnsynced(cluster, leave)
    comeBack(cluster)
    await cluster.runUntil(() => hasLogged(cluster, 3, 'log truncated below its high watermark'))
    cluster.takeDown(2, 'crash')
    await returnSource(t, cluster, live)
  })
}

await t.test('a replica from a backup leaves the last known ELR before it copies its log anew', async (t) => {
  const cluster = await start(CONFIGS, { 'log.cleaner.backoff.ms': '100' })
  for (let index = 0; index < KEY_COUNT; index++) await put(cluster, `key${index}`, 'v')
  const backup = StoppedDisk.copyOf(cluster, 3)
  await put(cluster, 'key0', null)
  await compact(cluster)
  const { live } = await read(cluster, 2)
  await stop(cluster, 3)
  new StoppedDisk(cluster.node(3)).restore(backup)
  cluster.beginStart(3)
  await cluster.runUntil(() => hasLogged(cluster, 3, 'copies the log anew'))
  await cluster.simulation.run(5)
  cluster.takeDown(2, 'crash')
  await returnSource(t, cluster, live)
})

/** Node 3 is elected, and will have to copy a record of a later epoch from node 2, which is down. */
async function electThird(cluster: Replicated) {
  await putUnsynced(cluster, 'key1', 'uncommitted')
  await cluster.simulation.run(700)
  cluster.takeDown(2, 'kill')
  await cluster.simulation.run(40_000)
  await cluster.startAll([3])
  await cluster.until(({ leaderId }) => leaderId === 3, 900_000)
}

async function electDiverged(given?: Replicated) {
  const cluster = given ?? (await start())
  const live = await writeKeys(cluster)
  await loseUnsynced(cluster, ABSENCES['the last known ELR'].leave)
  await electThird(cluster)
  return { cluster, live }
}

async function untilEmptied(cluster: Replicated) {
  cluster.beginStart(2)
  await cluster.runUntil(() => cluster.node(3).disk.bytes('/data/t-0/00000000000000000000.log').length === 0)
}

async function emptyAndLoseSource(cluster: Replicated) {
  await untilEmptied(cluster)
  cluster.takeDown(2, 'crash')
  await cluster.simulation.run(30_000)
}

async function isServed(cluster: Replicated) {
  const { errorCode } = await (await cluster.connect(3)).fetch('t', 0, { maxWaitMs: 0 })
  return errorCode === ErrorCode.NONE
}

const MEANWHILE = {
  async 'without a limit'() {},
  'across a clean restart': (cluster) => restart(cluster, 3),
  'across a power failure': (cluster) => restart(cluster, 3, 'crash'),
  async 'across a move to another disk and a restart'(cluster) {
    launchThirdWith(cluster, { 'log.dirs': '/data,/other' })
    await restart(cluster, 3)
    await move(await cluster.connect(3), 't', 0, '/other')
    await cluster.runUntil(() => cluster.node(3).host.disk.exists('/other/t-0'))
    await restart(cluster, 3)
  },
}

for (const [name, meanwhile] of Object.entries(MEANWHILE)) {
  await t.test(`an elected replica that has emptied its log waits for the source ${name}`, async (t) => {
    const { cluster, live } = await electDiverged()
    await emptyAndLoseSource(cluster)
    await meanwhile(cluster)
    await returnSource(t, cluster, live)
  })
}

await t.test('an elected replica does not empty its log before a restart would know of that', async (t) => {
  const { cluster, live } = await electDiverged()
  const { disk } = cluster.node(3)
  let count = 0
  disk.fault = (_operation, path) => (path.includes('unfinished-copies') && count++ < 3 ? 'full' : null)
  await emptyAndLoseSource(cluster)
  disk.fault = null
  await restart(cluster, 3)
  await returnSource(t, cluster, live)
})

await t.test('a stale replica with a long uncommitted end does not replace the source', async (t) => {
  const cluster = await start()
  await cluster.startAll([4])
  await cluster.reassign([4])
  await cluster.until(({ leaderId }) => leaderId === 4)
  await cluster.reassign([4, 2, 3])
  await cluster.until(({ isr }) => isr.length === 3)
  await put(cluster, 'first', 'v')
  for (const id of [2, 3]) cluster.node(id).pause()
  for (let index = 0; index < 2 * KEY_COUNT; index++) await putUnsynced(cluster, 'uncommitted', 'u')
  cluster.takeDown(4, 'kill')
  for (const id of [2, 3]) cluster.node(id).resume()
  await cluster.until(({ leaderId, isr }) => leaderId === 2 && isr.length === 2)
  await cluster.simulation.run(1000)
  const { live } = await electDiverged(cluster)
  await emptyAndLoseSource(cluster)
  await cluster.startAll([4])
  await returnSource(t, cluster, live)
})

await t.test('a third eligible replica that recovery has cut does not replace the source', async (t) => {
  const cluster = await start(undefined, { 'replica.lag.time.max.ms': '2000' })
  await cluster.startAll([4])
  await cluster.reassign([2, 3, 4])
  await cluster.until(({ isr }) => isr.length === 3)
  await put(cluster, 'first', 'v')
  const live = await writeKeys(cluster)
  // Both followers stay eligible only if they leave the ISR in the same check of the leader.
  await cluster.simulation.run(270)
  for (const id of [3, 4]) cluster.node(id).pause()
  await putUnsynced(cluster, 'key3', 'z')
  await cluster.until(({ isr }) => isr.length < 3)
  t.same((await cluster.state()).isr, [2])
  await loseUnsynced(cluster, () => [3, 4].map((id) => cluster.takeDown(id, 'kill')))
  await electThird(cluster)
  await emptyAndLoseSource(cluster)
  damage(cluster, 4, 'key7')
  await cluster.startAll([4])
  await returnSource(t, cluster, live)
})

/** Node 2 gets a fault in one record after node 3 has emptied its log. */
async function emptyAndDamageSource(cluster: Replicated) {
  await untilEmptied(cluster)
  cluster.node(2).pause()
  await cluster.simulation.run(30_000)
  const [place] = placesOf(cluster, 2, 'key7')
  const flip = () => cluster.node(2).disk.flipBit(...place, 0)
  flip()
  cluster.node(2).resume()
  await cluster.simulation.run(60_000)
  return flip
}

await t.test(
  'an emptied replica does not lead while its source is damaged, and goes on when it is sound',
  async (t) => {
    const { cluster, live } = await electDiverged()
    const repair = await emptyAndDamageSource(cluster)
    t.notOk(await isServed(cluster))
    repair()
    await checkReplicas(t, cluster, live)
  },
)

const WAYS_OUT = {
  'allows unclean elections': (cluster) => cluster.configure({ 'unclean.leader.election.enable': 'true' }),
  async 'unregisters it'(cluster) {
    if (cluster.stateOf(2) !== 'down') await stop(cluster, 2)
    await (await cluster.connect(1)).request('UnregisterBroker', 0, { brokerId: 2 })
  },
}

for (const [fault, inject] of Object.entries({ absent: emptyAndLoseSource, damaged: emptyAndDamageSource })) {
  for (const [action, act] of Object.entries(WAYS_OUT)) {
    await t.test(`the wait for a source that is ${fault} ends when an operator ${action}`, async (t) => {
      const { cluster } = await electDiverged()
      await inject(cluster)
      t.notOk(await isServed(cluster))
      await act(cluster)
      await cluster.simulation.run(15_000)
      t.ok(await isServed(cluster))
    })
  }
}

/** Recovery would cut the log at a fault that is there before the start. */
async function startSourceWith(cluster: Replicated, inject) {
  cluster.node(3).pause()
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
  t.ok(hasLogged(cluster, 3, 'leads without the records that it could not copy'))
  t.ok(await isServed(cluster))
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

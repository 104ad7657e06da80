// The one controller comes back with an empty directory or an old backup.

import { basename, dirname } from 'node:path/posix'
import t from 'tap'
import { STANDARD_AUTHORIZER } from '../../../../broker/config/authorizer-settings.ts'
import { fetchRequest, STALE_REPORT } from '../../../../broker/metadata/fetch-messages.ts'
import type { Disk } from '../../../../host/disk.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { replaceFile } from '../../../../storage/checkpoint.ts'
import { batchOf } from '../../../harness/broker.ts'
import { SimulatedCluster } from '../../../harness/cluster.ts'
import { createReplicated } from '../../../harness/nodes.ts'
import { PLAIN_MODULE } from '../../../harness/sasl-client.ts'

const LOST = /lacks the metadata that .* has had from this controller/
const COPY = 'milena-metadata-copy'
const EMPTY = { 'log.dirs': '/empty' }

/** The controller can verify its brokers. */
const WITH_ACLS = {
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'sasl.jaas.config': `${PLAIN_MODULE} username=node password=secret user_node=secret;`,
  'authorizer.class.name': STANDARD_AUTHORIZER,
  'super.users': 'User:node;User:ANONYMOUS',
}

/** Three nodes, and the topic `t` with one record. */
async function startCluster(properties = {}): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster({
    'milena.http.listeners': 'http://0.0.0.0:9644',
    'milena.journal.size': '0',
    // The controller then writes nothing by itself, so the offsets of a backup are the same in every run.
    'min.insync.replicas': '1',
    ...properties,
  })
  for (const id of [1, 2, 3]) await cluster.start(id)
  const client = await cluster.connect(2)
  await createReplicated(client, 't', [2, 1, 3])
  await client.produce('t', batchOf(['old']), { acks: -1 })
  await cluster.simulation.run(1500)
  return cluster
}

async function readyz(cluster: SimulatedCluster, id: number): Promise<string> {
  const { status, body } = await cluster.simulation.complete(cluster.node(id).http.request(9644, 'GET', '/readyz'))
  return `${status} ${Buffer.concat(body)}`
}

function write(disk: Disk, path: string, bytes: Uint8Array): void {
  replaceFile(disk, dirname(path), basename(path), bytes)
}

function makeDirectory(disk: Disk, path: string): void {
  disk.makeDirectory(path)
  disk.syncDirectory(dirname(path))
}

/** Copies a directory of a node that is down. */
function backUp(
  cluster: SimulatedCluster,
  from = '/data',
  to = '/backup',
  disk = cluster.node(1).restart().disk,
): void {
  makeDirectory(disk, to)
  for (const { name, isDirectory } of disk.list(from)) {
    if (isDirectory) backUp(cluster, `${from}/${name}`, `${to}/${name}`, disk)
    else write(disk, `${to}/${name}`, cluster.node(1).disk.bytes(`${from}/${name}`))
  }
}

function putCopy(cluster: SimulatedCluster, directory: string): void {
  const { disk } = cluster.node(1).restart()
  makeDirectory(disk, directory)
  write(disk, `${directory}/${COPY}`, cluster.node(2).disk.bytes(`/data/${COPY}`))
}

async function isrOf(cluster: SimulatedCluster, name: string): Promise<number[] | undefined> {
  await cluster.simulation.run(5000)
  const { topics } = await (await cluster.connect(1)).request('Metadata', 12, { topics: null })
  return topics.find((topic) => topic.name === name)?.partitions[0]?.isrNodes.toSorted()
}

await t.test("a wiped controller never serves, and takes up the cluster from a broker's copy", async (t) => {
  const cluster = await startCluster()
  const { clusterId } = cluster.brokers.get(1)!
  cluster.node(3).pause()
  cluster.simulation.node('client').host.timers.after(1000, () => cluster.node(3).resume())
  await t.rejects(cluster.start(1, EMPTY), LOST)
  for (const id of [2, 3]) t.match(await readyz(cluster, id), /^503 .*another cluster now: .* ends at offset \d+/s)
  await t.rejects(cluster.start(1, { 'log.dirs': '/same-id', 'milena.cluster.id': clusterId }), LOST)
  await cluster.stop(2)
  await cluster.stop(3)
  await t.rejects(cluster.start(1, EMPTY), LOST)
  putCopy(cluster, '/empty')
  await t.rejects(cluster.start(1, EMPTY), /is of cluster .* but its directory is of/)
  putCopy(cluster, '/restored')
  for (const id of [1, 2, 3]) await cluster.start(id, id === 1 ? { 'log.dirs': '/restored' } : {})
  t.equal(cluster.brokers.get(1)!.clusterId, clusterId)
  t.strictSame(await isrOf(cluster, 't'), [1, 2, 3])
  await cluster.start(1, { 'log.dirs': '/restored' })
  t.strictSame(await isrOf(cluster, 't'), [1, 2, 3])
  t.ok(Buffer.from(cluster.node(1).disk.bytes(`/restored/t-0/${'0'.repeat(20)}.log`)).includes('old'))
})

await t.test('running brokers follow a restored controller without a restart', async (t) => {
  const cluster = await startCluster()
  await t.rejects(cluster.start(1, EMPTY), LOST)
  putCopy(cluster, '/restored')
  await cluster.start(1, { 'log.dirs': '/restored' })
  t.strictSame(await isrOf(cluster, 't'), [1, 2, 3])
  t.match(await readyz(cluster, 2), /^200/)
})

await t.test('a restored controller gives out no producer id that its copy has missed', async (t) => {
  const cluster = await startCluster()
  const newProducerId = async () => {
    const client = await cluster.connect(1)
    const request = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1n, producerEpoch: -1 }
    return (await client.request('InitProducerId', 4, request)).producerId
  }
  const copy = cluster.node(2).disk.bytes(`/data/${COPY}`).slice()
  const missedId = await newProducerId()
  for (const id of [2, 3]) cluster.node(id).kill()
  const { disk } = cluster.node(1).restart()
  makeDirectory(disk, '/restored')
  write(disk, `/restored/${COPY}`, copy)
  await cluster.start(1, { 'log.dirs': '/restored' })
  t.ok(missedId >= 0n)
  t.ok((await newProducerId()) > missedId)
})

await t.test('a lost metadata log beside intact partitions stops the start, and is restored from a copy', async (t) => {
  const cluster = await startCluster()
  cluster.node(1).restart().disk.rename('/data/__cluster_metadata-0', '/gone')
  await t.rejects(cluster.start(1), /is gone or empty/)
  putCopy(cluster, '/data')
  await cluster.start(1)
  t.strictSame(await isrOf(cluster, 't'), [1, 2, 3])
})

await t.test('a wiped controller that serves already stops when one of its brokers logs in', async (t) => {
  const cluster = await startCluster(WITH_ACLS)
  await cluster.stop(2)
  await cluster.stop(3)
  await cluster.start(1, EMPTY)
  const wiped = await cluster.start(1, EMPTY)
  await t.rejects(cluster.start(2), /belongs to cluster .* ends at offset \d+/)
  t.match((await cluster.simulation.complete(wiped.failure)).message, LOST)
})

await t.test('an old backup is refused by running and by restarting brokers, which keep their logs', async (t) => {
  const cluster = await startCluster()
  for (const name of ['/backup', '/backup2']) backUp(cluster, '/data', name)
  await cluster.start(1)
  await createReplicated(await cluster.connect(1), 'newer', [2, 3])
  await cluster.simulation.run(500)
  await t.rejects(cluster.start(1, { 'log.dirs': '/backup' }), LOST)
  t.match(await readyz(cluster, 2), /^503 .*ends at offset \d+/s)
  await cluster.stop(2)
  await cluster.stop(3)
  const restored = await cluster.start(1, { 'log.dirs': '/backup2' })
  await t.rejects(cluster.start(2), /lacks committed offset/)
  t.match((await cluster.simulation.complete(restored.failure)).message, LOST)
  for (const id of [1, 2, 3]) await cluster.start(id)
  t.strictSame(await isrOf(cluster, 'newer'), [2, 3])
})

await t.test('a stranger cannot stop a cluster, even while its controller restarts', async (t) => {
  const cluster = await startCluster()
  const reportStale = async () => {
    const client = await cluster.connect(1, 'stranger', 9093)
    for (const clusterId of ['another', cluster.brokers.get(2)!.clusterId]) {
      await client.request(
        'Fetch',
        18,
        fetchRequest({ nodeId: 2, clusterId, leaderEpoch: 1, maxBytes: 1 }, STALE_REPORT, -1, 0),
      )
    }
  }
  await reportStale()
  t.match(await readyz(cluster, 1), /^200/)
  for (const id of [2, 3]) cluster.node(id).pause()
  const starting = cluster.launch(1)
  await cluster.simulation.run(500)
  await reportStale()
  for (const id of [2, 3]) cluster.node(id).resume()
  await cluster.simulation.complete(starting)
  t.strictSame(await isrOf(cluster, 't'), [1, 2, 3])
})

await t.test('without ACLs, a caller can neither stop nor delay a new controller, but makes it unready', async (t) => {
  const cluster = new SimulatedCluster({ 'milena.http.listeners': 'http://0.0.0.0:9644' })
  const broker = await cluster.start(1)
  const reportStale = async (clusterId: string) => {
    const request = fetchRequest({ nodeId: 2, clusterId, leaderEpoch: 1, maxBytes: 1 }, STALE_REPORT, -1, 0)
    await (await cluster.connect(1, 'stranger', 9093)).request('Fetch', 18, request)
  }
  await (await cluster.connect(1)).createTopic('t')
  void broker.failure.then((error) => t.error(error))
  for (const clusterId of ['another', broker.clusterId]) await reportStale(clusterId)
  t.match(cluster.logLines(1).join('\n'), /a caller says that this controller has lost its metadata/)
  t.match(await readyz(cluster, 1), /^503 .*lost its metadata/s)
  t.ok(await (await cluster.connect(1)).createTopic('u'))
  await cluster.start(1)
  t.strictSame(await isrOf(cluster, 't'), [1])
})

await t.test('no stale-metadata report counts once the operator has confirmed a new log', async (t) => {
  const cluster = await startCluster()
  await t.rejects(cluster.start(1, EMPTY), /delete milena-superseded/)
  cluster.node(1).restart().disk.remove('/empty/__cluster_metadata-0/milena-superseded')
  await cluster.start(1, EMPTY)
  await cluster.simulation.run(10_000)
  t.ok(await (await cluster.connect(1)).createTopic('u'))
})

await t.test('a caller without ClusterAction cannot stop a new controller', async (t) => {
  const cluster = new SimulatedCluster({
    'milena.http.listeners': 'http://0.0.0.0:9644',
    'authorizer.class.name': STANDARD_AUTHORIZER,
  })
  const broker = await cluster.start(1)
  const client = await cluster.connect(1, 'stranger', 9093)
  for (const clusterId of ['another', broker.clusterId]) {
    const request = fetchRequest({ nodeId: 2, clusterId, leaderEpoch: 1, maxBytes: 1 }, STALE_REPORT, -1, 0)
    t.equal((await client.request('Fetch', 18, request)).errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  }
  await cluster.simulation.run(3000)
  t.match(await readyz(cluster, 1), /^200/)
})

await t.test("a broker with the address of another cluster's new controller does not stop it", async (t) => {
  const cluster = await startCluster()
  const listeners = 'PLAINTEXT://node4:9092,CONTROLLER://node4:9093'
  await cluster.start(4, {
    listeners,
    'process.roles': 'broker,controller',
    'controller.quorum.bootstrap.servers': 'node4:9093',
  })
  await t.rejects(cluster.start(2, { 'controller.quorum.bootstrap.servers': 'node4:9093' }), /name its own controllers/)
  await cluster.simulation.run(3000)
  t.match(await readyz(cluster, 4), /^200/)
})

await t.test('brokers that have refused an old backup do not object to the right log', async (t) => {
  const cluster = await startCluster()
  for (const name of ['/backup', '/backup2']) backUp(cluster, '/data', name)
  await cluster.start(1)
  await createReplicated(await cluster.connect(1), 'newer', [2, 3])
  await cluster.simulation.run(500)
  for (const name of ['/backup', '/backup2']) await t.rejects(cluster.start(1, { 'log.dirs': name }), LOST)
  await cluster.start(1)
  await cluster.simulation.run(5000)
  for (const id of [2, 3]) await cluster.start(id)
  t.strictSame(await isrOf(cluster, 'newer'), [2, 3])
})

await t.test('a backup from several restarts ago is refused by running and by restarting brokers', async (t) => {
  const cluster = await startCluster()
  for (const name of ['/backup', '/backup2']) backUp(cluster, '/data', name)
  for (let count = 0; count < 3; count++) {
    await cluster.start(1)
    await cluster.simulation.run(2000)
  }
  await t.rejects(cluster.start(1, { 'log.dirs': '/backup' }), LOST)
  for (const id of [2, 3]) await cluster.stop(id)
  const restored = await cluster.start(1, { 'log.dirs': '/backup2' })
  const starting = cluster.launch(2)
  t.match((await cluster.simulation.complete(restored.failure)).message, LOST)
  await cluster.start(1)
  await cluster.simulation.complete(starting)
  t.match(await readyz(cluster, 2), /^200/)
})

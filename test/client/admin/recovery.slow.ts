// An operator ends waits and reads set-aside records in a simulated cluster. Node 1 is the controller.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { examineProblems } from '../../../cli/doctor/problems.ts'
import { type AclEntry, createAcls, deleteAcls } from '../../../client/admin/acls.ts'
import { deleteRecords } from '../../../client/admin/offsets.ts'
import { operatorCall } from '../../../client/admin/operator-call.ts'
import { deleteSetAside, listSetAside, readSetAside } from '../../../client/admin/set-aside.ts'
import { describeWaits, endWaits, hasCandidate } from '../../../client/admin/waits.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { AUDIT_TOPIC, CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { DescribeWaits, EndWaits, ReadSetAside } from '../../../protocol/messages/cluster/recovery-calls.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { DESCRIPTION, encodeDescription } from '../../../storage/set-aside/description.ts'
import { Balanced, RECORD_COUNT } from '../../broker/controller/balance/balanced.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'

await loadOperatorCalls()

const PORT = 9644

/** The loss of committed records, which fails other simulations, is intended here. */
class Lossy extends Balanced {
  override launch(id: number) {
    this.node(id).logger.onEvent = () => {}
    return super.launch(id)
  }
}

const cluster = new Lossy({
  'milena.journal.size': 0,
  'milena.http.listeners': `http://:${PORT}`,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
})
await cluster.startAll([1, 2, 3, 4])
const { client } = cluster
const run = <T>(promise: Promise<T>) => cluster.runUntilSettled(promise)
const waitsOf = async (topic: string) => (await run(describeWaits(client, await cluster.describe(topic)))).waits
const entriesAt = async (id: number) => (await run(listSetAside(client, [id]))).entries
const diagnosis = async (name: string) =>
  (await run(examineProblems(client, [1], true))).filter(({ problem }) => problem === name)

async function scrape(id: number): Promise<string> {
  await cluster.simulation.run(2000)
  return String(Buffer.concat((await run(cluster.node(id).http.request(PORT, 'GET', '/metrics'))).body))
}

async function stop(...ids: number[]): Promise<void> {
  for (const id of ids) {
    cluster.takeDown(id, 'stop')
    await cluster.runUntil(() => cluster.stateOf(id) === 'down')
  }
  await cluster.simulation.run(1000)
}

await t.test('the wait of an elected replica is shown, and ends only without the accepted brokers', async (t) => {
  await cluster.create('t', [[2, 3]], { 'min.insync.replicas': '2' })
  await cluster.fill('t')
  const snapshot = StoppedDisk.copyOf(cluster, 2)
  await cluster.fill('t')
  await cluster.simulation.run(1000)
  await stop(3, 2)
  // The stop was clean, so the controller elects node 2. Only that node sees that its files have changed.
  const disk = new StoppedDisk(cluster.node(2))
  for (const path of disk.files('/data')) {
    if (path.endsWith('offset-checkpoint')) disk.remove(path)
    else if (/t-0\/.*\.log$/.test(path)) disk.write(path, snapshot.get(path)!)
  }
  await cluster.startAll([2])
  await run(operatorCall(client, 2, EndWaits, { partitions: [{ topic: 't', partition: 0, without: [4] }] }))
  t.match(await scrape(2), 'milena_recovery_waiting_partitions{reason="absent"} 1')
  const waits = await waitsOf('t')
  t.has(waits, [{ leader: 2, reason: 'absent', awaited: [3], leftMs: null, keptEndOffset: RECORD_COUNT }])
  t.match(await diagnosis('partitions_waiting'), [
    { status: 'problem', cause: 'waiting-partitions', remedy: /elect --unclean/ },
  ])

  t.strictSame(await run(endWaits(client, waits, 10_000)), {
    elected: [{ topic: 't', partition: 0, leader: 2 }],
    errors: [],
  })
  t.match(await scrape(2), /^milena_unclean_elections_total 1$.*^milena_last_unclean_election_\w+ [1-9]/ms)
  await cluster.startAll()
  t.match(await scrape(3), `milena_set_aside_committed_offsets ${RECORD_COUNT}\n`)
  t.has(await entriesAt(3), [{ topic: 't', fromOffset: RECORD_COUNT, committed: RECORD_COUNT }])
  t.has(await diagnosis('records_set_aside'), [{ cause: 'set-aside-records' }])
  t.match(await diagnosis('unclean_election'), [{ message: /broker 2$/ }])
  await stop(2)
  await cluster.startAll()
  t.match(await diagnosis('unclean_election'), [{ status: 'warning', message: /broker 2$/ }], 'also after a restart')
})

await t.test('no election is held if a replica has failed since the losses were shown', async (t) => {
  await cluster.create('u', [[2, 3, 4]], { 'min.insync.replicas': '1' })
  for (const id of [2, 3, 4]) {
    await cluster.fill('u')
    await stop(id)
  }
  await cluster.startAll([2, 3])
  const waits = await waitsOf('u')
  t.has(waits, [{ leader: null, without: [4], keptEndOffset: 2 * RECORD_COUNT }])
  await stop(3)
  t.match(await run(endWaits(client, waits, 1000)), {
    elected: { length: 0 },
    errors: [{ message: /waits for broker 3 too/ }],
  })
  await cluster.startAll([3])
  t.has(await run(endWaits(client, waits, 10_000)), { elected: [{ topic: 'u' }], errors: { length: 0 } })
  t.equal((await cluster.read('u')).length, 2 * RECORD_COUNT)
})

await t.test('nobody reads the catalog or deletes audit records', async (t) => {
  const disk = new StoppedDisk(cluster.node(4))
  for (const [index, topic] of [AUDIT_TOPIC, CATALOG_TOPIC].entries()) {
    const cut = {
      topic,
      topicId: ZERO_UUID,
      partition: 0,
      fromOffset: 0,
      endOffset: 1,
      highWatermark: 1,
      reason: 'diverged',
    } as const
    const files = [{ baseOffset: 0, size: 1 }]
    const description = encodeDescription({
      ...cut,
      createdAtMs: cluster.clientHost.clock.now(),
      files,
      isOrphan: true,
    })
    disk.write(`/data/${topic}-0.${String(index).repeat(32)}-stray/${DESCRIPTION}`, description)
  }
  await cluster.startAll()
  const [audit, catalog] = await entriesAt(4)
  await t.rejects(run(readSetAside(client, catalog!).next()), /no client may read the records of __milena_catalog/)
  await t.rejects(run(deleteSetAside(client, audit!.id)), /no client may delete the records of __milena_audit/)
  await t.resolves(run(deleteSetAside(client, catalog!.id)))
})

await t.test('the doctor names the offsets of damage without a copy, until they are deleted', async (t) => {
  await cluster.create('damaged', [[1]])
  await cluster.fill('damaged')
  cluster.node(1).disk.flipBit('/data/damaged-0/00000000000000000000.log', 25_000, 1)
  await cluster.reaches(async () => (await diagnosis('log_damaged')).length, 1, 120_000)
  t.match(await diagnosis('log_damaged'), [
    { cause: 'damaged-log', message: / to 2; .*drop-damage damaged --partition 0/ },
  ])
  await run(deleteRecords(client, [{ topic: 'damaged', partition: 0, offset: 3n }]))
  t.strictSame([await diagnosis('log_damaged'), (await cluster.read('damaged')).length], [[], RECORD_COUNT - 3])
})

await t.test('a partition that has lost all its disks is served again by one empty node', async (t) => {
  await cluster.create('gone', [[2, 4]])
  await cluster.fill('gone')
  await stop(2, 4)
  t.strictSame((await waitsOf('gone')).map(hasCandidate), [false])
  cluster.wipe(2)
  await cluster.startAll([2])
  t.strictSame((await run(endWaits(client, await waitsOf('gone'), 10_000))).errors, [])
  t.strictSame(await cluster.read('gone'), [])
})

await t.test('the wait for a running replica whose reads hang can be ended', async (t) => {
  await cluster.startAll()
  await cluster.create('v', [[2, 4]])
  await cluster.fill('v')
  const snapshot = StoppedDisk.copyOf(cluster, 2)
  await cluster.fill('v')
  await cluster.simulation.run(1000)
  await stop(4)
  // To refuse this offset, node 2 reports that it is alone, so that node 4 cannot be elected.
  await (await cluster.connect(2)).fetch('v', 1_000_000, { maxWaitMs: 0 })
  await stop(2)
  new StoppedDisk(cluster.node(2)).restore(snapshot)
  await cluster.startAll([4])
  cluster.node(4).disk.options.readLatencyMs = [600_000, 600_000]
  await cluster.startAll([2])
  await cluster.simulation.run(15_000)
  const waits = await waitsOf('v')
  t.has(waits, [
    { reason: 'unreadable', without: [4], keptEndOffset: RECORD_COUNT, committedEndOffset: 2 * RECORD_COUNT },
  ])
  t.strictSame((await run(endWaits(client, waits, 30_000))).errors, [])
})

await t.test('bad input and a broker without the call get clear errors', async (t) => {
  const id = (await entriesAt(3))[0]!.id.slice(2)
  await t.rejects(run(operatorCall(client, 3, ReadSetAside, { id, position: 0.5 })), /the position must be/)
  await t.rejects(run(deleteSetAside(client, '3:../t-0')), { errorCode: ErrorCode.RESOURCE_NOT_FOUND })
  await t.rejects(run(deleteSetAside(client, id)), { kind: 'invalid' })
  await t.rejects(run(operatorCall(client, 3, { ...DescribeWaits, name: 'Later' }, {})), /runs an earlier release/)
})

await t.test('each call needs its permission', async (t) => {
  const entry = (await entriesAt(3))[0]!
  const allowOnly = async (resourceType: 'topic' | 'cluster', ...operations: AclEntry['operation'][]) => {
    const resourceName = resourceType === 'topic' ? 't' : 'kafka-cluster'
    const acl = {
      principal: 'User:*',
      host: '*',
      patternType: 'literal',
      permission: 'allow',
      resourceType,
      resourceName,
    } as const
    await run(deleteAcls(client, [{}]))
    await run(
      createAcls(
        client,
        operations.map((operation) => ({ ...acl, operation })),
      ),
    )
    await cluster.simulation.run(1000)
  }
  await allowOnly('topic', 'write')
  await t.rejects(run(readSetAside(client, entry).next()), /not authorized to read/)
  await allowOnly('topic', 'read')
  await t.resolves(run(readSetAside(client, entry).next()))
  await t.rejects(run(deleteSetAside(client, entry.id)), /not authorized to delete/)
  await allowOnly('topic', 'create')
  t.strictSame(await entriesAt(3), [])
  await allowOnly('cluster', 'all')
  const denial = {
    principal: 'User:*',
    host: '*',
    patternType: 'literal',
    permission: 'deny',
    resourceType: 'cluster',
    resourceName: 'kafka-cluster',
  } as const
  await run(createAcls(client, [{ ...denial, operation: 'describe' }]))
  await t.rejects(run(operatorCall(client, 1, DescribeWaits, {})), /not authorized to describe the cluster/)
  await allowOnly('cluster', 'clusterAction', 'describe')
  await t.rejects(run(operatorCall(client, 3, EndWaits, { partitions: [] })), /not authorized to alter the cluster/)
})

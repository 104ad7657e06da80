// An operator gives up damage that no replica can repair. Node 1 is the controller.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { ABSENT, catalogKind, put } from '../../../broker/coordinator/catalog/entries.ts'
import { createAcls, deleteAcls } from '../../../client/admin/acls.ts'
import { operatorCall } from '../../../client/admin/operator-call.ts'
import { listSetAside } from '../../../client/admin/set-aside.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { readRecords } from '../../../client/records/reader.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { CATALOG_TOPIC, GROUP_TOPIC } from '../../../protocol/internal-topics.ts'
import { DropDamage } from '../../../protocol/messages/cluster/recovery-calls.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../../protocol/records/control.ts'
import { RECORDS } from '../../../protocol/records/layout.ts'
import { Tail } from '../../../storage/read/tail-cache.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'
import { storedSegments } from '../../sim/cluster/stored-logs.ts'

await loadOperatorCalls()

const CACHE_FILLER = new Uint8Array(64 * 1024 * 1024)
const PROPERTIES = {
  'milena.scrub.period.ms': '2000',
  'milena.journal.size': '0',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
}

async function started(count: number, topic = 't', policy: string | null = 'compact') {
  const nodes = await Nodes.start(count, PROPERTIES)
  const ids = Array.from({ length: count }, (_, index) => index + 1)
  if (policy !== null) await createReplicated(await nodes.connect(1), topic, ids, { 'cleanup.policy': policy })
  await nodes.simulation.run(1000)
  const client = new WireClient(nodes.simulation.node('client').host, { bootstrap: [{ host: 'node1', port: 9092 }] })
  const run = <T>(promise: Promise<T>) => nodes.simulation.complete(promise)
  const logAt = (id: number) => nodes.services(id).replicas.directories[0]!.log(topic, 0)!
  const paths = (id: number) => storedSegments(nodes.node(id).disk, { topic, partition: 0 }).map(({ path }) => path)
  const call = (acceptedPlan: string | null = null) =>
    operatorCall(client, 1, DropDamage, { topic, partition: 0, acceptedPlan })
  /** `p` is a plain record, and `t` and `u` are those of two transactions. `A` aborts and `C` commits that of `t`. */
  const append = (step: string) => {
    const producer = { producerId: step === 'u' ? 8n : 7n, producerEpoch: 0, timestamp: nodes.node(1).wallClockMs() }
    const records = [{ key: Buffer.from(String(logAt(1).logEndOffset)), value: new Uint8Array(100) }]
    const options = step === 'p' ? { timestamp: producer.timestamp } : { ...producer, transactional: true }
    const batch = 'AC'.includes(step)
      ? buildEndTransactionBatch(producer, step === 'A' ? 'abort' : 'commit', 0)
      : buildBatch({ ...options, records })
    nodes.services(1).replicas.partition(topic, 0)!.appendAsLeader(batch, 'coordinator')
  }
  return {
    nodes,
    client,
    run,
    logAt,
    paths,
    call,
    append,
    /** A space begins a segment. */
    async write(script: string) {
      for (const step of script) {
        if (step === ' ') logAt(1).roll()
        else append(step)
        await nodes.simulation.run(100)
      }
      await nodes.simulation.run(1000)
    },
    async damage(offsets: readonly number[], at = ids) {
      // A replica would serve the batches from its cache, so a larger entry evicts them.
      for (const id of at) new Tail(logAt(id).integrity.environment.tailCache).append(CACHE_FILLER, 0, 1)
      for (const id of at) {
        const { disk } = nodes.node(id)
        for (const path of paths(id)) {
          const bytes = Buffer.from(disk.bytes(path))
          for (let position = 0; position < bytes.length; position += 12 + bytes.readInt32BE(position + 8)) {
            if (offsets.includes(Number(bytes.readBigInt64BE(position)))) disk.flipBit(path, position + RECORDS, 0)
          }
        }
      }
      await nodes.simulation.run(5000)
    },
    drop: async () => await run(call((await run(call())).plan)),
    stored: (id: number) => Buffer.concat(paths(id).map((path) => nodes.node(id).disk.bytes(path))).toString('hex'),
    read: () => run(Array.fromAsync(readRecords(client, topic), ({ offset }) => Number(offset))),
    async restart() {
      await nodes.stop(1)
      await nodes.start(1, PROPERTIES)
      await nodes.simulation.run(5000)
    },
  }
}

for (const policy of ['compact', 'delete']) {
  await t.test(`${policy}: damage at the start, middle and end is dropped, and all replicas agree`, async (t) => {
    const { nodes, client, run, write, damage, drop, read, stored, restart } = await started(3, 't', policy)
    await nodes.stop(3)
    await write('pptAptCtCpp')
    await damage([0, 3, 4, 8, 10], [1, 2])
    await nodes.start(3, PROPERTIES)
    await nodes.simulation.run(5000)
    t.has((await drop()).ranges, [
      { offset: 0, nextOffset: 1, aborted: [] },
      { offset: 3, nextOffset: 5, aborted: [2] },
      { offset: 8, nextOffset: 9, aborted: [7] },
      { offset: 10, nextOffset: 11, aborted: [] },
    ])
    t.strictSame(await read(), [1, 5, 9])
    await nodes.simulation.run(25_000)
    t.strictSame([stored(2), stored(3)], [stored(1), stored(1)])
    t.strictSame(
      [1, 2, 3].map((id) => nodes.services(id).replicas.partition('t', 0)!.log.lastStableOffset),
      [11, 11, 11],
    )
    t.strictSame(
      (await run(listSetAside(client, [1]))).entries.map(({ endOffset }) => endOffset).sort((a, b) => a - b),
      [1, 5, 9, 11],
    )
    await restart()
    t.strictSame(await read(), [1, 5, 9])
  })
}

await t.test('missing and unreadable segments are dropped while the log grows', async (t) => {
  const { nodes, run, write, append, paths, call, read, restart, logAt } = await started(1)
  await write('pp pt Ap tC pp p')
  const files = paths(1)
  const { disk } = nodes.node(1)
  for (const index of [0, 2]) disk.unlink(files[index]!)
  disk.makeUnreadable(files[4]!, 0)
  await nodes.simulation.run(5000)
  let isDone = false
  const dropped = call((await run(call())).plan).finally(() => {
    isDone = true
  })
  for (let count = 0; count < 1000 && !isDone; count++) {
    append('p')
    await nodes.simulation.run(1)
  }
  await run(dropped)
  const { logEndOffset } = logAt(1)
  await restart()
  t.strictSame(await read(), [2, 6, ...Array.from({ length: logEndOffset - 10 }, (_, index) => 10 + index)])
})

await t.test('nothing is dropped that a running replica has, or that was not shown', async (t) => {
  const { nodes, run, write, damage, call } = await started(2)
  await write('ppppptuAp')
  await damage([1])
  const { plan } = await run(call())
  await damage([2], [1])
  await t.rejects(run(call()), /broker 2 can still read offset 2/)
  await nodes.stop(2)
  t.strictSame((await run(call())).absent, [2])
  await t.rejects(run(call(plan)), /nothing was dropped/)
})

await t.test('transactions that outnumber the damaged offsets are named, and stay open', async (t) => {
  const { write, damage, drop, logAt } = await started(1)
  await write('ptuAp')
  await damage([3])
  t.has((await drop()).ranges, [{ aborted: [], undecided: [1, 2] }])
  t.strictSame([logAt(1).damage, logAt(1).lastStableOffset], [[], 1])
})

await t.test('a new marker has the time of its transaction', async (t) => {
  const { write, damage, drop, logAt } = await started(1, 't', 'delete')
  await write('tAp')
  const { maxTimestamp } = logAt(1).segments[0]!
  await damage([1])
  await drop()
  t.equal(logAt(1).segments[0]!.maxTimestamp, maxTimestamp)
})

await t.test('records that a repair restores just before the swap are not dropped', async (t) => {
  const { nodes, run, write, damage, call, read } = await started(2, 't', 'delete')
  await write('ppp')
  await nodes.stop(2)
  await damage([1], [1])
  const { copies } = nodes.services(1).replicas
  const swap = copies.swap.bind(copies)
  const repaired = Promise.withResolvers<void>()
  copies.swap = (...args) => repaired.promise.then(() => swap(...args))
  const dropping = call((await run(call())).plan)
  await nodes.simulation.run(1000)
  await nodes.start(2, PROPERTIES)
  await nodes.simulation.run(17_000)
  repaired.resolve()
  await t.rejects(run(dropping), /nothing was dropped/)
  t.strictSame(await read(), [0, 1, 2])
})

await t.test('a coordinator serves again, with the older offset', async (t) => {
  const { nodes, logAt, damage, restart, drop } = await started(1, GROUP_TOPIC)
  const committer = await nodes.connect(1)
  await createReplicated(committer, 't', [1])
  for (const committedOffset of [7n, 8n]) {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
    const member = { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
    await committer.request('OffsetCommit', 8, { ...member, topics })
  }
  logAt(1).roll()
  await damage([logAt(1).logEndOffset - 1])
  await restart()
  const request = { groups: [{ groupId: 'g', topics: [{ name: 't', partitionIndexes: [0] }] }], requireStable: false }
  const fetch = async () => (await (await nodes.connect(1)).request('OffsetFetch', 8, request)).groups[0]!
  t.equal((await fetch()).errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  await drop()
  await nodes.simulation.run(30_000)
  t.equal((await fetch()).topics[0]?.partitions[0]?.committedOffset, 7n)
})

await t.test('the catalog serves again, without the lost entry', async (t) => {
  const { nodes, run, logAt, damage, restart, drop } = await started(1, CATALOG_TOPIC, null)
  const add = (key: string) => run(nodes.services(1).catalog.write([put(catalogKind('test'), key, 1, ABSENT)]))
  for (const key of 'ab') await add(key)
  logAt(1).roll()
  await damage([logAt(1).logEndOffset - 1])
  await restart()
  await t.rejects(add('c'))
  await drop()
  t.strictSame([await add('a'), await add('b')], [false, true])
})

await t.test('it takes Delete on the topic and Alter on the cluster', async (t) => {
  const { client, run, drop } = await started(1)
  const acl = {
    principal: 'User:*',
    host: '*',
    patternType: 'literal',
    permission: 'allow',
    operation: 'describe',
  } as const
  await run(createAcls(client, [{ ...acl, resourceType: 'topic', resourceName: 't' }]))
  await t.rejects(drop(), /not authorized to delete t/)
  await run(deleteAcls(client, [{}]))
  await run(createAcls(client, [{ ...acl, resourceType: 'cluster', resourceName: 'kafka-cluster' }]))
  await t.rejects(drop(), /not authorized to alter the cluster/)
})

// The limits of groups on simulated nodes, whose times are virtual. test/sim/queues/limits.ts checks them under random
// faults.

import t from 'tap'
import { ShareStateClient } from '../../../broker/coordinator/share/share-state-client.ts'
import { Limiter } from '../../../broker/delivery/limits/limiter.ts'
import { MAX_RANGES } from '../../../broker/delivery/share/order/key-index.ts'
import { SharePartition } from '../../../broker/delivery/share/share-partition.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ACCEPT, RENEW } from '../../../protocol/share-record-state.ts'
import { batch, joined, type ShareMember } from '../../broker/delivery/share/harness.ts'
import { verifyLimits } from '../../sim/queues/limits.ts'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import { jobsOf, start } from './limited-cluster.ts'
import { bodies } from './queue-cluster.ts'

const one = await start(1)
const three = await start(3)

for (const [place, isSpread] of [
  ['one partition', false],
  ['all partitions', true],
] as const) {
  for (const [limits, jobMs, mostStarts] of [
    [{ rate: '10/s' }, 0, 100],
    [{ rate: '50/5s' }, 0, 100],
    [{ key_rate: '10/s' }, 0, 100],
    [{ concurrency: 4 }, 400, 100],
    [{ key_concurrency: 4 }, 400, 100],
  ] as const) {
    await t.test(`${JSON.stringify(limits)} is kept, and used to 90 % with the jobs in ${place}`, async (t) => {
      const { queue, group } = await three.limited(limits)
      await three.jobs.send(queue, ...jobsOf('a', 200, isSpread))
      const runs = await three.work(group, { jobMs })
      verifyLimits(runs, limits)
      t.ok(runs.length >= 0.9 * mostStarts, `${runs.length} starts`)
      t.strictSame(new Set(runs.map(({ attempt }) => attempt)), new Set([1]), 'waiting costs no attempt')
      t.equal(new Set(runs.map(({ partition }) => partition)).size, isSpread ? 3 : 1, 'no partition starves')
    })
  }
}

await t.test('short jobs of the lowest priority use a concurrency to 90 %', async (t) => {
  for (const concurrency of [1, 4]) {
    for (const isSpread of [false, true]) {
      const { queue, group } = await three.limited({ concurrency }, { priorities: true })
      await three.jobs.send(queue, ...jobsOf('a', 250, isSpread, { priority: 'low' }))
      const runs = await three.work(group, { jobMs: 100, durationMs: 5000, workerCount: 8 })
      verifyLimits(runs, { concurrency })
      const share = ((runs.length - concurrency) * 100) / concurrency / (runs.at(-1)!.askedAtMs - runs[0]!.askedAtMs)
      t.ok(share >= 0.9, `${share}`)
    }
  }
})

await t.test('a key at its limit holds up no other, however long its backlog', async (t) => {
  const { queue, group } = await one.limited({ key_rate: '2/h' }, { partition_count: 1 })
  for (let count = 0; count < 10; count++) await one.jobs.send(queue, ...jobsOf('a', 500, false))
  await one.jobs.send(queue, ...jobsOf('b', 3), { body: 'none' }, { body: 'none' }, { body: 'none' })
  t.strictSame(bodies(await one.takeAll(group)).sort(), ['a', 'a', 'b', 'b', 'none', 'none'])
  const waiting = one.cluster.begin('GET', `${group}/messages?time_wait=3`)
  await one.jobs.wait(500)
  await one.jobs.send(queue, ...jobsOf('a', 1), ...jobsOf('c', 1))
  t.strictSame(bodies((await one.cluster.complete(waiting)).body), ['c'])
  t.has((await one.cluster.ok('GET', `${queue}/groups`)).groups[0], { limited: false, limited_keys: 3 })
  t.ok((await one.cluster.metrics()).some((line) => /^milena_queue_limited_keys\{.*\} 3$/.test(line)))
})

await t.test('keys at their limits that fill the look-ahead are reported as a problem', async (t) => {
  const { cluster, jobs, limited, takeAll } = await start(1)
  const { queue, group } = await limited({ key_rate: '1/h' }, { partition_count: 1 })
  const findings = async () => {
    t.strictSame(await cluster.receive(group, 'time_wait=45'), [])
    const { problems } = await cluster.ok('GET', '/problems')
    return problems
      .flatMap(({ findings }) => findings)
      .filter(({ part }) => part === 'looking past keys at their limits')
  }
  const alternating = Array.from({ length: 500 }, (_, at) => ({ body: 1, key: `${at % 2}` }))
  for (let count = 500; count < MAX_RANGES; count += 500) await jobs.send(queue, ...alternating)
  await jobs.send(queue, ...jobsOf('c', 1))
  t.equal((await takeAll(group)).length, 3)
  t.strictSame(await findings(), [])
  for (let count = 0; count < 6; count++) await jobs.send(queue, ...alternating)
  await jobs.send(queue, ...jobsOf('d', 1))
  t.equal((await findings()).length, 1)
})

await t.test('a receive that waits for a limit makes about one call per second', async (t) => {
  for (const limits of [{ rate: '1/h' }, { key_rate: '1/h' }, { concurrency: 1 }, { key_concurrency: 1 }]) {
    const { cluster, jobs, limited, takeAll } = await start(1)
    const { queue, group } = await limited(limits, { partition_count: 1 })
    await jobs.send(queue, ...jobsOf('a', 5))
    t.equal((await takeAll(group)).length, 1)
    const { privateCalls: calls } = cluster.nodes.services(1)
    const sent = t.capture(calls, 'toBroker', calls.toBroker)
    t.strictSame(await cluster.receive(group, 'time_wait=30'), [])
    const names = sent().flatMap(({ args }) => (/Permits|Records/.test(args[1].name) ? args[1].name : []))
    t.ok(names.length > 0 && names.length <= 60, `${names.length} calls`)
  }
})

await t.test('retries count, and a job that always fails shares its key and group with the others', async (t) => {
  for (const limits of [{ rate: '2/s' }, { key_rate: '2/s' }]) {
    const { queue, group } = await one.limited(limits, { partition_count: 1 })
    const failing = ['bad', 'worse'].map((body) => ({ body, key: 'a' }))
    await one.jobs.send(queue, ...failing, ...jobsOf('a', 100))
    const runs = await one.work(group, { status: (body) => (body === 'a' ? 'success' : 'fail') })
    verifyLimits(runs, { rate: '2/s' })
    const counts = Object.groupBy(runs, ({ key }) => key)
    for (const body of ['a', 'bad', 'worse']) t.ok(counts[body]!.length >= 3, `${counts[body]!.length} of ${body}`)
  }
})

await t.test('a FIFO group gets one job of a key at a time, in order', async (t) => {
  const { queue, group } = await one.limited({ concurrency: 2 }, { queue_mode: 'FIFO' })
  await one.jobs.send(queue, ...['a1', 'a2', 'b1', 'b2', 'c1'].map((body) => ({ body, key: body[0] })))
  const first = await one.takeAll(group)
  t.strictSame(bodies(first), ['a1', 'b1'])
  await one.cluster.ack(group, first, ['success', 'fail'])
  const rest: string[] = []
  for (let got = await one.takeAll(group); got.length > 0; got = await one.takeAll(group)) {
    t.equal(new Set(got.map(({ message }) => message.key)).size, got.length)
    rest.push(...bodies(got))
    await one.cluster.ack(group, got)
  }
  t.strictSame(
    rest.toSorted((a, b) => a[0].localeCompare(b[0])),
    ['a2', 'b1', 'b2', 'c1'],
  )
})

await t.test('all priorities share the limit, and the urgent jobs get its permits first', async (t) => {
  for (const limits of [{ rate: '5/s' }, { key_rate: '5/s' }, { concurrency: 1 }]) {
    const { queue, group } = await three.limited(limits, { priorities: true })
    const levels = ['low', 'normal', 'high'].flatMap((body) => jobsOf('a', 100, true, { body, priority: body }))
    await three.jobs.send(queue, ...levels)
    const runs = await three.work(group, { jobMs: 200 })
    verifyLimits(runs, { rate: '5/s' })
    const highCount = runs.filter(({ key }) => key === 'high').length
    t.ok(highCount >= 0.85 * runs.length && highCount < runs.length, `${highCount} of ${runs.length}`)
  }
})

await t.test('locks and long windows count through the restart of every node', async (t) => {
  const { cluster, jobs, limited, takeAll } = await start(3)
  const cases = [{ rate: '5/h' }, { key_rate: '5/h' }, { concurrency: 5 }, { key_concurrency: 5 }]
  const queues = []
  for (const limits of cases) {
    const { queue, group } = await limited(limits)
    await jobs.send(queue, ...jobsOf('a', 3))
    queues.push({ queue, group, held: await takeAll(group) })
  }
  for (const id of [1, 2, 3]) await cluster.startNode(id)
  await jobs.wait(30_000)
  for (const { queue, group, held } of queues) {
    await jobs.send(queue, ...jobsOf('a', 10))
    t.strictSame([held.length, (await takeAll(group, 2)).length], [3, 2])
    await cluster.ack(group, held)
  }
  const after = []
  for (const { group } of queues) after.push((await takeAll(group)).length)
  t.strictSame(after, [0, 0, 3, 3])
})

await t.test('a window passes while the node is down, and permits that were not used do not count', async (t) => {
  const { cluster, jobs, limited, take, takeAll } = await start(1)
  const { queue, group } = await limited({ rate: '6/m' }, { partition_count: 1 })
  for (let count = 0; count < 14; count++) await jobs.send(queue, { body: 'x'.repeat(300_000) })
  t.equal((await take(group)).length, 1, 'a response holds only one')
  t.equal((await takeAll(group)).length, 5)
  await jobs.restart()
  t.equal((await takeAll(group)).length, 0)
  await jobs.wait(70_000)
  await jobs.restart()
  t.equal((await takeAll(group)).length, 6)
  const storedIds = () => {
    const ids: string[] = []
    cluster.nodes.services(1).shareCoordinator.forEachMachine(({ states }) => {
      for (const { key } of states.values()) if (key.groupId.endsWith('starts')) ids.push(key.groupId)
    })
    return ids
  }
  t.equal(storedIds().length, 1)
  await cluster.ok('DELETE', group)
  await jobs.wait(5000)
  t.strictSame(storedIds(), [], 'the window is deleted with its group')
})

await t.test('keys that have become idle take no memory at the coordinator', async (t) => {
  const { cluster, jobs, limited, take } = await start(1)
  const { queue, group } = await limited({ key_rate: '1/2s' }, { partition_count: 1 })
  const sizes: number[] = []
  for (let round = 0; round < 16; round++) {
    await jobs.send(queue, ...Array.from({ length: 200 }, (_, at) => ({ body: at, key: `${round} ${at}` })))
    await cluster.ack(group, await take(group, 200))
    await jobs.wait(1000)
    sizes.push(cluster.nodes.services(1).shareCoordinator.sumOfShards(({ heapSize }) => heapSize))
  }
  t.ok(Math.max(...sizes) < 2 * sizes[2]!, `${sizes}`)
  await jobs.wait(3000)
  t.ok(cluster.nodes.services(1).shareCoordinator.sumOfShards(({ heapSize }) => heapSize) < sizes[0]!)
  t.equal((await cluster.counters(queue))[0]!.available, 0)
})

await t.test('a start counts from its confirmation, if the worker offers one', async (t) => {
  const { queue, group } = await one.limited({ rate: '1/s' })
  await one.jobs.send(queue, ...jobsOf('a', 3))
  const [job] = await one.cluster.receive(group, 'confirms_start=true&time_wait=3')
  t.has(job, { confirm_start: true })
  await one.jobs.wait(3000)
  await one.cluster.ack(group, [job!], ['renew'])
  await one.jobs.wait(950)
  t.equal((await one.take(group)).length, 0)
  await one.jobs.wait(50)
  t.equal((await one.cluster.receive(group, 'confirms_start=true')).length, 1)
  await one.jobs.wait(6200)
  t.equal((await one.take(group)).length, 1, 'a worker that has died holds the permit for a while only')
})

await t.test('a lock that ends in any way frees its place, and cannot be renewed then', async (t) => {
  const { cluster, jobs, take } = one
  const { queue, group } = await one.limited({ concurrency: 1 }, { max_attempts: 5 })
  await jobs.send(queue, ...jobsOf('a', 20))
  for (const status of ['success', 'fail', 'release', 'reject']) {
    const held = await take(group)
    t.strictSame([held.length, (await take(group)).length], [1, 0], status)
    await cluster.ack(group, held, [status])
  }
  await jobs.answer(group, (await take(group))[0]!, 'success', { result: 'stored' })
  const expired = await cluster.receive(group, 'lock_seconds=1')
  await jobs.wait(1100)
  t.equal((await cluster.ack(group, expired, ['renew'])).status, 400)
  t.equal((await take(group)).length, 1)
  await cluster.ok('POST', `${queue}/purge`, {})
  await jobs.send(queue, ...jobsOf('a', 2))
  t.equal((await cluster.receive(group, 'time_wait=5')).length, 1)
  await jobs.reset(group)
  t.equal((await cluster.receive(group, 'time_wait=5')).length, 1)
})

await t.test('a change of the limits counts the running jobs, and wakes the waiting receives', async (t) => {
  const { cluster, jobs, takeAll } = three
  const { queue, group } = await three.limited({})
  await jobs.send(queue, ...jobsOf('a', 3))
  t.equal((await takeAll(group)).length, 3)
  await cluster.ok('PUT', `${group}/limits`, { key_concurrency: 4 })
  await jobs.send(queue, ...jobsOf('a', 10))
  t.equal((await takeAll(group)).length, 1)
  for (const limits of [{ concurrency: 5 }, {}]) {
    const waiting = cluster.begin('GET', `${group}/messages?time_wait=2&max_msgs=1`, undefined, { node: 2 })
    await jobs.wait(200)
    await cluster.ok('PUT', `${group}/limits`, limits)
    t.equal((await cluster.complete(waiting)).body.length, 1)
  }
})

await t.test("SQS and Kafka's share consumers share the limit with REST, also after a restart", async (t) => {
  const { cluster, jobs, take, takeAll } = await start(1)
  const sqs = await SqsClient.of(cluster)
  const { QueueUrl } = await sqs.ok('CreateQueue', { QueueName: 'mixed' })
  const [queue, group] = ['/queues/mixed', '/queues/mixed/groups/sqs']
  await cluster.ok('PUT', `${group}/limits`, { concurrency: 5 })
  await jobs.send(queue, ...jobsOf('a', 20))
  const [{ kafka_topic: topic }, { groups }] = [
    await cluster.ok('GET', queue),
    await cluster.ok('GET', `${queue}/groups`),
  ]
  t.equal((await sqs.ok('ReceiveMessage', { QueueUrl, MaxNumberOfMessages: 2 })).Messages.length, 2)
  const held = await take(group, 1)
  const member = await joined(cluster.nodes, await cluster.nodes.connect(1), groups[0].id, 'm', [topic])
  t.equal((await cluster.complete(member.fetch())).records.length, 2, 'not the whole batch')
  const waiting = member.fetch({ maxWaitMs: 5000 })
  await jobs.wait(200)
  await cluster.ack(group, held)
  t.equal((await cluster.complete(waiting)).records.length, 1)
  await jobs.restart()
  t.equal((await takeAll(group)).length, 0)
  await jobs.wait(30_000)
  t.equal((await takeAll(group)).length, 5)
})

await t.test("a share consumer's renewal counts after a restart", async (t) => {
  const { cluster, jobs, limited, shareMembers, takeAll } = await start(1)
  const { queue, group } = await limited({ concurrency: 1 }, { partition_count: 1, ack_wait: 30 })
  await jobs.send(queue, ...jobsOf('a', 2))
  const { members, topicId } = await shareMembers(queue)
  const [{ offset }] = (await cluster.complete(members[0]!.fetch())).records
  for (let count = 0; count < 3; count++) {
    await jobs.wait(15_000)
    const renewal = members[0]!.acknowledge(topicId, 0, [batch(offset, offset, RENEW)], { isRenewAck: true })
    t.equal(await cluster.complete(renewal), ErrorCode.NONE)
  }
  await jobs.restart()
  t.equal((await takeAll(group)).length, 0)
})

await t.test('share consumers get the permits of a group or key by priority, and then in turn', async (t) => {
  for (const [{ cluster, jobs, limited, shareMembers }, priorities] of [
    [three, true],
    [three, false],
    [one, true],
  ] as const) {
    for (const limits of [{ rate: '1/s' }, { concurrency: 1 }, { key_rate: '1/s' }, { key_concurrency: 1 }]) {
      const { queue } = await limited(limits, { priorities, partition_count: priorities ? 1 : 3 })
      const levels = priorities ? ['normal', 'high', 'low'] : [undefined]
      await jobs.send(queue, ...levels.flatMap((priority) => jobsOf('a', 150, true, { priority })))
      const { members, topicId, leaderCount } = await shareMembers(queue)
      t.equal(leaderCount, cluster === three.cluster ? 3 : 1)
      const { timers } = cluster.nodes.simulation.node('workers').host
      const served: number[] = []
      const consume = async (member: ShareMember) => {
        while (served.length < 30) {
          for (const { partition, offset } of (await member.fetch({ maxRecords: 1 })).records) {
            served.push(partition)
            await sleep(timers, 100)
            await member.acknowledge(topicId, partition, [batch(offset, offset, ACCEPT)])
          }
        }
      }
      await cluster.complete(Promise.all(members.map(consume)))
      const counts = [0, 1, 2].map((partition) => served.filter((one) => one === partition).length)
      const isInOrder = priorities ? counts[1]! >= 24 && counts[0]! > 0 : Math.min(...counts) >= 8
      t.ok(isInOrder, `${JSON.stringify(limits)}: ${counts}`)
    }
  }
})

await t.test('a share consumer at all partitions gets urgent jobs first, and others too', async (t) => {
  for (const limits of [{ concurrency: 1 }, { key_concurrency: 1 }]) {
    const { queue } = await one.limited(limits, { priorities: true })
    await one.jobs.send(queue, ...['low', 'high'].flatMap((body) => jobsOf('a', 100, true, { body, priority: body })))
    const { members, topicId } = await one.shareMembers(queue)
    const { simulation } = one.cluster.nodes
    const startMs = simulation.nowMs
    const served: string[] = []
    const consume = async (member: ShareMember) => {
      member.assigned = [{ topicId, partitions: [...members.keys()] }]
      while (served.length < 50) {
        for (const { partition, offset, value } of (await member.fetch()).records) {
          served.push(value)
          await sleep(simulation.node('workers').host.timers, 200)
          await member.acknowledge(topicId, partition, [batch(offset, offset, ACCEPT)])
        }
      }
    }
    await one.cluster.complete(Promise.all(members.slice(0, 2).map(consume)))
    const lowCount = served.filter((value) => value === '"low"').length
    t.ok(lowCount > 0 && lowCount <= 7, `${lowCount} of ${served.length}`)
    t.ok((served.length * 200) / (simulation.nowMs - startMs) >= 0.9, `${simulation.nowMs - startMs} ms`)
  }
})

await t.test('a renewal before the start is no start, and a release before it is refunded', async (t) => {
  const { cluster, jobs, take } = one
  const { queue, group } = await one.limited({ rate: '1/s' })
  await jobs.send(queue, ...jobsOf('a', 3))
  const [{ handler }] = await cluster.receive(group, 'confirms_start=true&time_wait=3')
  await cluster.ok('POST', `${group}/ack`, { message: [{ handler, status: 'renew', started: false }] })
  await jobs.wait(2000)
  t.equal((await take(group)).length, 0)
  await cluster.ok('POST', `${group}/ack`, {
    independent: true,
    message: [{ handler, status: 'release', started: false }],
  })
  t.equal((await take(group)).length, 1)
})

await t.test('a job that has not started is refunded for as long as it is locked', async (t) => {
  for (const limits of [{ rate: '1/d' }, { key_rate: '1/d' }]) {
    const { queue, group } = await one.limited(limits)
    await one.jobs.send(queue, ...jobsOf('a', 2))
    for (const confirms of [true, false]) {
      const [{ handler }] = await one.cluster.receive(group, `confirms_start=${confirms}&time_wait=3`)
      await one.jobs.wait(20_000)
      const message = [{ handler, status: 'release', started: false }]
      await one.cluster.ok('POST', `${group}/ack`, { independent: true, message })
    }
    t.equal((await one.takeAll(group)).length, 1)
  }
})

await t.test('the end of a lock is no start, because its worker may renew it and start then', async (t) => {
  const { queue, group } = await one.limited({ rate: '1/s' })
  await one.jobs.send(queue, ...jobsOf('a', 2))
  t.equal((await one.cluster.receive(group, 'confirms_start=true&lock_seconds=1&time_wait=3')).length, 1)
  await one.jobs.wait(4500)
  t.strictSame(await one.take(group), [])
})

await t.test('a ShareFetch that waits for its acknowledgements sends no job late, and uses no start', async (t) => {
  const { cluster, jobs, limited, shareMembers, takeAll } = one
  const { timers } = cluster.nodes.simulation.node('workers').host
  for (const [limits, delayMs, isClosed] of [
    [{ rate: '2/d' }, 6000, false],
    [{ concurrency: 2 }, 31_000, false],
    [{ rate: '2/d' }, 1000, true],
  ] as const) {
    const { queue, group } = await limited(limits, { partition_count: 1, ack_wait: 30 })
    await jobs.send(queue, ...jobsOf('a', 2))
    const { members, clients, topicId } = await shareMembers(queue)
    const [{ offset }] = (await cluster.complete(members[0]!.fetch({ maxRecords: 1 }))).records
    const { acknowledge: original } = SharePartition.prototype
    const slow = t.capture(SharePartition.prototype, 'acknowledge', function (memberId, batches, done) {
      original.call(this, memberId, batches, (...result) => timers.after(delayMs, () => done(...result)))
    })
    const partitions = [{ partitionIndex: 0, acknowledgementBatches: [batch(offset, offset, ACCEPT)] }]
    const fetched = members[0]!.fetch({ acknowledge: [{ topicId, partitions }] })
    if (isClosed) {
      timers.after(500, () => clients[0]!.close())
      await t.rejects(cluster.complete(fetched), /closed/)
    } else t.strictSame((await cluster.complete(fetched)).records, [])
    slow.restore()
    await jobs.wait(2000)
    t.has(await takeAll(group), [{ delivery_count: 1 }])
  }
})

await t.test('a delivery whose write fails or is slow is given back, and uses no start', async (t) => {
  const { timers } = one.cluster.nodes.simulation.node('workers').host
  const failing = () => Promise.resolve(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  for (const write of [failing, () => sleep(timers, 5100).then(() => ErrorCode.NONE)]) {
    const { queue, group } = await one.limited({ key_rate: '1/d', concurrency: 5 }, { partition_count: 1 })
    await one.jobs.send(queue, ...jobsOf('a', 2))
    const { members } = await one.shareMembers(queue)
    const writes = t.capture(SharePartition.prototype, 'saveLocks', write)
    t.strictSame((await one.cluster.complete(members[0]!.fetch())).records, [])
    t.strictSame((await one.cluster.call('GET', `${group}/messages`)).body?.[0], undefined)
    t.ok(writes().length >= 2)
    writes.restore()
    t.equal((await one.cluster.receive(group, 'time_wait=10')).length, 1)
  }
})

await t.test('a write that outlasts a lock hands out no job, and uses neither an attempt nor a start', async (t) => {
  const { timers } = one.cluster.nodes.simulation.node('workers').host
  const { queue, group } = await one.limited({ concurrency: 1, rate: '1/d' }, { partition_count: 1, max_attempts: 1 })
  await one.jobs.send(queue, ...jobsOf('a', 1))
  const writes = t.capture(SharePartition.prototype, 'saveLocks', () => sleep(timers, 1500).then(() => ErrorCode.NONE))
  t.strictSame((await one.cluster.call('GET', `${group}/messages?lock_seconds=1`)).body?.[0], undefined)
  t.ok(writes().length >= 1)
  writes.restore()
  t.has(await one.cluster.receive(group, 'time_wait=10'), [{ delivery_count: 1 }])
})

await t.test('a slow request for permits hands out no job whose lock has ended, and uses no attempt', async (t) => {
  const { timers } = one.cluster.nodes.simulation.node('workers').host
  const { queue, group } = await one.limited({ concurrency: 50 }, { partition_count: 2, max_attempts: 1 })
  for (const key of 'abcdefgh') await one.jobs.send(queue, ...jobsOf(key, 1))
  const { request } = Limiter.prototype
  let count = 0
  const requests = t.capture(Limiter.prototype, 'request', function (...asked) {
    const permits = request.apply(this, asked)
    return ++count === 2 ? sleep(timers, 1500).then(() => permits) : permits
  })
  const bodies = []
  for (let round = 0; round < 2; round++) {
    const received = await one.cluster.receive(group, 'lock_seconds=1&max_msgs=10&time_wait=10')
    for (const { message_id: id } of received) t.equal((await one.jobs.status(queue, id)).state, 'running')
    await one.cluster.ack(group, received)
    bodies.push(...received.map(({ message }) => message.body))
  }
  requests.restore()
  t.equal(bodies.sort().join(''), 'abcdefgh')
})

await t.test("a partition whose writes hang holds up no other's jobs, and costs its own no attempt", async (t) => {
  for (const priorities of [false, true]) {
    for (const stalled of [0, 1]) {
      const { queue, group } = await one.limited({ concurrency: 50 }, { partition_count: 2, priorities })
      for (const key of 'abcdefgh') await one.jobs.send(queue, ...jobsOf(key, 1))
      const { write } = ShareStateClient.prototype
      const healed = Promise.withResolvers<void>()
      const writes = t.capture(ShareStateClient.prototype, 'write', async function (key, change) {
        if (key.partition === stalled && change.batches.length > 0) await healed.promise
        return write.call(this, key, change)
      })
      const received = await one.cluster.receive(group, 'lock_seconds=4&max_msgs=10&time_wait=5')
      await one.cluster.ack(group, received)
      await one.cluster.call('GET', `${group}/messages?lock_seconds=4&max_msgs=10`)
      writes.restore()
      healed.resolve()
      await one.jobs.wait(100)
      t.ok(received.length > 0 && received.length < 8, `${received.length} jobs`)
      t.has(await one.takeAll(group), Array(8 - received.length).fill({ delivery_count: 1 }))
    }
  }
})

await t.test('a pause for a time ends by itself, is never shortened, and lasts through a restart', async (t) => {
  const { cluster, jobs, take, limited } = await start(1)
  const { queue, group } = await limited({})
  await jobs.send(queue, ...jobsOf('a', 3, false))
  for (const duration_ms of [20_000, 1000]) await cluster.ok('POST', `${group}/pause-for`, { duration_ms })
  await jobs.restart()
  const shown = async () => (await cluster.ok('GET', `${queue}/groups`)).groups[0]
  const { paused, paused_until: untilMs } = await shown()
  t.strictSame([paused, await take(group)], [true, []])
  const [job] = await cluster.ok('GET', `${group}/messages?time_wait=60&max_msgs=1`)
  t.ok(job.first_delivered_at >= untilMs && job.first_delivered_at < untilMs + 100, 'the waiting receive is woken')
  t.notOk((await shown()).paused)
  await cluster.ok('POST', `${group}/pause-for`, { duration_ms: 3_600_000 })
  await cluster.ok('POST', `${group}/resume`)
  t.equal((await take(group)).length, 2)
})

await t.test('limits are refused with their reason', async (t) => {
  const { cluster, jobs, refusalOf } = await start(1)
  const { queue, group, groups } = await cluster.createQueue({}, [{ name: 'a' }, { name: 'b', mode: 'broadcast' }])
  const put = (limits: unknown, path = group) => refusalOf('PUT', `${path}/limits`, limits)
  t.strictSame(
    await cluster.ok('PUT', `${group}/limits`, { rate: '10 / 1000ms', key_rate: '5/60m', concurrency: null }),
    {
      rate: '10/s',
      key_rate: '5/h',
    },
  )
  for (const rate of ['10', 'fast', '1.5/s', '-1/s', '10/', '/s', '10/sec', '']) {
    t.match(await put({ rate }), /^400 Invalid rate: a rate is a count and a period/, rate)
  }
  t.match(await put({ key_rate: '0/s' }), /^400 Invalid key_rate: the count/)
  for (const rate of ['1/999ms', '1/32d', '1/0']) t.match(await put({ rate }), /^400 .*period .* from 1s to 31d/)
  for (const concurrency of [0, -1, 1.5, '2', 2e9]) t.match(await put({ concurrency }), /^400 .*concurrency/)
  t.match(await put({ rate: 10 }), /^400 .*rate/)
  t.match(await put({ keyRate: '1/s' }), /^400 .*key_rate.*keyRate/)
  t.match(await put({ rate: '1/s' }, groups[1]), /^400 A broadcast group/)
  for (const duration_ms of [undefined, -1, 86_400_001]) {
    t.match(await refusalOf('POST', `${group}/pause-for`, { duration_ms }), /^400 .*duration_ms/)
  }
  t.strictSame((await cluster.ok('GET', `${queue}/groups`)).groups[0].limits, { rate: '10/s', key_rate: '5/h' })
  await cluster.ok('PUT', `${group}/limits`, {})
  await cluster.startNode(2)
  await cluster.nodes.registerAsOld([2])
  t.match(await put({ rate: '1/s' }), /^400 .*need all nodes to be upgraded/)
  t.match(await refusalOf('POST', `${group}/pause-for`, { duration_ms: 1 }), /^400 .*needs all nodes to be upgraded/)
  await cluster.startNode(2)
  await jobs.wait(2000)
  t.strictSame(await cluster.ok('PUT', `${group}/limits`, { rate: '1/s' }), { rate: '1/s' })
  Object.assign(cluster.nodes.services(1).metadata.image.brokers.get(2)!, { features: [] })
  t.match(await put({ rate: '2/s' }), /^400 .*beside Kafka's brokers/)
})

// Results, progress and waits over REST, on simulated nodes.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { recordsAt } from '../../../broker/delivery/delay/source-log.ts'
import { messageIdOf } from '../../../broker/delivery/jobs/message-id.ts'
import { encodeResult, MAX_RESULT_SIZE, resultRecord } from '../../../broker/delivery/results/format.ts'
import { resultsName } from '../../../broker/metadata/derived-topics.ts'
import { AdvanceBarrier } from '../../../broker/tiering/points/calls.ts'
import { callBackups, restoreQueue } from '../../../client/admin/backups.ts'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { readChunks } from '../../../client/records/reader.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import '../../../service/queues/restore/define.ts'
import { STORAGE_QUOTA } from '../../../service/queues/storage-quota.ts'
import { allow } from '../../broker/security/secured.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { KEY_PATH, masterKey, WITH_KEY } from '../../harness/nodes.ts'
import { HOUR_MS, jobClient, jobPath, LETTERS, SHORT } from './job-client.ts'
import { failure, QueueCluster } from './queue-cluster.ts'

await loadOperatorCalls()

const PLAIN = { key: null, value: Buffer.from('1'), headers: [] }
const UNKNOWN_JOB = [404, 10240460]

async function start(nodeCount: number, properties = {}) {
  const cluster = await QueueCluster.start(nodeCount, properties)
  const jobs = jobClient(cluster)
  const { simulation } = cluster.nodes
  const ack = (group: string, message: object[], options?) =>
    cluster.call('POST', `${group}/ack`, { independent: true, message }, options)
  return {
    cluster,
    jobs,
    ack,
    asOperator: () => cluster.nodes.localClient(1).as({ ...BROKER, principal: 'User:admin' }),
    /** Sends a job, and lets the group finish it with these fields. Resolves to its id. */
    async finish({ queue, group }: { queue: string; group: string }, fields: object): Promise<string> {
      const [id] = await jobs.send(queue, { body: 1 })
      const [{ handler }] = await jobs.receive(group, 1)
      const { body } = await ack(group, [{ handler, status: 'success', ...fields }])
      if (body.success !== 1) throw new Error(JSON.stringify(body))
      return id!
    },
    /** Begins a wait of a minute. The function resolves to its response, which must come within `limitMs`. */
    async beginWait(group: string, id: string, options?) {
      let response = null
      void cluster
        .begin('GET', `${group}/jobs/${id}/wait?time_wait=60`, undefined, options)
        .then((one) => (response = one))
      await jobs.wait(1000)
      if (response !== null) throw new Error(`the wait has ended early: ${JSON.stringify(response)}`)
      return async (limitMs = 300) => {
        await simulation.runUntil(() => response !== null, limitMs)
        return response!
      }
    },
    /** The number of results that the group's topic has. */
    storedCount(groupId: string): number {
      const logs = [0, 1, 2].flatMap(
        (at) => cluster.nodes.services(1).replicas.partition(resultsName(groupId), at)?.log ?? [],
      )
      return logs.reduce((sum, log) => sum + log.logEndOffset - log.earliestOffset, 0)
    },
  }
}

await t.test('on three nodes', async (t) => {
  const { cluster, jobs, ack, finish, beginWait, storedCount } = await start(3, replicationDefaults(3))
  const hasTopic = (groupId: string) =>
    cluster.nodes.services(1).metadata.image.topics.byName(resultsName(groupId)) !== undefined

  await t.test('each group has its own result, as the text that was sent, at every node', async (t) => {
    const created = await cluster.createQueue({}, [{ name: 'a' }, { name: 'b' }])
    const { queue, groups, groupId } = created
    const plain = await finish(created, {})
    t.notOk(hasTopic(groupId), 'a job that returns nothing creates nothing')
    await jobs.drain(groups[1]!)
    const [id] = await jobs.send(queue, { body: 1 })
    const texts = ['{"n": 12345678901234567890, "s": "é"}', 'null']
    for (const [at, group] of groups.entries()) {
      const ends = [await beginWait(group, id!, { node: 2 }), await beginWait(group, id!, { node: 3 })]
      const [{ handler }] = await jobs.receive(group)
      await cluster.ok(
        'POST',
        `${group}/ack`,
        `{"message":[{"handler":"${handler}","status":"success","result":${texts[at]}}]}`,
      )
      for (const end of ends) t.match((await end()).text, `"result":${texts[at]}}`)
    }
    for (const node of [1, 2, 3]) {
      const { text } = await cluster.call('GET', jobPath(queue, id!), undefined, { node })
      for (const one of texts) t.match(text, `"result":${one}}`)
    }
    t.strictSame(Object.keys(await cluster.ok('GET', `${groups[0]}/jobs/${plain}/wait`)), ['state', 'detail'])
  })

  await t.test('a repeated or a late success changes no result, and a reset lets a new run replace it', async (t) => {
    const { queue, group, groupId } = await cluster.createQueue({})
    const [id] = await jobs.send(queue, { body: 1 })
    const [late] = await cluster.receive(group, 'lock_seconds=1')
    await jobs.wait(1500)
    const [{ handler }] = await jobs.receive(group)
    for (const entry of [
      { handler, result: 1 },
      { handler, result: 2 },
      { handler: late!.handler, result: 3 },
    ]) {
      t.strictSame((await ack(group, [{ ...entry, status: 'success' }])).body.results, ['confirmed'])
      t.equal((await jobs.status(queue, id!)).result, 1)
    }
    t.equal(storedCount(groupId), 1)
    await jobs.reset(group)
    t.notOk('result' in (await jobs.status(queue, id!)))
    t.equal((await cluster.ok('GET', `${group}/jobs/${id}/wait?time_wait=0`)).state, 'waiting')
    await jobs.answer(group, (await jobs.receive(group))[0]!, 'success', { result: 4 })
    t.equal((await jobs.status(queue, id!)).result, 4)
  })

  await t.test('a wait ends at once, however its job does', async (t) => {
    const { queue, group } = await cluster.createQueue(LETTERS)
    const answer =
      (status: string, more = {}) =>
      async () =>
        jobs.answer(group, (await jobs.receive(group))[0]!, status, more)
    const cancel = (id: string) => jobs.cancel(queue, id)
    const cases = [
      [{}, answer('success'), { state: 'done' }],
      [{}, answer('success', { result_error: 'too large' }), { state: 'done', result_error: 'too large' }],
      [{}, answer('reject', { reason: 'no' }), { state: 'dead', last_error: 'no' }],
      [{}, cancel, { state: 'cancelled' }],
      [{ delay_time: HOUR_MS }, cancel, { state: 'cancelled' }],
      [{ delay_time: 1800 }, answer('success', { result: 'due' }), { state: 'done', result: 'due' }],
      [{}, () => jobs.reset(group, 'end'), { state: 'skipped' }],
    ] as const
    for (const [fields, act, expected] of cases) {
      const [id] = await jobs.send(queue, { body: 1, ...fields })
      const end = await beginWait(group, id!, { node: 2 })
      await act(id!)
      t.has((await end()).body, expected)
    }
    t.strictSame(failure(await cluster.call('GET', `${group}/jobs/nobody/wait`)), UNKNOWN_JOB)
    const [id] = await jobs.send(queue, { body: 1 })
    t.has(await cluster.ok('GET', `${group}/jobs/${id}/wait?time_wait=0.5`), { state: 'waiting' })
    const purged = await beginWait(group, id!)
    await cluster.ok('POST', `${queue}/purge`)
    t.strictSame(failure(await purged(6000)), UNKNOWN_JOB)
    const deleted = await beginWait(group, (await jobs.send(queue, { body: 1 }))[0]!)
    await cluster.ok('DELETE', queue)
    t.equal((await deleted(6000)).status, 404)
  })

  await t.test('a wait lasts through retries, a redrive and a priority, and ends with an expiry', async (t) => {
    const { queue, group } = await cluster.createQueue({ ...LETTERS, priorities: true })
    const [id] = await jobs.send(queue, { body: 1, priority: 'low' })
    await jobs.answer(group, (await jobs.receive(group))[0]!, 'reject')
    await jobs.redrive(group)
    const end = await beginWait(group, id!)
    await jobs.answer(group, (await jobs.receive(group))[0]!, 'fail', { delay_time: 0 })
    await jobs.answer(group, (await jobs.receive(group))[0]!, 'success', { result: 'at last' })
    t.equal((await end()).body.result, 'at last')
    t.equal((await jobs.status(queue, id!)).result, 'at last')
    const short = await cluster.createQueue(SHORT)
    const [unseen] = await jobs.send(short.queue, { body: 1 })
    await jobs.wait(30_000)
    t.equal((await (await beginWait(short.group, unseen!))(45_000)).body.state, 'expired')
  })

  await t.test("a wait right after its send gets its own job's result, and the counters agree at once", async (t) => {
    const created = await cluster.createQueue({ priorities: true })
    const { queue, group } = created
    await finish(created, { result: 0 })
    const messages = ['normal', 'high', 'normal', 'high', 'low'].map((priority, body) => ({ body, priority }))
    const sent = await cluster.ok('POST', `${queue}/messages`, { messages, return_id: true, request_id: 'one' })
    const waits = Promise.all(sent.messages.map(({ id }) => cluster.begin('GET', `${group}/jobs/${id}/wait`)))
    for (let left = messages.length; left > 0; left--) {
      const [{ handler, message }] = await jobs.receive(group, 1)
      await ack(group, [{ handler, status: 'success', result: message.body }])
    }
    t.has((await cluster.counters(queue))[0], { available: 0 })
    t.strictSame(
      (await cluster.complete(waits)).map(({ body }) => body.result),
      [0, 1, 2, 3, 4],
    )
  })

  await t.test('progress is that of the running attempt', async (t) => {
    const { queue, group } = await cluster.createQueue({})
    const [id] = await jobs.send(queue, { body: 1 })
    const [job] = await jobs.receive(group)
    await jobs.answer(group, job!, 'renew', { progress: { pages: 3 } })
    await jobs.answer(group, job!, 'renew', { lock_seconds: 1 })
    t.has(await jobs.status(queue, id!), { state: 'running', progress: { pages: 3 } })
    await jobs.wait(1000)
    await jobs.receive(group)
    const status = await jobs.status(queue, id!)
    t.strictSame([status.state, status.progress], ['running', undefined])
  })

  await t.test('a bad value is refused with its reason, and the job stays locked', async (t) => {
    const { queue, group } = await cluster.createQueue({})
    const [id] = await jobs.send(queue, { body: 1 })
    const [{ handler }] = await jobs.receive(group)
    const largest = 'x'.repeat(MAX_RESULT_SIZE - 2)
    for (const [fields, reason] of [
      [{ status: 'success', result: `${largest}x` }, /262145 bytes; the limit is 262144/],
      [{ status: 'renew', progress: 'é'.repeat(512) }, /1026 bytes; the limit is 1024/],
      [{ status: 'fail', result: 1 }, /Only the status success/],
      [{ status: 'success', progress: 1 }, /only renew takes progress/],
      [{ status: 'success', result: 1, result_error: 'no' }, /either result or result_error/],
    ] as const) {
      t.match((await ack(group, [{ handler, ...fields }])).body.message, reason)
    }
    t.match((await cluster.call('GET', `${group}/jobs/${id}/wait?time_wait=61`)).text, /time_wait/)
    await ack(group, [{ handler, status: 'success', result: largest }])
    t.equal((await jobs.status(queue, id!)).result, largest)
  })

  await t.test('a Kafka mode and a broadcast group refuse results and waits', async (t) => {
    const kafka = await cluster.createQueue({ queue_mode: 'KAFKA_HA' })
    const broadcast = await cluster.createQueue({}, [{ name: 'a', mode: 'broadcast' }])
    for (const [{ queue, group }, reason] of [
      [kafka, /Only NORMAL and FIFO/],
      [broadcast, /broadcast group/],
    ] as const) {
      const [id] = await jobs.send(queue, { body: 1 })
      const [{ handler }] = await cluster.receive(group, 'client_id=ann')
      const message = [{ handler, status: 'success', result: 1 }]
      t.strictSame((await ack(group, message)).body.results, ['no_results'])
      t.match((await cluster.call('POST', `${group}/ack`, { message })).text, reason)
      t.match((await cluster.call('GET', `${group}/jobs/${id}/wait`)).text, reason)
      t.equal((await cluster.ack(group, [{ handler }])).body.success, 1)
    }
  })

  await t.test('a purge erases the results, and so does the deletion of their group or queue', async (t) => {
    const [one, other] = [await cluster.createQueue({}), await cluster.createQueue({})]
    const id = await finish(one, { result: 1 })
    await finish(other, { result: 1 })
    await cluster.ok('POST', `${one.queue}/purge`)
    t.strictSame(failure(await cluster.call('GET', `${one.group}/jobs/${id}/wait`)), UNKNOWN_JOB)
    t.strictSame([storedCount(one.groupId), storedCount(other.groupId)], [0, 1])
    t.equal((await jobs.status(one.queue, await finish(one, { result: 2 }))).result, 2)
    await cluster.ok('DELETE', one.group)
    await cluster.ok('DELETE', other.queue)
    await jobs.wait(2000)
    t.strictSame([hasTopic(one.groupId), hasTopic(other.groupId)], [false, false])
  })

  await t.test('a purge erases a result that is stored while it runs', async (t) => {
    const created = await cluster.createQueue({})
    await finish(created, { result: 1 })
    await jobs.send(created.queue, { body: 2 })
    const [{ handler }] = await jobs.receive(created.group)
    const { delay } = cluster.nodes.services(1)
    const discard = delay.discard.bind(delay)
    const gate = Promise.withResolvers<void>()
    await jobs.send(created.queue, { body: 4, delay_time: HOUR_MS })
    delay.discard = (...partition) => gate.promise.then(() => discard(...partition))
    const purge = cluster.begin('POST', `${created.queue}/purge`)
    await jobs.wait(500)
    await ack(created.group, [{ handler, status: 'success', result: 2 }])
    t.equal(storedCount(created.groupId), 2)
    gate.resolve()
    await cluster.complete(purge)
    t.equal(storedCount(created.groupId), 0)
  })

  await t.test('an unfinished job keeps only the results of its own partition', async (t) => {
    const { topic, group, groupId } = await cluster.createQueue({ ...SHORT, expire: false })
    for (const index of [0, 1]) {
      const client = await cluster.nodes.connect(cluster.nodes.services(1).router.leaderOf(topic, index))
      await client.produce(topic, buildBatch({ records: [PLAIN] }), { index })
      const [job] = await cluster.receive(group, 'lock_seconds=600')
      if (index === 1) await jobs.answer(group, job!, 'success', { result: 1 })
    }
    t.equal(storedCount(groupId), 1)
    await jobs.wait(150_000)
    t.equal(storedCount(groupId), 0)
  })

  await t.test("a job does not run again while its results' leader is replaced", async (t) => {
    const leaderOf = (topic: string) => cluster.nodes.services(1).router.leaderOf(topic, 0)
    const create = async (left = 30) => {
      const one = await cluster.createQueue({ queue_mode: 'FIFO' })
      await finish(one, { result: 0 })
      const isApart = ![1, leaderOf(one.topic)].includes(leaderOf(resultsName(one.groupId)))
      return isApart || left === 0 ? one : await create(left - 1)
    }
    const { queue, group, groupId } = await create()
    const unused = await cluster.createQueue({})
    const [id] = await jobs.send(queue, { body: 1 })
    const [{ handler }] = await cluster.receive(group, 'lock_seconds=2')
    const lostId = leaderOf(resultsName(groupId))
    const { privateCalls } = cluster.nodes.services(leaderOf((await cluster.ok('GET', queue)).kafka_topic))
    const attempt = privateCalls.attempt.bind(privateCalls)
    let isCut = true
    privateCalls.attempt = (to, call, ...rest) => attempt(isCut && call.name === 'IssueToken' ? -1 : to, call, ...rest)
    const message = [{ handler, status: 'success', result: 1 }]
    const first = cluster.begin('POST', `${group}/ack`, { independent: true, message })
    await jobs.wait(3000)
    t.strictSame(await jobs.receive(group), [])
    cluster.nodes.node(lostId).crash()
    isCut = false
    await jobs.wait(20_000)
    await cluster.complete(first)
    t.strictSame((await ack(group, message)).body.results, ['confirmed'])
    t.equal((await jobs.status(queue, id!)).result, 1)
    t.equal((await jobs.status(unused.queue, await finish(unused, { result: 2 }))).result, 2, 'a first result too')
    await cluster.startNode(lostId)
    await jobs.wait(15_000)
  })

  await t.test('a result stays for as long as its job, and then goes', async (t) => {
    const created = await cluster.createQueue({ ...SHORT, expire: false }, [{ name: 'a' }, { name: 'slow' }])
    const id = await finish(created, { result: 'kept' })
    await jobs.wait(200_000)
    t.equal((await jobs.status(created.queue, id)).result, 'kept')
    await jobs.drain(created.groups[1]!)
    await jobs.wait(70_000)
    t.equal(storedCount(created.groupId), 0)
  })

  await t.test(
    'a leader that dies in the middle neither loses a result nor takes the lock from its worker',
    async (t) => {
      for (const isAppended of [false, true]) {
        let created = await cluster.createQueue({ queue_mode: 'FIFO' })
        const leaderOf = () => cluster.nodes.services(1).router.leaderOf(created.topic, 0)
        // Node 1 has the controller.
        for (let left = 20; leaderOf() === 1 && left > 0; left--)
          created = await cluster.createQueue({ queue_mode: 'FIFO' })
        const { queue, group } = created
        await finish(created, { result: 0 })
        const [id] = await jobs.send(queue, { body: 1 })
        const [{ handler }] = await cluster.receive(group, 'lock_seconds=120')
        const end = await beginWait(group, id!)
        const leaderId = leaderOf()
        const calls = cluster.nodes.services(leaderId).privateCalls
        const attempt = calls.attempt.bind(calls)
        calls.attempt = async (to, call, ...rest) => {
          if (call.name !== 'AppendCopy') return await attempt(to, call, ...rest)
          if (isAppended) await attempt(to, call, ...rest)
          return await new Promise(() => {})
        }
        void cluster
          .begin(
            'POST',
            `${group}/ack`,
            { message: [{ handler, status: 'success', result: 'first' }] },
            { node: leaderId },
          )
          .catch(() => {})
        await jobs.wait(1000)
        cluster.nodes.node(leaderId).crash()
        await jobs.wait(25_000)
        t.strictSame(await jobs.receive(group), [])
        t.strictSame((await ack(group, [{ handler, status: 'success', result: 'repeated' }])).body.results, [
          'confirmed',
        ])
        t.equal((await end(6000)).body.result, isAppended ? 'first' : 'repeated')
        await cluster.startNode(leaderId)
        await jobs.wait(15_000)
      }
    },
  )
})

await t.test('a wait for a recent job makes no search, and a later one reads few of the other results', async (t) => {
  const { cluster, jobs, ack, finish } = await start(1)
  const created = await cluster.createQueue({ queue_mode: 'FIFO' })
  const { queue, group, groupId } = created
  await finish(created, { result: 'first' })
  const ids: string[] = []
  const resultOf = (at: number) => `${at} `.padEnd(1000, 'x')
  while (ids.length < 2500) {
    const bodies = Array.from({ length: 100 }, (_, at) => ({ body: ids.length + at }))
    ids.push(...(await jobs.send(queue, ...bodies)))
    for (let left = bodies.length; left > 0;) {
      const received = await jobs.receive(group, 100)
      await ack(
        group,
        received.map(({ handler, message }) => ({ handler, status: 'success', result: resultOf(message.body) })),
      )
      left -= received.length
    }
  }
  const { replicas, jobs: finder } = cluster.nodes.services(1)
  const searches = t.capture(finder, 'find', finder.find)
  const sample = [0, 1, 999, 1000, 1500, 2000, 2001, 2250, 2499]
  for (const at of sample) t.equal((await cluster.ok('GET', `${group}/jobs/${ids[at]}/wait`)).result, resultOf(at))
  t.equal(searches().length, 0)
  for (const at of sample) t.equal((await jobs.status(queue, ids[at]!)).result, resultOf(at))
  const { log } = replicas.partition(resultsName(groupId), 0)!
  const reads = t.capture(log, 'read', log.read)
  for (const at of sample) {
    t.equal((await jobs.status(queue, ids[at]!)).result, resultOf(at))
    t.strictSame([...new Set(reads().map(({ args: [offset] }) => offset))], [at + 1])
  }
})

await t.test('records that share an id', async (t) => {
  const { cluster, jobs, ack, finish, beginWait } = await start(1)
  /** The records are all in one partition, and the group has results from the start. */
  async function create() {
    const created = await cluster.createQueue({ queue_mode: 'FIFO' })
    const { queue, group, topic } = created
    await finish(created, { result: 0 })
    return {
      ...created,
      produce(id: string) {
        const record = { ...PLAIN, headers: [{ key: 'dms.id', value: Buffer.from(id) }] }
        return cluster.complete(cluster.nodes.services(1).producer.send(topic, 0, [record]))
      },
      async finishNext(result?: string) {
        const [{ handler }] = await jobs.receive(group, 1)
        await ack(group, [{ handler, status: 'success', result }])
      },
      async shown(id: string) {
        const both = [await jobs.status(queue, id), await cluster.ok('GET', `${group}/jobs/${id}/wait?time_wait=0`)]
        return both.map(({ state, result }) => [state, result])
      },
    }
  }
  const twice = (state: string, result?: string) => [
    [state, result],
    [state, result],
  ]
  async function restart() {
    await jobs.restart()
    await cluster.logIn()
  }

  await t.test('a job keeps its result when a later record with its id gets another', async (t) => {
    for (const pauseMs of [0, 1000]) {
      const { queue, produce, finishNext, shown } = await create()
      const [id] = await jobs.send(queue, { body: 'own' })
      await jobs.wait(pauseMs)
      await produce(id!)
      await finishNext('own')
      t.strictSame(await shown(id!), twice('done', 'own'))
      await finishNext('twin')
      t.strictSame(await shown(id!), twice('done', 'own'))
      t.equal((await cluster.ok('GET', jobPath(queue, id!))).message.body, 'own')
      await restart()
      t.strictSame(await shown(id!), twice('done', 'own'))
    }
  })

  await t.test("a producer's own id names its latest record, which inherits no result", async (t) => {
    const { group, produce, finishNext, shown } = await create()
    await produce('mine')
    await produce('mine')
    const end = await beginWait(group, 'mine')
    await finishNext('first')
    await finishNext('second')
    t.equal((await end()).body.result, 'second')
    t.strictSame(await shown('mine'), twice('done', 'second'))
    await produce('mine')
    await finishNext()
    t.strictSame(await shown('mine'), twice('done'))
  })

  await t.test('a record with the id of a delayed job does not end a wait while that job is held', async (t) => {
    for (const pauseMs of [0, 1000]) {
      const { queue, group, produce, finishNext, shown } = await create()
      const [id] = await jobs.send(queue, { body: 'own', delay_time: 20_000 })
      await jobs.wait(pauseMs)
      await produce(id!)
      await finishNext('twin')
      t.strictSame(await shown(id!), twice('delayed'))
      // The job is due for a while before it reaches the queue's topic.
      const { privateCalls } = cluster.nodes.services(1)
      const toBroker = privateCalls.toBroker.bind(privateCalls)
      const gate = Promise.withResolvers<void>()
      privateCalls.toBroker = async (to, call, ...rest) => {
        if (call.name === 'AppendMoved') await gate.promise
        return await toBroker(to, call, ...rest)
      }
      const end = await beginWait(group, id!)
      await jobs.wait(20_000)
      t.strictSame(await shown(id!), twice('delayed'))
      gate.resolve()
      await jobs.wait(1500)
      await finishNext('own')
      // Once the inlet has forgotten the job, nothing tells the two records apart.
      const { message } = await cluster.ok('GET', jobPath(queue, id!))
      const result = message.body === 'own' ? 'own' : 'twin'
      t.equal((await end()).body.result, result)
      t.strictSame(await shown(id!), twice('done', result))
    }
  })
})

await t.test('only those who may consume from the group see its results and progress', async (t) => {
  const { cluster, jobs, finish, beginWait } = await start(1, {
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'super.users': 'User:admin;RestUser:admin',
  })
  const created = await cluster.createQueue({})
  const { queue, group, groupId, topic } = created
  const id = await finish(created, { result: 'SECRET' })
  const createAcls = (...acls: object[]) =>
    cluster.complete(cluster.nodes.localClient(1).send(BROKER, 'CreateAcls', { creations: acls }))
  const deny = (principal: string, type, name: string) => ({
    ...allow('read', type, name),
    principal,
    permissionType: 2,
  })
  const [member, reader, stranger] = [
    await cluster.admin.addUser('member', 'user'),
    await cluster.admin.addUser('reader', 'read-only'),
    await cluster.admin.addUser('stranger', 'full', 'other'),
  ]
  const seenBy = async (as) => {
    const paths = [jobPath(queue, id), `${group}/jobs/${id}/wait`]
    const seen = []
    for (const path of paths) seen.push((await cluster.call('GET', path, undefined, { as })).text.includes('SECRET'))
    return seen
  }
  t.strictSame(
    [await seenBy(member), await seenBy(reader), await seenBy(stranger)],
    [
      [true, true],
      [false, false],
      [false, false],
    ],
  )
  const [next] = await jobs.send(queue, { body: 2 })
  const end = await beginWait(group, next!, { as: member })
  await createAcls(deny('User:member', 'group', groupId))
  await jobs.answer(group, (await jobs.receive(group))[0]!, 'success', { result: 'SECRET' })
  t.equal((await end()).status, 403)
  t.strictSame(await seenBy(member), [false, false])

  const client = await cluster.nodes.connect(1)
  const fetch = async () => (await client.fetch(resultsName(groupId), 0)).errorCode
  t.equal(await fetch(), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  await createAcls({ ...allow('read', 'topic', '*'), principal: 'User:ANONYMOUS' })
  t.equal(await fetch(), ErrorCode.NONE)
  await createAcls(deny('User:ANONYMOUS', 'topic', topic))
  t.equal(await fetch(), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const browsed = await cluster.complete(
    cluster.admin.send('POST', `/milena/v1/topics/${resultsName(groupId)}/messages/search`, {}),
  )
  t.match([browsed.status, browsed.text], [403, /belongs to the queue/])
})

await t.test('results are encrypted, backed up and restored as their queue is', async (t) => {
  const { 'milena.encryption.key.file': _, ...bucket } = TIERING
  const { cluster, jobs, finish, asOperator } = await start(1, { ...bucket, 'milena.backup.enable': 'true' })
  cluster.nodes.writeFile(1, KEY_PATH, masterKey(1))
  await cluster.startNode(1, WITH_KEY)
  await jobs.wait(5000)
  await cluster.logIn()
  const created = await cluster.createQueue({ name: 'mail', ...LETTERS })
  await finish(created, { result: 'IN THE CLEAR' })
  await cluster.complete(
    alterConfigs(asOperator(), topicResource(created.topic), { 'milena.encryption.enable': 'true' }),
  )
  const id = await finish(created, { result: 'TOP SECRET' })
  await (await cluster.nodes.connect(1)).produce(created.topic, buildBatch({ records: [PLAIN] }))
  await jobs.answer(created.group, (await jobs.receive(created.group))[0]!, 'success', { result: 'of Kafka' })
  await jobs.wait(1000)
  t.not(cluster.nodes.filesWith(1, 'IN THE CLEAR').length, 0)
  t.strictSame(cluster.nodes.filesWith(1, 'TOP SECRET'), [])
  await cluster.complete(callBackups(asOperator(), 'take'))
  await cluster.ok('DELETE', created.queue)
  await jobs.wait(3000)
  const request = { queue: 'mail', project: null, name: null, point: null, acceptsGaps: false, validateOnly: false }
  await cluster.complete(restoreQueue(asOperator(), request))
  await jobs.wait(20_000)
  const back = { queue: '/queues/mail', group: '/queues/mail/groups/a' }
  t.has(await cluster.ok('GET', `${back.group}/jobs/${id}/wait`), { state: 'done', result: 'TOP SECRET' })
  const restored = (await cluster.ok('GET', back.queue)).kafka_topic
  const endOffset = BigInt(cluster.nodes.services(1).replicas.partition(restored, 0)!.log.logEndOffset)
  const chunks = readChunks(asOperator(), restored, [{ partition: 0, offset: 0n, endOffset }])
  const last = (await cluster.complete(Array.fromAsync(chunks))).flatMap(({ records }) => records).at(-1)!
  t.equal((await jobs.status(back.queue, messageIdOf(restored, last))).result, 'of Kafka')
  t.equal((await jobs.status(back.queue, await finish(back, { result: 'NEW SECRET' }))).result, 'NEW SECRET')
  t.strictSame(cluster.nodes.filesWith(1, 'P SECRET').concat(cluster.nodes.filesWith(1, 'NEW SECRET')), [])
})

await t.test("a queue takes results after a restore from the moment of its group's first result", async (t) => {
  const { 'milena.encryption.key.file': _, ...bucket } = TIERING
  for (const hasTopic of [false, true]) {
    const { cluster, jobs, finish, asOperator } = await start(1, { ...bucket, 'milena.backup.enable': 'true' })
    const { queue, group, groupId } = await cluster.createQueue({ name: 'mail' })
    await jobs.send(queue, { body: 1 })
    const message = [{ handler: (await jobs.receive(group))[0]!.handler, status: 'success', result: 1 }]
    await cluster.complete(callBackups(asOperator(), 'take'))
    const { catalog, metadata, privateCalls } = cluster.nodes.services(1)
    // Without a term the reconciler creates nothing.
    const term = t.capture(catalog, 'term', hasTopic ? catalog.term : () => null)
    const toBroker = privateCalls.toBroker.bind(privateCalls)
    let acknowledged: Promise<unknown> | undefined
    privateCalls.toBroker = async (to, call, ...rest) => {
      if (call.name === AdvanceBarrier.name) {
        acknowledged ??= cluster.begin('POST', `${group}/ack`, { message })
        await acknowledged
      }
      return await toBroker(to, call, ...rest)
    }
    await cluster.complete(callBackups(asOperator(), 'take'))
    t.equal(metadata.image.topics.byName(resultsName(groupId)) !== undefined, hasTopic)
    term.restore()
    const request = { queue: 'mail', project: null, name: 'back', point: null, acceptsGaps: true, validateOnly: false }
    await cluster.complete(restoreQueue(asOperator(), request))
    await jobs.wait(20_000)
    const back = { queue: '/queues/back', group: '/queues/back/groups/a' }
    await jobs.drain(back.group)
    t.equal((await jobs.status(back.queue, await finish(back, { result: 2 }))).result, 2)
  }
})

await t.test("a queue's own choice of backups holds for its results", async (t) => {
  const { 'milena.encryption.key.file': _, ...bucket } = TIERING
  const { cluster, jobs, finish, asOperator } = await start(1, { ...bucket, 'milena.backup.enable': 'true' })
  const created = await cluster.createQueue({})
  const choiceOf = (topic: string) => cluster.nodes.services(1).config.topicConfigs(topic).get('milena.backup.enable')
  await cluster.complete(alterConfigs(asOperator(), topicResource(created.topic), { 'milena.backup.enable': 'false' }))
  await finish(created, { result: 1 })
  t.equal(choiceOf(resultsName(created.groupId)), 'false')
  await cluster.complete(alterConfigs(asOperator(), topicResource(created.topic), { 'milena.backup.enable': 'true' }))
  await jobs.wait(7000)
  t.equal(choiceOf(resultsName(created.groupId)), 'true')
})

await t.test('results gain replicas when the cluster grows', async (t) => {
  const { cluster, jobs, finish } = await start(1)
  const created = await cluster.createQueue({})
  await finish(created, { result: 1 })
  for (const id of [2, 3]) await cluster.startNode(id)
  const countsOf = (topic: string) =>
    cluster.nodes
      .services(1)
      .metadata.image.topics.byName(topic)!
      .partitions.map(({ isr }) => isr.length)
  const counts = () => [created.topic, resultsName(created.groupId)].flatMap(countsOf)
  for (let left = 60; left > 0 && counts().some((count) => count < 3); left--) await jobs.wait(10_000)
  t.strictSame(counts(), [3, 3, 3, 3, 3, 3])
})

await t.test('no client can create or fill the topic of results', async (t) => {
  const { cluster, finish } = await start(1, {
    'authorizer.class.name': STANDARD_AUTHORIZER,
    'super.users': 'User:admin;RestUser:admin',
    'allow.everyone.if.no.acl.found': 'true',
  })
  const created = await cluster.createQueue({})
  const name = resultsName(created.groupId)
  const local = cluster.nodes.localClient(1)
  const topics = [name, name.replace('.', '_'), 'job-results.mine'].map((name) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }))
  const response = await cluster.complete(
    local.send({ ...BROKER, principal: 'User:eve' }, 'CreateTopics', { topics, timeoutMs: 5000, validateOnly: false }),
  )
  t.strictSame(
    response!.topics.flatMap((one) => (one.errorCode === ErrorCode.NONE ? one.name : [])),
    ['job-results.mine'],
  )
  await finish(created, { result: 1 })
  const creations = [{ ...allow('write', 'topic', '*'), principal: 'User:ANONYMOUS' }]
  await cluster.complete(local.send(BROKER, 'CreateAcls', { creations }))
  const client = await cluster.nodes.connect(1)
  t.equal(
    (await client.produce(name, buildBatch({ records: [PLAIN] }))).errorCode,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  )
})

await t.test('a topic that had the name before the first result gives no results and gets none', async (t) => {
  const { cluster, jobs, ack, finish, storedCount, asOperator } = await start(1)
  const created = await cluster.createQueue({ queue_mode: 'FIFO' })
  const { queue, group, groupId } = created
  const name = resultsName(groupId)
  const topics = [{ name, numPartitions: 3, replicationFactor: 1, assignments: [], configs: [] }]
  await cluster.complete(asOperator().send('CreateTopics', { topics, timeoutMs: 5000, validateOnly: false }))
  const id = await finish(created, {})
  const partition = cluster.nodes.services(1).replicas.partition(created.topic, 0)!
  const [job] = await cluster.complete(recordsAt(partition, [0], async () => {}))
  const forged = resultRecord({ ...job!, partition: 0 }, 0, encodeResult({ kind: 'json', text: '"FORGED"' }))
  const client = await cluster.nodes.connect(1)
  for (const index of [0, 1, 2]) await client.produce(name, buildBatch({ records: [forged] }), { index })
  t.strictSame(Object.keys(await cluster.ok('GET', `${group}/jobs/${id}/wait`)), ['state', 'detail'])
  const [next] = await jobs.send(queue, { body: 2 })
  const message = [{ handler: (await jobs.receive(group))[0]!.handler, status: 'success', result: 'SECRET' }]
  t.strictSame((await ack(group, message)).body.results, ['no_results'])
  t.match((await cluster.call('POST', `${group}/ack`, { message })).text, /which is not its own/)
  t.equal(storedCount(groupId), 3)
  await cluster.complete(asOperator().send('DeleteTopics', { topics: [{ name, topicId: ZERO_UUID }], timeoutMs: 5000 }))
  t.strictSame((await ack(group, message)).body.results, ['confirmed'])
  t.equal((await jobs.status(queue, next!)).result, 'SECRET')
})

await t.test('a queue goes on without results if their topic cannot be created', async (t) => {
  // The queue's topic and its inlet have three partitions each.
  const { cluster, jobs, ack } = await start(1, { 'milena.limit.partitions': '6' })
  const { queue, group } = await cluster.createQueue({})
  await jobs.send(queue, { body: 1 })
  const [{ handler }] = await jobs.receive(group)
  t.strictSame((await ack(group, [{ handler, status: 'success', result: 1 }])).body.results, ['no_results'])
  t.strictSame((await ack(group, [{ handler, status: 'success' }])).body.results, ['confirmed'])
  const { groups } = await cluster.ok('POST', `${queue}/groups`, { groups: [{ name: 'b' }] })
  t.equal((await jobs.receive(`${queue}/groups/${groups[0].id}`)).length, 1)
  await cluster.ok('POST', `${queue}/purge`)
})

await t.test('a wait tells how its job has ended to a caller who may not read dead letters', async (t) => {
  const { cluster, jobs, finish } = await start(1)
  const created = await cluster.createQueue(LETTERS)
  const { queue, group } = created
  const done = await finish(created, {})
  const dead = await finish(created, { status: 'reject', reason: 'SECRET' })
  await jobs.wait(1000)
  const policies = [{ effect: 'Deny', users: ['admin'], actions: ['DMS:ConsumeDeadLetters'] }]
  await cluster.ok('PUT', `${queue}/policies`, { policies })
  t.equal((await cluster.ok('GET', `${group}/jobs/${done}/wait`)).state, 'done')
  t.strictSame(await cluster.ok('GET', `${group}/jobs/${dead}/wait`), {
    state: 'dead',
    detail: 'It has failed for good.',
  })
})

await t.test("a redriven job has its last run's result, also for a caller who may not read dead letters", async (t) => {
  const { cluster, jobs, ack, finish } = await start(1)
  const created = await cluster.createQueue(LETTERS)
  const { queue, group } = created
  const id = await finish(created, { result: 'first' })
  await jobs.reset(group)
  await jobs.answer(group, (await jobs.receive(group))[0]!, 'reject')
  await jobs.redrive(group)
  const [{ handler }] = await jobs.receive(group, 1)
  await ack(group, [{ handler, status: 'success', result: 'last' }])
  const policies = [{ effect: 'Deny', users: ['admin'], actions: ['DMS:ConsumeDeadLetters'] }]
  await cluster.ok('PUT', `${queue}/policies`, { policies })
  t.has(await jobs.status(queue, id), { state: 'done', result: 'last' })
  t.has(await cluster.ok('GET', `${group}/jobs/${id}/wait`), { state: 'done', result: 'last' })
})

await t.test('results count in the quota, and a job ends even when they have no room', async (t) => {
  const { cluster, jobs, ack } = await start(1, { [STORAGE_QUOTA]: '200000' })
  const { queue, group } = await cluster.createQueue({})
  const ids = await jobs.send(queue, ...Array.from({ length: 6 }, (_, body) => ({ body })))
  for (const { handler } of await jobs.receive(group)) {
    t.equal((await ack(group, [{ handler, status: 'success', result: 'x'.repeat(210_000) }])).body.success, 1)
    await jobs.wait(1500)
  }
  t.strictSame(failure(await cluster.call('POST', `${queue}/messages`, { messages: [{ body: 1 }] })), [400, 10240020])
  t.equal((await jobs.status(queue, ids[3]!)).result.length, 210_000)
  t.match(await jobs.status(queue, ids[5]!), { state: 'done', result_error: /storage quota/ })
})

await t.test('results, progress and waits are refused while a node of release 0.8 is registered', async (t) => {
  const { cluster, jobs, ack } = await start(1)
  const { queue, group } = await cluster.createQueue({})
  await cluster.startNode(2)
  await cluster.nodes.registerAsOld([2])
  const [id] = await jobs.send(queue, { body: 1 }, { body: 2 })
  const [first, second] = await cluster.receive(group, 'lock_seconds=600')
  const success = { handler: first!.handler, status: 'success', result: 1 }
  const others = [
    { handler: first!.handler, status: 'renew', progress: 1 },
    { handler: second!.handler, status: 'success' },
  ]
  t.strictSame((await ack(group, [success, ...others])).body.results, ['no_results', 'no_results', 'confirmed'])
  t.match((await cluster.call('GET', `${group}/jobs/${id}/wait`)).text, /once all nodes run Milena 0.9/)
  await cluster.startNode(2)
  await jobs.wait(15_000)
  t.strictSame((await ack(group, [success])).body.results, ['confirmed'])
  t.equal((await cluster.ok('GET', `${group}/jobs/${id}/wait`)).result, 1)
})

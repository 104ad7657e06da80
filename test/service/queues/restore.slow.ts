// A single queue comes back from a backup, into the running cluster.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { createAcls } from '../../../client/admin/acls.ts'
import { callBackups, restoreQueue } from '../../../client/admin/backups.ts'
import { alterConfigs, topicResource } from '../../../client/admin/configs.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import '../../../service/queues/restore/define.ts'
import '../../../service/queues/schedules/scheduler.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { createReplicated, KEY_PATH, masterKey, WITH_KEY } from '../../harness/nodes.ts'
import { jobClient } from './job-client.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

await loadOperatorCalls()

const { 'milena.encryption.key.file': _, ...BUCKET } = TIERING
const BACKUP = { ...BUCKET, 'milena.backup.enable': 'true' }
const ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
  'allow.everyone.if.no.acl.found': 'true',
}
const LETTERS = { redrive_policy: 'enable', max_consume_count: 1 }
const DELAY_MS = 150_000

async function backedUp(nodeCount: number, properties = {}) {
  const cluster = await QueueCluster.start(nodeCount, { ...BACKUP, ...properties })
  const as = (principal = 'User:admin') => cluster.nodes.localClient(1).as({ ...BROKER, principal })
  const call = (kind, request?) => cluster.complete(callBackups(as(), kind, request))
  const begin = (queue: string, options = {}, client = as()) => {
    const defaults = { project: null, name: null, point: null, acceptsGaps: false, validateOnly: false }
    return cluster.complete(restoreQueue(client, { queue, ...defaults, ...options }))
  }
  /** Resolves to the paths of the queue and its groups, once it is ready. */
  async function opened({ id }: { id: string }) {
    const queue = `/queues/${id}`
    await cluster.nodes.simulation.runUntil(() => cluster.nodes.services(1).catalog.get({ name: 'queue-status' }, id))
    const { groups } = await cluster.ok('GET', `${queue}/groups`)
    return { queue, groups: groups.map((group) => `${queue}/groups/${group.id}`) }
  }
  return { cluster, jobs: jobClient(cluster), as, call, begin, opened }
}

/** Holds up results and dead letters, before or after their append. Returns the function that lets them go on. */
function holdCopies(cluster: QueueCluster, isAppended: boolean): () => void {
  const calls = cluster.nodes.services(1).privateCalls
  const [attempt, gate] = [calls.attempt.bind(calls), Promise.withResolvers<void>()]
  calls.attempt = async (to, one, ...rest) => {
    if (one.name === 'AppendCopy' && !isAppended) await gate.promise
    const response = await attempt(to, one, ...rest)
    if (one.name === 'AppendCopy') await gate.promise
    return response
  }
  return gate.resolve
}

for (const [nodeCount, codec] of [
  [1, 'gzip'],
  [3, 'producer'],
] as const) {
  t.test(`a deleted queue comes back with every job in its state, on ${nodeCount} nodes`, async (t) => {
    const { cluster, jobs, as, call, begin, opened } = await backedUp(nodeCount)
    const definition = { name: 'mail', description: 'Reminders', ack_wait: 77, ...LETTERS }
    const { queue, topic, groups } = await cluster.createQueue(definition, [{ name: 'a' }, { name: 'b' }])
    await cluster.complete(alterConfigs(as(), topicResource(topic), { 'compression.type': codec }))
    const settle = async (body: string, status: string) => {
      const [id] = await jobs.send(queue, { body })
      await jobs.answer(groups[0]!, (await jobs.receive(groups[0]!))[0]!, status)
      return id!
    }
    await settle('done', 'success')
    await settle('retried', 'fail')
    await jobs.wait(2000)
    const deadId = await settle('dead', 'fail')
    await jobs.wait(2000)
    await cluster.ok('POST', `${groups[0]}/deadletters/resend`, { messages: [{ partition: 0, message_offset: 0 }] })
    const [, , , ...cancelled] = await jobs.send(
      queue,
      { body: 'waiting' },
      { body: 'released', delay_time: 1000 },
      { body: 'delayed', delay_time: DELAY_MS },
      { body: 'cancelled' },
      { body: 'cancelled later', delay_time: DELAY_MS },
    )
    await jobs.cancel(queue, ...cancelled)
    await cluster.ok('PUT', `${queue}/schedules/yearly`, { cron: '0 0 29 2 *', message: { body: 'leap' } })
    await jobs.wait(3000)
    await call('take')
    t.match((await call('describe')).queues, [{ name: 'mail', project: 'default' }])
    await cluster.ok('DELETE', queue)
    await jobs.wait(3000)
    await call('take')
    t.not((await call('list', { topic: 'mail' })).length, 0)

    const back = await opened(await begin('mail'))
    await jobs.wait(20_000)
    t.has(await cluster.ok('GET', back.queue), { name: 'mail', description: 'Reminders', ack_wait: 77 })
    t.has(await cluster.ok('GET', `${back.queue}/schedules/yearly`), { status: 'active', message: { body: 'leap' } })
    t.strictSame(await jobs.states(back.queue, deadId), ['dead', 'waiting'])
    t.strictSame(await jobs.drain(back.groups[0]), ['released', 'retried', 'waiting'])
    t.strictSame(await jobs.drain(back.groups[1]), ['dead', 'done', 'released', 'retried', 'waiting'])
    await jobs.redrive(back.groups[0])
    t.strictSame(await jobs.drain(back.groups[0]), ['dead'])
    await call('confirm')
    await cluster.startNode(1)
    await jobs.wait(DELAY_MS)
    await jobs.send(back.queue, { body: 'new', delay_time: 100 })
    await jobs.wait(1000)
    for (const group of back.groups) t.strictSame(await jobs.drain(group), ['delayed', 'new'])
    const { topics } = cluster.nodes.services(1).metadata.image
    const copies = [...topics.values()].filter(({ name }) => /^(k-|dlq\.)/.test(name))
    t.strictSame(
      copies.map(({ partitions }) => partitions[0].isr.length),
      Array(4).fill(nodeCount),
    )
  })
}

t.test('a copy leaves its original alone, has paused schedules, and survives a crash in its download', async (t) => {
  const { cluster, jobs, call, begin, opened } = await backedUp(1)
  const { queue, group } = await cluster.createQueue({ name: 'mail' })
  await jobs.send(queue, { body: 'old' }, { body: 'later', delay_time: 60_000 })
  await cluster.ok('PUT', `${queue}/schedules/yearly`, { cron: '0 0 29 2 *', message: { body: 'leap' } })
  const { id: point } = await call('take')
  await jobs.send(queue, { body: 'new' })
  await t.rejects(begin('mail'), /the queue mail exists, and is never overwritten/)
  for (const name of ['a b', 'copy.fifo']) await t.rejects(begin('mail', { name }), /A queue's name has/)
  await t.rejects(begin('mail', { name: 'copy', project: 'other' }), /no restore point has records of the queue mail/)
  await begin('mail', { name: 'copy', validateOnly: true })
  cluster.nodes.simulation.bucket.faults.latencyMs = [300, 300]
  const restored = await begin('mail', { name: 'copy', point })
  t.not((await call('progress')).topics.length, 0)
  await cluster.startNode(1)
  const copy = await opened(restored)
  await jobs.wait(60_000)
  t.strictSame(await jobs.drain(copy.groups[0]), ['later', 'old'])
  t.strictSame(await jobs.drain(group), ['later', 'new', 'old'])
  t.has(await cluster.ok('GET', `${copy.queue}/schedules/yearly`), { status: 'paused' })
})

t.test('a restored job has ended in the way in which it did', async (t) => {
  const { cluster, jobs, call, begin, opened } = await backedUp(1)
  const { queue, group } = await cluster.createQueue({ name: 'mail', queue_mode: 'FIFO', ...LETTERS })
  const ids = await jobs.send(queue, { body: 'skipped' })
  await jobs.reset(group, 'end')
  for (const status of ['success', 'reject']) {
    ids.push(...(await jobs.send(queue, { body: status })))
    await jobs.answer(group, (await jobs.receive(group))[0]!, status)
  }
  await jobs.wait(3000)
  await call('take')
  const back = await opened(await begin('mail', { name: 'copy' }))
  await jobs.wait(20_000)
  for (const [at, state] of ['skipped', 'done', 'dead'].entries()) {
    t.strictSame(await jobs.states(back.queue, ids[at]!), [state])
  }
})

/** From now on restore points lack the removals, as those of release 0.8 do. */
function saveNoRemovals({ nodes }: QueueCluster): void {
  const coordinator = nodes.services(1).shareCoordinator
  const forEachMachine = coordinator.forEachMachine.bind(coordinator)
  const stripped = ([id, { key, state }]) => [id, { key, state: { ...state, removals: undefined } }] as const
  coordinator.forEachMachine = (visit) =>
    forEachMachine((machine, index) => {
      const states = new Map(Array.from(machine.states, stripped))
      visit(Object.create(machine, { states: { value: states } }), index)
    })
}

t.test('a point of 0.8 tells nothing of the jobs that had ended, and its open jobs end as usual', async (t) => {
  const { cluster, jobs, call, begin, opened } = await backedUp(1)
  saveNoRemovals(cluster)
  const { queue, group } = await cluster.createQueue({ name: 'mail', ...LETTERS, max_consume_count: 3 })
  const settle = async (path: string, statuses: Record<string, string>) => {
    for (const one of await jobs.receive(path)) {
      const status = statuses[String(one.message.body)]
      if (status !== undefined) await jobs.answer(path, one, status)
    }
  }
  const names = ['finished', 'open', 'dying', 'finished behind', 'dead behind']
  const ids = await jobs.send(queue, ...names.map((body) => ({ body })))
  await settle(group, Object.fromEntries(names.map((name) => [name, 'reject'])))
  await jobs.reset(group)
  await settle(group, { finished: 'success', 'finished behind': 'success', 'dead behind': 'reject' })
  await jobs.wait(3000)
  await call('take')
  const back = await opened(await begin('mail', { name: 'copy' }))
  await jobs.wait(60_000)
  const states = () => Array.fromAsync(ids, async (id) => (await jobs.status(back.queue, id)).state)
  t.strictSame(await states(), ['unknown', 'retrying', 'retrying', 'unknown', 'unknown'])
  await settle(back.groups[0], { open: 'success', dying: 'reject' })
  t.strictSame(await states(), ['unknown', 'done', 'dead', 'unknown', 'unknown'])
  await jobs.reset(back.groups[0])
  t.strictSame(await jobs.drain(back.groups[0]), names.toSorted())
  t.strictSame(await states(), Array(5).fill('done'))
})

t.test('a job whose dead letter was on its way in a point of 0.8 is never shown as done', async (t) => {
  for (const isAppended of [false, true]) {
    const { cluster, jobs, call, begin, opened } = await backedUp(1)
    saveNoRemovals(cluster)
    const { queue, group } = await cluster.createQueue({ name: 'mail', ...LETTERS })
    const [id] = await jobs.send(queue, { body: 1 })
    const [{ handler }] = await jobs.receive(group)
    const release = holdCopies(cluster, isAppended)
    const rejected = cluster.begin('POST', `${group}/ack`, { message: [{ handler, status: 'reject' }] })
    await jobs.wait(1000)
    await call('take')
    release()
    await cluster.complete(rejected)
    const back = await opened(await begin('mail', { name: 'copy' }))
    await jobs.wait(60_000)
    t.strictSame(await jobs.drain(back.groups[0]), [])
    t.strictSame(await jobs.states(back.queue, id!), [isAppended ? 'unknown' : 'dead'])
  }
})

t.test('a partial point has the cancellations that belong to its records', async (t) => {
  const { cluster, jobs, call, begin, opened } = await backedUp(1)
  const { queue } = await cluster.createQueue({ name: 'mail' })
  const later = (body: string) => ({ body, delay_time: DELAY_MS })
  const [early] = await jobs.send(queue, later('cancelled early'), later('delayed'))
  await jobs.cancel(queue, early!)
  await cluster.startNode(2)
  await createReplicated(await cluster.nodes.connect(1), 'offline', [2])
  await jobs.wait(3000)
  await call('take')
  await cluster.nodes.stop(2)
  const [, ...cancelled] = await jobs.send(queue, { body: 'waiting' }, { body: 'cancelled' }, later('cancelled later'))
  await jobs.cancel(queue, ...cancelled)
  const { id: point, timeMs, completeMs } = await call('take')
  t.ok(completeMs < timeMs)
  const back = await opened(await begin('mail', { name: 'copy', point, acceptsGaps: true }))
  await jobs.wait(DELAY_MS)
  t.strictSame(await jobs.drain(back.groups[0]), ['delayed', 'waiting'])
})

t.test('the dead letters and results of a partial point say nothing of the jobs that run again', async (t) => {
  const { cluster, jobs, call, begin, opened } = await backedUp(1)
  const { queue, group } = await cluster.createQueue({ name: 'mail', partition_count: 1, ...LETTERS })
  const ids = await jobs.send(queue, { body: 0 }, { body: 1 }, { body: 2 })
  await jobs.answer(group, (await jobs.receive(group, 1))[0]!, 'success', { result: 'saved' })
  await cluster.startNode(2)
  await createReplicated(await cluster.nodes.connect(1), 'offline', [2])
  await jobs.wait(3000)
  await call('take')
  await cluster.nodes.stop(2)
  const [failing, succeeding] = await jobs.receive(group)
  await jobs.answer(group, failing!, 'reject')
  await jobs.answer(group, succeeding!, 'success', { result: 'ahead' })
  const { id: point } = await call('take')
  const back = await opened(await begin('mail', { name: 'copy', point, acceptsGaps: true }))
  t.strictSame(await jobs.drain(back.groups[0]), [1, 2])
  const shown = []
  for (const id of ids) shown.push(await jobs.status(back.queue, id))
  t.strictSame(
    shown.map(({ state, result }) => [state, result]),
    [
      ['done', 'saved'],
      ['done', undefined],
      ['done', undefined],
    ],
  )
})

t.test('the same holds for a queue that is younger than the last complete point', async (t) => {
  const { cluster, jobs, call, begin, opened } = await backedUp(1)
  await cluster.startNode(2)
  await createReplicated(await cluster.nodes.connect(1), 'offline', [2])
  await jobs.wait(3000)
  await call('take')
  await cluster.nodes.stop(2)
  const { queue, group } = await cluster.createQueue({ name: 'mail', partition_count: 1, ...LETTERS })
  const ids = await jobs.send(queue, { body: 0 }, { body: 1 })
  const [failing, succeeding] = await jobs.receive(group)
  await jobs.answer(group, failing!, 'reject')
  await jobs.answer(group, succeeding!, 'success', { result: 'ahead' })
  const { id: point } = await call('take')
  const back = await opened(await begin('mail', { name: 'copy', point, acceptsGaps: true }))
  t.strictSame(await jobs.drain(back.groups[0]), [0, 1])
  for (const id of ids) {
    const { state, result } = await jobs.status(back.queue, id)
    t.strictSame([state, result], ['done', undefined])
  }
})

t.test('a job whose result was on its way is done in a copy only if the copy has that result', async (t) => {
  for (const isAppended of [false, true]) {
    const { cluster, jobs, call, begin, opened } = await backedUp(1)
    const { queue, group } = await cluster.createQueue({ name: 'mail', queue_mode: 'FIFO' })
    const [, id] = await jobs.send(queue, { body: 1 }, { body: 2 })
    await jobs.answer(group, (await jobs.receive(group, 1))[0]!, 'success', { result: 1 })
    const [{ handler }] = await jobs.receive(group, 1)
    const release = holdCopies(cluster, isAppended)
    const acknowledged = cluster.begin('POST', `${group}/ack`, { message: [{ handler, status: 'success', result: 2 }] })
    await jobs.wait(1000)
    await call('take')
    release()
    await cluster.complete(acknowledged)
    const back = await opened(await begin('mail', { name: 'copy' }))
    await jobs.wait(60_000)
    t.strictSame(await jobs.drain(back.groups[0]), isAppended ? [] : [2])
    t.equal((await jobs.status(back.queue, id!)).result, isAppended ? 2 : undefined)
  }
})

t.test('nobody may read the restored queue who may not read the original', async (t) => {
  const { cluster, jobs, as, call, begin, opened } = await backedUp(1, ACLS)
  const { queue, topic } = await cluster.createQueue({ name: 'mail' })
  await jobs.send(queue, { body: 'secret' })
  const add = (name: string) => cluster.admin.addUser(name, 'user')
  const [ann, bob, eve] = [await add('ann'), await add('bob'), await add('eve')]
  const { id: point } = await call('take')
  const denial = { host: '*', permission: 'deny', operation: 'read', patternType: 'literal' } as const
  const onCluster = { resourceType: 'cluster', resourceName: 'kafka-cluster', operation: 'alter' } as const
  await cluster.complete(
    createAcls(as(), [
      { ...denial, principal: 'User:bob', resourceType: 'topic', resourceName: topic },
      { ...denial, ...onCluster, principal: 'User:bob' },
      { ...denial, ...onCluster, principal: 'User:*', permission: 'allow' },
    ]),
  )
  await cluster.ok('PUT', `${queue}/policies`, {
    policies: [{ effect: 'Deny', users: ['eve'], actions: ['DMS:ConsumeMessages'] }],
  })
  await call('take')
  await cluster.ok('DELETE', queue)
  await jobs.wait(3000)
  await t.rejects(begin('mail', {}, as('User:bob')), /not authorized to alter/)
  const { groups } = await opened(await begin('mail', { point }))
  for (const client of [bob, eve]) {
    t.equal((await cluster.call('GET', `${groups[0]}/messages`, undefined, { as: client })).status, 403)
  }
  t.strictSame(bodies(await cluster.receive(groups[0], 'time_wait=5', { as: ann })), ['secret'])
})

t.test("an encrypted queue stays encrypted, and keeps its subscribers' positions and its schedules", async (t) => {
  const { cluster, jobs, as, call, begin, opened } = await backedUp(1)
  cluster.nodes.writeFile(1, KEY_PATH, masterKey(1))
  await cluster.startNode(1, WITH_KEY)
  await jobs.wait(5000)
  await cluster.logIn()
  const { queue, topic, group } = await cluster.createQueue({ name: 'news' }, [{ name: 'a', mode: 'broadcast' }])
  await cluster.complete(alterConfigs(as(), topicResource(topic), { 'milena.encryption.enable': 'true' }))
  await jobs.wait(2000)
  const read = async (path: string, subscriber: string) => {
    const received = await cluster.receive(path, `time_wait=2&client_id=${subscriber}`)
    await cluster.ack(path, received)
    return bodies(received)
  }
  await jobs.send(queue, { body: 'first' }, { body: 'later', delay_time: 60_000 })
  t.strictSame(await read(group, 'ann'), ['first'])
  await cluster.ok('PUT', `${queue}/schedules/yearly`, { cron: '0 0 29 2 *', message: { body: 'leap' } })
  await call('take')
  await cluster.ok('DELETE', queue)
  await jobs.wait(3000)
  const restored = await begin('news')
  const back = await opened(restored)
  t.ok(cluster.nodes.services(1).encryption.isEncrypted(restored.topics[0]))
  t.has(await cluster.ok('GET', `${back.queue}/schedules/yearly`), { message: { body: 'leap' } })
  t.strictSame(await read(back.groups[0], 'bob'), ['first'])
  await jobs.wait(60_000)
  t.strictSame(await read(back.groups[0], 'ann'), ['later'])
})

t.test("a queue of a Kafka mode keeps its consumers' offsets", async (t) => {
  const { cluster, as, call, begin, opened } = await backedUp(1)
  const { queue, topic, groupId } = await cluster.createQueue({ name: 'events', queue_mode: 'KAFKA_HA' })
  await cluster.send(queue, ['a'])
  const ends = [0, 1, 2].map((partition) => {
    const { logEndOffset } = cluster.nodes.services(1).replicas.partition(topic, partition).log
    return { topic, partition, offset: BigInt(logEndOffset) }
  })
  await cluster.complete(setGroupOffsets(as(), { id: groupId, type: 'classic' }, ends))
  await call('take')
  const { groups } = await opened(await begin('events', { name: 'copy' }))
  const offsets = await cluster.complete(groupOffsets(as(), { id: groups[0].split('/').at(-1), type: 'classic' }))
  t.strictSame(
    offsets.map(({ offset }) => offset),
    ends.map(({ offset }) => offset),
  )
})

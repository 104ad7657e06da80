// Without an expiry, only what every group is done with leaves a queue.

import t from 'tap'
import { loadOperatorCalls } from '../../../broker/api/handlers/cluster/milena-call.ts'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { STORAGE_QUOTA } from '../../../service/queues/storage-quota.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { createReplicated, setConfig } from '../../harness/nodes.ts'
import { bodies, failure, QueueCluster } from './queue-cluster.ts'

await loadOperatorCalls()

const PROPERTIES = {
  'milena.queues.partitions': '1',
  'log.retention.check.interval.ms': '1000',
  'log.initial.task.delay.ms': '0',
}
const { 'milena.encryption.key.file': _, ...BUCKET } = TIERING
const SHORT = { retention_seconds: 60, expire: false, deduplication_window: 1 }
/** The retention, and a round of the deletion. */
const OLD_MS = 95_000
const ROUND_MS = 35_000
const DAY_MS = 86_400_000
const MIB = 1024 * 1024

const startOf = (cluster: QueueCluster, topic: string, node = 1) =>
  cluster.nodes.services(node).replicas.partition(topic, 0)!.log.earliestOffset

async function finish(cluster: QueueCluster, group: string, query = 'max_msgs=10') {
  const received = await cluster.receive(group, query)
  if (received.length > 0) await cluster.ack(group, received)
  return bodies(received)
}

await t.test('on three nodes', async (t) => {
  const cluster = await QueueCluster.start(3, PROPERTIES)
  const { simulation } = cluster.nodes
  const create = async (groups?: object[], settings = {}) => {
    const created = await cluster.createQueue({ ...SHORT, ...settings }, groups)
    await cluster.send(created.queue, [0, 1, 2, 3])
    return { ...created, starts: () => [1, 2, 3].map((node) => startOf(cluster, created.topic, node)) }
  }
  const finished = await create()
  await finish(cluster, finished.group)
  const paused = await create([{ name: 'a' }, { name: 'b' }])
  await finish(cluster, paused.group)
  await finish(cluster, paused.groups[1]!, 'max_msgs=1')
  await cluster.ok('POST', `${paused.groups[1]}/pause`)
  const retrying = await create()
  const [first, second, running, last] = await cluster.receive(retrying.group, 'max_msgs=4&lock_seconds=3600')
  await cluster.ack(retrying.group, [first!, last!])
  const message = [{ handler: second!.handler, status: 'release', delay_time: 2 * OLD_MS }]
  await cluster.ok('POST', `${retrying.group}/ack`, { message })
  const broadcast = await create([{ name: 'all', mode: 'broadcast' }])
  await finish(cluster, broadcast.group, 'max_msgs=4&client_id=fast')
  await finish(cluster, broadcast.group, 'max_msgs=2&client_id=slow')
  const unsubscribed = await create([{ name: 'all', mode: 'broadcast' }])
  const labelled = await create([{ name: 'eu', tags: ['eu'] }])
  await cluster.receive(labelled.group, 'time_wait=1&tag=eu')
  const lonely = await cluster.ok('POST', '/queues', { name: 'lonely', ...SHORT })
  await cluster.send('/queues/lonely', ['first'])
  const young = await create(undefined, { deduplication_window: 3600 })
  await finish(cluster, young.group)

  await simulation.run(OLD_MS)
  for (const node of [1, 2, 3]) {
    await cluster.startNode(node)
    await simulation.run(15_000)
  }
  await t.test('each replica begins at the first message that some group needs', async (t) => {
    const all = { finished, paused, retrying, broadcast, unsubscribed, labelled, young }
    const expected = { finished: 4, paused: 1, retrying: 1, broadcast: 2, unsubscribed: 0, labelled: 4, young: 0 }
    for (const [name, { starts }] of Object.entries(all)) t.strictSame(starts(), Array(3).fill(expected[name]), name)
    t.equal(startOf(cluster, lonely.kafka_topic), 0)
  })

  await t.test('old messages are counted and delivered, and go once they are finished', async (t) => {
    t.match((await cluster.ok('GET', `${paused.queue}/groups`)).groups, [
      { available_messages: 0, expired_messages: 0 },
      { available_messages: 3, expired_messages: 0 },
    ])
    await cluster.ok('POST', `${paused.groups[1]}/resume`)
    t.strictSame(await finish(cluster, paused.groups[1]!), [1, 2, 3])
    t.strictSame(await finish(cluster, broadcast.group, 'max_msgs=4&client_id=slow'), [2, 3])
    await cluster.ok('POST', '/queues/lonely/groups', { groups: [{ name: 'late' }] })
    t.strictSame(await finish(cluster, '/queues/lonely/groups/late'), ['first'])
    await simulation.run(OLD_MS)
    t.strictSame(await finish(cluster, retrying.group), [1])
    await simulation.run(ROUND_MS)
    t.strictSame([paused.starts()[0], broadcast.starts()[0], retrying.starts()[0]], [4, 4, 2])
    t.equal((await cluster.ack(retrying.group, [running!])).body.success, 1)
  })

  await t.test('a retention turns the expiry on, unless it was turned off, and the Kafka modes have one', async (t) => {
    const expires = async (settings: object, change?: object) => {
      const { queue } = await cluster.createQueue(settings)
      return (await cluster.ok(change ? 'PATCH' : 'GET', queue, change)).expire
    }
    const retention = { retention_seconds: 600 }
    t.strictSame([await expires({}), await expires(SHORT, retention)], [false, false])
    for (const settings of [retention, { expire: true }, { defaults: 'sqs' }, { queue_mode: 'KAFKA_HA' }]) {
      t.equal(await expires(settings), true, JSON.stringify(settings))
    }
    t.equal(await expires({}, retention), true)
    const refused = await cluster.call('POST', '/queues', { name: 'kafka', queue_mode: 'KAFKA_HA', expire: false })
    t.match(refused, { status: 400, text: /always expire/ })
  })
})

await t.test('with the defaults, a month later only the finished messages and dead letters are gone', async (t) => {
  const cluster = await QueueCluster.start(1, PROPERTIES)
  const { nodes } = cluster
  const { queue, group, groupId, topic } = await cluster.createQueue({ defaults: 'rest' })
  await cluster.send(queue, ['done', 'discarded', 'dead', 'waiting'])
  const received = await cluster.receive(group, 'max_msgs=3')
  for (const [at, status] of ['success', 'reject', 'reject'].entries())
    await cluster.ack(group, [received[at]!], [status])
  await nodes.simulation.run(1000)
  await cluster.ack(`${group}/deadletters`, await cluster.ok('GET', `${group}/deadletters?max_msgs=1`))
  // Release 0.8 leaves the topics with this retention.
  const client = await nodes.connect(1)
  for (const name of [topic, `dlq.${groupId}`])
    t.equal(await setConfig(client, name, 'retention.ms', `${3 * DAY_MS}`), 0)
  await nodes.stop(1)
  nodes.node(1).clockSkewMs = 30 * DAY_MS
  await cluster.startNode(1)
  await nodes.simulation.run(ROUND_MS)
  await cluster.logIn()
  t.strictSame([startOf(cluster, topic), startOf(cluster, `dlq.${groupId}`)], [3, 1])
  t.strictSame(await finish(cluster, group), ['waiting'])
  await cluster.ok('POST', `${group}/deadletters/resend`, {})
  t.strictSame(await finish(cluster, group), ['dead'])
})

await t.test('the bucket keeps what is unfinished, and loses the rest', async (t) => {
  const cluster = await QueueCluster.start(1, { ...PROPERTIES, ...BUCKET, 'milena.erasure.delay.ms': '3000' })
  const { nodes } = cluster
  const { queue, group, topic } = await cluster.createQueue(SHORT)
  const client = await nodes.connect(1)
  t.equal(await setConfig(client, topic, 'remote.storage.enable', 'true'), 0)
  t.equal(await setConfig(client, topic, 'milena.remote.max.delay.ms', '0'), 0)
  t.equal(await setConfig(client, topic, 'local.retention.ms', '1000'), 0)
  for (const sent of [[0, 1], [2]]) {
    await cluster.send(queue, sent)
    await nodes.simulation.run(10_000)
  }
  await finish(cluster, group, 'max_msgs=1')
  await nodes.simulation.run(OLD_MS)
  t.ok(nodes.services(1).replicas.partition(topic, 0)!.log.logStartOffset > 1, 'they have left the disk')
  t.equal(startOf(cluster, topic), 1)
  const problems = await cluster.complete(nodes.services(1).problems.ofNode())
  t.notOk(
    problems.some(({ name }) => name === 'erasure_blocked'),
    'nobody is advised to delete the waiting jobs',
  )
  t.strictSame([...(await finish(cluster, group)), ...(await finish(cluster, group))], [1, 2])
})

await t.test('a full quota names what holds it, and has room again when the group has caught up', async (t) => {
  const cluster = await QueueCluster.start(3, { ...PROPERTIES, [STORAGE_QUOTA]: String(MIB) })
  const { simulation } = cluster.nodes
  const holders = async () => {
    await simulation.run(12_000)
    const { problems } = await cluster.ok('GET', '/problems')
    const problem = problems.find(({ name }) => name === 'queue_storage_held')
    return problem && { severity: problem.severity, findings: problem.findings }
  }
  const send = (queue: string) =>
    cluster.call('POST', `${queue}/messages`, { messages: [{ body: 'x'.repeat(MIB / 4) }] })
  const { queue, groups } = await cluster.createQueue({ deduplication_window: 1 }, [{ name: 'busy' }, { name: 'gone' }])
  for (const severity of [undefined, undefined, 'warning', 'critical']) {
    t.equal((await send(queue)).status, 201)
    await finish(cluster, groups[0]!)
    t.equal((await holders())?.severity, severity)
  }
  t.strictSame(failure(await send(queue)), [400, 10240020])
  const { findings } = (await holders())!
  t.match(findings, { length: 1, 0: { count: 4 } })
  t.match(JSON.stringify(findings), /"gone"/)
  for (let count = 0; count < 4; count++) t.equal((await finish(cluster, groups[1]!, 'max_msgs=1')).length, 1)
  await simulation.run(ROUND_MS)
  t.equal(await holders(), undefined)

  await cluster.ok('POST', '/queues', { name: 'lonely' })
  for (let count = 0; count < 4; count++) t.equal((await send('/queues/lonely')).status, 201)
  await simulation.run(ROUND_MS)
  t.match(JSON.stringify(await holders()), /"critical".*"lonely"/)
})

await t.test('a subscriber holds the partitions that it has not asked yet', async (t) => {
  const cluster = await QueueCluster.start(3, { ...PROPERTIES, 'milena.queues.partitions': '3' })
  const { queue, group } = await cluster.createQueue(SHORT, [{ name: 'all', mode: 'broadcast' }])
  const sent = [0, 1, 2, 3, 4, 5]
  for (const body of sent) await cluster.send(queue, [body])
  const take = async (name: string, count: number) => {
    const taken: unknown[] = []
    for (let left = count; left > 0; left--)
      taken.push(...(await finish(cluster, group, `max_msgs=1&client_id=${name}`)))
    return taken
  }
  const first = await take('slow', 1)
  t.strictSame((await take('fast', 6)).sort(), sent)
  await cluster.nodes.simulation.run(OLD_MS)
  t.strictSame([...first, ...(await take('slow', 5))].sort(), sent)
})

await t.test('a view that cannot be written holds the finished messages that it lacks', async (t) => {
  const cluster = await QueueCluster.start(1, PROPERTIES)
  const { nodes } = cluster
  const { queue, group, topic } = await cluster.createQueue(SHORT)
  await cluster.startNode(2)
  await createReplicated(await nodes.connect(1), 'view', [2], { 'milena.view.source': topic })
  await cluster.send(queue, [0])
  await nodes.simulation.run(5000)
  await nodes.stop(2)
  await cluster.send(queue, [1, 2])
  t.strictSame(await finish(cluster, group), [0, 1, 2])
  await nodes.simulation.run(OLD_MS)
  t.equal(startOf(cluster, topic), 1)
  await cluster.startNode(2)
  await nodes.simulation.run(ROUND_MS)
  t.strictSame([nodes.services(2).replicas.partition('view', 0)!.log.logEndOffset, startOf(cluster, topic)], [3, 3])
})

await t.test('new jobs are backed up while another topic is offline', async (t) => {
  const backup = { ...BUCKET, 'milena.backup.enable': 'true', 'remote.log.manager.task.interval.ms': '5000' }
  const cluster = await QueueCluster.start(1, { ...PROPERTIES, ...backup })
  const { nodes } = cluster
  const { queue, group, topic } = await cluster.createQueue({ ...SHORT, retention_seconds: 120 })
  const work = async (body: string) => {
    await cluster.send(queue, [body])
    await finish(cluster, group)
  }
  await work('old')
  await nodes.simulation.run(70_000)
  for (const body of ['young', 'younger']) await work(body)
  await cluster.startNode(2)
  await createReplicated(await nodes.connect(1), 'offline', [2])
  await nodes.simulation.run(12_000)
  await nodes.stop(2)
  await nodes.simulation.runUntil(() => startOf(cluster, topic) === 1, OLD_MS)
  await cluster.send(queue, ['waiting'])
  await nodes.simulation.run(15_000)
  const operator = nodes.localClient(1).as({ ...BROKER, principal: 'User:admin' })
  const { topics } = await cluster.complete(callBackups(operator, 'describe'))
  t.strictSame(topics.find(({ name }) => name === topic)!.partitions, [{ partition: 0, start: 1, end: 4 }])
})

// Dead letters that wait: for a queue that is created again, behind a short retention, and on a tiered topic.

import t from 'tap'
import { heldFrom } from '../../../storage/log/removal/holds.ts'
import { TIERING } from '../../broker/tiering/harness.ts'
import { setConfig } from '../../harness/nodes.ts'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import { RestClient } from '../rest-client.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

const { 'milena.encryption.key.file': _, ...withoutKey } = TIERING
const cluster = await QueueCluster.start(1, { ...withoutKey, 'milena.queues.partitions': '1' })
const { nodes } = cluster
const { simulation } = nodes
const sqs = await SqsClient.of(cluster)
const client = await nodes.connect(1)
const logOf = (topic: string) => nodes.services(1).replicas.partition(topic, 0)!.log

async function fail({ queue, group }: { queue: string; group: string }, body: string): Promise<void> {
  await cluster.send(queue, [body])
  await cluster.ack(group, await cluster.receive(group), ['fail'])
  await simulation.run(1000)
}

/** Returns the function that ends it. */
function blockCalls(name: string): () => void {
  const calls = nodes.services(1).privateCalls
  const attempt = calls.attempt.bind(calls)
  calls.attempt = async (id, call, ...rest) => (call.name === name ? null : attempt(id, call, ...rest))
  return () => Object.assign(calls, { attempt })
}

await t.test("SQS's policies name queues by name, and a job is counted while it waits", async (t) => {
  const sourceQueueArns = [sqs.queue(`/${cluster.admin.projectId}/jobs`).arn]
  const allow = { RedriveAllowPolicy: JSON.stringify({ redrivePermission: 'byQueue', sourceQueueArns }) }
  const dead = await sqs.createQueue('dead', allow)
  t.strictSame(await dead.attributes('RedriveAllowPolicy'), allow)
  const redrive = { RedrivePolicy: JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 1 }) }
  t.equal(await sqs.error('CreateQueue', { QueueName: 'other', Attributes: redrive }), '400 InvalidParameterValue')
  const jobs = await sqs.createQueue('jobs', redrive)
  const failWithoutQueue = async (body: string) => {
    await dead.ok('DeleteQueue')
    await jobs.send(body)
    await jobs.receive({ VisibilityTimeout: 1, WaitTimeSeconds: 5 })
    await simulation.run(2000)
    await jobs.receive({ WaitTimeSeconds: 1 })
  }
  await failWithoutQueue('first')
  t.strictSame([await jobs.counts(), await jobs.attributes('RedrivePolicy')], [[0, 1, 0], redrive])
  await sqs.createQueue('dead', { RedriveAllowPolicy: '{"redrivePermission":"denyAll"}' })
  t.strictSame(await dead.bodies({ WaitTimeSeconds: 1 }), [])
  await dead.ok('SetQueueAttributes', { Attributes: allow })
  t.strictSame(await dead.bodies({ WaitTimeSeconds: 5 }), ['first'])
  t.strictSame(await dead.ok('ListDeadLetterSourceQueues'), { queueUrls: [jobs.url] })
  await jobs.ok('DeleteQueue')
  await sqs.createQueue('jobs', redrive)
  await failWithoutQueue('second')
  await jobs.ok('SetQueueAttributes', { Attributes: { RedrivePolicy: '' } })
  t.strictSame(await jobs.bodies({ WaitTimeSeconds: 5 }), ['second'], 'without a policy it returns to its queue')
})

await t.test('a queue of the same name gets the dead letters only if its creator could have chosen it', async (t) => {
  const first = await cluster.createQueue({ name: 'letters' })
  const source = await cluster.createQueue({ dead_letter_queue_id: first.id, max_attempts: 1 })
  const intern = await cluster.admin.addUser('intern', 'full')
  const outsider = await cluster.admin.addUser('outsider', 'full', 'other')
  const policies = [{ effect: 'Deny', users: ['intern'], actions: ['DMS:ConsumeDeadLetters'] }]
  await cluster.ok('PUT', `${source.queue}/policies`, { policies })
  await cluster.ok('DELETE', first.queue)
  await fail(source, 'secret')
  for (const [as, queue_mode] of [
    [intern, 'NORMAL'],
    [outsider, 'NORMAL'],
    [cluster.admin, 'FIFO'],
  ] as const) {
    const { queue, group } = await cluster.createQueue({ name: 'letters', queue_mode }, undefined, { as })
    t.strictSame(await cluster.receive(group, 'time_wait=1', { as }), [])
    t.equal((await cluster.ok('GET', source.queue)).dead_letter_queue_id, first.id)
    await cluster.ok('DELETE', queue, undefined, { as })
  }
  const last = await cluster.createQueue({ name: 'letters' })
  t.strictSame(bodies(await cluster.receive(last.group)), ['secret'])
  t.equal((await cluster.ok('GET', source.queue)).dead_letter_queue_id, last.id)
})

await t.test('a purge deletes a dead letter that is yet to be written', async (t) => {
  const source = await cluster.createQueue({ redrive_policy: 'enable', max_attempts: 1 })
  const unblock = blockCalls('IssueTicket')
  await fail(source, 'purged')
  await cluster.ok('POST', `${source.queue}/purge`)
  await simulation.run(11_000)
  t.equal(heldFrom(logOf(source.topic).holds, 'retention'), Number.POSITIVE_INFINITY, 'it no longer holds retention')
  unblock()
  await fail(source, 'later')
  t.strictSame(bodies(await cluster.ok('GET', `${source.group}/deadletters`)), ['later'])
})

await t.test('while the share coordinators do not respond, queues hold the retention of no other topic', async (t) => {
  const unblock = blockCalls('ListWaitingLetters')
  const { topic } = await cluster.createQueue({ redrive_policy: 'enable', max_attempts: 1 })
  await client.createTopic('plain', 1)
  await simulation.run(11_000)
  t.strictSame(
    [heldFrom(logOf(topic).holds, 'retention'), heldFrom(logOf('plain').holds, 'retention')],
    [0, Number.POSITIVE_INFINITY],
  )
  unblock()
})

await t.test('the bucket keeps the content of a waiting dead letter', async (t) => {
  const settings = { redrive_policy: 'enable', max_attempts: 1, retention_seconds: 60, deduplication_window: 1 }
  const source = await cluster.createQueue(settings)
  const configs = { 'remote.storage.enable': 'true', 'milena.remote.max.delay.ms': '0', 'local.retention.bytes': '0' }
  for (const [name, value] of Object.entries(configs)) await setConfig(client, source.topic, name, value)
  const unblock = blockCalls('IssueTicket')
  await fail(source, 'tiered')
  await simulation.run(90_000)
  t.strictSame([logOf(source.topic).earliestOffset, logOf(source.topic).logStartOffset], [0, 1])
  t.ok((await cluster.metrics()).includes(`milena_share_uncopied_records{topic="${source.topic}"} 1`))
  unblock()
  t.strictSame(bodies(await cluster.ok('GET', `${source.group}/deadletters?time_wait=20`)), ['tiered'])
  await simulation.runUntil(() => logOf(source.topic).earliestOffset === 1, 120_000)
})

await t.test('topic configs that the controller refuses are not stored, and hold up no other change', async (t) => {
  const { queue, topic } = await cluster.createQueue({ expire: true })
  await setConfig(client, topic, 'remote.storage.enable', 'true')
  await setConfig(client, topic, 'local.retention.ms', '86400000')
  const refused = await cluster.call('PATCH', queue, { retention_seconds: 3600 })
  t.match(refused, { status: 400, body: { message: /local.retention.ms/ } })
  // The operator is quicker than the reconciler, which then cannot restore the retention.
  for (const name of ['retention.ms', 'local.retention.ms']) t.equal(await setConfig(client, topic, name, '-1'), 0)
  t.match(await cluster.ok('PATCH', queue, { ack_wait: 60 }), { ack_wait: 60, retention_seconds: 259_200 })
  await setConfig(client, topic, 'local.retention.ms', null)
  await simulation.runUntil(() => logOf(topic).config.retentionMs === 259_200_000, 10_000)
})

await t.test("the group's copy of an old dead letter is deleted only if it has been forwarded", async (t) => {
  const target = await cluster.createQueue({})
  const source = await cluster.createQueue({ dead_letter_queue_id: target.id, max_attempts: 1 })
  await fail(source, 'forwarded')
  await cluster.ok('DELETE', target.queue)
  await fail(source, 'waits')
  nodes.node(1).clockSkewMs += 4 * 86_400_000
  await cluster.startNode(1)
  await simulation.run(15_000)
  t.equal(logOf(`dlq.${source.groupId}`).logStartOffset, 1)
  cluster.admin = await RestClient.logIn(nodes)
  t.strictSame(bodies(await cluster.ok('GET', `${source.group}/deadletters`)), ['waits'])
})

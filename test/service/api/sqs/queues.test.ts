import t from 'tap'
import { AUDIT_TOPIC } from '../../../../protocol/internal-topics.ts'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { errorOf, SqsClient, signedHeaders } from './sqs-client.ts'

const INVALID = '400 InvalidParameterValue'
const [DENIED, NO_QUEUE, UNSUPPORTED] = ['403 AccessDenied', '400 NonExistentQueue', '400 UnsupportedOperation']

const cluster = await QueueCluster.start(1, { 'milena.audit.enable': 'true', 'milena.queues.partitions': '1' })
const { admin, nodes } = cluster
const sqs = await SqsClient.of(cluster)
const jobs = await sqs.createQueue('jobs')

async function audited(event: string) {
  await nodes.simulation.run(2000)
  const { read } = await (await nodes.connect(1)).fetch(AUDIT_TOPIC, 0)
  return read.map(({ value }) => JSON.parse(Buffer.from(value!).toString())).filter((one) => one.event === event)
}

await t.test(
  "a new queue has AWS's defaults, and creating it again succeeds unless an attribute differs",
  async (t) => {
    t.equal(jobs.url, `http://node1:9292/${admin.projectId}/jobs`)
    t.strictSame(await sqs.ok('GetQueueUrl', { QueueName: 'jobs' }), { QueueUrl: jobs.url })
    const { CreatedTimestamp, LastModifiedTimestamp, ...attributes } = await jobs.attributes('All')
    t.equal(LastModifiedTimestamp, CreatedTimestamp)
    t.strictSame(attributes, {
      QueueArn: jobs.arn,
      VisibilityTimeout: '30',
      MaximumMessageSize: '1048576',
      MessageRetentionPeriod: '345600',
      DelaySeconds: '0',
      ReceiveMessageWaitTimeSeconds: '0',
      SqsManagedSseEnabled: 'false',
      ApproximateNumberOfMessages: '0',
      ApproximateNumberOfMessagesNotVisible: '0',
      ApproximateNumberOfMessagesDelayed: '0',
    })
    t.strictSame(await jobs.ok('GetQueueAttributes'), {})
    t.equal((await sqs.createQueue('jobs', { VisibilityTimeout: '30' })).url, jobs.url)
    const { status, headers, body } = await sqs.call('CreateQueue', {
      QueueName: 'jobs',
      Attributes: { DelaySeconds: '1' },
    })
    t.strictSame(
      [status, headers['x-amzn-query-error'], body.__type],
      [400, 'QueueAlreadyExists;Sender', 'com.amazonaws.sqs#QueueNameExists'],
    )
  },
)

await t.test('attributes are set within their ranges, and what is unsupported is refused', async (t) => {
  const fifo = await sqs.createQueue('set.fifo')
  const Attributes = {
    VisibilityTimeout: '43200',
    MaximumMessageSize: '1024',
    MessageRetentionPeriod: '1209600',
    DeduplicationScope: 'messageGroup',
    FifoThroughputLimit: 'perMessageGroupId',
    FifoQueue: 'true',
  }
  await fifo.ok('SetQueueAttributes', { Attributes })
  t.strictSame(await fifo.attributes(...Object.keys(Attributes)), Attributes)
  const refusals = {
    '400 InvalidAttributeValue': [{ VisibilityTimeout: '43201' }, { DelaySeconds: '-1' }, { MaximumMessageSize: '' }],
    '400 InvalidAttributeName': [{ Nonsense: '1' }, { QueueArn: 'x' }, { ContentBasedDeduplication: 'true' }],
    [UNSUPPORTED]: [{ Policy: '{}' }, { KmsMasterKeyId: 'key' }, { SqsManagedSseEnabled: 'true' }],
  }
  for (const [expected, cases] of Object.entries(refusals)) {
    for (const Attributes of cases) t.equal(await jobs.error('SetQueueAttributes', { Attributes }), expected)
  }
  t.equal(await fifo.error('SetQueueAttributes', { Attributes: { FifoQueue: 'false' } }), '400 InvalidAttributeValue')
  t.equal(await jobs.error('GetQueueAttributes', { AttributeNames: ['Nonsense'] }), '400 InvalidAttributeName')
  for (const name of ['AddPermission', 'RemovePermission']) t.equal(await jobs.error(name), UNSUPPORTED)
  for (const QueueName of ['', 'a/b', 'x'.repeat(81), 'no-attribute.fifo']) {
    t.equal(await sqs.error('CreateQueue', { QueueName }), INVALID)
  }
  t.equal(await sqs.error('CreateQueue', { QueueName: 'no-suffix', Attributes: { FifoQueue: 'true' } }), INVALID)
  await fifo.ok('DeleteQueue')
  t.equal(await fifo.error('DeleteQueue'), NO_QUEUE)
})

await t.test('a redrive policy needs a target that allows it, and lists come in pages', async (t) => {
  const dead = await sqs.createQueue('page-dead')
  const redrive = (maxReceiveCount: unknown, deadLetterTargetArn = dead.arn) => ({
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount }),
  })
  const [b, a] = [await sqs.createQueue('page-b', redrive('5')), await sqs.createQueue('page-a', redrive(1000))]
  t.strictSame(await b.attributes('RedrivePolicy'), redrive(5))
  await sqs.createQueue('page-b', redrive(5))
  const { QueueUrls, NextToken } = await sqs.ok('ListQueues', { QueueNamePrefix: 'page-', MaxResults: 2 })
  t.strictSame(QueueUrls, [a.url, b.url])
  t.strictSame(await sqs.ok('ListQueues', { QueueNamePrefix: 'page-', NextToken }), { QueueUrls: [dead.url] })
  t.strictSame(await sqs.ok('ListQueues', { QueueNamePrefix: 'none' }), {})
  t.equal(await sqs.error('ListQueues', { NextToken: '?' }), INVALID)

  await b.ok('SetQueueAttributes', { Attributes: { RedrivePolicy: '' } })
  t.strictSame(await dead.ok('ListDeadLetterSourceQueues'), { queueUrls: [a.url] })
  const allowed = { RedriveAllowPolicy: JSON.stringify({ redrivePermission: 'byQueue', sourceQueueArns: [a.arn] }) }
  await dead.ok('SetQueueAttributes', { Attributes: allowed })
  t.strictSame(await dead.attributes('RedriveAllowPolicy'), allowed)
  const bad = [redrive(1), redrive(0), redrive(1, `${dead.arn}x`), { RedrivePolicy: '[' }, { RedriveAllowPolicy: '{}' }]
  for (const Attributes of bad) t.equal(await b.error('SetQueueAttributes', { Attributes }), INVALID)
})

await t.test('a queue has up to 50 tags', async (t) => {
  const queue = sqs.queue((await sqs.ok('CreateQueue', { QueueName: 'tagged', tags: { a: '1', b: '2' } })).QueueUrl)
  await queue.ok('TagQueue', { Tags: { b: '', 'c/d': '4' } })
  await queue.ok('UntagQueue', { TagKeys: ['a', 'unknown'] })
  t.strictSame(await queue.ok('ListQueueTags'), { Tags: { b: '', 'c/d': '4' } })
  const many = Object.fromEntries(Array.from({ length: 49 }, (_, index) => [index, '']))
  for (const Tags of [many, { '': 'x' }, { a: 'x'.repeat(257) }])
    t.equal(await queue.error('TagQueue', { Tags }), INVALID)
  t.equal(await queue.error('TagQueue', { Tags: {} }), '400 MissingParameter')
})

await t.test('REST shows tags that only SQS allows, and keeps them when it changes another', async (t) => {
  const unusual = { ['k'.repeat(128)]: 'v'.repeat(256), 'a=b/c|d': '<"\n>', ['__proto__']: '😀' }
  const tags = { ...unusual, ...Object.fromEntries(Array.from({ length: 47 }, (_, index) => [`k${index}`, ''])) }
  const queue = sqs.queue((await sqs.ok('CreateQueue', { QueueName: 'many-tags', tags })).QueueUrl)
  const [{ id }] = (await cluster.ok('GET', '/queues?name=many-tags')).queues
  const entries = Object.entries(tags)
  t.strictSame(await cluster.ok('GET', `/queue/${id}/tags`), { tags: entries.map(([key, value]) => ({ key, value })) })
  const ofProject = (await cluster.ok('GET', '/queue/tags')).tags.filter(({ key }) => Object.hasOwn(tags, key))
  t.strictSame(
    ofProject,
    entries.map(([key, value]) => ({ key, values: [value] })),
  )
  const create = (key: string) =>
    cluster.call('POST', `/queue/${id}/tags/action`, { action: 'create', tags: [{ key, value: 'new' }] })
  t.strictSame([(await create('k0')).status, (await create('one-more')).status], [204, 400])
  t.strictSame(await queue.ok('ListQueueTags'), { Tags: { ...tags, k0: 'new' } })
})

await t.test('only a complete, fresh and matching signature is accepted, before the body is parsed', async (t) => {
  const [MISMATCH, INCOMPLETE, TOKEN] = ['SignatureDoesNotMatch', 'IncompleteSignature', 'InvalidClientTokenId']
  const withKey = (change: object) => new SqsClient(cluster, admin, { ...sqs.key, ...change })
  const cases = [
    [withKey({ secret: 'wrong' }), {}, MISMATCH],
    [withKey({ access: 'UNKNOWN' }), {}, TOKEN],
    [withKey({ access: '' }), {}, INCOMPLETE],
    [sqs, { sentBody: '{}' }, MISMATCH],
    [sqs, { skewMs: 16 * 60_000 }, MISMATCH],
    [sqs, { skewMs: -16 * 60_000 }, MISMATCH],
    [sqs, { service: 'sns' }, MISMATCH],
    [sqs, { unsigned: 'host' }, INCOMPLETE],
    [sqs, { unsigned: 'x-amz-target' }, INCOMPLETE],
    [sqs, { headers: { 'x-amz-date': 'today' } }, INCOMPLETE],
    [sqs, { headers: { 'x-amz-security-token': 'token' } }, TOKEN],
  ] as const
  for (const [client, how, expected] of cases) t.equal(await client.error('ListQueues', '[', how), `403 ${expected}`)
  t.equal(await sqs.error('ListQueues', '[', { skewMs: 14 * 60_000 }), '400 SerializationException')
  const headers = signedHeaders(sqs.key, 'node1', 'ListQueues', '{}', nodes.node(1).host.clock.now(), {})
  headers.authorization = headers.authorization.replace('SignedHeaders=', '$&host;')
  t.equal(errorOf(await admin.call('POST', '/', {}, { headers })), `403 ${INCOMPLETE}`, 'a repeated name')
  t.equal(await sqs.error('Nonsense'), '400 InvalidAction')
  t.equal(await sqs.error('PurgeQueue'), '400 MissingParameter')
  const withToken = await admin.call('POST', '/', {}, { headers: { 'x-amz-target': 'AmazonSQS.ListQueues' } })
  t.equal(errorOf(withToken), '403 MissingAuthenticationToken')
  t.ok((await audited('login-failure')).some(({ user }) => user === 'UNKNOWN'))
})

await t.test('roles and policies decide as over REST, also after a long poll, and are audited', async (t) => {
  const reader = await SqsClient.of(cluster, await admin.addUser('reader', 'read-only'))
  const other = await SqsClient.of(cluster, await admin.addUser('other', 'full', 'elsewhere'))
  const send = { QueueUrl: jobs.url, MessageBody: 'x' }
  t.equal(await reader.error('SendMessage', send), DENIED)
  t.equal(await reader.error('CreateQueue', { QueueName: 'q' }), DENIED)
  t.equal((await reader.queue(jobs.url).attributes('QueueArn')).QueueArn, jobs.arn)
  t.equal(await other.error('SendMessage', send), NO_QUEUE)
  t.strictSame(await other.ok('ListQueues'), {})

  const [{ id }] = (await cluster.ok('GET', '/queues?name=jobs')).queues
  const policies = [{ effect: 'Allow', users: ['other'], actions: ['DMS:*'] }]
  await cluster.ok('PUT', `/queues/${id}/policies`, { policies })
  const owned = { QueueName: 'jobs', QueueOwnerAWSAccountId: admin.projectId }
  t.strictSame(await other.ok('GetQueueUrl', owned), { QueueUrl: jobs.url })
  t.equal(await other.error('DeleteQueue', { QueueUrl: jobs.url }), DENIED)
  const poll = other.begin('ReceiveMessage', { QueueUrl: jobs.url, WaitTimeSeconds: 20 })
  await nodes.simulation.run(1000)
  await admin.expect(204, 'DELETE', `/v3.0/OS-CREDENTIAL/credentials/${other.key.access}`)
  await jobs.send('secret')
  t.equal(errorOf(await cluster.complete(poll)), '403 InvalidClientTokenId')
  t.strictSame(await jobs.bodies({ WaitTimeSeconds: 5 }), ['secret'])

  const denials = (await audited('denial')).filter(({ principal }) => principal === 'RestUser:reader')
  t.equal(denials[0].api, 'SQS SendMessage')
  const changes = new Set((await audited('outcome')).map(({ api }) => api))
  t.ok(['createQueue', 'updateQueue', 'createQueueTag', 'deleteQueue'].every((api) => changes.has(api)))
})

await t.test('a shared queue does not show the name of a dead letter queue that is not shared', async (t) => {
  const { arn } = await sqs.createQueue('private-name')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: arn, maxReceiveCount: 1 })
  await jobs.ok('SetQueueAttributes', { Attributes: { RedrivePolicy } })
  const guest = await SqsClient.of(cluster, await admin.addUser('guest', 'full', 'guests'))
  const [{ id }] = (await cluster.ok('GET', '/queues?name=jobs')).queues
  const policies = [{ effect: 'Allow', users: ['guest'], actions: ['DMS:GetQueue'] }]
  await cluster.ok('PUT', `/queues/${id}/policies`, { policies })
  t.match((await guest.queue(jobs.url).attributes('RedrivePolicy')).RedrivePolicy, /:[\da-f-]{36}"/)
  t.strictSame(await jobs.attributes('RedrivePolicy'), { RedrivePolicy })
})

await t.test("an account of twelve digits is the caller's project, and a policy keeps it", async (t) => {
  const dead = await sqs.createQueue('digits-dead')
  const policyFor = (deadLetterTargetArn: string) => JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 2 })
  const RedrivePolicy = policyFor(dead.arn.replace(admin.projectId, '000000000000'))
  const { url } = await sqs.createQueue('digits', { RedrivePolicy })
  const QueueUrl = 'http://localhost:4566/123456789012/digits'
  t.strictSame(await sqs.queue(QueueUrl).attributes('RedrivePolicy'), { RedrivePolicy })
  t.equal((await sqs.createQueue('digits', { RedrivePolicy: policyFor(dead.arn) })).url, url)
  const stranger = await SqsClient.of(cluster, await admin.addUser('digits', 'full', 'digits'))
  t.equal(await stranger.error('ReceiveMessage', { QueueUrl }), NO_QUEUE)
})

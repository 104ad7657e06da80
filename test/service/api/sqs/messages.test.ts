import { hash } from 'node:crypto'
import t from 'tap'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { errorOf, SqsClient } from './sqs-client.ts'

const MIB = 1024 * 1024
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/
const ALL = { MessageSystemAttributeNames: ['All'], MessageAttributeNames: ['All'] }
const INVALID = '400 InvalidParameterValue'

const cluster = await QueueCluster.start(1, { 'milena.queues.partitions': '1' })
const { simulation } = cluster.nodes
const sqs = await SqsClient.of(cluster)

const text = (StringValue: string, DataType = 'String') => ({ StringValue, DataType })
const failures = ({ Failed = [] }: { Failed?: { Id: string; Code: string }[] }) =>
  Failed.map(({ Id, Code }) => [Id, Code])

async function restQueue(name: string) {
  const [{ id, kafka_topic: topic }] = (await cluster.ok('GET', `/queues?name=${name}`)).queues
  const [group] = (await cluster.ok('GET', `/queues/${id}/groups`)).groups
  return { topic, queue: `/queues/${id}`, group: `/queues/${id}/groups/${group.id}` }
}

await t.test('a message comes back with its body, its attributes and their digests', async (t) => {
  const queue = await sqs.createQueue('round-trip')
  const MessageAttributes = {
    timestamp: text('1493147359900', 'Number'),
    'bytes.raw': { BinaryValue: 'AP8=', DataType: 'Binary.png' },
    'dms.only.group': text('another group'),
    ['__proto__']: text('é', 'String.name'),
  }
  const body = ' "not JSON\r\n😀'
  const MessageSystemAttributes = { AWSTraceHeader: text('Root=1') }
  const sent = await queue.send(body, { MessageAttributes, MessageSystemAttributes, MessageGroupId: 'tenant' })
  t.match(sent, { MessageId: UUID, MD5OfMessageBody: hash('md5', body), MD5OfMessageSystemAttributes: /^\w{32}$/ })
  const [first] = await queue.receive({ ...ALL, VisibilityTimeout: 0 })
  t.strictSame(first.MessageAttributes, MessageAttributes)
  t.has(first, { Body: body, MessageId: sent.MessageId, MD5OfMessageAttributes: sent.MD5OfMessageAttributes })
  t.has(first.Attributes, { SenderId: cluster.admin.userId, AWSTraceHeader: 'Root=1', MessageGroupId: 'tenant' })

  await simulation.run(1000)
  const [second] = await queue.receive({ AttributeNames: ['All'], MessageAttributeNames: ['timestamp', 'other.*'] })
  t.strictSame(second.Attributes, { ...first.Attributes, ApproximateReceiveCount: '2' })
  t.equal(second.MD5OfMessageAttributes, '235c5c510d26fb653d073faed50ae77c', 'the digest that AWS gives')
  await queue.ok('ChangeMessageVisibility', { ReceiptHandle: second.ReceiptHandle, VisibilityTimeout: 0 })
  const [third] = await queue.receive({ MessageAttributeNames: ['bytes.*'] })
  t.strictSame([third.Attributes, Object.keys(third.MessageAttributes)], [undefined, ['bytes.raw']])
  for (const { ReceiptHandle } of [third, third, first]) await queue.ok('DeleteMessage', { ReceiptHandle })
  t.strictSame(await queue.counts(), [0, 0, 0])
})

await t.test('delays, long polls and visibility timeouts hold messages back for their time', async (t) => {
  const queue = await sqs.createQueue('times', { DelaySeconds: '100', ReceiveMessageWaitTimeSeconds: '20' })
  await queue.send('by default')
  await queue.send('soon', { DelaySeconds: 10 })
  await queue.send('now', { DelaySeconds: 0 })
  const [{ Body, ReceiptHandle }] = await queue.receive()
  t.strictSame([Body, await queue.counts()], ['now', [0, 1, 2]])
  await queue.ok('ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout: 60 })
  t.strictSame(await queue.ok('ReceiveMessage', { WaitTimeSeconds: 0 }), {})
  t.strictSame(await queue.bodies({ VisibilityTimeout: 1800 }), ['soon'])
  t.strictSame([await queue.bodies(), await queue.bodies(), await queue.bodies()], [[], [], ['now']])
  await queue.ok('PurgeQueue')
  t.equal(await queue.error('ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout: 1 }), INVALID)
  t.strictSame(await queue.counts(), [0, 0, 0])
})

await t.test('bad messages and receives are refused, and a message of the largest size is not', async (t) => {
  const queue = await sqs.createQueue('limits')
  const attribute = (value: object, name = 'a') => ({ MessageAttributes: { [name]: value } })
  const eleven = Object.fromEntries(Array.from({ length: 11 }, (_, index) => [`a${index}`, text('x')]))
  const sends: [object, string][] = [
    [{ MessageBody: '' }, '400 MissingParameter'],
    [{ MessageBody: 1 }, INVALID],
    [{ MessageBody: 'a\0' }, '400 InvalidMessageContents'],
    [{ MessageBody: '\ud800' }, '400 InvalidMessageContents'],
    [{ MessageBody: 'x'.repeat(MIB), ...attribute(text('x')) }, INVALID],
    [{ DelaySeconds: 901 }, INVALID],
    [{ MessageDeduplicationId: 'd' }, INVALID],
    [{ MessageGroupId: 'a b' }, INVALID],
    [{ MessageAttributes: eleven }, INVALID],
    [{ MessageSystemAttributes: { SenderId: text('x') } }, INVALID],
    ...['aws.x', 'a..b', 'a.', 'a b'].map((name): [object, string] => [attribute(text('x'), name), INVALID]),
    ...[text(''), text('x', 'Text'), text('x', 'Number'), text('x', 'Binary'), text('\0'), { StringValue: 'x' }].map(
      (value): [object, string] => [attribute(value), INVALID],
    ),
    [attribute({ DataType: 'Binary', BinaryValue: '?' }), INVALID],
  ]
  for (const [input, expected] of sends) {
    t.equal(
      await queue.error('SendMessage', { MessageBody: 'x', ...input }),
      expected,
      JSON.stringify(input).slice(0, 80),
    )
  }
  for (const input of [{ MaxNumberOfMessages: 0 }, { WaitTimeSeconds: 21 }, { VisibilityTimeout: 43_201 }]) {
    t.equal(await queue.error('ReceiveMessage', input), INVALID)
  }
  t.equal(await queue.error('DeleteMessage', { ReceiptHandle: 'nonsense' }), '404 ReceiptHandleIsInvalid')
  const largest = '\n'.repeat(MIB)
  await queue.send(largest)
  t.ok((await queue.bodies()).join() === largest)
})

await t.test('the entries of a batch succeed and fail by themselves', async (t) => {
  const queue = await sqs.createQueue('batches')
  const entries = (ids: string[], MessageBody = 'x') => ({ Entries: ids.map((Id) => ({ Id, MessageBody })) })
  for (const name of ['SendMessageBatch', 'DeleteMessageBatch', 'ChangeMessageVisibilityBatch']) {
    const errors = []
    for (const ids of [[], [...'abcdefghijk'], ['a', 'a'], ['a.b']]) errors.push(await queue.error(name, entries(ids)))
    const names = [
      'EmptyBatchRequest',
      'TooManyEntriesInBatchRequest',
      'BatchEntryIdsNotDistinct',
      'InvalidBatchEntryId',
    ]
    t.strictSame(
      errors,
      names.map((one) => `400 ${one}`),
    )
  }
  t.equal(
    await queue.error('SendMessageBatch', entries(['a', 'b'], 'x'.repeat(MIB / 2 + 1))),
    '400 BatchRequestTooLong',
  )
  const Entries = ['one', '\0', 'two'].map((MessageBody, index) => ({ Id: `e${index}`, MessageBody }))
  const sent = await queue.ok('SendMessageBatch', { Entries })
  t.strictSame(failures(sent), [['e1', 'InvalidMessageContents']])
  const received = await queue.receive()
  t.strictSame(
    received.map(({ MessageId }) => MessageId),
    sent.Successful.map(({ MessageId }: { MessageId: string }) => MessageId),
  )
  const handles = (index: number) => ({
    Entries: [
      { Id: 'bad', ReceiptHandle: 'nonsense', VisibilityTimeout: 0 },
      { Id: 'good', ReceiptHandle: received[index].ReceiptHandle, VisibilityTimeout: 0 },
    ],
  })
  for (const [index, name] of ['DeleteMessageBatch', 'ChangeMessageVisibilityBatch'].entries()) {
    const result = await queue.ok(name, handles(index))
    t.strictSame([result.Successful, failures(result)], [[{ Id: 'good' }], [['bad', 'ReceiptHandleIsInvalid']]])
  }
  t.strictSame(await queue.bodies(), ['two'])
})

await t.test('a FIFO queue drops duplicates, and repeats a receive whose response was lost', async (t) => {
  const queue = await sqs.createQueue('orders.fifo')
  const ids = (MessageGroupId: string, MessageDeduplicationId?: string) => ({ MessageGroupId, MessageDeduplicationId })
  t.equal(await queue.error('SendMessage', { MessageBody: 'x', MessageDeduplicationId: 'd' }), '400 MissingParameter')
  t.equal(await queue.error('SendMessage', { MessageBody: 'x', ...ids('g') }), INVALID)
  t.equal(await queue.error('SendMessage', { MessageBody: 'x', ...ids('g', 'd'), DelaySeconds: 1 }), INVALID)
  t.equal(await queue.error('SendMessageBatch', { Entries: [{ Id: 'a', MessageBody: 'x' }] }), INVALID)
  const first = await queue.send('first', ids('g', 'd'))
  t.has(await queue.send('again', ids('h', 'd')), { MessageId: first.MessageId, SequenceNumber: first.SequenceNumber })
  await queue.ok('SetQueueAttributes', { Attributes: { ContentBasedDeduplication: 'true' } })
  const [second] = [await queue.send('second', ids('g')), await queue.send('second', ids('g'))]
  t.ok(BigInt(second.SequenceNumber) > BigInt(first.SequenceNumber))

  const attempt = { ...ALL, MaxNumberOfMessages: 1, ReceiveRequestAttemptId: 'attempt' }
  const received = await queue.receive(attempt)
  t.has(received[0].Attributes, { ...ids('g', 'd'), SequenceNumber: first.SequenceNumber })
  t.strictSame(await queue.receive(), [], 'the group waits for its first message')
  t.strictSame(await queue.receive(attempt), received)
  await queue.ok('DeleteMessage', { ReceiptHandle: received[0].ReceiptHandle })
  const [next] = await queue.receive(attempt)
  t.has(next, { Body: 'second', Attributes: { MessageDeduplicationId: hash('sha256', 'second') } })
  await queue.ok('DeleteMessage', { ReceiptHandle: next.ReceiptHandle })

  await queue.ok('SetQueueAttributes', { Attributes: { DeduplicationScope: 'messageGroup' } })
  for (const group of ['g', 'h', 'h']) await queue.send(group, ids(group, 'scoped'))
  t.strictSame(await queue.bodies(), ['g', 'h'])
})

await t.test('dead letters go to their queue, and a move task brings them back', async (t) => {
  const dead = await sqs.createQueue('dead')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 1 })
  const source = await sqs.createQueue('source', { RedrivePolicy })
  const SourceArn = dead.arn
  const tasks = async () => (await sqs.ok('ListMessageMoveTasks', { SourceArn, MaxResults: 10 })).Results
  const { MessageId } = await source.send('poison', { MessageAttributes: { n: text('1', 'Number') } })
  const [original] = await source.receive({ ...ALL, VisibilityTimeout: 1 })
  t.strictSame(await source.receive({ WaitTimeSeconds: 2 }), [])
  const [letter] = await dead.receive({ ...ALL, WaitTimeSeconds: 20, VisibilityTimeout: 0 })
  t.has(letter, { MessageId, MessageAttributes: original.MessageAttributes })
  t.has(letter.Attributes, { DeadLetterQueueSourceArn: source.arn, SentTimestamp: original.Attributes.SentTimestamp })

  await sqs.ok('StartMessageMoveTask', { SourceArn })
  t.strictSame(await source.bodies({ WaitTimeSeconds: 20, VisibilityTimeout: 3600 }), ['poison'])
  await simulation.run(5000)
  t.has((await tasks())[0], { Status: 'COMPLETED', SourceArn, ApproximateNumberOfMessagesMoved: 1 })

  await dead.ok('SendMessageBatch', { Entries: [...'abcdefghij'].map((Id) => ({ Id, MessageBody: Id })) })
  const slow = { SourceArn, DestinationArn: source.arn, MaxNumberOfMessagesPerSecond: 1 }
  const { TaskHandle } = await sqs.ok('StartMessageMoveTask', slow)
  t.has((await tasks())[0], { ...slow, TaskHandle, Status: 'RUNNING', ApproximateNumberOfMessagesToMove: 10 })
  t.equal(await sqs.error('StartMessageMoveTask', slow), INVALID)
  await sqs.ok('CancelMessageMoveTask', { TaskHandle })
  t.equal((await tasks())[0].Status, 'CANCELLED')
  t.strictSame(
    [
      await sqs.error('CancelMessageMoveTask', { TaskHandle }),
      await sqs.error('CancelMessageMoveTask', { TaskHandle: 'nonsense' }),
      await sqs.error('StartMessageMoveTask', { SourceArn: source.arn }),
      await sqs.error('StartMessageMoveTask', { SourceArn, DestinationArn: `${SourceArn}x` }),
      await sqs.error('ListMessageMoveTasks', { SourceArn: 'dead' }),
    ],
    ['404 ResourceNotFoundException', INVALID, INVALID, '404 ResourceNotFoundException', INVALID],
  )
})

await t.test('REST and Kafka clients share the messages of an SQS queue', async (t) => {
  const queue = await sqs.createQueue('shared')
  const { topic, queue: path, group } = await restQueue('shared')
  await queue.send('plain text', { MessageAttributes: { a: text('1') } })
  await queue.send('{"a": 1}')
  const viaRest = await cluster.receive(group)
  t.strictSame(
    viaRest.map(({ message }) => message),
    [
      { body: 'plain text', attributes: { a: '1' }, tags: [] },
      { body: { a: 1 }, attributes: {}, tags: [] },
    ],
  )
  await cluster.ack(group, viaRest)

  await cluster.ok('POST', `${path}/messages`, { messages: [{ body: { b: 2 }, attributes: { s: 'x', n: 7, o: [] } }] })
  const headers = Object.entries({
    trace: 'x',
    raw: '\0',
    'no name': 'x',
    'dms.sqs': '{"version":1}',
    'dms.id': '7',
  }).map(([key, value]) => ({ key, value: Buffer.from(value) }))
  const records = [Buffer.from('text'), Buffer.from([0xff, 0]), null].map((value) => ({ key: null, value, headers }))
  await (await cluster.nodes.connect(1)).produce(topic, buildBatch({ timestamp: 0, records }))
  const received = await queue.receive({ ...ALL, VisibilityTimeout: 0 })
  const fromKafka = { trace: text('x'), raw: { BinaryValue: 'AA==', DataType: 'Binary' } }
  t.strictSame(
    received.map(({ Body, MessageAttributes }) => [Body, MessageAttributes]),
    [
      ['{"b":2}', { s: text('x'), n: text('7', 'Number'), o: text('[]') }],
      ['text', fromKafka],
      ['/wA=', { ...fromKafka, 'milena.body.encoding': text('base64') }],
      ['', fromKafka],
    ],
  )
  const ids = received.map(({ MessageId }) => MessageId)
  t.equal(new Set(ids.filter((id) => UUID.test(id))).size, 4)
  t.strictSame(
    (await queue.receive({ WaitTimeSeconds: 1 })).map(({ MessageId }) => MessageId),
    ids,
  )
})

await t.test('a queue that was created over REST can be used if it has a shared group', async (t) => {
  await cluster.createQueue({ name: 'one-group', queue_mode: 'FIFO' })
  await cluster.createQueue({ name: 'broadcast' }, [{ name: 'a', mode: 'broadcast' }])
  const [one, two] = [sqs.queue('/default/one-group'), sqs.queue('broadcast')]
  for (const queue of [one, two]) await queue.send('x')
  t.strictSame(await one.bodies(), ['x'])
  t.equal(errorOf(await sqs.call('ReceiveMessage', { QueueUrl: two.url })), '400 UnsupportedOperation')
})

await t.test('long attributes of a short message come back as they were sent', async (t) => {
  const queue = await sqs.createQueue('long-attributes')
  const MessageAttributes = {
    text: { StringValue: 'x'.repeat(20_000), DataType: 'String' },
    bytes: { BinaryValue: 'AAAA'.repeat(10_000), DataType: 'Binary' },
  }
  await queue.send('short', { MessageAttributes })
  t.strictSame((await queue.receive({ MessageAttributeNames: ['All'] }))[0].MessageAttributes, MessageAttributes)
})

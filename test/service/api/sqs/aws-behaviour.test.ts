// Behaviour of AWS that its manual leaves open, and that applications and their tests rely on.

import t from 'tap'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { SqsClient, type SqsQueue } from './sqs-client.ts'

const cluster = await QueueCluster.start(1)
const sqs = await SqsClient.of(cluster)
const FIFO = { ContentBasedDeduplication: 'true' }

await t.test('a FIFO queue refuses an earlier handle while it has the message', async (t) => {
  const queue = await sqs.createQueue('handles.fifo', FIFO)
  await queue.send('a', { MessageGroupId: 'g' })
  const [{ ReceiptHandle }] = await queue.receive({ VisibilityTimeout: 0 })
  const [current] = await queue.receive({ WaitTimeSeconds: 1 })
  for (const name of ['DeleteMessage', 'ChangeMessageVisibility']) {
    const { body } = await sqs.call(name, { QueueUrl: queue.url, ReceiptHandle, VisibilityTimeout: 0 })
    t.match(body.message, /The receipt handle has expired/)
  }
  t.strictSame(await queue.counts(), [0, 1, 0])
  for (const one of [current, current]) await queue.ok('DeleteMessage', { ReceiptHandle: one.ReceiptHandle })
  t.strictSame(await queue.counts(), [0, 0, 0])
})

await t.test('a purge forgets the de-duplication ids', async (t) => {
  const queue = await sqs.createQueue('groups.fifo', FIFO)
  for (const round of [1, 2]) {
    for (const body of ['a1', 'a2', 'b1', 'a1']) await queue.send(body, { MessageGroupId: body[0] })
    t.strictSame(await queue.bodies(), ['a1', 'a2', 'b1'], `round ${round}`)
    await queue.ok('PurgeQueue')
  }
})

await t.test('a standard queue delivers its oldest message first', async (t) => {
  const queue = await sqs.createQueue('oldest')
  const sent = [...'abcdefghijkl']
  for (const body of sent) {
    await queue.send(body)
    await cluster.nodes.simulation.run(5)
  }
  const singly = [await queue.bodies({ MaxNumberOfMessages: 1 }), await queue.bodies({ MaxNumberOfMessages: 1 })]
  t.strictSame([...singly.flat(), ...(await queue.bodies())], sent)
})

await t.test('a FIFO response lists the messages of a group together', async (t) => {
  const queue = await sqs.createQueue('together.fifo', FIFO)
  for (const body of ['a1', 'b1', 'a2', 'c1', 'b2']) await queue.send(body, { MessageGroupId: body[0] })
  t.strictSame(await queue.bodies(), ['a1', 'a2', 'b1', 'b2', 'c1'])
})

await t.test('a message without a trace attribute takes the trace header of its request', async (t) => {
  const queue = await sqs.createQueue('traces')
  const MessageSystemAttributes = { AWSTraceHeader: { DataType: 'String', StringValue: 'Root=own' } }
  const Entries = [
    { Id: 'a', MessageBody: 'a' },
    { Id: 'b', MessageBody: 'b', MessageSystemAttributes },
  ]
  for (const trace of ['Root=request', 'x'.repeat(4097)]) {
    await sqs.call('SendMessageBatch', { QueueUrl: queue.url, Entries }, { headers: { 'x-amzn-trace-id': trace } })
  }
  t.strictSame(
    (await queue.receive({ AttributeNames: ['AWSTraceHeader'] })).map(({ Attributes }) => Attributes?.AWSTraceHeader),
    ['Root=request', 'Root=own', undefined, 'Root=own'],
  )
})

await t.test('the receive count goes on in a dead letter queue, and starts again after a move', async (t) => {
  const dead = await sqs.createQueue('counts-dead')
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 2 })
  const source = await sqs.createQueue('counts', { RedrivePolicy })
  const asked = { AttributeNames: ['All'], VisibilityTimeout: 0, WaitTimeSeconds: 20 }
  const countIn = async (queue: SqsQueue) => (await queue.receive(asked))[0].Attributes.ApproximateReceiveCount
  await source.send('x')
  t.strictSame([await countIn(source), await countIn(source), await countIn(dead)], ['1', '2', '3'])
  await sqs.ok('StartMessageMoveTask', { SourceArn: dead.arn })
  t.equal(await countIn(source), '1')
})

await t.test('a move task whose target is deleted fails with the code of that error', async (t) => {
  const [dead, target] = [await sqs.createQueue('moves-dead'), await sqs.createQueue('moves-target')]
  const SourceArn = dead.arn
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: SourceArn, maxReceiveCount: 1 })
  await sqs.createQueue('moves', { RedrivePolicy })
  await dead.ok('SendMessageBatch', { Entries: [...'abcdefghij'].map((Id) => ({ Id, MessageBody: Id })) })
  await sqs.ok('StartMessageMoveTask', { SourceArn, DestinationArn: target.arn, MaxNumberOfMessagesPerSecond: 1 })
  await target.ok('DeleteQueue')
  await cluster.nodes.simulation.run(5000)
  const { Results } = await sqs.ok('ListMessageMoveTasks', { SourceArn })
  t.has(Results[0], { Status: 'FAILED', FailureReason: 'AWS.SimpleQueueService.NonExistentQueue' })
  t.equal(Results[0].DestinationArn, target.arn)
})

await t.test("errors have AWS's words", async (t) => {
  const queue = await sqs.createQueue('words', { MaximumMessageSize: '1024' })
  const messageOf = async (name: string, input: object) =>
    (await sqs.call(name, { QueueUrl: queue.url, QueueName: 'new', ...input })).body.message
  for (const name of ['CreateQueue', 'SetQueueAttributes']) {
    for (const attribute of ['FifoQueue', 'ContentBasedDeduplication']) {
      t.equal(await messageOf(name, { Attributes: { [attribute]: 'false' } }), `Unknown Attribute ${attribute}.`)
    }
  }
  t.match(
    await messageOf('SendMessage', { MessageBody: 'x', DelaySeconds: -1 }),
    'DelaySeconds must be >= 0 and <= 900.',
  )
  t.match(await messageOf('ReceiveMessage', { VisibilityTimeout: -1 }), 'Must be between 0 and 43200, if provided.')
  const MessageBody = 'x'.repeat(1025)
  t.match(await messageOf('SendMessage', { MessageBody }), 'One or more parameters are invalid.')
  const { Failed } = await queue.ok('SendMessageBatch', { Entries: [{ Id: 'a', MessageBody }] })
  t.match(Failed[0].Message, 'One or more parameters cannot be validated.')
})

await t.test('the result of a batch has no empty list', async (t) => {
  const queue = await sqs.createQueue('lists')
  const listsOf = async (name: string, entry: object) =>
    Object.keys(await queue.ok(name, { Entries: [{ Id: 'a', ...entry }] }))
  t.strictSame(await listsOf('SendMessageBatch', { MessageBody: 'a' }), ['Successful'])
  t.strictSame(await listsOf('SendMessageBatch', { MessageBody: '\0' }), ['Failed'])
  const [{ ReceiptHandle }] = await queue.receive()
  for (const name of ['ChangeMessageVisibilityBatch', 'DeleteMessageBatch']) {
    t.strictSame(await listsOf(name, { ReceiptHandle, VisibilityTimeout: 9 }), ['Successful'])
    t.strictSame(await listsOf(name, { ReceiptHandle: 'bad', VisibilityTimeout: 9 }), ['Failed'])
  }
})

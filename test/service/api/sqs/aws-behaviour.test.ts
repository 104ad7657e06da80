// Behaviour of AWS that its manual leaves open, and that applications and their tests rely on.

import t from 'tap'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { SqsClient } from './sqs-client.ts'

const cluster = await QueueCluster.start(1)
const sqs = await SqsClient.of(cluster)
const FIFO = { ContentBasedDeduplication: 'true' }

await t.test('a FIFO queue refuses an earlier handle while it has the message', async (t) => {
  const queue = await sqs.createQueue('handles.fifo', FIFO)
  await queue.send('a', { MessageGroupId: 'g' })
  const [{ ReceiptHandle }] = await queue.receive({ VisibilityTimeout: 0 })
  const [current] = await queue.receive()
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

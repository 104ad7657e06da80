// SQS on three nodes. Node 1 is the controller, so the tests let another node lead the queue, and kill that one.

import t from 'tap'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { errorOf, SqsClient } from './sqs-client.ts'

const FAILOVER_MS = 20_000
const WAIT = { WaitTimeSeconds: 20, AttributeNames: ['ApproximateReceiveCount'] }

const cluster = await QueueCluster.start(3, {
  'share.coordinator.state.topic.replication.factor': '3',
  'share.coordinator.state.topic.min.isr': '2',
  'offsets.topic.replication.factor': '3',
})
const { nodes } = cluster
const sqs = await SqsClient.of(cluster)

/** Resolves to the queue at its leader, at the other broker, and at the controller. */
async function createQueue(name: string) {
  for (let attempt = 0; attempt < 25; attempt++) {
    const { url } = await sqs.createQueue(`${attempt}-${name}`)
    const [{ kafka_topic: topic }] = (await cluster.ok('GET', `/queues?name=${attempt}-${name}`)).queues
    const leaderId = nodes.services(1).router.leaderOf(topic, 0)
    const [atLeader, atBroker, atController] = [leaderId, 5 - leaderId, 1].map((id) => sqs.at(id).queue(url))
    if (leaderId !== 1) return { leaderId, atLeader, atBroker, atController }
    await atController.ok('DeleteQueue')
  }
  throw new Error('node 1 leads every queue')
}

async function restart(...ids: number[]) {
  for (const id of ids) await cluster.startNode(id)
  await nodes.simulation.run(FAILOVER_MS)
}

const deliveries = (received) => received.map(({ Body, Attributes }) => `${Body}:${Attributes.ApproximateReceiveCount}`)

await t.test('a message is sent at one node, received at another and deleted at a third', async (t) => {
  const { atLeader, atBroker, atController } = await createQueue('spread')
  const all = [atLeader, atBroker, atController]
  for (const turn of all.keys()) {
    const [sender, receiver, deleter] = [0, 1, 2].map((step) => all[(turn + step) % 3])
    const { MessageId } = await sender.send(`job ${turn}`)
    const [received] = await receiver.receive(WAIT)
    t.equal(received.MessageId, MessageId)
    t.strictSame(await sender.counts(), [0, 1, 0])
    await deleter.ok('DeleteMessage', { ReceiptHandle: received.ReceiptHandle })
    t.strictSame(await receiver.counts(), [0, 0, 0])
  }
})

await t.test('messages, deletions, handles and long timeouts survive a crash of the leader', async (t) => {
  const { leaderId, atLeader, atBroker, atController } = await createQueue('failover')
  for (const body of ['deleted', 'held', 'returned', 'waiting']) await atLeader.send(body)
  const [deleted, held, returned] = await atBroker.receive({ MaxNumberOfMessages: 3, VisibilityTimeout: 1800 })
  await atController.ok('DeleteMessage', { ReceiptHandle: deleted.ReceiptHandle })
  nodes.node(leaderId).crash()
  await nodes.simulation.run(FAILOVER_MS)

  t.strictSame(deliveries(await atBroker.receive({ ...WAIT, VisibilityTimeout: 1800 })), ['waiting:1'])
  await atController.ok('DeleteMessage', { ReceiptHandle: held.ReceiptHandle })
  await atBroker.ok('ChangeMessageVisibility', { ReceiptHandle: returned.ReceiptHandle, VisibilityTimeout: 0 })
  await restart(leaderId)
  t.strictSame(deliveries(await atLeader.receive(WAIT)), ['returned:2'])
  t.strictSame(await atLeader.counts(), [0, 2, 0])
})

await t.test('a FIFO queue keeps its order and its de-duplication ids through a crash of the leader', async (t) => {
  const { leaderId, atLeader, atBroker, atController } = await createQueue('failover.fifo')
  const ids = (body: string) => ({ MessageGroupId: body[0], MessageDeduplicationId: body })
  const first = await atLeader.send('a1', ids('a1'))
  const [{ ReceiptHandle }] = await atBroker.receive({ ...WAIT, VisibilityTimeout: 1800 })
  await atController.send('a2', ids('a2'))
  nodes.node(leaderId).crash()
  await nodes.simulation.run(FAILOVER_MS)

  t.strictSame(await atBroker.send('a1', ids('a1')), first)
  for (const body of ['a3', 'b1']) await atBroker.send(body, ids(body))
  t.strictSame(await atController.bodies(WAIT), ['b1'])
  await atController.ok('DeleteMessage', { ReceiptHandle })
  t.strictSame(await atBroker.bodies(WAIT), ['a2', 'a3'])
  await restart(leaderId)
})

await t.test('without enough replicas a call gets ServiceUnavailable, and succeeds when they are back', async (t) => {
  const { atController: queue } = await createQueue('outage')
  await queue.send('before')
  const [{ ReceiptHandle }] = await queue.receive({ ...WAIT, VisibilityTimeout: 1800 })
  for (const id of [2, 3]) nodes.node(id).crash()
  await nodes.simulation.run(FAILOVER_MS)
  const calls = {
    SendMessage: { MessageBody: 'after' },
    SendMessageBatch: { Entries: [{ Id: 'a', MessageBody: 'after' }] },
    DeleteMessage: { ReceiptHandle },
    DeleteMessageBatch: { Entries: [{ Id: 'a', ReceiptHandle }] },
  }
  for (const [name, input] of Object.entries(calls)) {
    const response = await sqs.call(name, { QueueUrl: queue.url, ...input })
    t.equal(errorOf(response), '503 ServiceUnavailable', name)
    t.equal(response.headers['x-amzn-query-error'], 'ServiceUnavailable;Receiver')
  }
  await restart(2, 3)
  await queue.ok('DeleteMessage', calls.DeleteMessage)
  await queue.send('after')
  t.strictSame(await queue.bodies(WAIT), ['after'])
})

// Late deletions, retries and changed delays, which SQS's applications rely on when a job fails.

import t from 'tap'
import { MAX_EXPIRED_LAST_ATTEMPT_MS } from '../../../../broker/delivery/share/in-flight/in-flight-run.ts'
import { QueueCluster } from '../../queues/queue-cluster.ts'
import { SqsClient, type SqsQueue } from './sqs-client.ts'

const cluster = await QueueCluster.start(1)
const { simulation } = cluster.nodes
const sqs = await SqsClient.of(cluster)
const WAIT = { WaitTimeSeconds: 5 }

/** The first letter of a body is its message group. */
async function send(queue: SqsQueue, bodies: string) {
  for (const body of bodies.split(' ')) {
    await queue.send(body, queue.url.endsWith('.fifo') ? { MessageGroupId: body[0], MessageDeduplicationId: body } : {})
  }
}

async function restart() {
  await cluster.startNode(1)
  await simulation.run(3000)
}

async function withOneAttempt(name: string) {
  const dead = await sqs.createQueue(`dead-${name}`)
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 1 })
  const queue = await sqs.createQueue(name, { RedrivePolicy, VisibilityTimeout: '1' })
  const begin = async (body: string) => {
    await send(queue, body)
    return { ReceiptHandle: (await queue.receive(WAIT))[0].ReceiptHandle }
  }
  return { dead, queue, begin }
}

await t.test("a queue's first delayed message is counted as soon as it is sent", async (t) => {
  const queue = await sqs.createQueue('first-delay')
  await queue.send('a', { DelaySeconds: 60 })
  t.strictSame(await queue.counts(), [0, 0, 1])
})

await t.test('a dead letter is in its queue when the next receive has found nothing', async (t) => {
  const { dead, queue, begin } = await withOneAttempt('at-once')
  await begin('timed-out')
  await simulation.run(2000)
  t.strictSame([await queue.bodies(), await dead.bodies()], [[], ['timed-out']])
  await send(queue, 'unlocked')
  await queue.receive({ VisibilityTimeout: 0 })
  t.strictSame([await queue.bodies(), await dead.bodies()], [[], ['unlocked']])
})

await t.test(
  'an abandoned last attempt becomes a dead letter after a limited time, or before it expires',
  async (t) => {
    const { dead, queue, begin } = await withOneAttempt('abandoned')
    await begin('a')
    await simulation.run(MAX_EXPIRED_LAST_ATTEMPT_MS)
    t.strictSame(await dead.bodies(WAIT), ['a'])
    await queue.ok('SetQueueAttributes', { Attributes: { MessageRetentionPeriod: '60' } })
    await begin('b')
    await simulation.run(65_000)
    t.strictSame(await dead.bodies(WAIT), ['a', 'b'])
  },
)

for (const name of ['late', 'late.fifo']) {
  await t.test(`${name}: a last attempt can be deleted until the next receive, and a dead letter cannot`, async (t) => {
    const { dead, queue, begin } = await withOneAttempt(name)
    const slow = await begin('slow')
    await simulation.run(3000)
    await restart()
    t.strictSame(await queue.counts(), [1, 0, 0])
    await queue.ok('DeleteMessage', slow)
    const failed = await begin('failed')
    t.strictSame(await queue.bodies({ WaitTimeSeconds: 2 }), [])
    t.strictSame(await dead.bodies(WAIT), ['failed'])
    t.equal(await queue.error('DeleteMessage', failed), '400 InvalidParameterValue')
    await queue.ok('DeleteMessage', slow)
    await queue.ok('ChangeMessageVisibility', { ...(await begin('given-up')), VisibilityTimeout: 0 })
    t.strictSame(await dead.bodies(WAIT), ['given-up'])
  })
}

await t.test('a FIFO retry does not wait for the rest of its batch, and nothing passes that rest', async (t) => {
  const queue = await sqs.createQueue('retry.fifo')
  await send(queue, 'a1 a2 a3 a4')
  const [first, , third] = await queue.receive({ MaxNumberOfMessages: 3 })
  for (const { ReceiptHandle } of [first, third]) {
    await queue.ok('ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout: 1 })
  }
  const retried = await queue.receive(WAIT)
  t.has(retried, [{ Body: 'a1' }])
  await queue.ok('DeleteMessage', { ReceiptHandle: retried[0].ReceiptHandle })
  t.strictSame(await queue.bodies(WAIT), [])
  await simulation.run(30_000)
  t.strictSame(await queue.bodies(), ['a2', 'a3', 'a4'])
})

await t.test('a lowered delay keeps the order of a message group, and holds back no other', async (t) => {
  const queue = await sqs.createQueue('delay.fifo', { DelaySeconds: '20' })
  await send(queue, 'a1')
  await queue.ok('SetQueueAttributes', { Attributes: { DelaySeconds: '1' } })
  await send(queue, 'a2')
  await queue.ok('SetQueueAttributes', { Attributes: { DelaySeconds: '0' } })
  await restart()
  await send(queue, 'a3 b1')
  t.strictSame(await queue.bodies(WAIT), ['b1'])
  await simulation.run(20_000)
  await send(queue, 'a4')
  t.strictSame(await queue.bodies(), ['a1', 'a2', 'a3', 'a4'])
})

await t.test('jobs that keep failing take turns, in every other response', async (t) => {
  const queue = await sqs.createQueue('starvation')
  await send(queue, 'x y z')
  const receive = async (MaxNumberOfMessages: number) => {
    const received = await queue.receive({ MaxNumberOfMessages })
    for (const { ReceiptHandle } of received.filter(({ Body }) => Body >= 'x')) {
      await queue.ok('ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout: 0 })
    }
    return received.map(({ Body }) => Body).join('')
  }
  t.strictSame([await receive(3), await receive(3)], ['xyz', 'xyz'])
  await send(queue, 'a b c d')
  const responses = []
  while (responses.length < 7) responses.push(await receive(2))
  t.strictSame(responses, ['x', 'ab', 'y', 'cd', 'z', 'x', 'y'])
})

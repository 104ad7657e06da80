// A clean stop finishes the calls of queues, also those that other nodes have forwarded to the stopping one.

import t from 'tap'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import type { RestResponse } from '../rest-client.ts'
import { bodies, QueueCluster, type Received } from './queue-cluster.ts'

const PAUSE_MS = 20

await t.test('waiting receives return empty, and a send is confirmed', async (t) => {
  const cluster = await QueueCluster.start(1)
  const sqs = await SqsClient.of(cluster)
  const [idle, busy] = [await sqs.createQueue('idle'), await sqs.createQueue('busy')]
  const { group } = await cluster.createQueue({ redrive_policy: 'enable', max_consume_count: 1 })
  const polls = [
    sqs.begin('ReceiveMessage', { QueueUrl: idle.url, WaitTimeSeconds: 20 }),
    cluster.begin('GET', `${group}/messages?time_wait=60`),
    cluster.begin('GET', `${group}/deadletters?time_wait=60`),
  ]
  await cluster.nodes.simulation.run(1000)
  const sent = sqs.begin('SendMessage', { QueueUrl: busy.url, MessageBody: 'last' })
  await cluster.nodes.stop(1)
  t.strictSame(
    (await Promise.all(polls)).map(({ body }) => body),
    [{}, [], []],
  )
  t.equal((await sent).status, 200)
  await cluster.startNode(1)
  t.strictSame(await busy.bodies({ WaitTimeSeconds: 5 }), ['last'])
})

await t.test("the waiting fetches of Kafka's consumers and share consumers return empty", async (t) => {
  const cluster = await QueueCluster.start(1)
  const { nodes } = cluster
  const { topic, group, groupId } = await cluster.createQueue({ queue_mode: 'KAFKA_HA' })
  await cluster.receive(group, 'time_wait=2')
  const topicId = nodes.services(1).metadata.image.topics.byName(topic)!.id
  const { host } = nodes.simulation.node('consumer')
  const connect = () => new PeerClient(host, { host: 'node1', port: 9092 }, 'test')
  const poll = { maxWaitMs: 20_000, minBytes: 1, maxBytes: 1000, forgottenTopicsData: [] }
  const member = { groupId, memberId: topicId, shareSessionEpoch: 0, maxRecords: 1, batchSize: 1 }
  const fetches = Promise.all([
    connect().send('Fetch', {
      ...poll,
      topics: [{ topicId, partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1000 }] }],
    }),
    connect().send('ShareFetch', {
      ...poll,
      ...member,
      topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
    }),
  ])
  await nodes.simulation.run(1000)
  await nodes.stop(1)
  t.match(await cluster.complete(fetches), [{ errorCode: ErrorCode.NONE }, { errorCode: ErrorCode.NONE }])
})

await t.test('a forwarded receive gets its message, although its leader stops meanwhile', async (t) => {
  const cluster = await QueueCluster.start(3, { 'milena.queues.partitions': '1' })
  const { nodes } = cluster
  const leaderOf = (topic: string) => nodes.services(1).metadata.image.topics.partition(topic, 0)!.leader
  let created = await cluster.createQueue({ queue_mode: 'FIFO' })
  for (let left = 20; left > 0 && leaderOf(created.topic) === 1; left--) {
    created = await cluster.createQueue({ queue_mode: 'FIFO' })
  }
  const { queue, group, topic } = created
  await cluster.receive(group, 'time_wait=2')
  await cluster.send(queue, ['job'])
  const { shareState, host } = nodes.services(leaderOf(topic))
  const write = shareState.write.bind(shareState)
  shareState.write = (key, change) => write(key, change).finally(() => sleep(host.timers, 500 * change.batches.length))
  const received = cluster.begin('GET', `${group}/messages?time_wait=5&ack_wait=300`)
  await nodes.simulation.run(100)
  await nodes.stop(leaderOf(topic))
  t.strictSame(bodies((await cluster.complete(received)).body), ['job'])
})

await t.test('in a rolling restart, no call fails and each job runs once', async (t) => {
  const cluster = await QueueCluster.start(3)
  const { nodes } = cluster
  const sqs = await SqsClient.of(cluster)
  const [sent, done, failures]: [string[], string[], string[]] = [[], [], []]
  // Node 1 is the only controller, so it keeps running.
  const pause = () => sleep(nodes.node(1).host.timers, PAUSE_MS)
  let [stoppedId, turn, isSending, isWorking] = [0, 0, true, true]
  const call = async (what: string, begin: (node: number) => Promise<RestResponse>) => {
    const running = [1, 2, 3].filter((id) => id !== stoppedId)
    const { status, text, body } = await begin(running[turn++ % running.length]!)
    if (status < 300 && !body.fail) return body
    failures.push(`${what}: ${status} ${text}`)
    return null
  }
  const newJob = () => {
    sent.push(`job-${sent.length}`)
    return sent.at(-1)!
  }
  const overSqs = async (name: string) => {
    const { url: QueueUrl } = await sqs.createQueue(name, { VisibilityTimeout: '300' })
    const ask = (action: string, input: object) =>
      call(`${action} of ${name}`, (node) => sqs.at(node).begin(action, { QueueUrl, ...input }))
    const idsOf = (job: string) => name.endsWith('.fifo') && { MessageGroupId: job, MessageDeduplicationId: job }
    const work = async () => {
      for (const { Body, ReceiptHandle } of (await ask('ReceiveMessage', {}))?.Messages ?? []) {
        done.push(Body)
        await ask('ChangeMessageVisibility', { ReceiptHandle, VisibilityTimeout: 30 })
        await ask('DeleteMessage', { ReceiptHandle })
      }
      await ask('GetQueueAttributes', { AttributeNames: ['All'] })
    }
    return { send: (job: string) => ask('SendMessage', { MessageBody: job, ...idsOf(job) }), work }
  }
  const overRest = async () => {
    const { queue, group } = await cluster.createQueue({})
    const ask = (method: string, path: string, body?: object) =>
      call(`${method} ${path}`, (node) => cluster.begin(method, path, body, { node }))
    const work = async () => {
      const received: Received[] = (await ask('GET', `${group}/messages?time_wait=1&ack_wait=300`)) ?? []
      done.push(...received.map(({ message }) => String(message.body)))
      const message = received.map(({ handler }) => ({ handler, status: 'success' }))
      if (message.length > 0) await ask('POST', `${group}/ack`, { message })
    }
    return { send: (body: string) => ask('POST', `${queue}/messages`, { messages: [{ body }] }), work }
  }
  const repeat = async (goesOn: () => boolean, step: () => Promise<unknown>) => {
    for (; goesOn(); await pause()) await step()
  }
  const loops = [await overSqs('jobs'), await overSqs('jobs.fifo'), await overRest()].flatMap(({ send, work }) => [
    repeat(
      () => isSending,
      () => send(newJob()),
    ),
    ...[1, 2, 3].map(() => repeat(() => isWorking, work)),
  ])
  for (const id of [2, 3]) {
    await nodes.simulation.run(1500)
    stoppedId = id
    await nodes.stop(id)
    await cluster.startNode(id)
    stoppedId = 0
  }
  isSending = false
  await nodes.simulation.runUntil(() => new Set(done).size === sent.length, 60_000)
  isWorking = false
  await cluster.complete(Promise.all(loops))
  t.strictSame(failures, [])
  t.strictSame(done.sort(), sent.sort())
})

await t.test(
  'a lock that was stored, but not confirmed before its leader was replaced, hides no message',
  async (t) => {
    const cluster = await QueueCluster.start(1, { 'milena.queues.partitions': '1' })
    const { queue, group } = await cluster.createQueue({ queue_mode: 'FIFO' })
    await cluster.receive(group, 'time_wait=2')
    await cluster.send(queue, ['job'])
    const { shareState } = cluster.nodes.services(1)
    const write = shareState.write.bind(shareState)
    // A write that is repeated at a new coordinator gets this response if the next leader has loaded the state by then.
    shareState.write = async (key, change) => {
      const response = await write(key, change)
      if (change.batches.length === 0) return response
      shareState.write = write
      return { ...response, errorCode: ErrorCode.FENCED_LEADER_EPOCH }
    }
    t.strictSame(bodies(await cluster.receive(group, 'time_wait=5&ack_wait=300')), ['job'])
  },
)

// A token, a signature and a handle are verified once, but what they stand for is looked up after every wait.

import t from 'tap'
import { SqsClient } from '../api/sqs/sqs-client.ts'
import { RestClient } from '../rest-client.ts'
import { bodies, QueueCluster } from './queue-cluster.ts'

const cluster = await QueueCluster.start(1, { 'milena.queues.partitions': '1' })
const { nodes } = cluster

async function endSigningKey(): Promise<void> {
  await cluster.admin.expect(200, 'POST', '/milena/v1/token-key/rotate', { end_previous: true })
  cluster.admin = await RestClient.logIn(nodes)
}

const revokeToken = (user: RestClient) =>
  user.call('DELETE', '/v3/auth/tokens', undefined, { headers: { 'x-subject-token': user.token! } })

for (const revoke of [revokeToken, endSigningKey]) {
  await t.test(`waiting and later calls do nothing after ${revoke.name}`, async (t) => {
    const { queue, group } = await cluster.createQueue({})
    const as = await cluster.admin.addUser(revoke.name, 'full')
    await cluster.send(queue, ['held'], { as })
    const [{ handler }] = await cluster.receive(group, '', { as })
    const { promise: arrival, resolve } = Promise.withResolvers<void>()
    const begin = () => [
      as.send('GET', `/v2/${as.projectId}${group}/messages?time_wait=20`),
      as.send('POST', `/v2/${as.projectId}${queue}/messages`, { messages: [{ body: 'late' }] }, { arrival }),
      as.send('POST', `/v2/${as.projectId}${group}/ack`, { message: [{ handler, status: 'success' }] }, { arrival }),
    ]
    const waiting = begin()
    await nodes.simulation.run(100)
    await revoke(as)
    resolve()
    const allowed = cluster.begin('POST', `${queue}/messages`, { messages: [{ body: 'secret' }] })
    const responses = await cluster.complete(Promise.all([allowed, ...waiting, ...begin()]))
    t.strictSame(
      responses.map(({ status }) => status),
      [201, 401, 401, 401, 401, 401, 401],
    )
    t.strictSame(bodies(await cluster.receive(group)), ['secret'])
    t.match(await cluster.counters(queue), [{ produced: 2, consumed: 0 }])
  })
}

await t.test('a handle that this node has just issued ends with its key', async (t) => {
  const sqs = await SqsClient.of(cluster)
  const queue = await sqs.createQueue('jobs')
  await queue.send('job')
  const [{ ReceiptHandle }] = await queue.receive()
  t.equal(await queue.error('DeleteMessage', { ReceiptHandle: `${ReceiptHandle}A` }), '404 ReceiptHandleIsInvalid')
  await endSigningKey()
  t.equal(await queue.error('DeleteMessage', { ReceiptHandle }), '404 ReceiptHandleIsInvalid')
})

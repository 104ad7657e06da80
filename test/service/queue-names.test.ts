// The topics, groups and ACLs of queues: by name, and folded under their queue.

import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { queueResources } from '../../client/admin/queue-names.ts'
import { ClientError } from '../../client/errors.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { QueueCluster } from './queues/queue-cluster.ts'

const cluster = await QueueCluster.start(1, {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin;User:ANONYMOUS',
})
const { admin, nodes } = cluster
const get = async (path: string) => (await admin.expect(200, 'GET', `/milena/v1${path}`)).body
const emails = await cluster.createQueue({ name: 'emails', redrive_policy: 'enable', max_consume_count: 3 }, [
  { name: 'senders' },
])
const jobs = await cluster.createQueue({ name: 'jobs' })
await admin.expect(201, 'POST', '/milena/v1/topics', { name: 'orders' })
await cluster.send(emails.queue, ['hello'])
await cluster.receive(emails.group)
const deadLetters = `dlq.${emails.groupId}`

const counts = ({ folded_queues: queues }) => Object.fromEntries(queues.map(({ queue, count }) => [queue.name, count]))

await t.test('a list counts what belongs to each queue, and lists it on request', async (t) => {
  const folded = await get('/topics?fold_queues=true')
  t.strictSame([folded.total, folded.topics[0].name, counts(folded)], [1, 'orders', { emails: 3, jobs: 2 }])
  t.strictSame(counts(await get('/topics?fold_queues=true&search=SENDERS')), { emails: 1 })
  t.strictSame((await get(`/topics?queue_id=${emails.id}`)).queue_labels, {
    [deadLetters]: 'emails / senders (dead letters)',
    [emails.topic]: 'emails',
    [`${emails.topic}.delayed`]: 'emails (delayed)',
  })
  const plain = await get('/topics')
  t.strictSame([plain.total, plain.folded_queues], [6, undefined])

  t.equal((await get('/groups?fold_queues=true')).total, 0)
  t.strictSame((await get(`/groups/${emails.groupId}`)).queue_labels, {
    [emails.groupId]: 'emails / senders',
    [emails.topic]: 'emails',
  })

  const acls = await get('/acls?fold_queues=true')
  t.equal(acls.total, 0)
  t.equal(counts(acls).emails + counts(acls).jobs, (await get('/acls')).total)
  t.equal((await get(`/acls?queue_id=${jobs.id}`)).total, counts(acls).jobs)
})

await t.test('a Kafka client learns the names of what it may describe, and no others', async (t) => {
  const names = [emails.topic, deadLetters, jobs.groupId, 'orders']
  const ask = async (client) => [...(await cluster.complete(queueResources(client, names))).values()]
  const as = (principal: string) => nodes.localClient(1).as({ ...BROKER, principal })
  const own = { project: 'default', queue: 'emails' }
  t.same(await ask(as('User:admin')), [
    { name: emails.topic, ...own, group: null, purpose: null },
    { name: deadLetters, ...own, group: 'senders', purpose: 'dead letters' },
    { name: jobs.groupId, ...own, queue: 'jobs', group: 'a', purpose: null },
  ])
  t.strictSame(await ask(as('User:stranger')), [])

  const hangsUp = () => Promise.reject(new ClientError(ErrorCode.NETWORK_EXCEPTION, 'the connection was closed'))
  const kafka = as('User:admin')
  t.strictSame(await ask({ send: kafka.send.bind(kafka), toBroker: hangsUp }), [], 'as with Apache Kafka')
})

// The dead letter topics of queues are exempt from the check of unknown setters, and a client cannot imitate one.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { DEAD_LETTER_TOPIC } from '../../../broker/config/group-configs.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { allow, setConfig } from '../../broker/security/secured.ts'
import { QueueCluster } from './queue-cluster.ts'

const LIMIT = 'milena.delivery.limit'
const DELETE = 1

const cluster = await QueueCluster.start(1, { 'authorizer.class.name': STANDARD_AUTHORIZER })
const { nodes } = cluster
const rights = [allow('alterConfigs', 'group', '*'), allow('all', 'topic', 'dlq.*')]
const creations = rights.map((acl) => ({ ...acl, principal: 'User:ANONYMOUS' }))
await cluster.complete(nodes.localClient(1).send(BROKER, 'CreateAcls', { creations }))
const client = await nodes.connect(1)

async function lettersAfterFailure({ queue, group, groupId }: { queue: string; group: string; groupId: string }) {
  await cluster.send(queue, ['SECRET'])
  await cluster.ack(group, await cluster.receive(group), ['fail'])
  await nodes.simulation.run(15_000)
  const { errorCode, read } = await client.fetch(`dlq.${groupId}`, 0)
  return { errorCode, count: read.length }
}

await t.test("a queue's own dead letters are written", async (t) => {
  const created = await cluster.createQueue({ redrive_policy: 'enable', max_consume_count: 1 })
  t.strictSame(await lettersAfterFailure(created), { errorCode: ErrorCode.NONE, count: 1 })
})

await t.test("a client that may not read a queue gets nothing through a topic with a queue's name", async (t) => {
  const created = await cluster.createQueue({})
  const { group, groupId, topic } = created
  await cluster.receive(group, 'time_wait=1')
  await client.createTopic(`dlq.${groupId}`, 1, { 'errors.deadletterqueue.group.enable': 'true' })
  t.equal(await setConfig(client, RESOURCE.group, groupId, DEAD_LETTER_TOPIC, `dlq.${groupId}`), ErrorCode.NONE)
  // The broker restores the limit, and the controller then no longer knows who has set the group up.
  const configs = [{ name: LIMIT, value: null, configOperation: DELETE }]
  const resources = [{ resourceType: RESOURCE.group, resourceName: groupId, configs }]
  await client.request('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  await nodes.simulation.run(7_000)
  t.equal(await setConfig(client, RESOURCE.group, groupId, LIMIT, '1'), ErrorCode.NONE)
  t.strictSame(await lettersAfterFailure(created), { errorCode: ErrorCode.NONE, count: 0 })
  t.equal((await client.fetch(topic, 0)).errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  t.match(nodes.log(1), /User:ANONYMOUS may configure the group and read dlq/)
})

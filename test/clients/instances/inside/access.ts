// Who may call the routes inside an instance: roles, projects, and instances without users.

import assert from 'node:assert/strict'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import { DMS_ERROR } from '../../../../service/http/failure.ts'
import { eventually } from '../../../harness/until.ts'
import type { Report } from '../../harness.ts'
import { PASSWORD } from '../kafka.ts'
import { Api, type Json } from '../service.ts'
import { Fixture, pick } from './fixture.ts'
import { signedAs } from './signed.ts'

type Call = readonly [method: string, path: string, body?: object]

const PARTITION = '/management/topics/posted/partitions/0'
const READS = [
  ...['v1.0:/topics', '/topics', '/topics/diskusage', '/topics/posted/partitions', '/topics/posted/producers'],
  ...['/management/topics/posted', '/management/cluster', '/management/coordinators', '/groups', '/groups/classic'],
  ...['/users', 'v1:/topics/posted/accesspolicy', '/configs', '/kafka-user-client-quota'],
  ...['/management/topics/posted/messages', `${PARTITION}/beginning-message`, `${PARTITION}/end-message`],
].map((path): Call => ['GET', path])

const MESSAGES: readonly Call[] = [
  ['GET', '/messages?topic=posted'],
  ['GET', `${PARTITION}/message?message_offset=0`],
  ['POST', '/messages/action', { topic: 'posted', body: 'text' }],
]

const CHANGES: readonly Call[] = [
  ['POST', 'v1.0:/topics', { id: 'other' }],
  ['POST', '/topics', { id: 'other' }],
  ['PUT', '/topics', { topics: [{ id: 'posted' }] }],
  ['POST', '/topics/delete', { topics: ['posted'] }],
  ['POST', '/topics/posted/messages/delete', { partitions: [{ partition: 0, offset: -1 }] }],
  ['POST', '/users', { user_name: 'other', user_passwd: PASSWORD }],
  ['PUT', '/users', { action: 'delete', users: ['other'] }],
  ['PUT', '/users/root', { new_password: PASSWORD }],
  ['POST', 'v1:/topics/accesspolicy', { topics: [{ name: 'posted', policies: [] }] }],
  ['POST', '/group', { group_name: 'other' }],
  ['PUT', '/groups/classic', {}],
  ['DELETE', '/groups/classic'],
  ['POST', '/groups/batch-delete', { group_ids: ['classic'] }],
  ['POST', '/management/groups/classic/reset-message-offset', { message_offset: 0 }],
  ['PUT', '/groups/classic/reset-message-offset', { message_offset: 0 }],
  ['PUT', '/configs', { kafka_configs: [] }],
  ['POST', '/kafka-user-client-quota', {}],
  ['POST', '/kafka-topic-quota', {}],
  ['POST', '/reassign', { reassignments: [{ topic: 'posted' }] }],
  ['POST', '/management/topics/posted/replicas-reassignment', { partitions: [{ replicas: [0] }] }],
]

/** A new user of the service, with a role in a project. */
async function apiOf(admin: Api, role: string, projectId: string): Promise<Api> {
  const name = `${role}-${projectId.slice(0, 8)}`
  const { user } = await admin.ok('POST', '/v3/users', { user: { name, password: PASSWORD } })
  const { id } = (await admin.ok('GET', '/v3/roles')).roles.find((one: Json) => one.name === role)
  await admin.ok('PUT', `/v3/projects/${projectId}/users/${user.id}/roles/${id}`)
  const identity = { methods: ['password'], password: { user: { id: user.id, password: PASSWORD } } }
  const body = JSON.stringify({ auth: { identity, scope: { project: { id: projectId } } } })
  const response = await fetch(`${admin.url}/v3/auth/tokens`, { method: 'POST', body })
  return new Api(admin.url, response.headers.get('x-subject-token')!, projectId)
}

export async function checkAccess(report: Report, it: Fixture): Promise<void> {
  const as = async (role: string, projectId = it.api.projectId) =>
    new Fixture(await apiOf(it.api, role, projectId), it.instance)

  await report.check('read-only sees no message, and user changes nothing', async () => {
    const [viewer, user] = [await as('read-only'), await as('user')]
    for (const call of READS) await viewer.ok(...call)
    for (const call of MESSAGES) await viewer.fails(DMS_ERROR.readOnly, ...call)
    for (const call of MESSAGES) await user.ok(...call)
    for (const call of CHANGES) await user.fails(DMS_ERROR.role, ...call)
  })

  await report.check("changes are traced under DMS's names, without passwords", async () => {
    const names = ['Kafka_create_topic', 'Kafka_alter_topics', 'Kafka_delete_topics', 'createUser', 'deleteUser']
    for (const name of [
      ...names,
      'updateUserPoliciesTask',
      'Kafka_reset_consumer_offset',
      'Kafka_batch_delete_group',
    ]) {
      const path = `/v1.0/{p}/system/trace?trace_name=${name}&limit=1`
      const trace = await eventually(name, async () => (await it.api.ok('GET', path)).traces[0])
      assert.deepEqual(pick(trace, 'resource_type', 'resource_id'), ['kafka', it.instance.instance_id])
      assert.doesNotMatch(JSON.stringify(trace), /Odd,pass/)
    }
  })

  await report.check("another project's instance does not exist", async () => {
    const { project } = await it.api.ok('POST', '/v3/projects', { project: { name: 'other' } })
    const other = await as('full', project.id)
    for (const call of [...READS, ...MESSAGES, ...CHANGES]) await other.fails(INSTANCE_ERROR.unknownInstance, ...call)
  })

  await report.check('an instance without SASL has topics, but no users, policies or HTTP access', async () => {
    const open = new Fixture(it.api, await it.api.create({ name: 'open' }))
    await open.ok('POST', '/topics', { id: 'posted' })
    assert.equal((await open.ok('GET', '/messages?topic=posted')).total, 0)
    await open.fails(INSTANCE_ERROR.saslOff, 'GET', '/users')
    await open.fails(INSTANCE_ERROR.saslOff, 'POST', '/users', { user_name: 'other', user_passwd: PASSWORD })
    await open.fails(INSTANCE_ERROR.saslOff, 'GET', 'v1:/topics/posted/accesspolicy')
    const anonymous = signedAs(`${it.api.url}/instances/${open.instance.instance_id}`, 'ANONYMOUS')
    assert.equal((await anonymous('GET', 'posted/group/g/messages')).status, 401)
    assert.equal((await open.ok('POST', '/topics/delete', { topics: ['posted'] })).success, true)
    await it.api.remove(open.instance.instance_id)
  })
}

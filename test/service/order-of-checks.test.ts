// Credentials are checked before a body is looked at, and again after it has arrived.

import t from 'tap'
import { Nodes } from '../harness/nodes.ts'
import { RestClient, SERVICE } from './rest-client.ts'

const nodes = await Nodes.start(1, { ...SERVICE, 'milena.service.token.lifetime.ms': '600000' })
const admin = await RestClient.logIn(nodes)

/** The status of a call that creates a queue, and whose body arrives after `meanwhile`. */
async function lateStatus(user: RestClient, meanwhile: () => Promise<unknown>): Promise<number> {
  const { promise: arrival, resolve } = Promise.withResolvers<void>()
  const response = user.send('POST', `/v2/${user.projectId}/queues`, { name: 'late' }, { arrival })
  await nodes.simulation.run(100)
  await meanwhile()
  resolve()
  return (await nodes.simulation.complete(response)).status
}

await t.test('a body is not validated without credentials, also where a route has its own', async (t) => {
  const topic = '/instances/00000000-0000-4000-8000-000000000000/v1/topic/orders'
  for (const path of [`/v2/${admin.projectId}/queues`, `${topic}/messages`, `${topic}/group/g/messages`]) {
    t.equal((await new RestClient(nodes).call('POST', path, 'no JSON')).status, 401, path)
  }
})

await t.test('a request is refused if its user is disabled while the body arrives', async (t) => {
  const user = await admin.addUser('leaver', 'full')
  const disable = () => admin.expect(200, 'PATCH', `/v3/users/${user.userId}`, { user: { enabled: false } })
  t.equal(await lateStatus(user, disable), 401)
})

await t.test('a request is refused if its role is lowered while the body arrives', async (t) => {
  const user = await admin.addUser('demoted', 'full')
  const roles = `/v3/projects/${user.projectId}/users/${user.userId}/roles`
  await admin.expect(204, 'PUT', `${roles}/read-only`)
  t.equal(await lateStatus(user, () => admin.expect(204, 'DELETE', `${roles}/full`)), 403)
})

await t.test('a request is refused if its token expires while the body arrives', async (t) => {
  t.equal(await lateStatus(admin, () => nodes.simulation.run(600_000)), 401)
})

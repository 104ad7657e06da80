// Calls for keys and instances confirm their caller's rights after they have waited.

import t from 'tap'
import { put } from '../../../broker/coordinator/catalog/entries.ts'
import { InstanceSessions } from '../../../service/api/dms/http-access/sessions.ts'
import { USERS } from '../../../service/identity/user-store.ts'
import { INSTANCES } from '../../../service/instances/definition.ts'
import { holdNext } from '../hold-next.ts'
import type { RestResponse } from '../rest-client.ts'
import { FakeService } from './fake-brokers.ts'

const service = await FakeService.start()
const { api, nodes } = service
const { simulation } = nodes
const status = await service.order()
const instances = `/v2/${api.projectId}/instances`
const listed = async () => (await api.expect(200, 'GET', instances)).body.instances
const kms = (action: string) => `/v1.0/${api.projectId}/kms/${action}`

let userCount = 0

/** The response to a call whose user is disabled while the call waits for the catalog. */
async function afterRevocation(method: string, path: string, body?: object) {
  const user = await api.addUser(`leaver${++userCount}`, 'full')
  const { catalog } = nodes.services(1)
  let response!: Promise<RestResponse>
  const open = await holdNext(simulation, catalog, 'sync', () => {
    response = user.send(method, path, body)
  })
  // A request to disable the user would wait behind the call.
  const { value, revision } = catalog.get(USERS, user.userId)!
  await simulation.complete(catalog.write([put(USERS, user.userId, { ...value, isEnabled: false }, revision)]))
  open()
  return await simulation.complete(response)
}

await t.test('keys are neither changed nor used', async (t) => {
  const { key_id } = (await api.expect(200, 'POST', kms('create-key'), { key_alias: 'kept' })).body.key_info
  const { cipher_text } = (await api.expect(200, 'POST', kms('create-datakey'), { key_id })).body
  const keys = async () => (await api.expect(200, 'POST', kms('list-keys'), {})).body
  const before = await keys()
  for (const [action, body] of Object.entries({
    'create-key': { key_alias: 'late' },
    'disable-key': { key_id },
    'list-keys': {},
    'describe-key': { key_id },
    'create-datakey': { key_id },
    'decrypt-datakey': { key_id, cipher_text },
  })) {
    t.equal((await afterRevocation('POST', kms(action), body)).status, 401, action)
  }
  t.strictSame(await keys(), before)
})

await t.test('instances are neither created, changed nor deleted', async (t) => {
  const [{ instance_id: id }] = await listed()
  t.equal((await afterRevocation('POST', instances, { name: 'late', ssl_enable: false })).status, 401)
  t.equal((await afterRevocation('PUT', `${instances}/${id}`, { name: 'renamed' })).status, 401)
  t.equal((await afterRevocation('DELETE', `${instances}/${id}`)).status, 401)
  const batch = await afterRevocation('POST', `${instances}/action`, { action: 'restart', instances: [id] })
  t.equal(batch.body.results[0].result, 'failed')
  t.strictSame(
    (await listed()).map(({ name }) => name),
    ['orders'],
  )
  t.strictSame([await status(), service.brokers.length], [['RUNNING', undefined], 1])
})

await t.test('HTTP access does nothing for a user who is deleted while the connection is made', async (t) => {
  const services = nodes.services(1)
  const { value: instance } = services.catalog.list(INSTANCES)[0]!
  const clients = Object.create({ connect: async () => ({ close() {} }) })
  const shares = { pool: () => ({ take: () => () => {} }) }
  const sessions = new InstanceSessions({ services, clients, shares, shutdownHooks: [] })
  let isValid = true
  const confirm = () => {
    if (!isValid) throw new Error('revoked')
  }
  const login = { instance, user: { name: 'user', secret: '' }, isValid: () => isValid, confirm }
  let result!: Promise<string>
  const open = await holdNext(simulation, clients, 'connect', () => {
    result = sessions.run(login, async () => 'done').catch(({ message }) => message)
  })
  isValid = false
  open()
  t.equal(await simulation.complete(result), 'revoked')
})

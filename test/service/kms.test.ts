// The keys of projects, through the REST API of simulated nodes.

import { createHash } from 'node:crypto'
import t from 'tap'
import { Nodes, WITH_KEY } from '../harness/nodes.ts'
import { RestClient, SERVICE } from './rest-client.ts'

const HOUR_MS = 3_600_000

const send = (client: RestClient, action: string, body = {}) =>
  client.call('POST', `/v1.0/${client.projectId}/kms/${action}`, body)

/** The response's body, or its error code. */
async function kms(client: RestClient, action: string, body = {}) {
  const response = await send(client, action, body)
  return response.status === 200 ? response.body : response.body.error.error_code
}

const createKey = async (client: RestClient, alias: string): Promise<string> =>
  (await kms(client, 'create-key', { key_alias: alias })).key_info.key_id

t.test('a data key is unwrapped at any node, but only by its enabled key, context and project', async (t) => {
  const nodes = await Nodes.start(2, { ...SERVICE, ...WITH_KEY })
  const admin = await RestClient.logIn(nodes)
  const [key_id, other] = [await createKey(admin, 'one'), await createKey(admin, 'two')]
  const encryption_context = { a: '1', b: '2' }
  const made = await kms(admin, 'create-datakey', { key_id, datakey_length: '512', encryption_context })
  t.equal(made.plain_text.length, 128)
  const unwrap = (client: RestClient, changes = {}) =>
    kms(client, 'decrypt-datakey', { key_id, cipher_text: made.cipher_text, encryption_context, ...changes })

  t.equal((await unwrap(admin.at(2), { encryption_context: { b: '2', a: '1' } })).data_key, made.plain_text)
  t.equal(await unwrap(admin, { encryption_context: { a: '1' } }), 'KMS.2201')
  t.equal(await unwrap(admin, { key_id: other }), 'KMS.2201')
  t.equal(await unwrap(admin, { cipher_text: `00${made.cipher_text}` }), 'KMS.2201')
  t.equal(await unwrap(await admin.addUser('stranger', 'full', 'elsewhere')), 'KMS.0205')
  t.equal(await unwrap(await admin.addUser('reader', 'read-only')), 'KMS.10240310')
  await kms(admin, 'disable-key', { key_id })
  t.equal(await unwrap(admin.at(2)), 'KMS.0209')
  await kms(admin, 'enable-key', { key_id })
  t.equal((await unwrap(admin)).data_key, made.plain_text)

  const digest = createHash('sha256').update(Buffer.from('abcd', 'hex')).digest('hex')
  const { cipher_text } = await kms(admin, 'encrypt-datakey', { key_id, plain_text: `abcd${digest}` })
  t.match(await kms(admin, 'decrypt-datakey', { key_id, cipher_text }), { data_key: /^abcd$/, datakey_dgst: digest })
  t.equal(await kms(admin, 'encrypt-datakey', { key_id, plain_text: `abce${digest}` }), 'KMS.2103')
  t.equal(await kms(admin, 'create-datakey', { key_id, datakey_length: 9 }), 'KMS.1901')
  t.notOk('plain_text' in (await kms(admin, 'create-datakey-without-plaintext', { key_id })))
})

t.test('keys are listed in pages, and deleted when their time has come', async (t) => {
  const nodes = await Nodes.start(1, SERVICE)
  let admin = await RestClient.logIn(nodes)
  const ids = [await createKey(admin, 'due'), await createKey(admin, 'later'), await createKey(admin, 'kept')]
  t.equal(await kms(admin, 'create-key', { key_alias: 'due' }), 'KMS.1104')
  t.equal(await kms(admin, 'create-key', { key_alias: 'dms/default' }), 'KMS.1101')
  t.equal(await kms(admin, 'update-key-alias', { key_id: ids[1], key_alias: 'due' }), 'KMS.1104')
  const first = await kms(admin, 'list-keys', { limit: '2' })
  const second = await kms(admin, 'list-keys', { limit: 2, marker: first.next_marker })
  t.strictSame([...first.keys, ...second.keys].sort(), ids.toSorted())
  t.strictSame([first.truncated, second.truncated, second.next_marker], ['true', 'false', ''])

  t.equal(await kms(admin, 'schedule-key-deletion', { key_id: ids[0], pending_days: 6 }), 'KMS.1401')
  for (const [index, days] of ['7', '8', '7'].entries()) {
    t.equal((await kms(admin, 'schedule-key-deletion', { key_id: ids[index], pending_days: days })).key_state, '4')
  }
  t.equal(await kms(admin, 'enable-key', { key_id: ids[0] }), 'KMS.0210')
  t.equal((await kms(admin, 'cancel-key-deletion', { key_id: ids[2] })).key_state, '3')

  nodes.node(1).clockSkewMs = 7 * 24 * HOUR_MS
  await nodes.simulation.run(HOUR_MS)
  admin = await RestClient.logIn(nodes)
  t.strictSame((await kms(admin, 'list-keys')).keys.sort(), ids.slice(1).sort())
})

t.test('a key has tags and a realm, which other changes keep', async (t) => {
  const nodes = await Nodes.start(2, SERVICE)
  const admin = await RestClient.logIn(nodes)
  const { key_id } = (await kms(admin, 'create-key', { key_alias: 'tagged', realm: 'eu-de-01' })).key_info
  const tagsAt = async (client: RestClient) => {
    const { body } = await client.call('GET', `/v1.0/${client.projectId}/kms/${key_id}/tags`)
    return body.tags ?? body.error_code
  }
  const change = async (action: string, tags: object[], client = admin) =>
    (await send(client, `${key_id}/tags/action`, { action, tags })).status
  t.strictSame(await tagsAt(admin), [])
  t.equal(await change('create', [{ key: 'team', value: 'a' }, { key: 'stage' }]), 204)
  t.equal(await change('create', [{ key: 'team', value: 'shop' }]), 204)
  t.equal(await change('delete', [{ key: 'stage' }]), 204)
  t.equal(
    await change(
      'create',
      Array.from({ length: 20 }, (_, at) => ({ key: `k${at}` })),
    ),
    400,
  )
  t.equal(await change('delete', [{ key: 'team' }], await admin.addUser('worker', 'user')), 403)
  t.equal((await kms(admin, 'update-key-alias', { key_id, key_alias: 'renamed' })).key_info.realm, 'eu-de-01')
  t.strictSame(await tagsAt(admin.at(2)), [{ key: 'team', value: 'shop' }])
  t.equal(await tagsAt(await admin.addUser('stranger', 'full', 'elsewhere')), 'KMS.0205')
})

t.test('what keys cannot do is refused with advice', async (t) => {
  const admin = await RestClient.logIn(await Nodes.start(1, SERVICE))
  const key_id = await createKey(admin, 'plain')
  const refusal = async (action: string, body: object) => (await send(admin, action, body)).body.error_msg
  t.equal((await kms(admin, 'get-key-rotation-status', { key_id })).key_rotation_enabled, false)
  t.match(await refusal('enable-key-rotation', { key_id }), /^Rotation of a key is not supported/)
  t.match(await refusal('create-grant', { key_id }), /^A grant is not supported: give the user a role/)
  await kms(admin, 'schedule-key-deletion', { key_id, pending_days: 7 })
  t.match(await refusal('create-key', { key_alias: 'plain' }), `${key_id}, which is scheduled for deletion`)
})

t.test('the audit record of a deletion names the key, unless it is of another project', async (t) => {
  const nodes = await Nodes.start(1, { ...SERVICE, ...WITH_KEY })
  const admin = await RestClient.logIn(nodes)
  const deletion = { key_id: await createKey(admin, 'disks'), pending_days: '7' }
  await kms(await admin.addUser('stranger', 'full', 'elsewhere'), 'schedule-key-deletion', deletion)
  await kms(admin, 'schedule-key-deletion', deletion)
  await nodes.simulation.run(2000)
  const { events } = (await admin.expect(200, 'GET', `/milena/v1/audit/events?resource=${deletion.key_id}`)).body
  t.strictSame(
    events.map(({ user, resources }) => [user, resources[0].name]),
    [
      ['admin', 'disks'],
      ['stranger', undefined],
    ],
  )
})

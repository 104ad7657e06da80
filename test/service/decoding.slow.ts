// Searching, exporting and sending messages by their schemas, from the cluster's own registry and from an external one.

import t from 'tap'
import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { NetworkError } from '../../host/network.ts'
import { Nodes } from '../harness/nodes.ts'
import { RestClient, SERVICE } from './rest-client.ts'

const TOPICS = '/milena/v1/topics'
const REGISTRY = '/milena/v1/registry'
const ORDERS = `${TOPICS}/orders/messages`
const AUTO = { key_format: 'auto', value_format: 'auto' }
const PROPERTIES = {
  ...SERVICE,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
  'allow.everyone.if.no.acl.found': 'true',
}
const EXTERNAL = { 'milena.service.registry.url': 'http://registry/', 'milena.service.registry.token': 'operator' }

const recordOf = (field: string) => ({
  schema: JSON.stringify({ type: 'record', name: 'R', fields: [{ name: field, type: 'int' }] }),
})
const bySchema = (data: string, more = {}) => ({ encoding: 'schema', data, ...more })

for (const [name, properties] of Object.entries({ own: {}, external: EXTERNAL })) {
  await t.test(`with the ${name} registry`, async (t) => {
    const nodes = new Nodes()
    let isDown = false
    // The node's own registry plays the external one, with the administrator's rights.
    nodes.sendHttp = async ({ url, method, headers }) => {
      if (isDown || headers.Authorization !== 'Bearer operator') throw new NetworkError('ETIMEDOUT', 'no response')
      const { status, text } = await admin.send(method, url.replace('http://registry', REGISTRY))
      return { status, body: Buffer.from(text) }
    }
    await nodes.start(1, { ...PROPERTIES, ...properties })
    const admin = await RestClient.logIn(nodes)
    await admin.expect(201, 'POST', TOPICS, { name: 'orders', partition_count: 1 })
    const subjects = {
      'orders-value': recordOf('total'),
      'orders-key': { schema: '"string"' },
      pay: recordOf('salary'),
    }
    for (const [subject, body] of Object.entries(subjects)) {
      await admin.expect(200, 'POST', `${REGISTRY}/subjects/${subject}/versions`, body)
    }
    const search = async (body: object, as = admin) =>
      (await as.expect(200, 'POST', `${ORDERS}/search`, { ...AUTO, ...body })).body.messages
    const values = async (body: object, as?: RestClient) =>
      (await search(body, as)).map(({ value_decoded: decoded }) => decoded.text ?? decoded.error)

    await admin.expect(201, 'POST', ORDERS, { key: bySchema('first'), value: bySchema('{"total":-1}') })
    const bulk = Array.from({ length: 250 }, (_, index) => {
      const value = Buffer.of(0, 0, 0, 0, 1, 2 * (index % 50)).toString('base64')
      return JSON.stringify({ value, value_encoding: 'base64' })
    })
    await admin.expect(200, 'POST', `${ORDERS}/import`, bulk.join('\n'))
    await admin.expect(201, 'POST', ORDERS, { value: bySchema('{"salary":9}', { subject: 'pay' }) })

    await t.test('filters apply to the decoded form, in both directions', async (t) => {
      t.strictSame(await values({ filter: { key: 'first' } }), ['{"total":-1}'])
      t.strictSame(await values({ filter: { text: 'SALARY' } }), ['{"salary":9}'])
      const offsets = async (order: string) =>
        (await search({ order, filter: { json_path: 'total', json_value: '49' } })).map(({ offset }) => Number(offset))
      t.strictSame(await offsets('oldest'), [50, 100, 150, 200, 250])
      t.strictSame(await offsets('newest'), [250, 200, 150, 100, 50])
    })

    await t.test('an export selects by the decoded form, and has the stored bytes', async (t) => {
      const exported = async (body: object) => (await admin.expect(200, 'POST', `${ORDERS}/export`, body)).body.lines
      t.equal(await exported({ ...AUTO, filter: { text: 'salary' } }), await exported({ from_offset: '251' }))
      t.equal((await admin.expect(200, 'GET', `${ORDERS}/0/0`)).body.value_decoded, undefined)
    })

    await t.test('a send says what does not fit', async (t) => {
      const refusal = async (value: object) => (await admin.expect(400, 'POST', ORDERS, { value })).body.error_msg
      t.match(await refusal(bySchema('{"total":"x"}')), /does not fit version 1 of orders-value: .*total/)
      t.match(await refusal(bySchema('{}', { subject: 'none' })), /Subject 'none' not found/)
      t.match(await refusal({ encoding: 'int16', data: '40000' }), /not a whole number from -32768 to 32767/)
      t.strictSame((await admin.expect(200, 'GET', `${ORDERS}/schema?subject=none`)).body, { schema: null })
    })

    await t.test("a user gets no schema of a topic that it may not see, though another's search has", async (t) => {
      const ada = await admin.addUser('ada', 'read-only')
      await admin.expect(204, 'PUT', `/v3/domains/default/users/${ada.userId}/roles/user`)
      const denial = { principal: 'User:ada', permission: 'deny', operation: 'all', host: '*' }
      const acl = { ...denial, resourceType: 'topic', resourceName: 'pay', patternType: 'literal' }
      await nodes.simulation.complete(createAcls(nodes.localClient(1).as(BROKER), [acl]))
      await nodes.simulation.run(100)
      t.strictSame(await values({ limit: 2 }, ada), [
        'the value names schema 3, but the registry has no such schema, or none that you may read',
        '{"total":49}',
      ])
      t.equal((await ada.call('GET', `${ORDERS}/schema?subject=pay`)).status, 403)
      t.equal((await ada.call('POST', ORDERS, { value: bySchema('{}', { subject: 'pay' }) })).status, 403)
    })

    if (name === 'own') return
    await t.test('during an outage known schemas still decode, and a send is refused for now', async (t) => {
      isDown = true
      t.equal((await admin.call('POST', ORDERS, { value: bySchema('{"total":1}') })).status, 503)
      t.strictSame(await values({ limit: 1 }), ['{"salary":9}'])
    })
  })
}

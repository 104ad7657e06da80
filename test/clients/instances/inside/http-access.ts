// HTTP access to topics at rest_connect_address.

import assert from 'node:assert/strict'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import { QUEUE_ERROR } from '../../../../service/api/dms/queues/errors.ts'
import { DMS_ERROR } from '../../../../service/http/failure.ts'
import type { Report } from '../../harness.ts'
import { consume, PASSWORD, produce } from '../kafka.ts'
import type { Json } from '../service.ts'
import { type Fixture, ROOT_USER } from './fixture.ts'
import { acknowledgements, signedAs } from './signed.ts'

const SEND = 'posted/messages'
const GROUP = 'posted/group/workers/messages'
const RECEIVE = `${GROUP}?time_wait=30&ack_wait=300`
const ONE = { messages: [{ content: 'one' }] }

const contentsOf = (received: readonly Json[]) => received.map(({ message }) => message.content)

export async function checkHttpAccess(report: Report, it: Fixture): Promise<void> {
  const address = it.instance.rest_connect_address
  await it.ok('POST', '/topics', { id: 'posted', partition: 1 })
  await it.createUsers('http-pub', 'http.sub', 'http_none')
  await it.setPolicies('posted', { 'http-pub': 'pub', 'http.sub': 'sub' })
  const [sender, receiver] = [signedAs(address, 'http-pub'), signedAs(address, 'http.sub')]

  await report.check('HTTP access: content comes back as sent, and Kafka clients share the topic', async () => {
    const sent = await sender(
      'POST',
      SEND,
      '{"messages":[{"content":"12","id":"a"},{"content":{"n":9007199254740993}}]}',
    )
    assert.deepEqual(sent.body, [
      { state: 'success', id: 'a', partition: 0, message_offset: 0 },
      { state: 'success', partition: 0, message_offset: 1 },
    ])
    await produce(it.kafka(), 'posted', ['from Kafka'])
    assert.deepEqual(await consume(it.kafka(), 'posted'), ['12', '{"n":9007199254740993}', 'from Kafka'])
    const { text, body } = await receiver('GET', RECEIVE)
    assert.match(text, /"content":"12".*"content":\{"n":9007199254740993\}.*"content":"from Kafka"/)
    const confirm = acknowledgements(body, 'success')
    assert.deepEqual((await receiver('POST', GROUP, confirm)).body, { success: 3, fail: 0 })
    assert.equal((await receiver('POST', GROUP, confirm)).body.code, QUEUE_ERROR.invalidHandle)
  })

  await report.check('HTTP access: a call waits, and a failed or expired message comes again', async () => {
    const waiting = receiver('GET', RECEIVE)
    await sender('POST', SEND, ONE)
    const first = (await waiting).body
    assert.deepEqual(contentsOf(first), ['one'])
    assert.deepEqual((await receiver('POST', GROUP, acknowledgements(first, 'fail'))).body, { success: 0, fail: 1 })
    assert.deepEqual(contentsOf((await receiver('GET', `${GROUP}?time_wait=30&ack_wait=1`)).body), ['one'])
    const third = (await receiver('GET', RECEIVE)).body
    assert.equal(third[0].delivery_count, 3)
    const foreign = await receiver('POST', 'posted/group/others/messages', acknowledgements(third, 'success'))
    assert.equal(foreign.body.code, QUEUE_ERROR.invalidHandle)
    const mixed = acknowledgements([{ handler: 'forged' }, ...third], 'success')
    assert.deepEqual((await receiver('POST', GROUP, mixed)).body, { success: 1, fail: 1 })
    assert.deepEqual((await receiver('GET', `${GROUP}?time_wait=1`)).body, [])
  })

  await report.check('HTTP access: its group is listed, reset and deleted like any other', async () => {
    assert.equal((await it.ok('GET', '/groups/workers')).group.lag, 0)
    await it.ok('POST', '/management/groups/workers/reset-message-offset', { message_offset: 3 })
    assert.deepEqual(contentsOf((await receiver('GET', RECEIVE)).body), ['one'])
    await it.ok('DELETE', '/groups/workers')
    assert.equal((await receiver('GET', RECEIVE)).body.length, 4)
  })

  await report.check("HTTP access: the user's policy decides", async () => {
    const stranger = signedAs(address, 'http_none')
    const refused = [
      await receiver('POST', SEND, ONE),
      await stranger('POST', SEND, ONE),
      await sender('GET', 'posted/group/refused-http/messages'),
      await stranger('GET', GROUP),
      await sender('POST', GROUP, acknowledgements([{ handler: 'any' }], 'success')),
    ]
    assert.deepEqual(
      refused.map(({ status }) => status),
      [403, 403, 403, 403, 403],
    )
    await it.fails(INSTANCE_ERROR.unknownResource, 'GET', '/groups/refused-http')
  })

  await report.check('HTTP access: wrong credentials and bad requests are refused', async () => {
    const root = signedAs(address, ROOT_USER)
    const elsewhere = address.replace(/.{12}$/, '0'.repeat(12))
    await it.ok('PUT', '/users/http-pub', { new_password: `${PASSWORD}2` })
    await it.ok('PUT', '/users', { action: 'delete', users: ['http.sub'] })
    for (const call of [sender, receiver, signedAs(address, 'nobody'), signedAs(elsewhere, ROOT_USER)]) {
      assert.equal((await call('POST', SEND, ONE)).status, 401)
    }
    const withToken = await fetch(`${address}/v1/topic/${GROUP}`, { headers: { 'X-Auth-Token': it.api.token } })
    assert.equal(withToken.status, 401)
    assert.equal((await signedAs(address, 'http-pub', `${PASSWORD}2`)('POST', SEND, ONE)).status, 200)
    await it.ok('POST', '/group', { group_name: 'classic' })
    await it.ok('POST', '/management/groups/classic/reset-message-offset', { topic: 'posted', message_offset: 0 })
    const bad: readonly (readonly [number, string, string, object?])[] = [
      [INSTANCE_ERROR.unknownResource, 'POST', 'missing/messages', ONE],
      [INSTANCE_ERROR.unknownResource, 'GET', '__consumer_offsets/group/workers/messages'],
      [INSTANCE_ERROR.parameter, 'GET', 'posted/group/classic/messages'],
      [DMS_ERROR.requestFormat, 'POST', SEND, { messages: new Array(11).fill({ content: 1 }) }],
      [DMS_ERROR.requestFormat, 'POST', SEND, { messages: [{ id: '1' }] }],
      [QUEUE_ERROR.timeWait, 'GET', `${GROUP}?time_wait=31`],
      [QUEUE_ERROR.ackWait, 'GET', `${GROUP}?ack_wait=0`],
      [QUEUE_ERROR.maxMessages, 'GET', `${GROUP}?max_msgs=11`],
      [QUEUE_ERROR.ackStatus, 'POST', GROUP, acknowledgements([{ handler: 'any' }], 'maybe')],
    ]
    for (const [code, method, path, body] of bad) {
      const response = await root(method, path, body)
      assert.equal(response.body.code, code, `${path}: ${response.text}`)
    }
    assert.equal((await root('HEAD', GROUP)).status, 405)
  })

  await report.check('HTTP access: an address gets five guesses for a user, also in parallel', async () => {
    const guess = (_: unknown, index: number) => signedAs(address, 'http_none', `Guess-${index}`)('POST', SEND, ONE)
    const responses = await Promise.all(Array.from({ length: 8 }, guess))
    assert.deepEqual(responses.map(({ status }) => status).sort(), [401, 401, 401, 401, 401, 429, 429, 429])
    assert.equal((await signedAs(address, 'http_none')('POST', SEND, ONE)).status, 429)
    assert.equal((await signedAs(address, ROOT_USER)('POST', SEND, ONE)).status, 200)
  })
}

// Queries for messages, and sending and deleting them through the API.

import assert from 'node:assert/strict'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import type { Report } from '../../harness.ts'
import { connected, consume, producerOf } from '../kafka.ts'
import type { Json } from '../service.ts'
import { type Fixture, pick } from './fixture.ts'

const HUGE = 'h'.repeat(5000)

export async function checkMessages(report: Report, it: Fixture): Promise<void> {
  const topic = 'queried'
  const startMs = Date.now() - 60_000
  const values = ['red fox', 'blue fox', 'red hen', Buffer.from([0xff, 0]), HUGE, null]
  const messages = values.map((value, at) => ({
    key: `k${at}`,
    value,
    partition: at % 2,
    timestamp: `${startMs + at}`,
  }))
  await it.ok('POST', '/topics', { id: topic, partition: 3 })
  await connected(producerOf(it.kafka()), (producer) => producer.send({ topic, messages }))
  const query = (text: string) => it.ok('GET', `/messages?topic=${topic}&${text}`)
  const keysOf = async (text: string) => (await query(text)).messages.map(({ key }: Json) => key).join()
  const partitionPath = (index: number) => `/management/topics/${topic}/partitions/${index}`

  await report.check('messages are found by time, in both directions and in pages', async () => {
    assert.equal(await keysOf(''), 'k5,k4,k3,k2,k1,k0')
    assert.equal(await keysOf('asc=True&offset=1&limit=2'), 'k1,k2')
    assert.equal(await keysOf('offset=2&limit=1&partition=0'), 'k0')
    const range = `start_time=${startMs + 1}&end_time=${startMs + 3}`
    assert.deepEqual([await keysOf(range), (await query(`${range}&limit=1`)).total], ['k3,k2,k1', 3])
    assert.deepEqual(await it.ok('GET', `/management/topics/${topic}/messages?${range}&limit=1`), {
      messages: [{ topic, partition: 1, message_offset: 0, timestamp: startMs + 1, size: 8 }],
      messages_count: 3,
      offsets_count: 3,
      offset: 0,
    })
  })

  await report.check('messages are found by text and by offset', async () => {
    assert.equal(await keysOf('keyword=red'), 'k2,k0')
    assert.equal(await keysOf('include=fox&exclude=red,green'), 'k1')
    assert.equal(await keysOf('key=k4'), 'k4')
    const at = async (text: string) => (await query(text)).messages[0]
    assert.deepEqual(pick(await at('partition=1&message_offset=1'), 'value', 'value_encoding'), ['/wA=', 'base64'])
    assert.deepEqual(pick(await at('partition=0&message_offset=2'), 'value', 'huge_message', 'size'), [
      null,
      true,
      5000,
    ])
    assert.equal((await at('partition=0&message_offset=2&download=true')).value, HUGE)
    assert.equal(await keysOf('partition=0&message_offset=3'), '')
    assert.equal((await it.ok('GET', `${partitionPath(0)}/message?message_offset=1`)).message[0].value, 'red hen')
    const edge = async (index: number, name: string) =>
      pick(await it.ok('GET', `${partitionPath(index)}/${name}-message`), 'offset', 'timestamp')
    assert.deepEqual(await edge(1, 'beginning'), [0, startMs + 1])
    assert.deepEqual(await edge(1, 'end'), [2, startMs + 5])
    assert.deepEqual(await edge(2, 'end'), [0, -1])
  })

  await report.check('bad queries are refused', async () => {
    const path = `/messages?topic=${topic}&`
    await it.fails(INSTANCE_ERROR.topicName, 'GET', '/messages')
    await it.fails(INSTANCE_ERROR.unknownResource, 'GET', '/messages?topic=__consumer_offsets')
    await it.fails(INSTANCE_ERROR.timestamp, 'GET', `${path}start_time=yesterday`)
    await it.fails(INSTANCE_ERROR.partitions, 'GET', `${path}partition=3`)
    await it.fails(INSTANCE_ERROR.partitions, 'GET', `${partitionPath(3)}/end-message`)
    for (const text of ['start_time=2&end_time=1', 'message_offset=0', 'download=true', `keyword=${'k'.repeat(51)}`]) {
      await it.fails(INSTANCE_ERROR.parameter, 'GET', path + text)
    }
  })

  await report.check('messages are deleted, and a sent one reaches a consumer', async () => {
    const remove = (...partitions: object[]) => it.ok('POST', `/topics/${topic}/messages/delete`, { partitions })
    assert.deepEqual(await remove({ partition: 0, offset: -1 }, { partition: 1, offset: 9 }), {
      partitions: [
        { partition: 0, result: 'success' },
        { partition: 1, result: 'fail', error_code: 'OFFSET_OUT_OF_RANGE' },
      ],
    })
    assert.equal(await keysOf('partition=0&message_offset=0'), '')
    await remove({ partition: 1, offset: 3 })
    const send = '/messages/action?action_id=send'
    const having = (name: string, value: string) => ({ topic, body: 'é ✓', property_list: [{ name, value }] })
    assert.deepEqual(pick(await it.ok('POST', send, having('PARTITION', '1')), 'partition', 'message_offset'), [1, 3])
    await it.ok('POST', send, having('key', 'mine'))
    await it.fails(INSTANCE_ERROR.partitions, 'POST', send, having('PARTITION', '3'))
    await it.fails(INSTANCE_ERROR.parameter, 'POST', send, having('colour', 'red'))
    await it.fails(INSTANCE_ERROR.action, 'POST', '/messages/action?action_id=burn', having('key', 'k'))
    assert.equal(await keysOf('key=mine'), 'mine')
    assert.deepEqual(await consume(it.kafka(), topic), ['é ✓', 'é ✓'])
  })
}

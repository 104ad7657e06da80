// Groups and their offsets.

import assert from 'node:assert/strict'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import { eventually } from '../../../harness/until.ts'
import type { Report } from '../../harness.ts'
import { connected, producerOf } from '../kafka.ts'
import type { Json } from '../service.ts'
import { type Fixture, pick } from './fixture.ts'

const RESET = '/management/groups/billing/reset-message-offset'

export async function checkGroups(report: Report, it: Fixture): Promise<void> {
  const topic = 'grouped'
  const startMs = Date.now() - 60_000
  await it.ok('POST', '/topics', { id: topic, partition: 2 })
  const messages = [0, 1, 2, 3].map((index) => ({ value: 'v', partition: 0, timestamp: String(startMs + index) }))
  await connected(producerOf(it.kafka()), (producer) => producer.send({ topic, messages }))
  const committed = async () => {
    const [found] = await it.admin((admin) => admin.fetchOffsets({ groupId: 'billing', topics: [topic] }))
    return found!.partitions.toSorted((a, b) => a.partition - b.partition).map(({ offset }) => Number(offset))
  }

  await report.check('a created group is listed before it has members', async () => {
    await it.ok('POST', '/group', { group_name: 'billing', group_desc: 'first' })
    await it.ok('PUT', '/groups/billing', { group_desc: 'Invoices' })
    await it.fails(INSTANCE_ERROR.parameter, 'POST', '/group', { group_name: 'billing' })
    await it.fails(INSTANCE_ERROR.parameter, 'POST', '/group', { group_name: 'a b' })
    const { total, groups } = await it.ok('GET', '/groups?group=bill')
    const shown = pick(groups[0], 'group_id', 'state', 'coordinator_id', 'lag', 'group_desc')
    assert.deepEqual([total, ...shown], [1, 'billing', 'Empty', 0, 0, 'Invoices'])
    await it.fails(INSTANCE_ERROR.unknownResource, 'GET', '/groups/missing')
  })

  await report.check('offsets are reset by offset and by time, within the log', async () => {
    await it.ok('POST', RESET, { topic, partition: -1, message_offset: 99 })
    assert.deepEqual(await committed(), [4, 0])
    await it.ok('POST', RESET, { topic: '', partition: '-1', message_offset: 0, timestamp: startMs + 2 })
    assert.deepEqual(await committed(), [2, 0])
    await it.ok('PUT', '/groups/billing/reset-message-offset', { topic, partition: 0, message_offset: 1 })
    await it.fails(INSTANCE_ERROR.parameter, 'POST', RESET, { topic })
    await it.fails(INSTANCE_ERROR.parameter, 'POST', RESET, { topic, message_offset: 2, timestamp: startMs })
    await it.fails(INSTANCE_ERROR.timestamp, 'POST', RESET, { topic, timestamp: -5 })
    await it.fails(INSTANCE_ERROR.partitions, 'POST', RESET, { topic, partition: 2, message_offset: 0 })
    await it.fails(INSTANCE_ERROR.unknownResource, 'POST', RESET, { topic: 'missing', message_offset: 0 })
    await it.fails(INSTANCE_ERROR.unknownResource, 'POST', RESET.replace('billing', 'x'), { topic, message_offset: 0 })
    assert.deepEqual(await committed(), [1, 0])
    assert.equal((await it.ok('GET', '/groups?group=billing')).groups[0].lag, 3)
  })

  await report.check('an active group shows its members, and cannot be reset or deleted', async () => {
    await connected(it.kafka().consumer({ groupId: 'billing', maxWaitTimeInMs: 100 }), async (consumer) => {
      const offsets: string[] = []
      await consumer.subscribe({ topic })
      await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => void offsets.push(message.offset) })
      await eventually('the messages after the reset', () => offsets.length >= 3)
      assert.deepEqual(offsets, ['1', '2', '3'])
      const { group } = await it.ok('GET', '/management/groups/billing')
      assert.deepEqual([group.state, group.members[0].assignment], ['Stable', [{ topic, partitions: [0, 1] }]])
      const first = pick(group.group_message_offsets[0], 'lag', 'message_current_offset', 'message_log_end_offset')
      assert.deepEqual(first, [3, 1, 4])
      assert.deepEqual((await it.ok('GET', `/management/topics/${topic}`)).group_subscribed, ['billing'])
      const { coordinators } = await it.ok('GET', '/management/coordinators')
      const coordinator = coordinators.find(({ group_id }: Json) => group_id === 'billing')
      assert.deepEqual(pick(coordinator, 'id', 'port'), [0, it.instance.port])
      assert.match(await it.fails(INSTANCE_ERROR.parameter, 'POST', RESET, { topic, message_offset: 0 }), /active/)
      assert.match(await it.fails(INSTANCE_ERROR.parameter, 'DELETE', '/groups/billing'), /active/)
    })
  })

  await report.check('groups are deleted, one or several', async () => {
    for (const group_name of ['unused-1', 'unused-2']) await it.ok('POST', '/group', { group_name })
    await it.ok('DELETE', '/groups/unused-1')
    const remove = (...group_ids: string[]) => it.api.call('POST', it.path('/groups/batch-delete'), { group_ids })
    assert.equal((await remove('unused-2')).status, 204)
    const { status, body } = await remove('unused-1', 'billing')
    assert.deepEqual([status, body.total, body.failed_groups[0].group_id], [200, 1, 'unused-1'])
    assert.deepEqual(await committed(), [-1, -1])
    for (const name of ['billing', 'unused']) assert.equal((await it.ok('GET', `/groups?group=${name}`)).total, 0)
    const internal = await it.ok('POST', '/topics/delete', { topics: ['__consumer_offsets'] })
    assert.equal(internal.success, false)
  })
}

// Broker configs, quotas, and what one broker can show of reassignments.

import assert from 'node:assert/strict'
import { WireClient } from '../../../../client/connection/wire-client.ts'
import { encodeBatch } from '../../../../client/records/encode.ts'
import { realHost } from '../../../../host/real/host.ts'
import { encodeHeaders } from '../../../../protocol/records/headers.ts'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import { eventually } from '../../../harness/until.ts'
import type { Report } from '../../harness.ts'
import { consume, createTopic, PASSWORD, produce } from '../kafka.ts'
import type { Json } from '../service.ts'
import { type Fixture, pick } from './fixture.ts'

const QUOTAS = '/kafka-user-client-quota'

const configs = (values: Readonly<Record<string, string>>) => ({
  kafka_configs: Object.entries(values).map(([name, value]) => ({ name, value })),
})

/** The throttle time with which the instance responds to 100 KB from this user. */
async function throttleMsOf({ instance }: Fixture, user: string, topic: string): Promise<number> {
  const bootstrap = [{ host: instance.connect_address, port: instance.port }]
  const security = { sasl: { mechanism: 'PLAIN', user, password: PASSWORD } } as const
  const client = new WireClient(realHost(), { bootstrap, security })
  try {
    const record = { key: null, value: new Uint8Array(100_000), encodedHeaders: encodeHeaders([]), timestamp: 0n }
    const partitionData = [{ index: 0, records: encodeBatch([record], { maxSize: 1, maxCount: 1 }, {}).bytes }]
    const request = { acks: 1, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] }
    return (await client.send('Produce', request, { maxVersion: 12 })).throttleTimeMs
  } finally {
    client.close()
  }
}

export async function checkSettings(report: Report, it: Fixture): Promise<void> {
  const config = async (name: string) => {
    const found = (await it.ok('GET', '/configs')).kafka_configs.find((one: Json) => one.name === name)
    return pick(found, 'value', 'effective_value', 'restart_required')
  }
  const taskStatus = async (id: string) => (await it.ok('GET', `/tasks/${id}`)).tasks[0].status
  await createTopic(it.kafka(), 'tuned')

  await report.check('a quota throttles its user alone, and is replaced and removed', async () => {
    await it.createUsers('slow')
    const { job_id } = await it.ok('POST', QUOTAS, { user: 'slow', producer_byte_rate: 1000 })
    assert.equal(await taskStatus(job_id), 'SUCCESS')
    assert.ok((await throttleMsOf(it, 'slow', 'tuned')) > 1000)
    assert.equal(await throttleMsOf(it, 'root', 'tuned'), 0)
    await it.ok('PUT', QUOTAS, { user: 'slow', consumer_byte_rate: 2000 })
    const [quota] = (await it.ok('GET', QUOTAS)).quotas
    assert.deepEqual(pick(quota, 'user', 'user-default', 'producer_byte_rate', 'consumer-byte-rate'), [
      'slow',
      false,
      0,
      2000,
    ])
    const rate = { producer_byte_rate: 1 }
    for (const bad of [
      rate,
      { user: 'slow', ...rate },
      { user: 'other' },
      { user: 'a', user_default: true, ...rate },
    ]) {
      await it.fails(INSTANCE_ERROR.parameter, 'POST', QUOTAS, bad)
    }
    await it.ok('DELETE', QUOTAS, { user: 'slow' })
    await it.fails(INSTANCE_ERROR.unknownResource, 'PUT', QUOTAS, { user: 'slow', ...rate })
    assert.deepEqual(await it.ok('GET', QUOTAS), { count: 0, quotas: [] })
    await it.fails(INSTANCE_ERROR.notSupported, 'POST', '/kafka-topic-quota', { topic: 'tuned', ...rate })
  })

  await report.check('a default quota does not throttle the API itself', async () => {
    await it.ok('POST', QUOTAS, { client_default: true, producer_byte_rate: 1, consumer_byte_rate: 1 })
    await it.ok('POST', '/messages/action', { topic: 'tuned', body: 'x'.repeat(100_000) })
    assert.equal((await it.ok('GET', '/messages?topic=tuned&keyword=xx')).total, 1)
    await it.ok('DELETE', QUOTAS, { client_default: true })
  })

  await report.check('a reassignment checks its plan, and has a task', async () => {
    const plan = (members: object, rest = {}) => ({ reassignments: [{ topic: 'tuned', ...members }], ...rest })
    assert.equal(await taskStatus((await it.ok('POST', '/reassign', plan({ brokers: [0] }))).job_id), 'SUCCESS')
    const estimate = await it.ok('POST', '/reassign', plan({ brokers: [0] }, { time_estimate: true }))
    assert.deepEqual(estimate, { reassignment_time: 0 })
    const bad: readonly (readonly [number, object])[] = [
      [INSTANCE_ERROR.parameter, plan({})],
      [INSTANCE_ERROR.parameter, plan({ brokers: [1] })],
      [INSTANCE_ERROR.replicasExceedBrokers, plan({ brokers: [0], replication_factor: 2 })],
      [INSTANCE_ERROR.partitions, plan({ assignment: [{ partition: 1, partition_brokers: [0] }] })],
      [INSTANCE_ERROR.replicas, plan({ assignment: [{ partition_brokers: [] }] })],
      [INSTANCE_ERROR.notSupported, plan({ brokers: [0] }, { is_schedule: true })],
    ]
    for (const [code, body] of bad) await it.fails(code, 'POST', '/reassign', body)
  })

  await report.check('only the listed configs can be set, within their ranges', async () => {
    const { kafka_configs: all } = await it.ok('GET', '/configs')
    assert.deepEqual(
      all.filter((one: Json) => one.value !== one.default_value || one.restart_required),
      [],
    )
    const bad = [
      { 'log.dirs': '/' },
      { 'milena.limit.partitions': '1000' },
      { 'num.partitions': '201' },
      { 'num.partitions': '3\nlog.dirs=/' },
      { 'auto.create.groups.enable': 'false' },
      { 'group.min.session.timeout.ms': '9000', 'group.max.session.timeout.ms': '8000' },
    ]
    for (const values of bad) {
      await it.fails(
        INSTANCE_ERROR.configuration,
        'PUT',
        '/configs',
        configs({ 'log.retention.hours': '1', ...values }),
      )
    }
    await it.fails(INSTANCE_ERROR.replicasExceedBrokers, 'PUT', '/configs', configs({ 'min.insync.replicas': '2' }))
    assert.deepEqual((await it.ok('GET', '/configs')).kafka_configs, all)
  })

  await report.check('a dynamic config applies at once, and a static one after a restart', async () => {
    const dynamic = { 'message.max.bytes': '500', 'log.retention.hours': '5' }
    const changed = await it.ok('PUT', '/configs', configs({ ...dynamic, 'allow.everyone.if.no.acl.found': 'false' }))
    assert.deepEqual([changed.dynamic_config, changed.static_config], [2, 1])
    await assert.rejects(produce(it.kafka(), 'tuned', ['x'.repeat(500)]), { type: 'MESSAGE_TOO_LARGE' })
    assert.equal((await it.topic('tuned')).retention_time, 5)
    assert.deepEqual(await config('allow.everyone.if.no.acl.found'), ['false', 'true', true])
    await produce(it.kafka('slow'), 'guarded', ['open'])

    await it.api.ok('POST', '/instances/action', { action: 'restart', instances: [it.instance.instance_id] })
    await eventually('the restart', async () => (await config('allow.everyone.if.no.acl.found'))[2] === false)
    await it.api.status(it.instance.instance_id, 'RUNNING')
    assert.deepEqual(await config('log.retention.hours'), ['5', '5', false])
    await assert.rejects(produce(it.kafka('slow'), 'guarded', ['closed']), /Not authorized/)
    await it.setPolicies('guarded', { slow: 'all' })
    await produce(it.kafka('slow'), 'guarded', ['allowed'])
    assert.deepEqual(await consume(it.kafka('slow'), 'guarded'), ['open', 'allowed'])
  })
}

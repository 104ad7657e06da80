// The routes inside an instance of three brokers, on three nodes: replicas, reassignments, and HTTP
// access through different nodes.

import assert from 'node:assert/strict'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import { eventually } from '../../../harness/until.ts'
import { milenaCommand } from '../../built.ts'
import type { Report } from '../../harness.ts'
import { consume, produce } from '../kafka.ts'
import { type Json, ROOT, Service } from '../service.ts'
import { Fixture, ORDER, pick, ROOT_USER } from './fixture.ts'
import { acknowledgements, signedAs } from './signed.ts'

const THROTTLED_REPLICAS = 'follower.replication.throttled.replicas'

export async function replicas(report: Report): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const service = cleanUp.use(
    await Service.start({
      command: milenaCommand(ROOT),
      // A busy machine must not get a node fenced that is only slow.
      properties: ['broker.session.timeout.ms=30000'],
      nodes: [1, 2, 3].map((id) => [`node.id=${id}`]),
    }),
  )
  const it = new Fixture(service.api, await service.api.create({ ...ORDER, broker_num: 3 }))
  const layoutOf = async (topic: string): Promise<number[][]> => {
    const { partitions } = await it.ok('GET', `/management/topics/${topic}`)
    return partitions.map((partition: Json) => partition.replicas.map(({ broker }: Json) => broker))
  }
  const taskStatus = async (id: string) => (await it.ok('GET', `/tasks/${id}`)).tasks[0].status
  const succeeds = (id: string) =>
    eventually('the end of the task', async () => (await taskStatus(id)) === 'SUCCESS', { pollMs: 200 })

  await report.check('a topic has its three replicas, and synchronous replication needs two', async () => {
    await it.ok('POST', '/topics', { id: 'wide', sync_replication: true })
    assert.deepEqual(pick(await it.topic('wide'), 'effective_replication', 'sync_replication'), [3, true])
    await eventually('the config', async () => (await it.topicConfigs('wide', 'min.insync.replicas'))[0] === '2')
    await it.ok('POST', '/messages/action', { topic: 'wide', body: 'first' })
    await eventually('replicas without lag', async () => {
      const { partitions } = await it.ok('GET', '/management/topics/wide')
      return partitions.flatMap((one: Json) => one.replicas).every(({ lag, in_sync }: Json) => lag === 0 && in_sync)
    })
    assert.equal((await it.ok('GET', '/topics/diskusage')).broker_list.length, 3)
  })

  await report.check('HTTP access sends, receives and acknowledges at three different nodes', async () => {
    const [first, second, third] = service.nodes.map(({ address }) =>
      signedAs(`http://${address}/instances/${it.instance.instance_id}`, ROOT_USER),
    )
    assert.equal((await first!('POST', 'wide/messages', { messages: [{ content: 'second' }] })).status, 200)
    const received: Json[] = []
    await eventually('both messages', async () => {
      received.push(...(await second!('GET', 'wide/group/workers/messages?ack_wait=300')).body)
      return received.length >= 2
    })
    assert.deepEqual(received.map(({ message }) => message.content).sort(), ['first', 'second'])
    const { body } = await third!('POST', 'wide/group/workers/messages', acknowledgements(received, 'success'))
    assert.deepEqual(body, { success: 2, fail: 0 })
  })

  await report.check('a reassignment copies a topic onto the given brokers, and removes its throttle', async () => {
    await it.ok('POST', '/topics', { id: 'moved', partition: 2, replication: 1 })
    const assignment = [0, 1].map((partition) => ({ partition, replicas: [0] }))
    await it.ok('POST', '/management/topics/moved/replicas-reassignment', { partitions: assignment })
    await succeeds((await it.ok('GET', '/tasks')).tasks[0].id)
    assert.deepEqual(await layoutOf('moved'), [[0], [0]])
    await produce(it.kafka(), 'moved', ['x'.repeat(10_000)])
    const plan = { reassignments: [{ topic: 'moved', brokers: [1, 2], replication_factor: 2 }] }
    const estimate = await it.ok('POST', '/reassign', { ...plan, throttle: 1024, time_estimate: true })
    assert.deepEqual(estimate, { reassignment_time: 20 })
    await succeeds((await it.ok('POST', '/reassign', { ...plan, throttle: 10_000_000 })).job_id)
    assert.deepEqual((await layoutOf('moved')).map(String).sort(), ['1,2', '2,1'])
    assert.deepEqual(pick(await it.topic('moved'), 'replication', 'effective_replication'), [2, 2])
    await eventually('no throttle', async () => (await it.topicConfigs('moved', THROTTLED_REPLICAS))[0] === '')
    assert.deepEqual(await consume(it.kafka(), 'moved'), ['x'.repeat(10_000)])
  })

  await report.check('new partitions go to the given brokers', async () => {
    const change = { id: 'moved', new_partition_numbers: 3, new_partition_brokers: [2, 0] }
    await it.ok('PUT', '/topics', { topics: [change] })
    assert.deepEqual((await layoutOf('moved'))[2], [2, 0])
  })

  await report.check('a slow reassignment keeps its task running, and another one is refused', async () => {
    await it.ok('POST', '/topics', { id: 'slow', partition: 1, replication: 1 })
    for (let batch = 0; batch < 4; batch++) await produce(it.kafka(), 'slow', ['x'.repeat(2_000_000)])
    const plan = { reassignments: [{ topic: 'slow', brokers: [0, 1, 2], replication_factor: 3 }], throttle: 1024 }
    const { job_id } = await it.ok('POST', '/reassign', plan)
    await it.fails(INSTANCE_ERROR.jobRunning, 'POST', '/reassign', plan)
    assert.equal(await taskStatus(job_id), 'EXECUTING')
  })
}

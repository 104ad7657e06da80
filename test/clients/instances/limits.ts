// What is ordered holds for Kafka clients: bandwidth, partitions and storage.

import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { INSTANCE_ERROR } from '../../../service/api/dms/instances/errors.ts'
import { eventually } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import type { Report } from '../harness.ts'
import { connected, createTopic, kafkaOf, produce, producerOf } from './kafka.ts'
import { OFTEN, ROOT, Service } from './service.ts'

const MEGABYTE = 1024 * 1024
/** What counts as a gigabyte of storage here. */
const GIGABYTE = 8 * MEGABYTE
const PRODUCER_COUNT = 4
const SMALL = Buffer.alloc(8 * 1024)
const LARGE = Buffer.alloc(MEGABYTE / 4)

export async function limits(report: Report): Promise<void> {
  const properties = [`milena.instances.gigabyte.size=${GIGABYTE}`]
  await using service = await Service.start({ command: milenaCommand(ROOT), properties })
  const { api } = service
  const order = { name: 'small', specification: '1MB', partition_num: 5, storage_space: 1, enable_auto_topic: true }
  const instance = await api.create(order)
  const id: string = instance.instance_id
  const path = `/instances/${id}`
  const kafka = kafkaOf(instance)
  const once = kafkaOf(instance, { retry: { retries: 0 } })
  await createTopic(kafka, 'orders')

  const extend = async (body: object) => {
    const { job_id } = await api.ok('POST', `${path}/extend`, body)
    await api.status(id, 'RUNNING')
    assert.equal((await api.ok('GET', `${path}/tasks/${job_id}`)).tasks[0].status, 'SUCCESS')
  }
  /** Resolves to the bytes that were acknowledged, and to the error that ended it. */
  const fill = (size: number) =>
    connected(producerOf(once), async (producer) => {
      let sent = 0
      try {
        for (; sent < size; sent += LARGE.length) await producer.send({ topic: 'orders', messages: [{ value: LARGE }] })
        return { sent, error: null }
      } catch (error) {
        return { sent, error: String(error) }
      }
    })

  // A busy machine can only be slower, so the lower bound is checked on simulated time (limits.slow.ts).
  await report.check('producers with different client ids share the bandwidth', async () => {
    const size = 4 * MEGABYTE
    const startedAtMs = performance.now()
    const send = (_: unknown, index: number) =>
      connected(producerOf(kafkaOf(instance, { clientId: `producer-${index}` })), async (producer) => {
        for (let sent = 0; sent < size / PRODUCER_COUNT; sent += SMALL.length) {
          await producer.send({ topic: 'orders', acks: 1, messages: [{ value: SMALL }] })
        }
      })
    await Promise.all(Array.from({ length: PRODUCER_COUNT }, send))
    const rate = size / MEGABYTE / ((performance.now() - startedAtMs) / 1000)
    process.stdout.write(`    ${rate.toFixed(3)} MB per second, of 1 that was ordered\n`)
    assert.ok(rate <= 1.1)
  })

  await report.check('the partition limit holds for creation, growth and automatic creation', async () => {
    await createTopic(kafka, 'second', 3)
    await connected(once.admin(), async (admin) => {
      const isOverLimit = ({ errors }: { errors: Error[] }) => /configured policy/.test(errors[0]!.message)
      await assert.rejects(admin.createTopics({ topics: [{ topic: 'third', numPartitions: 2 }] }), isOverLimit)
      await assert.rejects(admin.createPartitions({ topicPartitions: [{ topic: 'second', count: 5 }] }), /policy/)
      await assert.rejects(produce(once, 'unasked', ['a']))
      await admin.createPartitions({ topicPartitions: [{ topic: 'second', count: 4 }] })
      assert.deepEqual((await admin.listTopics()).sort(), ['orders', 'second'])
    })
  })

  await report.check('a larger product lifts the limits without a restart', async () => {
    const pids = service.nodes[0]!.brokerPids()
    await api.fails(INSTANCE_ERROR.notSupported, 'POST', `${path}/extend`, { new_broker_num: 2 })
    await api.fails(INSTANCE_ERROR.diskSpace, 'POST', `${path}/extend`, { oper_type: 'storage', new_storage_space: 1 })
    await extend({ oper_type: 'vertical', new_product_id: '00300-30310-0--0' })
    await createTopic(kafka, 'third', 2)
    assert.partialDeepStrictEqual(await api.ok('GET', path), { specification: '300MB', partition_num: '900' })
    assert.deepEqual(service.nodes[0]!.brokerPids(), pids)
  })

  await report.check('produce_reject refuses at the storage limit, until the storage is extended', async () => {
    assert.match((await fill(GIGABYTE)).error ?? '', /configured policy/)
    const { used_storage_bytes: used } = await eventually('the usage', async () => {
      const instance = await api.ok('GET', path)
      return instance.used_storage_bytes !== undefined && instance
    })
    assert.ok(used >= GIGABYTE && used <= GIGABYTE + 2 * LARGE.length, `${used} bytes are used`)
    await extend({ oper_type: 'storage', new_storage_space: 2 })
    assert.deepEqual(await fill(MEGABYTE), { sent: MEGABYTE, error: null })
  })

  await report.check('time_base deletes the oldest records, also from the disk', async () => {
    await api.ok('PUT', path, { retention_policy: 'time_base' })
    assert.deepEqual(await fill(5 * GIGABYTE), { sent: 5 * GIGABYTE, error: null })
    const directory = join(service.nodes[0]!.instancesPath, id, 'data', 'orders-0')
    const segments = () => readdirSync(directory).filter((name) => name.includes('.log'))
    const sizeOnDisk = () => segments().reduce((size, name) => size + statSync(join(directory, name)).size, 0)
    await eventually('the removal of the segments', () => sizeOnDisk() <= 2 * GIGABYTE, OFTEN)
    const [offsets] = await connected(kafka.admin(), (admin) => admin.fetchTopicOffsets('orders'))
    const keptSize = (Number(offsets!.high) - Number(offsets!.low)) * LARGE.length
    assert.ok(keptSize >= 1.5 * GIGABYTE && keptSize <= 2 * GIGABYTE, `${keptSize} bytes are kept`)
  })
}

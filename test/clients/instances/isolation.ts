// Brokers that hang or use too much, and what an instance can cost its node. The node runs from the build.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mapConcurrently } from '../../../client/admin/batches.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { eventually } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import { BRISK_METRICS } from '../dms/session.ts'
import type { Report } from '../harness.ts'
import { consume, createTopic, kafkaOf, produce } from './kafka.ts'
import { type Json, processFile, ROOT, Service } from './service.ts'

const MEBIBYTE = 1024 * 1024
const CPU_PERCENT = 25
const GIGABYTE_SIZE = 64 * MEBIBYTE
const POLL_MS = 200

const statOf = (pid: number) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
/** Linux counts in hundredths of a second. */
const cpuMsOf = (pid: number) => 10 * (Number(statOf(pid)[11]) + Number(statOf(pid)[12]))

function sizeOnDisk(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  const blocksOf = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0
  return names.reduce((size, name) => size + 512 * blocksOf(name), 0)
}

export async function isolation(report: Report): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const directory = mkdtempSync(join(tmpdir(), 'milena-wrapper-'))
  cleanUp.defer(() => rmSync(directory, { recursive: true }))
  const wrapper = join(directory, 'wrapper.sh')
  // The wrapper stays, as the broker's parent.
  writeFileSync(wrapper, `echo "$1 $2" > "$0.arguments"; shift 2; "$@"; exit $?\n`)
  const properties = [
    BRISK_METRICS,
    `milena.instances.max.cpu.percent=${CPU_PERCENT}`,
    `milena.instances.max.memory.bytes=${384 * MEBIBYTE}`,
    `milena.instances.gigabyte.size=${GIGABYTE_SIZE}`,
    `milena.instances.wrapper=/bin/sh ${wrapper} {cpu.percent} {memory.bytes}`,
  ]
  const env = { NODE_OPTIONS: '--max-old-space-size=160' }
  const service = cleanUp.use(await Service.start({ command: milenaCommand(ROOT), properties, env }))
  const { api } = service
  const node = service.nodes[0]!
  const instance = await api.create({ name: 'confined', storage_space: 1 })
  const id: string = instance.instance_id
  const path = `/instances/${id}`
  const brokerPid = () => node.brokerPids(id).find((pid) => !processFile(pid, 'cmdline').includes(wrapper))!
  const kafka = kafkaOf(instance)
  await createTopic(kafka, 'orders', 200)
  await produce(kafka, 'orders', ['kept'])
  const client = new WireClient(realHost(), { bootstrap: [{ host: '127.0.0.1', port: instance.port }] })
  cleanUp.defer(() => client.close())

  await report.check('the wrapper gets the limits, and the broker its heap', async () => {
    assert.equal(readFileSync(`${wrapper}.arguments`, 'utf8'), `${CPU_PERCENT} ${384 * MEBIBYTE}\n`)
    assert.match(processFile(brokerPid(), 'cmdline'), /--max-old-space-size=192\0/)
  })

  await report.check('a broker that is stopped is shown and replaced', async () => {
    const pid = brokerPid()
    process.kill(pid, 'SIGSTOP')
    assert.match((await api.status(id, 'ERROR', POLL_MS)).status_reason, /does not respond: its process is stopped/)
    await api.status(id, 'RUNNING', POLL_MS)
    assert.notEqual(brokerPid(), pid)
    assert.ok(!existsSync(`/proc/${pid}`) || statOf(pid)[0] === 'Z')
    assert.deepEqual(await consume(kafka, 'orders'), ['kept'])
  })

  await report.check('clients get no more than the CPU time that is ordered, and the broker is kept', async () => {
    const [pid, startedAtMs, usedMs] = [brokerPid(), performance.now(), cpuMsOf(brokerPid())]
    const resources = Array.from({ length: 100 }, () => ({
      resourceType: 2,
      resourceName: 'orders',
      configurationKeys: null,
    }))
    const load = async () => {
      while (cpuMsOf(pid) - usedMs < 4000) await client.send('DescribeConfigs', { resources })
    }
    await Promise.all([load(), load(), load(), load()])
    // A busy machine can only lower this share. The burst and the last requests come on top of the limit.
    const percent = (100 * (cpuMsOf(pid) - usedMs)) / (performance.now() - startedAtMs)
    assert.ok(percent < 1.6 * CPU_PERCENT, `${percent} %`)
    assert.equal(brokerPid(), pid)
  })

  const commit = async (groupId: string) => {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }] }]
    const response = await client.toBroker(0, 'OffsetCommit', { groupId, memberId: '', topics }, { maxVersion: 8 })
    return response.topics[0]!.partitions[0]!.errorCode
  }

  await report.check('groups neither fill the disk nor reach the memory of the node', async () => {
    await commit('small')
    const indexes = Array.from({ length: 4000 }, (_, index) => index)
    const codes = await mapConcurrently(indexes, (index) => commit(String(index).padEnd(32_000, 'x')))
    assert.deepEqual([...new Set(codes)], [ErrorCode.NONE, ErrorCode.POLICY_VIOLATION])
    assert.ok(sizeOnDisk(join(node.instancesPath, id)) < GIGABYTE_SIZE)
    const { groups } = await api.ok('GET', `${path}/groups?group=sma`)
    assert.deepEqual(
      groups.map(({ group_id, lag }: Json) => [group_id, lag]),
      [['small', 1]],
    )
    const storedCount = codes.filter((code) => code === ErrorCode.NONE).length
    assert.equal((await api.ok('GET', `${path}/management/cluster`)).cluster.consumers_count, storedCount + 2)
    const series = `namespace=SYS.DMS&metric_name=group_msgs&dim.0=kafka_instance_id,${id}&period=1&filter=max`
    const read = () => api.ok('GET', `/V1.0/{p}/metric-data?${series}&from=0&to=${Date.now()}`)
    await eventually('a sample', async () => (await read()).datapoints.some(({ max }: Json) => max > storedCount), {
      pollMs: POLL_MS,
    })
  })

  await report.check('groups do not fill the heap, so the broker can start again', async () => {
    await api.ok('POST', `${path}/extend`, { oper_type: 'storage', new_storage_space: 100 })
    await api.status(id, 'RUNNING', POLL_MS)
    const pid = brokerPid()
    await eventually('room', async () => (await commit('another')) === ErrorCode.NONE, { pollMs: POLL_MS })
    const indexes = Array.from({ length: 4000 }, (_, index) => index)
    const codes = await mapConcurrently(indexes, (index) => commit(String(index).padEnd(32_000, 'y'))).catch((error) =>
      assert.fail(`${error.message}\n${node.output.match(/a broker is down.*/g)?.at(-1)}`),
    )
    assert.deepEqual([...new Set(codes)], [ErrorCode.NONE, ErrorCode.POLICY_VIOLATION])
    assert.equal(brokerPid(), pid)
    await api.ok('POST', '/instances/action', { action: 'restart', instances: [id] })
    await api.status(id, 'RUNNING', POLL_MS)
    const restartedPid = brokerPid()
    const count = async () => (await api.ok('GET', `${path}/management/cluster`)).cluster.consumers_count
    await eventually(
      'all groups',
      async () => (await count()) > codes.filter((code) => code === ErrorCode.NONE).length,
      { pollMs: POLL_MS },
    )
    assert.equal(brokerPid(), restartedPid)
  })
}

// Creating, showing, changing and deleting instances on one node, and what the API refuses.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { INSTANCE_ERROR } from '../../../service/api/dms/instances/errors.ts'
import { LOGIN } from '../dms/session.ts'
import type { Report } from '../harness.ts'
import { connected, consume, createTopic, kafkaOf, PASSWORD, produce } from './kafka.ts'
import { Api, type Json, processFile, Service } from './service.ts'

const LABELS = {
  description: 'Ours & <theirs> $HOME',
  engine: 'kafka',
  engine_version: '2.7',
  vpc_id: '../../vpc',
  subnet_id: 'net-1',
  security_group_id: '$(group)',
  maintain_begin: '22:00',
  maintain_end: '02:00',
  storage_spec_code: 'dms.physical.storage.ultra',
  product_id: '00300-30308-0--0',
  specification: '100MB',
  retention_policy: 'time_base',
  available_zones: ['eu-de-01'],
  tags: [{ key: '__proto__', value: 'v' }],
}

const BAD_ORDERS: readonly (readonly [number, object])[] = [
  [INSTANCE_ERROR.name, { name: '../escape' }],
  [INSTANCE_ERROR.name, { name: 'line\nlog.dirs=/' }],
  [INSTANCE_ERROR.name, { name: undefined }],
  [INSTANCE_ERROR.nameExists, { name: 'first' }],
  [INSTANCE_ERROR.engine, { engine: 'rabbitmq' }],
  [INSTANCE_ERROR.productId, { product_id: 'constructor' }],
  [INSTANCE_ERROR.specification, { product_id: LABELS.product_id, specification: '300MB' }],
  [INSTANCE_ERROR.specification, { specification: '0MB' }],
  [INSTANCE_ERROR.partitions, { partition_num: '301' }],
  [INSTANCE_ERROR.partitions, { partition_num: -1 }],
  [INSTANCE_ERROR.diskSpace, { storage_space: 0 }],
  [INSTANCE_ERROR.zone, { available_zones: ['elsewhere'] }],
  [INSTANCE_ERROR.retentionPolicy, { retention_policy: 'never' }],
  [INSTANCE_ERROR.userName, { access_user: 'a;User:ANONYMOUS', password: PASSWORD }],
  [INSTANCE_ERROR.userName, { ssl_enable: true }],
  [INSTANCE_ERROR.password, { access_user: 'root', password: 'onlyletters' }],
  [INSTANCE_ERROR.saslOff, { ssl_enable: false, access_user: 'root', password: PASSWORD }],
  [INSTANCE_ERROR.unknownDiskKey, { disk_encrypted_enable: true, disk_encrypted_key: 'none' }],
  [INSTANCE_ERROR.notSupported, { enable_publicip: true }],
  [INSTANCE_ERROR.maintenanceWindow, { maintain_begin: 'noon' }],
]

export async function lifeCycle(report: Report): Promise<void> {
  const env = { KAFKA_NUM_PARTITIONS: '7' }
  await using service = await Service.start({ properties: ['milena.instances.max.per.project=2'], env })
  const { api } = service
  const node = service.nodes[0]!
  const first = await api.create({ name: 'first', storage_space: 600, partition_num: 300, ...LABELS })
  const path = `/instances/${first.instance_id}`
  const flavor = { product_id: 'c6.2u4g.cluster', broker_num: 3, maintain_begin: '22:00', 'num.partitions': 9 }
  const second = await api.create({ name: 'second', ...flavor }, '/v2/kafka/{p}/instances')

  await report.check('what was ordered reads back unchanged, in both versions', async () => {
    const expected = { ...LABELS, total_storage_space: 600, partition_num: '300', node_num: 1, max_replication: 1 }
    for (const shown of [first, await api.ok('GET', `/v1.0/{p}${path}`)]) assert.partialDeepStrictEqual(shown, expected)
    const ofFlavor = { broker_num: 3, node_num: 1, specification: '300MB', maintain_begin: '22:00:00' }
    assert.partialDeepStrictEqual(second, ofFlavor)
    assert.partialDeepStrictEqual((await api.ok('GET', '/quotas')).quotas.resources[1], { quota: 2, used: 2 })
  })

  await report.check('two instances with one topic name do not see each other', async () => {
    const kafkas = [kafkaOf(first), kafkaOf(second)]
    for (const [index, kafka] of kafkas.entries()) {
      await createTopic(kafka, 'orders')
      await produce(kafka, 'orders', [`for ${index}`])
    }
    assert.deepEqual(await Promise.all(kafkas.map((kafka) => consume(kafka, 'orders'))), [['for 0'], ['for 1']])
  })

  await report.check("a broker has its own directory and log, and none of the node's environment", () => {
    const [pid] = node.brokerPids(first.instance_id)
    const directory = join(node.instancesPath, first.instance_id)
    assert.deepEqual(processFile(pid!, 'cmdline').split('\0').slice(3), ['serve', `--data=${directory}/data`, ''])
    assert.doesNotMatch(processFile(pid!, 'environ'), /KAFKA_/)
    assert.match(readFileSync(join(directory, 'broker.log'), 'utf8'), /ready in \d+ ms/)
  })

  await report.check('bad orders get their codes and create nothing', async () => {
    for (const [code, order] of BAD_ORDERS)
      await api.fails(code, 'POST', '/instances', { name: 'third', ssl_enable: 'access_user' in order, ...order })
    assert.match(
      await api.fails(INSTANCE_ERROR.quota, 'POST', '/instances', { name: 'third', ssl_enable: false }),
      /may have 2/,
    )
    await api.fails(INSTANCE_ERROR.instanceId, 'GET', '/instances/..%2F..')
    for (const tail of ['/connector', '/connector/tasks', '/crossvpc/modify']) {
      assert.match(await api.fails(INSTANCE_ERROR.notSupported, 'POST', path + tail, {}), /is not supported/)
    }
    assert.equal(node.directories().length, 2)
  })

  await report.check('another project cannot see or change an instance, and keeps its own alive', async () => {
    const { project } = await api.ok('POST', '/v3/projects', { project: { name: 'other' } })
    const body = JSON.stringify({ auth: { ...LOGIN.auth, scope: { project: { id: project.id } } } })
    const login = await fetch(`${api.url}/v3/auth/tokens`, { method: 'POST', body })
    const other = new Api(api.url, login.headers.get('x-subject-token')!, project.id)
    assert.equal((await other.ok('GET', '/instances')).instance_num, 0)
    for (const method of ['GET', 'PUT', 'DELETE']) await other.fails(INSTANCE_ERROR.unknownInstance, method, path)
    await other.fails(INSTANCE_ERROR.unknownInstance, 'GET', `/kafka/${first.instance_id}/tags`)
    const batch = await other.ok('POST', '/instances/action', { action: 'delete', instances: [first.instance_id] })
    assert.equal(batch.results[0].result, 'failed')
    const own = await other.create({ name: 'first' }, '/v1.0/{p}/instances')
    assert.match(JSON.stringify((await api.call('DELETE', `/v3/projects/${project.id}`)).body), /still has instances/)
    await other.remove(own.instance_id)
    await api.ok('DELETE', `/v3/projects/${project.id}`)
  })

  await report.check('updates, tags and filters', async () => {
    await api.fails(INSTANCE_ERROR.nameExists, 'PUT', path, { name: 'second' })
    await api.ok('PUT', path, { name: 'renamed', description: '', maintain_begin: '06:00' })
    const tags = `/kafka/${first.instance_id}/tags`
    await api.ok('POST', `${tags}/action`, { action: 'create', tags: [{ key: 'team', value: 'a' }] })
    await api.ok('POST', `${tags}/action`, { action: 'delete', tags: LABELS.tags })
    assert.deepEqual(await api.ok('GET', '/kafka/tags'), { tags: [{ key: 'team', values: ['a'] }] })
    assert.partialDeepStrictEqual(await api.ok('GET', path), { description: '', maintain_begin: '06:00' })
    const names = async (query: string) => (await api.ok('GET', query)).instances.map(({ name }: Json) => name)
    assert.deepEqual(await names('/v1.0/{p}/instances?name=ename&includeFailure=False'), ['renamed'])
    assert.deepEqual(await names('/instances?name=ename&exact_match_name=true'), [])
    assert.deepEqual(await names('/instances?offset=1&limit=1'), ['second'])
  })

  await report.check('a restart keeps the port and the records, and has a task', async () => {
    const before = node.brokerPids(first.instance_id)
    await api.ok('POST', '/instances/action', { action: 'restart', instances: [first.instance_id] })
    assert.equal((await api.status(first.instance_id, 'RUNNING')).port, first.port)
    assert.notDeepEqual(node.brokerPids(first.instance_id), before)
    assert.deepEqual(await consume(kafkaOf(first), 'orders'), ['for 0'])
    const { tasks } = await api.ok('GET', `${path}/tasks`)
    assert.partialDeepStrictEqual(tasks, [{ name: 'restartInstance', status: 'SUCCESS', user_name: 'admin' }])
    await api.ok('DELETE', `${path}/tasks/${tasks[0].id}`)
    assert.equal((await api.ok('GET', `${path}/tasks`)).task_count, '0')
  })

  await report.check('topics are created automatically only once that is turned on', async () => {
    const secondPath = `/instances/${second.instance_id}`
    await assert.rejects(produce(kafkaOf(second, { retry: { retries: 0 } }), 'unasked', ['a']))
    await api.ok('POST', `${secondPath}/autotopic`, { enable_auto_topic: true })
    await produce(kafkaOf(second), 'unasked', ['a'])
    assert.equal((await connected(kafkaOf(second).admin(), (admin) => admin.fetchTopicOffsets('unasked'))).length, 3)
  })

  // While the node runs, the journal's marker is meant to keep Kafka out.
  await report.check("a stopped node's directory has no folder that Kafka refuses", async () => {
    await node.kill('SIGTERM')
    const folders = readdirSync(node.dataPath, { withFileTypes: true }).filter((entry) => entry.isDirectory())
    await node.start()
    for (const { instance_id } of [first, second]) await api.status(instance_id, 'RUNNING')
    assert.notDeepEqual(folders, [])
    for (const { name } of folders) assert.match(name, /^[\w.-]+-\d+$/)
  })

  await report.check('deletion leaves no process and no directory', async () => {
    await api.ok('POST', '/instances/action', { action: 'delete', instances: [first.instance_id, second.instance_id] })
    for (const { instance_id } of [first, second]) await api.gone(instance_id)
    assert.deepEqual([node.brokerPids(), node.directories()], [[], []])
  })
}

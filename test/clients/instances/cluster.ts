// Instances on three voters in three racks.

import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { INSTANCE_ERROR } from '../../../service/api/dms/instances/errors.ts'
import { eventually, retried } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import { callMember } from '../cluster/member.ts'
import { BRISK_METRICS } from '../dms/session.ts'
import type { Report } from '../harness.ts'
import { connected, consume, createTopic, kafkaOf, PASSWORD, produce } from './kafka.ts'
import { type Json, OFTEN, ROOT, Service } from './service.ts'

const RACKS = ['a', 'b', 'c']

export async function cluster(report: Report): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const service = cleanUp.use(
    await Service.start({
      command: milenaCommand(ROOT),
      // A busy machine must not get a node fenced that is only slow.
      properties: ['broker.session.timeout.ms=9000', 'milena.lone.start.wait.all=true', BRISK_METRICS],
      nodes: RACKS.map((rack, index) => [`node.id=${index + 1}`, `broker.rack=${rack}`]),
    }),
  )
  const { api, nodes } = service
  const keysOf = async (id: string) => {
    const range = { key: btoa(`/milena/default.${id}/`), range_end: btoa(`/milena/default.${id}0`), keys_only: true }
    const { kvs = [] } = await callMember(nodes[0]!.dataPath, 'kv/range', range)
    return kvs.map(({ key }: Json) => atob(key)).join('\n')
  }
  const order = { name: 'spread', broker_num: 2, storage_space: 10, access_user: 'root', password: PASSWORD }
  const { instance_id: id } = await api.create({ ...order, disk_encrypted_enable: true })
  const path = `/instances/${id}`
  const ca: string = await api.ok('GET', `${path}/certificate`)
  const kafka = async (username = 'root', config = {}) => {
    const brokers: string[] = (await api.ok('GET', path)).kafka_private_connect_address.split(',')
    const sasl = { mechanism: 'plain', username, password: PASSWORD } as const
    return kafkaOf({ connect_address: '', port: 0 }, { brokers, ssl: { ca }, sasl, ...config })
  }
  const replicaCounts = async () => {
    const { topics } = await connected((await kafka()).admin(), (one) => one.fetchTopicMetadata({ topics: ['orders'] }))
    return topics[0]!.partitions.map(({ isr }) => isr.length)
  }

  await report.check('an instance spreads over the racks, with its own keys at the voters', async () => {
    const { available_zones: zones } = await api.ok('GET', '/v2/available-zones')
    assert.deepEqual(
      zones.map((zone: Json) => zone.id),
      RACKS,
    )
    assert.deepEqual(
      nodes.map((node) => node.brokerPids(id).length),
      [1, 1, 0],
    )
    assert.match(await keysOf(id), /\/head/)
    await createTopic(await kafka(), 'orders')
    await produce(await kafka(), 'orders', ['first'])
    assert.deepEqual(await replicaCounts(), [2])
  })

  await report.check('every node gives the same metrics, which count both replicas', async () => {
    const apis = await Promise.all(nodes.map((_, index) => service.apiAt(index)))
    const read = async (at: typeof api, metric: string, toMs: number): Promise<Json[]> => {
      const series = `namespace=SYS.DMS&metric_name=${metric}&dim.0=kafka_instance_id,${id}&dim.1=kafka_topics,orders`
      return (await at.ok('GET', `/V1.0/{p}/metric-data?${series}&from=0&to=${toMs}&period=1&filter=max`)).datapoints
    }
    const { partitions } = await api.ok('GET', `${path}/management/topics/orders`)
    const size = 2 * partitions[0].replicas.find(({ leader }: Json) => leader).size
    const newest = await eventually(
      'a sample',
      async () => {
        return (await read(api, 'topic_data_size', Date.now())).find(({ max }) => max === size)
      },
      { pollMs: 200 },
    )
    const [first, ...others] = await Promise.all(apis.map((at) => read(at, 'topic_data_size', newest.timestamp)))
    assert.deepEqual([first!.at(-1), ...others], [newest, first, first])
  })

  await report.check('a third broker is added on the free node, and a fourth is refused', async () => {
    const extension = (count: number) => ({ oper_type: 'horizontal', new_broker_num: count })
    await api.fails(INSTANCE_ERROR.parameter, 'POST', `${path}/extend`, extension(4))
    await (await service.apiAt(2)).ok('POST', `${path}/extend`, extension(3))
    const shown = await api.status(id, 'RUNNING')
    assert.partialDeepStrictEqual(shown, { broker_num: 3, node_num: 3, total_storage_space: 15 })
    assert.equal(Object.keys(JSON.parse(shown.cross_vpc_info)).length, 3)
    assert.equal(nodes[2]!.brokerPids(id).length, 1)
  })

  await report.check('the storage that the new broker brought may be asked for once, as Terraform does', async () => {
    const storage = (size: number) => ({ oper_type: 'storage', new_storage_space: size })
    await api.fails(INSTANCE_ERROR.diskSpace, 'POST', `${path}/extend`, storage(14))
    await api.ok('POST', `${path}/extend`, storage(15))
    assert.equal((await api.status(id, 'RUNNING')).total_storage_space, 15)
    await api.fails(INSTANCE_ERROR.diskSpace, 'POST', `${path}/extend`, storage(15))
  })

  await report.check('a restart replaces every broker', async () => {
    const before = nodes.flatMap((node) => node.brokerPids(id))
    await api.ok('POST', '/instances/action', { action: 'restart', instances: [id] })
    await api.status(id, 'RUNNING')
    const after = nodes.flatMap((node) => node.brokerPids(id))
    assert.equal(new Set([...before, ...after]).size, 6)
    await eventually('replicas in sync', async () => (await replicaCounts())[0] === 2, OFTEN)
  })

  await report.check('no broker starts empty while its directory is away', async () => {
    const directories = nodes.map((node) => join(node.instancesPath, id))
    /** Resolves to the first group of the pattern in each node's output, once all have it. */
    const logged = (pattern: RegExp) =>
      Promise.all(nodes.map((node) => eventually(`${pattern}`, () => pattern.exec(node.output)?.[1], OFTEN)))
    await Promise.all(nodes.map((node) => node.kill('SIGTERM')))
    for (const directory of directories) renameSync(directory, `${directory}.away`)
    await Promise.all(nodes.map((node) => node.start()))
    await logged(/data is (missing); put it back/)
    for (const directory of directories) renameSync(`${directory}.away`, directory)
    await api.status(id, 'RUNNING')
    await eventually('replicas in sync', async () => (await replicaCounts())[0] === 2, OFTEN)
    assert.deepEqual(await consume(await kafka(), 'orders'), ['first'])
  })

  await report.check('one command recovers the metadata of the cluster and of its instance', async () => {
    await Promise.all(nodes.map((node) => node.kill('SIGTERM')))
    for (const { dataPath } of nodes) rmSync(join(dataPath, 'milena-quorum'), { recursive: true })
    const started = Promise.all(nodes.map((node) => node.start()))
    await retried(async () => {
      const { logs } = JSON.parse(await nodes[0]!.recoverMetadata('--dry-run', '--json'))
      const plans = logs.map((log: Json) => `${log.instance_id} ${log.is_needed} ${log.sources.length}`)
      assert.deepEqual(plans, ['null true 3', `${id} true 3`])
    })
    const printed = await retried(() => nodes[0]!.recoverMetadata('--yes'))
    assert.match(printed, /is taken.*Recovered the metadata of cluster.*of instance/s)
    await started
    assert.match(await retried(() => nodes[1]!.recoverMetadata()), /Nothing needs to be recovered/)
    await api.status(id, 'RUNNING')
    await eventually('replicas in sync', async () => (await replicaCounts())[0] === 2, OFTEN)
    assert.deepEqual(await consume(await kafka(), 'orders'), ['first'])
  })

  await report.check('it serves without one node, and its status names that node', async () => {
    await nodes[1]!.kill('SIGKILL')
    assert.match((await api.status(id, 'ERROR')).status_reason, /node 2: the node is down/)
    await eventually('a record', async () => (await produce(await kafka(), 'orders', ['second'])) === undefined, OFTEN)
    assert.deepEqual([...new Set(await consume(await kafka(), 'orders'))], ['first', 'second'])
  })

  await report.check('brokers that start without the third admit users only after the confirmation', async () => {
    const describe = async (user: string) =>
      await connected((await kafka(user, { retry: { retries: 2 } })).admin(), (one) => one.describeCluster())
    // The node that was just killed may have had the instance's controller, and a new topic shows that there is one.
    await retried(async () => createTopic(await kafka(), 'after-failover'))
    await api.ok('POST', `${path}/users`, { user_name: 'other', user_passwd: PASSWORD })
    await eventually('the new user', () => describe('other'))
    const killed = [nodes[0]!, nodes[2]!].flatMap((node) => node.brokerPids(id))
    for (const pid of killed) process.kill(pid, 'SIGKILL')
    await eventually('both brokers', async () => (await describe('root')).brokers.length === 2)
    await assert.rejects(describe('other'))
    await retried(() => api.ok('POST', `/milena/v1/backups/instances/${id}/confirmation`))
    await eventually('the user', () => describe('other'))
  })

  await report.check('a deletion removes its keys, and the node that was down cleans up when it returns', async () => {
    await api.remove(id)
    assert.equal((await keysOf(id)).trim(), '')
    assert.deepEqual(
      nodes.map((node) => node.directories()),
      [[], [id], []],
    )
    await nodes[1]!.start()
    await eventually('the removal of its directory', () => nodes[1]!.directories().length === 0, OFTEN)
    assert.deepEqual(
      nodes.flatMap((node) => node.brokerPids()),
      [],
    )
  })
}

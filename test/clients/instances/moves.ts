// Brokers that leave their nodes, and orders while a node is down: four nodes.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { renameSync } from 'node:fs'
import { promisify } from 'node:util'
import { unregisterBroker } from '../../../client/admin/cluster.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { formatAddress } from '../../../host/network.ts'
import { realHost } from '../../../host/real/host.ts'
import { eventually } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import type { Report } from '../harness.ts'
import { connected, consume, kafkaOf, produce } from './kafka.ts'
import { ROOT, Service } from './service.ts'

const DELAY_MS = 8000
const POLL_MS = 200

export async function moves(report: Report): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const command = milenaCommand(ROOT)
  const service = cleanUp.use(
    await Service.start({
      command,
      properties: [
        // A busy machine must not get a node fenced that is only slow.
        'broker.session.timeout.ms=9000',
        `milena.auto.balance.delay.ms=${DELAY_MS}`,
      ],
      nodes: [1, 2, 3, 4].map((id) => [`node.id=${id}`]),
    }),
  )
  const { api, nodes } = service
  const [host, servicePort] = nodes[0]!.address.split(':')
  const bootstrap = { host: host!, port: Number(servicePort) - 1 }
  const milena = (...words: string[]) =>
    promisify(execFile)(process.execPath, [...command, ...words, '-b', formatAddress(bootstrap)])
  const { instance_id: id } = await api.create({ name: 'moving', broker_num: 2, storage_space: 10 })
  const show = (instanceId = id) => api.ok('GET', `/instances/${instanceId}`)
  const kafka = async (instanceId = id) => {
    const brokers = (await show(instanceId)).kafka_private_connect_address.split(',')
    return kafkaOf({ connect_address: '', port: 0 }, { brokers })
  }
  const inSync = async (topic: string, instanceId = id) => {
    const admin = (await kafka(instanceId)).admin()
    const { topics } = await connected(admin, (one) => one.fetchTopicMetadata({ topics: [topic] }))
    return topics[0]!.partitions[0]!.isr.toSorted((a, b) => a - b)
  }
  const directories = () => nodes.map((node) => Number(node.directories().includes(id))).join('')
  const reason = (pattern: RegExp) =>
    eventually(`${pattern}`, async () => pattern.test((await show()).status_reason), { pollMs: POLL_MS })
  const topics = [
    { topic: 'replicated', replicaAssignment: [{ partition: 0, replicas: [1, 0] }] },
    { topic: 'single', replicaAssignment: [{ partition: 0, replicas: [1] }] },
  ]
  await connected((await kafka()).admin(), (admin) => admin.createTopics({ topics, timeout: 60_000 }))
  for (const { topic } of topics) await produce(await kafka(), topic, [topic])
  const hasAllRecords = async () => {
    for (const { topic } of topics) assert.deepEqual(await consume(await kafka(), topic), [topic])
  }
  await hasAllRecords()

  await report.check('a broker leaves a node that stays down, and an only copy waits for that node', async () => {
    assert.equal(directories(), '1100')
    await nodes[1]!.kill('SIGKILL')
    await reason(/node 2: partitions such as single-0 have no other current copy/)
    await eventually('the new replica', async () => (await inSync('replicated')).join() === '0,100', {
      pollMs: POLL_MS,
    })
    assert.deepEqual(await consume(await kafka(), 'replicated'), ['replicated'])
    assert.equal(directories(), '1110')
  })

  let smallId = ''
  await report.check('an order succeeds while a node is down', async () => {
    const small = await api.create({ name: 'short', broker_num: 4, storage_space: 8 })
    smallId = small.instance_id
    assert.partialDeepStrictEqual(small, { broker_num: 4, node_num: 3 })
  })

  await report.check('the node that returns hands over its only copy, and removes its directory', async () => {
    await nodes[1]!.start()
    await eventually('the removal', () => directories() === '1010', { pollMs: POLL_MS })
    assert.equal((await api.status(id, 'RUNNING', POLL_MS)).node_num, 2)
    assert.deepEqual([await inSync('single'), nodes[1]!.brokerPids(id)], [[100], []])
    await hasAllRecords()
  })

  await report.check('the order gets its missing broker', async () => {
    await eventually('a fourth broker', async () => (await show(smallId)).node_num === 4, { pollMs: POLL_MS })
    await api.status(smallId, 'RUNNING', POLL_MS)
    await api.remove(smallId)
  })

  await report.check('a broker leaves a running node on which its directory is gone', async () => {
    const { instance_id: wipedId } = await api.create({ name: 'wiped', broker_num: 2, storage_space: 10 })
    const creation = { topics: topics.slice(0, 1), timeout: 60_000 }
    await connected((await kafka(wipedId)).admin(), (admin) => admin.createTopics(creation))
    await produce(await kafka(wipedId), 'replicated', ['kept'])
    const node = nodes.findLast((one) => one.directories().includes(wipedId))!
    const pids = node.brokerPids(wipedId)
    renameSync(`${node.instancesPath}/${wipedId}`, `${node.dataPath}-lost`)
    for (const pid of pids) process.kill(pid, 'SIGKILL')
    const hasSuccessor = () => nodes.filter((one) => one !== node && one.brokerPids(wipedId).length > 0).length === 2
    await eventually('a successor', hasSuccessor, { pollMs: POLL_MS })
    await api.status(wipedId, 'RUNNING', POLL_MS)
    const isRepaired = async () => /^[01],100$/.test((await inSync('replicated', wipedId)).join())
    await eventually('the new replica', isRepaired, { pollMs: POLL_MS })
    assert.deepEqual(await consume(await kafka(wipedId), 'replicated'), ['kept'])
    await api.remove(wipedId)
  })

  await report.check('a broker leaves a drained node while it serves', async () => {
    await milena('topics', 'create', 'everywhere', '--replication-factor', '3', '--partitions', '4')
    await milena('cluster', 'drain', '3', '--yes')
    await eventually('the removal', () => directories() === '1100', { pollMs: POLL_MS })
    assert.deepEqual([await inSync('single'), await inSync('replicated')], [[101], [0, 101]])
    await hasAllRecords()
  })

  await report.check('a broker leaves a node that is removed, without the delay', async () => {
    await milena('configs', 'set', '--cluster', 'milena.auto.balance.delay.ms=3600000')
    await connected((await kafka()).admin(), (admin) => admin.deleteTopics({ topics: ['single'] }))
    await nodes[1]!.kill('SIGKILL')
    await reason(/node 2: the node is down/)
    const client = new WireClient(realHost(), { bootstrap: [bootstrap] })
    await unregisterBroker(client, 2).finally(() => client.close())
    await eventually('its successor', () => directories() === '1101', { pollMs: POLL_MS })
    await api.status(id, 'RUNNING', POLL_MS)
    assert.deepEqual(await inSync('replicated'), [0, 102])
    assert.deepEqual(await consume(await kafka(), 'replicated'), ['replicated'])
    await api.remove(id)
  })
}

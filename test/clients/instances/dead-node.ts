// All nodes of a cluster with the waits of `milena init` crash, and one stays dead. An instance serves without it.

import assert from 'node:assert/strict'
import { eventually } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import type { Report } from '../harness.ts'
import { connected, consume, kafkaOf, PASSWORD, produce } from './kafka.ts'
import { OFTEN, ROOT, Service } from './service.ts'

const TOPIC = 'orders'

export async function deadNode(report: Report): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const { api, nodes } = cleanUp.use(
    await Service.start({
      command: milenaCommand(ROOT),
      // A busy machine must not get a node fenced that is only slow.
      properties: ['broker.session.timeout.ms=9000'],
      nodes: [1, 2, 3].map((id) => [`node.id=${id}`]),
    }),
  )
  const order = { name: 'three', broker_num: 3, storage_space: 15, access_user: 'root', password: PASSWORD }
  const { instance_id: id } = await api.create(order)
  const path = `/instances/${id}`
  const ca: string = await api.ok('GET', `${path}/certificate`)
  const brokers: string[] = (await api.ok('GET', path)).kafka_private_connect_address.split(',')
  const kafka = (username: string) => {
    const sasl = { mechanism: 'plain', username, password: PASSWORD } as const
    return kafkaOf({ connect_address: '', port: 0 }, { brokers, ssl: { ca }, sasl })
  }
  const isrSizes = async () => {
    const { topics } = await connected(kafka('root').admin(), (admin) => admin.fetchTopicMetadata({ topics: [TOPIC] }))
    return topics[0]!.partitions.map(({ isr }) => isr.length)
  }

  await report.check('two nodes serve an ordinary user a topic with the default min.insync.replicas=1', async () => {
    await api.ok('POST', `${path}/users`, { user_name: 'other', user_passwd: PASSWORD })
    const topics = [{ topic: TOPIC, numPartitions: 6, replicationFactor: 3 }]
    await connected(kafka('root').admin(), (admin) => admin.createTopics({ topics, timeout: 60_000 }))
    await eventually('a record', () => produce(kafka('other'), TOPIC, ['before']).then(() => true), OFTEN)
    await eventually('three in-sync replicas', async () => (await isrSizes()).every((size) => size === 3), OFTEN)

    const pids = nodes.flatMap((node) => node.brokerPids(id))
    for (const pid of pids) process.kill(pid, 'SIGKILL')
    await Promise.all(nodes.map((node) => node.kill('SIGKILL')))
    await Promise.all([nodes[0]!.start(), nodes[2]!.start()])
    await eventually('a record', () => produce(kafka('other'), TOPIC, ['after']).then(() => true), OFTEN)
    await eventually('two in-sync replicas', async () => (await isrSizes()).every((size) => size === 2), OFTEN)
    assert.deepEqual([...new Set(await consume(kafka('other'), TOPIC))], ['before', 'after'])
    assert.doesNotMatch(nodes.map(({ output }) => output).join(), /unclean leader/)
  })
}

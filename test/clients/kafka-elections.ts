// Apache Kafka's controller elects a Milena broker that has lost records. The broker must get them from the other
// replica before it leads. The ISR must also grow again after that controller has emptied the ELR.
//
//   node --conditions=milena-source test/clients/kafka-elections.ts

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PeerClient } from '../../client/connection/peer-client.ts'
import { realHost } from '../../host/real/host.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { readRecords } from '../../protocol/records/record.ts'
import { Child } from '../harness/child.ts'
import { until } from '../harness/until.ts'
import { BrokerProcess } from './broker-process.ts'
import { run } from './harness.ts'
import { jars, toolJvm } from './java/kafka.ts'

const VALUES = ['one', 'two', 'three']
const root = mkdtempSync(join(tmpdir(), 'milena-elections-'))
const host = realHost({ logLevel: 'warn' })
const controllerAddress = `127.0.0.1:${await freePort()}`
/** The first two have the replicas. The third stays up, and shows the metadata. */
const [leader, follower, observer] = [await brokerOf(10), await brokerOf(11), await brokerOf(12)]

async function freePort(): Promise<number> {
  const server = createServer()
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  await new Promise((resolve) => server.close(resolve))
  return port
}

async function brokerOf(id: number) {
  const directory = join(root, `milena${id}`)
  const process = new BrokerProcess(directory, [
    `node.id=${id}`,
    'process.roles=broker',
    `controller.quorum.bootstrap.servers=${controllerAddress}`,
    'broker.heartbeat.interval.ms=500',
    'replica.high.watermark.checkpoint.interval.ms=3600000',
    'milena.journal.size=0',
  ])
  process.port = await freePort()
  return { id, directory, process, client: new PeerClient(host, { host: '127.0.0.1', port: process.port }, 'test') }
}

async function startController(): Promise<Child> {
  const jvm = [...toolJvm, '-cp', `${await jars('broker')}/*`]
  const config = join(root, 'controller.properties')
  const properties = [
    'node.id=1',
    'process.roles=controller',
    `listeners=CONTROLLER://${controllerAddress}`,
    `controller.quorum.voters=1@${controllerAddress}`,
    'controller.listener.names=CONTROLLER',
    'broker.session.timeout.ms=4000',
    `log.dirs=${join(root, 'controller')}`,
  ]
  writeFileSync(config, `${properties.join('\n')}\n`)
  const clusterId = 'MilenaPeerKafkaBrokerA'
  await run('java', [...jvm, 'kafka.tools.StorageTool', 'format', '--cluster-id', clusterId, '--config', config])
  return new Child('java', [...jvm, 'kafka.Kafka', config])
}

async function untilState(name: string, leaderId: number, isrSize: number): Promise<void> {
  const holds = async () => {
    const { topics } = await observer.client.send('Metadata', { topics: [{ name }], allowAutoTopicCreation: false })
    const partition = topics[0]?.partitions[0]
    return partition?.leaderId === leaderId && partition.isrNodes.length === isrSize
  }
  await until(`${name} has leader ${leaderId} and an ISR of ${isrSize}`, holds, { limitMs: 120_000, pollMs: 200 })
}

async function fill(name: string): Promise<void> {
  const assignments = [{ partitionIndex: 0, brokerIds: [leader.id, follower.id] }]
  const configs = [{ name: 'min.insync.replicas', value: '2' }]
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await leader.client.send('CreateTopics', { topics, timeoutMs: 25_000, validateOnly: false })
  await untilState(name, leader.id, 2)
  for (const value of VALUES) {
    const records = buildBatch({ timestamp: Date.now(), records: [{ key: null, value: Buffer.from(value) }] })
    const request = { acks: -1, timeoutMs: 10_000, topicData: [{ name, partitionData: [{ index: 0, records }] }] }
    const { responses } = await leader.client.send('Produce', request, { maxVersion: 12 })
    assert.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
  }
}

async function setMinimum(resourceName: string, value: string): Promise<void> {
  const configs = [{ name: 'min.insync.replicas', configOperation: 0, value }]
  const request = { resources: [{ resourceType: 2, resourceName, configs }], validateOnly: false }
  const { responses } = await leader.client.send('IncrementalAlterConfigs', request)
  assert.equal(responses[0]?.errorCode, ErrorCode.NONE)
}

async function fetchAll(topic: string) {
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }]
  const request = { maxWaitMs: 5000, minBytes: 1, isolationLevel: 0, topics: [{ topic, partitions }] }
  const { responses } = await leader.client.send('Fetch', request, { maxVersion: 12 })
  const { errorCode, records } = responses[0]!.partitions[0]!
  const values = readRecords(records ?? new Uint8Array()).map(({ value }) => Buffer.from(value ?? []).toString())
  return { errorCode, values }
}

async function stopBoth(name: string, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
  await follower.process.kill(signal)
  await untilState(name, leader.id, 1)
  await leader.process.kill(signal)
  await untilState(name, -1, 0)
}

async function expectNoLoss(name: string): Promise<void> {
  await untilState(name, leader.id, 2)
  assert.deepEqual(await fetchAll(name), { errorCode: ErrorCode.NONE, values: VALUES })
  process.stdout.write(`ok ${name}\n`)
}

const controller = await startController()
try {
  await Promise.all([leader, follower, observer].map(({ process }) => process.start()))

  await fill('deleted-folder')
  await stopBoth('deleted-folder', 'SIGTERM')
  rmSync(join(leader.directory, 'deleted-folder-0'), { recursive: true })
  await leader.process.start()
  await untilState('deleted-folder', leader.id, 1)
  assert.equal((await fetchAll('deleted-folder')).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  await follower.process.start()
  await expectNoLoss('deleted-folder')

  await fill('cut-tail')
  await stopBoth('cut-tail', 'SIGKILL')
  const segment = join(leader.directory, 'cut-tail-0', `${'0'.repeat(20)}.log`)
  truncateSync(segment, statSync(segment).size - 1)
  await leader.process.start()
  await follower.process.start()
  await expectNoLoss('cut-tail')

  await fill('changed-minimum')
  await follower.process.kill('SIGTERM')
  await untilState('changed-minimum', leader.id, 1)
  await setMinimum('changed-minimum', '1')
  await follower.process.start()
  await expectNoLoss('changed-minimum')
} finally {
  for (const { client, process } of [leader, follower, observer]) {
    client.close()
    await process.kill('SIGKILL')
  }
  controller.kill('SIGKILL')
  await controller.exited()
  rmSync(root, { recursive: true, force: true })
}

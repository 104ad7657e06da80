// Kafka's own cluster tools, unchanged, against Milena's voters; and Kafka Streams exactly-once through failovers.
//
//   node --conditions=milena-source test/clients/cluster/tools.ts

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Child } from '../../harness/child.ts'
import { eventually, until } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { expect, Report, refuse, run } from '../harness.ts'
import { jars, KafkaTools, toolJvm } from '../java/kafka.ts'
import { withAdmin } from './access.ts'
import { loopback } from './network.ts'
import { activeController, loopbackVoters, MilenaNode, untilInSync } from './servers.ts'

const TOPIC = 'moved'

const report = new Report('cluster-tools')
const root = mkdtempSync(join(tmpdir(), 'milena-tools-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const kafkaTools = await KafkaTools.resolve()
const port = await reservePorts(10)
const voters = await loopbackVoters()
const everyNode = [1, 2, 3, 4].map((id) => {
  const place = { id, machine: loopback, port: port + id, httpPort: port + 5 + id }
  return new MilenaNode({ milena, root, ...place, voters, properties: ['auto.leader.rebalance.enable=false'] })
})
const nodes = everyNode.slice(0, 3)
const added = everyNode[3]!
const access = { addresses: nodes.map(({ address }) => address) }
const bootstrap = access.addresses.join(',')
const tool = (name: string, ...args: string[]) => kafkaTools.run(name, ['--bootstrap-server', bootstrap, ...args])
const cluster = (command: string, ...args: string[]) =>
  kafkaTools.run('kafka-cluster', [command, '--bootstrap-server', bootstrap, ...args])

function untilPartition(leader: number, replicas: readonly number[]): Promise<unknown> {
  return eventually(`the partition is led by ${leader} on ${replicas}`, async () => {
    const { topics } = await withAdmin(access, (admin) => admin.fetchTopicMetadata({ topics: [TOPIC] }))
    const state = topics[0]!.partitions[0]!
    assert.deepEqual([state.leader, state.replicas, state.isr.length], [leader, replicas, replicas.length])
    return true
  })
}

function plan(replicas: readonly number[]): string[] {
  const path = join(root, 'plan.json')
  writeFileSync(path, JSON.stringify({ version: 1, partitions: [{ topic: TOPIC, partition: 0, replicas }] }))
  return ['--reassignment-json-file', path]
}

async function checkStreams(): Promise<void> {
  const libraries = `${await jars('streams')}/*`
  const source = join(import.meta.dirname, 'Counts.java')
  await run('javac', ['-J-XX:TieredStopAtLevel=1', '-cp', libraries, '-d', root, source])
  const stopFile = join(root, 'stop')
  const words = ['Counts', bootstrap, join(root, 'state'), stopFile]
  const application = new Child('java', [...toolJvm, '-cp', `${root}:${libraries}`, ...words])
  const output = () => application.lines.slice(-10).join('\n')
  const untilFurtherResults = async () => {
    const { length } = application.lines
    await until('further results', () => application.lines.length > length + 50 || !application.running)
    assert.ok(application.running, output())
  }
  try {
    await untilFurtherResults()
    // Every coordinator and every leader is on one of them.
    for (const node of nodes) {
      await node.kill()
      await untilFurtherResults()
      await node.start()
      await untilInSync(nodes)
    }
    writeFileSync(stopFile, '')
    assert.equal(await application.exited(), 0, output())
  } finally {
    application.kill('SIGKILL')
  }
}

async function checkTools(): Promise<void> {
  await report.check('kafka-cluster shows the id and the endpoints', async () => {
    const { clusterId } = await withAdmin(access, (admin) => admin.describeCluster())
    expect(await cluster('cluster-id'), new RegExp(`^Cluster ID: ${clusterId}$`, 'm'))
    const rows = nodes.map(({ id }) => new RegExp(`^${id}\\s+127.0.0.1\\s+${port + id}\\s`, 'm'))
    expect(await cluster('list-endpoints'), ...rows)
  })
  await report.check('kafka-metadata-quorum names the controller, and lists every node', async () => {
    await eventually('the tool and the metrics agree', async () => {
      const status = await tool('kafka-metadata-quorum', 'describe', '--status')
      expect(
        status,
        new RegExp(`^LeaderId:\\s+${(await activeController(nodes)).id}$`, 'm'),
        /^HighWatermark:\s+[1-9]/m,
      )
      const rows = nodes.map(({ id }) => new RegExp(`^${id}\\s.*(Leader|Follower|Observer)`, 'm'))
      expect(await tool('kafka-metadata-quorum', 'describe', '--replication'), ...rows)
      return true
    })
  })
  await report.check('kafka-reassign-partitions moves a partition to a new node, with a throttle', async () => {
    const lines = Array.from({ length: 1000 }, (_, index) => `record ${index}\n`).join('')
    await run('kcat', ['-b', bootstrap, '-P', '-t', TOPIC], { input: lines })
    await added.start()
    const topics = join(root, 'topics.json')
    writeFileSync(topics, JSON.stringify({ version: 1, topics: [{ topic: TOPIC }] }))
    const generate = ['--generate', '--topics-to-move-json-file', topics, '--broker-list', '2,3,4']
    expect(await tool('kafka-reassign-partitions', ...generate), /^Proposed.*\n.*"replicas":\[[234],[234],[234]\]/m)
    const execute = ['--execute', '--throttle', '1000000', ...plan([4, 2, 3])]
    expect(await tool('kafka-reassign-partitions', ...execute), /Successfully started/)
    await untilPartition(4, [4, 2, 3])
    const verified = await tool('kafka-reassign-partitions', '--verify', ...plan([4, 2, 3]))
    expect(verified, /moved-0 is completed/, /Clearing broker-level throttles/)
    assert.equal(`${await run('kcat', ['-b', bootstrap, '-C', '-e', '-q', '-t', TOPIC])}\n`, lines)
  })
  await report.check('kafka-leader-election moves the leader back to the preferred replica', async () => {
    await tool('kafka-reassign-partitions', '--execute', ...plan([2, 4, 3]))
    await eventually('the reassignment has ended', async () => {
      const { topics } = await withAdmin(access, (admin) => admin.fetchTopicMetadata({ topics: [TOPIC] }))
      return topics[0]!.partitions[0]!.replicas[0] === 2
    })
    const election = ['--election-type', 'preferred', '--topic', TOPIC, '--partition', '0']
    expect(await tool('kafka-leader-election', ...election), /Successfully completed leader election/)
    await untilPartition(2, [2, 4, 3])
  })
  await report.check('kafka-replica-verification finds the replicas equal', async () => {
    const words = ['--broker-list', bootstrap, '--topics-include', `${TOPIC}|events`, '--time', '-2']
    const verification = kafkaTools.start('kafka-replica-verification', [...words, '--report-interval-ms', '200'])
    const output = () => verification.lines.join('\n')
    const isDone = () => /max lag is 0 .* among 4 partitions/.test(output()) || !verification.running
    await until('a report without lag', isDone).finally(() => verification.kill('SIGKILL'))
    expect(output(), /max lag is 0 /)
    refuse(output(), /doesn't match|unmatched|Exception/)
  })
  await report.check('a node is emptied, stopped, and unregistered with kafka-cluster', async () => {
    await tool('kafka-reassign-partitions', '--execute', ...plan([2, 1, 3]))
    await untilPartition(2, [2, 1, 3])
    await added.kill('SIGTERM')
    expect(await cluster('unregister', '--id', '4'), /Broker 4 is no longer registered/)
    await eventually('node 4 is forgotten', async () => (await nodes[0]!.metrics()).get('fencedbrokercount') === 0)
  })
}

await report.check('the run reaches its end', async () => {
  await Promise.all(nodes.map((node) => node.start()))
  await untilInSync(nodes)
  const topics = ['events', 'counts'].map((topic) => ({ topic, numPartitions: 3, replicationFactor: 3 }))
  const moved = { topic: TOPIC, replicaAssignment: [{ partition: 0, replicas: [1, 2, 3] }] }
  await withAdmin(access, (admin) => admin.createTopics({ topics: [...topics, moved], waitForLeaders: false }))
  await report.check('Streams counts exactly once while each node in turn is killed', checkStreams)
  await checkTools()
})
await Promise.all(everyNode.map((node) => node.kill()))
if (report.failed === 0) rmSync(root, { recursive: true })
else process.stdout.write(`files in ${root}\n`)
process.stdout.write(`cluster-tools: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)

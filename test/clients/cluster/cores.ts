// One data directory under `milena serve --cores`, with KafkaJS over TLS and SASL: it grows to two cores, loses each
// process to kill -9 under load, and returns to one core. Linux only.
//
//   node --conditions=milena-source test/clients/cluster/cores.ts [--controller-listener]

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { brokerIdOf } from '../../../protocol/broker-ids.ts'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { until } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import { Report } from '../harness.ts'

const WAIT = { limitMs: 120_000 }
const PARTITIONS = 4
const SECOND = brokerIdOf(1, 1)

const report = new Report('cores')
const milena = milenaCommand(join(import.meta.dirname, '../../..'))
const root = mkdtempSync(join(tmpdir(), 'milena-cores-'))
const data = join(root, 'data')
const credentials = new Authority().issue('CN=node')
const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret"'
const controller = process.argv.includes('--controller-listener') ? ',CONTROLLER://127.0.0.1:0' : ''
const properties = {
  ...pemProperties(credentials),
  listeners: `SASL_SSL://127.0.0.1:0${controller}`,
  'listener.security.protocol.map': 'SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL',
  'inter.broker.listener.name': 'SASL_SSL',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.sasl_ssl.plain.sasl.jaas.config': `${login} user_admin="secret";`,
  ...(controller && { 'listener.name.controller.plain.sasl.jaas.config': `${login} user_admin="secret";` }),
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
  'offsets.topic.num.partitions': 2,
  'offsets.topic.replication.factor': 1,
  'transaction.state.log.replication.factor': 1,
  'share.coordinator.state.topic.replication.factor': 1,
  'milena.http.listeners': 'http://127.0.0.1:0',
  'milena.service.listeners': 'http://127.0.0.1:0',
}

let node: MilenaProcess
let kafka: Kafka
const logged = (pattern: RegExp) => node.lines.map((line) => pattern.exec(line)).find(Boolean)
const get = (path: string) => fetch(logged(/metrics and health are served at=(\S+)/)![1] + path)

async function start(...words: string[]): Promise<void> {
  const settings = Object.entries(properties).map((entry) => entry.join('='))
  node = new MilenaProcess(['serve', '--data', data, ...settings, ...words], { command: milena })
  const { address } = await node.ready(WAIT.limitMs)
  assert.ok(node.running, 'the node has ended')
  const sasl = { mechanism: 'plain', username: 'admin', password: 'secret' } as const
  const brokers = [address]
  const retry = { initialRetryTime: 50, maxRetryTime: 500 }
  kafka = new Kafka({ brokers, ssl: { ca: credentials.authority }, sasl, retry, logLevel: logLevel.NOTHING })
}

async function stop(): Promise<void> {
  node.kill('SIGTERM')
  assert.equal(await node.exited(), 0)
}

/** The state and the parent of a process; nothing once it has gone. */
function statusOf(pid: number | string): string[] {
  try {
    return readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)!.split(' ')
  } catch {
    return []
  }
}

const isAlive = (pid: number) => !['Z', undefined].includes(statusOf(pid)[0])
const childPids = () =>
  readdirSync('/proc').flatMap((pid) => (statusOf(pid)[1] === String(node.pid) ? Number(pid) : []))

/** Resolves to null while the node cannot tell, as during an election. */
async function layout(): Promise<{ brokers: number[]; replicas: string } | null> {
  const admin = kafka.admin()
  try {
    await admin.connect()
    const [{ partitions }] = (await admin.fetchTopicMetadata({ topics: ['orders'] })).topics
    const brokers = (await admin.describeCluster()).brokers.map(({ nodeId }) => nodeId)
    return {
      brokers,
      replicas: partitions
        .flatMap(({ replicas }) => replicas)
        .sort()
        .join(),
    }
  } catch {
    return null
  } finally {
    await admin.disconnect()
  }
}

const acknowledged = new Set<string>()
let sentCount = 0

/** Writes to every partition for as long as `work` takes. `more` resolves once further writes are acknowledged. */
async function underLoad(work: (more: () => Promise<unknown>) => Promise<unknown>): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, retry: { retries: 1 } })
  await producer.connect()
  let isRunning = true
  const writing = (async () => {
    while (isRunning) {
      const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: `${sentCount++}` }))
      // A write that fails may be lost. So may one that is missing from the result: KafkaJS does not retry a partition
      // that has moved to a broker which has responded already.
      const written = await producer.send({ topic: 'orders', acks: -1, messages }).catch(() => [])
      for (const { partition } of written) acknowledged.add(messages[partition]!.value)
      await sleep(written.length > 0 ? 2 : 50)
    }
  })()
  const more = (count = acknowledged.size) => until('further writes', () => acknowledged.size >= count + 100, WAIT)
  try {
    await more()
    await work(more)
  } finally {
    isRunning = false
    await writing
    await producer.disconnect()
  }
}

async function expectAllAcknowledged(): Promise<void> {
  const missing = new Set(acknowledged)
  const consumer = kafka.consumer({ groupId: `group-${sentCount}`, maxWaitTimeInMs: 100, retry: { retries: 30 } })
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void missing.delete(String(message.value)) })
  await until('all acknowledged records', () => missing.size === 0, WAIT).finally(() => consumer.disconnect())
}

const steps: Record<string, () => Promise<void>> = {
  'a directory of one core grows to two, and its partitions spread under load': async () => {
    await start()
    const admin = kafka.admin()
    await admin.createTopics({ topics: [{ topic: 'orders', numPartitions: PARTITIONS }], waitForLeaders: false })
    await admin.disconnect()
    await underLoad(async () => {})
    await stop()
    await start('--cores', '2')
    await underLoad(() =>
      until('the spread', async () => (await layout())?.replicas === `1,1,${SECOND},${SECOND}`, WAIT),
    )
  },
  'one log, /metrics and /readyz cover both cores': async () => {
    assert.ok(logged(/a core is ready core=1 /))
    await until('readiness', async () => (await get('/readyz')).ok, WAIT)
    let text = ''
    await until(
      'the metrics of both',
      async () => {
        text = await (await get('/metrics')).text()
        return text.includes('milena_ready{core="0"} 1\nmilena_ready{core="1"} 1\n')
      },
      WAIT,
    )
    assert.match(text, /^milena_memory_limit_bytes\{kind="requests",core="1"\} 134217728$/m)
    const described = text.match(/^# TYPE \S+/gm)!
    assert.equal(new Set(described).size, described.length)
  },
  'a core that is killed under load is restarted': () =>
    underLoad(async (more) => {
      process.kill(childPids()[0]!, 'SIGKILL')
      await until('the notice', () => logged(/a core has ended, and is restarted core=1/), WAIT)
      await more()
      await until('readiness', async () => (await get('/readyz')).ok, WAIT)
    }),
  'no core outlives a node that is killed under load': async () => {
    const pids = childPids()
    assert.equal(pids.length, 1)
    await underLoad(async () => node.kill('SIGKILL'))
    await until('the end of the core', () => !pids.some(isAlive), WAIT)
  },
  'a start without the flag empties and removes the second core, and nothing is lost': async () => {
    await start()
    await underLoad(() => until('the removal', () => logged(/a core has been removed/), WAIT))
    assert.ok(logged(/audit log closed core=1 /))
    assert.deepEqual(await layout(), { brokers: [1], replicas: '1,1,1,1' })
    assert.deepEqual([childPids(), existsSync(join(data, 'milena-cores'))], [[], false])
    await expectAllAcknowledged()
    await stop()
  },
}

for (const [name, step] of Object.entries(steps)) {
  if (await report.check(name, step)) continue
  process.stdout.write(`${node!.lines.slice(-60).join('\n')}\n`)
  break
}
node!.kill('SIGKILL')
rmSync(root, { recursive: true, force: true, maxRetries: 5 })
process.exit(report.failed === 0 ? 0 : 1)

// milena cluster VERB, against three brokers in this process. KafkaJS writes the records, and reads them at the end.

import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { Cluster } from '../../../broker/index.ts'
import { until } from '../../harness/until.ts'
import type { Report } from '../harness.ts'
import type { Cli, CliSuite } from './cli.ts'

const WAIT = { limitMs: 60_000 }
const TOPIC = 'moved'
const PARTITION_COUNT = 6
const BATCH_COUNT = 20
/** Far below the topic's 2 MB, so that a move at this rate is still running whenever a check looks. */
const CRAWL = '--throttle 1'

const recordValue = (partition: number, index: number) => `${partition}/${index}/`.padEnd(16_000, 'x')

export const suite: CliSuite = async (cli, report) => {
  // Small fetches, because a throttle lets the first one through whole.
  const properties = {
    'replica.fetch.max.bytes': 20_000,
    'group.initial.rebalance.delay.ms': 0,
    'offsets.topic.replication.factor': 2,
  }
  await using cluster = await Cluster.start({ nodes: 3, properties })
  const logLevel = kafkajs.logLevel.NOTHING
  const kafka = new kafkajs.Kafka({ brokers: [cluster.addresses[1]!], logLevel, retry: { retries: 8 } })
  const admin = kafka.admin()
  await admin.connect()
  try {
    await fill(kafka, admin)
    await moves(cli, report, cluster, admin)
    await report.check('every record is still there, in order', () => readBack(kafka))
  } finally {
    await admin.disconnect()
  }
}

const partitions = Array.from({ length: PARTITION_COUNT }, (_, partition) => partition)

async function fill(kafka: kafkajs.Kafka, admin: kafkajs.Admin): Promise<void> {
  const replicaAssignment = partitions.map((partition) => ({ partition, replicas: [1] }))
  await admin.createTopics({ topics: [{ topic: TOPIC, replicaAssignment }] })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await producer.connect()
  for (let index = 0; index < BATCH_COUNT; index++) {
    const messages = partitions.map((partition) => ({ partition, value: recordValue(partition, index) }))
    await producer.send({ topic: TOPIC, messages })
  }
  await producer.disconnect()
}

async function moves(cli: Cli, report: Report, cluster: Cluster, admin: kafkajs.Admin): Promise<void> {
  const at = (words: string) => `cluster ${words} --bootstrap ${cluster.addresses[1]}`
  const runningCount = async () =>
    (await admin.listPartitionReassignments({})).topics.flatMap((t) => t.partitions).length
  const holds = (name: string, leaders: number[], replicas: number[]) =>
    until(name, async () => `${await spread(admin)}` === `${[leaders, replicas]}`, WAIT)
  const hasThrottles = (count: number) =>
    until(`${count} throttle configs`, async () => (await throttleCount(admin)) === count, WAIT)

  await report.check('a dry run shows the plan and moves nothing', async () => {
    const plan = await cli.json<{ state: string; moves: unknown[]; bytes: number }>(at('rebalance --dry-run'))
    assert.deepEqual([plan.state, plan.moves.length, Math.round(plan.bytes / 16_000 / BATCH_COUNT)], ['planned', 4, 4])
    assert.deepEqual(await spread(admin), [
      [6, 0, 0],
      [6, 0, 0],
    ])
  })

  await report.check('Ctrl-C cancels the moves and removes the throttles', async () => {
    const running = cli.start(at(`rebalance ${CRAWL}`), { exitCode: 130 })
    await until('the moves run', async () => (await runningCount()) === 4, WAIT)
    await hasThrottles(8)
    running.child.kill('SIGINT')
    await running.ended
    assert.equal(await runningCount(), 0)
    await hasThrottles(0)
    await holds('the old replicas', [6, 0, 0], [6, 0, 0])
  })

  await report.check('moves outlive the command; they are listed, and block another plan until cancelled', async () => {
    await cli.run(at(`rebalance ${CRAWL} --no-wait`))
    const listed = await cli.json<{ copied_bytes: number; total_bytes: number }[]>(at('reassignments'))
    assert.equal(listed.filter((move) => move.copied_bytes < move.total_bytes).length, 4)
    assert.match((await cli.run(at('drain 1'), { exitCode: 1 })).stderr, /in progress/)
    await cli.run(at('cancel'))
    assert.equal(await runningCount(), 0)
    await hasThrottles(0)
  })

  await report.check('the next run removes the throttles of moves that finished unattended', async () => {
    await cli.run(at(`rebalance ${CRAWL} --no-wait`))
    await cli.run(at('reassignments --throttle 1GiB'))
    await until('the moves end', async () => (await runningCount()) === 0, WAIT)
    const { stdout, stderr } = await cli.run(at('rebalance'))
    assert.match(stdout + stderr, /is balanced.*Removed the throttles/s)
    await hasThrottles(0)
    await holds('an even spread', [2, 2, 2], [2, 2, 2])
  })

  await report.check('replicate raises and lowers the factor; a drain needs a broker to move to', async () => {
    await cli.run(at('replicate --factor 4'), { exitCode: 1 })
    await cli.run(at('replicate --factor 3'))
    await holds('three replicas', [2, 2, 2], [6, 6, 6])
    assert.match((await cli.run(at('drain 1'), { exitCode: 1 })).stderr, /lower the replication factor/)
    assert.match((await cli.run(at('replicate --factor 2'))).stderr, /left as is/)
    await holds('still three replicas', [2, 2, 2], [6, 6, 6])
    await cli.run(at('replicate --factor 2 --lower'))
    await holds('two replicas', [2, 2, 2], [4, 4, 4])
  })

  await report.check('a drained broker is stopped and unregistered', async () => {
    await cli.run(at('unregister 1'), { exitCode: 1 })
    await cli.run(at('drain 1'))
    await hasThrottles(0)
    await cluster.stopNode(1)
    const down = /^ +1 +\S+ +- +down +0 +0 /m
    await until('broker 1 is down', async () => down.test((await cli.run(at('describe'))).stdout), WAIT)
    await cli.run(at('unregister 1'))
    await cli.run(at('rebalance'))
    await holds('two brokers share the topic', [0, 3, 3], [0, 6, 6])
  })
}

/** The numbers of leaders and of replicas on each broker. */
async function spread(admin: kafkajs.Admin): Promise<number[][]> {
  const { topics } = await admin.fetchTopicMetadata({ topics: [TOPIC] })
  const count = (holds: (partition: kafkajs.PartitionMetadata, id: number) => boolean) =>
    [1, 2, 3].map((id) => topics[0]!.partitions.filter((partition) => holds(partition, id)).length)
  return [count(({ leader }, id) => leader === id), count(({ replicas }, id) => replicas.includes(id))]
}

/** Two lists on the topic and two rates on each broker make eight. */
async function throttleCount(admin: kafkajs.Admin): Promise<number> {
  const { BROKER, TOPIC: TOPIC_TYPE } = kafkajs.ConfigResourceTypes
  const resources = [{ type: TOPIC_TYPE, name: TOPIC }, ...['1', '2', '3'].map((name) => ({ type: BROKER, name }))]
  const described = await admin.describeConfigs({ resources, includeSynonyms: false })
  const entries = described.resources.flatMap(({ configEntries }) => configEntries)
  return entries.filter(({ configName, isDefault }) => configName.includes('.throttled.') && !isDefault).length
}

async function readBack(kafka: kafkajs.Kafka): Promise<void> {
  const consumer = kafka.consumer({ groupId: 'reader', maxWaitTimeInMs: 100 })
  const values = partitions.map((): string[] => [])
  try {
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({
      autoCommit: false,
      eachMessage: async ({ partition, message }) => void values[partition]!.push(String(message.value)),
    })
    await until('all records', () => values.flat().length >= PARTITION_COUNT * BATCH_COUNT, WAIT)
  } finally {
    await consumer.disconnect()
  }
  for (const partition of partitions) {
    const expected = Array.from({ length: BATCH_COUNT }, (_, index) => recordValue(partition, index))
    assert.ok(values[partition]!.join() === expected.join(), `partition ${partition} differs`)
  }
}

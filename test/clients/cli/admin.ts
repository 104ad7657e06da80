// milena topics, configs and groups. KafkaJS writes the records and confirms the changes.

import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { until } from '../../harness/until.ts'
import type { Report } from '../harness.ts'
import type { Cli, CliSuite } from './cli.ts'

const TOPIC = 'admin-orders'
const HOUR_MS = 3_600_000
const T0 = Date.now() - 10 * HOUR_MS

interface Described {
  readonly type: string
  readonly lag: number | null
  readonly lag_seconds: number | null
  readonly members: readonly { readonly client_id: string }[]
  readonly partitions: readonly { readonly offset: number | null; readonly member_ids: readonly string[] }[]
}

export const suite: CliSuite = async (cli, report) => {
  const logLevel = kafkajs.logLevel.NOTHING
  const kafka = new kafkajs.Kafka({ brokers: [cli.target.bootstrap], logLevel, clientId: 'js', retry: { retries: 12 } })
  const admin = kafka.admin()
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await Promise.all([admin.connect(), producer.connect()])
  try {
    await cli.run(`topics create ${TOPIC} --partitions 2 --config retention.ms=86400000`)
    // Ten records in each partition, one an hour, each in a batch of its own.
    for (let index = 0; index < 10; index++) {
      const timestamp = String(T0 + index * HOUR_MS)
      await producer.send({ topic: TOPIC, messages: [0, 1].map((partition) => ({ partition, timestamp, value: 'v' })) })
    }
    await groups(cli, report, kafka, admin)
    await newerGroups(cli, report)
    await configs(cli, report)
    await topics(cli, report, admin)
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()])
  }
}

async function groups(cli: Cli, report: Report, kafka: kafkajs.Kafka, admin: kafkajs.Admin): Promise<void> {
  const committed = async () => {
    const [found] = await admin.fetchOffsets({ groupId: 'admin-g', topics: [TOPIC] })
    return found!.partitions.sort((a, b) => a.partition - b.partition).map(({ offset }) => Number(offset))
  }

  await report.check(
    'groups reset previews, creates only on request, and moves by time, shift and offset',
    async () => {
      await cli.run(`groups reset admin-g --to beginning --topic ${TOPIC}`, { exitCode: 5 })
      await cli.run(`groups reset admin-g --to @${T0 + 3.5 * HOUR_MS} --topic ${TOPIC} --create consumer`)
      const preview = await cli.run('groups reset admin-g --to end --dry-run')
      assert.match(preview.stdout, /^admin-orders +1 +4 +10 +0$/m)
      assert.deepEqual(await committed(), [4, 4])
      await cli.run(`groups reset admin-g --shift -100 --topic ${TOPIC} --partition 0`)
      assert.deepEqual(await committed(), [0, 4])
      await cli.run(`groups reset admin-g --to 7 --topic ${TOPIC} --partition 0`)
      assert.deepEqual(await committed(), [7, 4])
    },
  )

  await report.check('groups describe gives the lag in messages and seconds, and --watch ends at Ctrl-C', async () => {
    const watching = cli.start('groups describe admin-g --watch --interval 100ms --json')
    await until('two views', () => watching.printed().stdout.split('\n').length > 2 || watching.child.exitCode !== null)
    watching.child.kill('SIGINT')
    const group: Described = JSON.parse((await watching.ended).stdout.split('\n')[0]!)
    assert.equal(group.lag, 9)
    assert.equal(Math.floor((group.lag_seconds! * 1000) / HOUR_MS), 6)
  })

  await report.check('a group with a member shows it, and is neither reset nor deleted', async () => {
    const consumer = kafka.consumer({ groupId: 'admin-g', maxWaitTimeInMs: 100 })
    await consumer.subscribe({ topic: TOPIC })
    await consumer.run({ autoCommit: false, eachBatch: async () => {} })
    try {
      const { stdout } = await cli.run('groups describe admin-g')
      assert.match(stdout, /^admin-orders +0 +7 +10 +3 +3h\d+m +js$/m)
      assert.match((await cli.run('groups reset admin-g --to end', { exitCode: 1 })).stderr, /1 active member/)
      await cli.run('groups delete admin-g', { exitCode: 1 })
    } finally {
      await consumer.disconnect()
    }
  })

  await report.check('a group id cannot put control characters on a terminal', async () => {
    const id = 'admin-\x1b]0;x\x07\n'
    await cli.run(['groups', 'reset', id, '--to', 'end', '--topic', TOPIC, '--create', 'consumer'])
    const { stdout } = await cli.run('groups list admin- --lag')
    assert.match(stdout, /^admin-\\u001b\]0;x\\u0007\\n +classic +Empty +0 +admin-orders$/m)
    await cli.run(['groups', 'delete', id])
  })

  await report.check('groups delete --topic deletes offsets', async () => {
    await cli.run(`groups delete admin-g --topic ${TOPIC}`)
    assert.deepEqual(await committed(), [-1, -1])
  })
}

/** KafkaJS has neither type, so the members are single heartbeats. */
async function newerGroups(cli: Cli, report: Report): Promise<void> {
  const [host, port] = cli.target.bootstrap.split(':')
  const client = new WireClient(realHost(), { bootstrap: [{ host: host!, port: Number(port) }], clientId: 'beat' })
  const join = { memberId: 'AAAAAAAAAAAAAAAAAAAAAg', memberEpoch: 0, subscribedTopicNames: [TOPIC] }
  const describe = (id: string) => cli.json<Described>(`groups describe ${id}`)
  try {
    await report.check('a group of the consumer protocol is described', async () => {
      const request = { ...join, groupId: 'admin-new', rebalanceTimeoutMs: 60_000, topicPartitions: [] }
      assert.equal((await client.toGroupCoordinator('admin-new', 'ConsumerGroupHeartbeat', request)).errorCode, 0)
      assert.equal((await describe('admin-new')).type, 'consumer')
    })

    await report.check('a share group is reset, described and deleted', async () => {
      await cli.run(`groups reset admin-share --to 8 --topic ${TOPIC} --create share`)
      const group = await describe('admin-share')
      assert.deepEqual([group.type, group.lag, group.partitions.map(({ offset }) => offset)], ['share', 4, [8, 8]])
      const heartbeat = (memberEpoch: number) =>
        client.toGroupCoordinator('admin-share', 'ShareGroupHeartbeat', {
          ...join,
          groupId: 'admin-share',
          memberEpoch,
        })
      await heartbeat(0)
      assert.equal((await describe('admin-share')).members[0]?.client_id, 'beat')
      await heartbeat(-1)
      await cli.run('groups delete admin-share')
      assert.deepEqual(await cli.json('groups list admin-share'), [])
    })
  } finally {
    client.close()
  }
}

async function configs(cli: Cli, report: Report): Promise<void> {
  await report.check('configs show their source and default, and are set and unset', async () => {
    await cli.run(`configs set --topic ${TOPIC} retention.ms=soon`, { exitCode: 1 })
    await cli.run(`configs set --topic ${TOPIC} segment.ms=1000000 --dry-run`)
    await cli.run(`configs set --topic ${TOPIC} max.message.bytes=5000`)
    const { stdout } = await cli.run(`configs describe --topic ${TOPIC} --changed`)
    assert.match(stdout, /^max\.message\.bytes +5000 +topic +1048588$/m)
    assert.doesNotMatch(stdout, /segment\.ms/)
    const { changes } = await cli.json<{ changes: unknown }>(`configs unset --topic ${TOPIC} max.message.bytes`)
    assert.deepEqual(changes, [{ name: 'max.message.bytes', from: '5000', to: '1048588' }])
    assert.match((await cli.run('configs describe --broker 1 node.id')).stdout, /^node\.id +1 +static/m)
  })
}

async function topics(cli: Cli, report: Report, admin: kafkajs.Admin): Promise<void> {
  const starts = async () => {
    const offsets = await admin.fetchTopicOffsets(TOPIC)
    return offsets.sort((a, b) => a.partition - b.partition).map(({ low }) => Number(low))
  }

  await report.check('topics list hides internal topics unless asked', async () => {
    assert.doesNotMatch((await cli.run('topics list')).stdout, /__consumer_offsets/)
    assert.match(
      (await cli.run('topics list --internal --sizes')).stdout,
      /^__consumer_offsets .*^admin-orders +2 +1 +20 /ms,
    )
  })

  await report.check('topics trim deletes by time, and not in a dry run', async () => {
    await cli.run(`topics trim ${TOPIC} --before 3`, { exitCode: 2 })
    assert.equal((await cli.json<{ records: number }>(`topics trim ${TOPIC} --before end --dry-run`)).records, 20)
    assert.deepEqual(await starts(), [0, 0])
    await cli.run(`topics trim ${TOPIC} --before @${T0 + 2 * HOUR_MS} --partition 1`)
    assert.deepEqual(await starts(), [0, 2])
  })

  await report.check('topics alter applies both changes or neither', async () => {
    await cli.run(`topics alter ${TOPIC} --partitions 1 --config segment.ms=1000000`, { exitCode: 1 })
    await cli.run(`topics alter ${TOPIC} --partitions 3 --config retention.bytes=9000000`)
    const topic = await cli.json<{ partitions: unknown[]; records: number; configs: object }>(
      `topics describe ${TOPIC}`,
    )
    const expected = { 'retention.bytes': '9000000', 'retention.ms': '86400000' }
    assert.deepEqual([topic.partitions.length, topic.records, topic.configs], [3, 18, expected])
  })

  await report.check('topics create goes on after a refusal; delete does nothing if a name is wrong', async () => {
    const { stdout, stderr } = await cli.run(`topics create ${TOPIC} admin-second`, { exitCode: 1 })
    assert.match(stderr, /TOPIC_ALREADY_EXISTS/)
    assert.match(stdout, /^Created the topic admin-second/)
    await cli.run(`topics delete ${TOPIC} admin-typo`, { exitCode: 5 })
    await cli.run(`topics delete ${'x'.repeat(40_000)}`, { exitCode: 2 })
    await cli.run('topics delete __consumer_offsets', { exitCode: 2 })
    await cli.run(`topics delete ${TOPIC} --dry-run`)
    await cli.run('topics delete admin-second admin-typo --if-exists')
    const names = (await admin.listTopics()).filter((name) => name.startsWith('admin-'))
    assert.deepEqual(names, [TOPIC])
  })
}

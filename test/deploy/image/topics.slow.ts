// KAFKA_CREATE_TOPICS and the stand-in for kafka-topics, against a real broker and without the image.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Broker, Cluster } from '../../../broker/index.ts'
import { ContainerFiles } from '../../../deploy/image/container-files.ts'
import { planStart } from '../../../deploy/image/plan.ts'
import { freePorts } from '../../clients/brokers.ts'
import { Child } from '../../harness/child.ts'
import { retried } from '../../harness/until.ts'

const TOOL = ['--conditions=milena-source', join(import.meta.dirname, '../../../deploy/image/kafka-topics.ts')]
const directory = mkdtempSync(join(tmpdir(), 'milena-image-topics-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

const settingsOf = (environment) => planStart([], environment, new ContainerFiles(directory))!.settings
const topicsFile = (text: string, others = {}) =>
  [...settingsOf({ KAFKA_CREATE_TOPICS: text, ...others }).generatedFiles.values()][0]!.text

t.test('KAFKA_ADVERTISED_HOST_NAME names a lone PLAINTEXT listener', async (t) => {
  const listenersOf = (others) => {
    const settings = settingsOf({ KAFKA_ADVERTISED_HOST_NAME: 'kafka', ...others })
    return `${settings.get('listeners')} ${settings.get('advertised.listeners')}`
  }
  const published = { KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181', KAFKA_ADVERTISED_PORT: '29092' }
  t.equal(listenersOf(published), 'PLAINTEXT://:9092 PLAINTEXT://kafka:29092')
  t.equal(listenersOf({ KAFKA_LISTENERS: 'PLAINTEXT://:9094' }), 'PLAINTEXT://:9094 PLAINTEXT://kafka:9094')
  t.equal(listenersOf({ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://a:9092' }), 'PLAINTEXT://:9092 PLAINTEXT://a:9092')
  const usual = (host: string) => `PLAINTEXT://:9092,DOCKER://:19092 PLAINTEXT://${host}:9092,DOCKER://:19092`
  t.equal(listenersOf({ KAFKA_ADVERTISED_HOST_NAME: '::1' }), usual('[::1]'))
  for (const host of ['0.0.0.0', '::', '"kafka"', 'kafka:9092', 'http://kafka']) {
    t.equal(listenersOf({ KAFKA_ADVERTISED_HOST_NAME: host }), usual('localhost'), host)
  }
  t.equal(listenersOf({ KAFKA_ADVERTISED_PORT: '99999' }), usual('localhost'))
})

t.test('KAFKA_CREATE_TOPICS is read as Compose files write it', async (t) => {
  const usual = topicsFile('a:1:1,b:2:1:compact')
  t.equal(topicsFile('"a:1:1, b:2:1:compact,"'), usual)
  t.equal(topicsFile('a:1:1\nb:2:1:compact\n', { KAFKA_CREATE_TOPICS_SEPARATOR: "$'\\n'" }), usual)
  t.equal(topicsFile('a:1:1;b:2:1:compact', { KAFKA_CREATE_TOPICS_SEPARATOR: ';' }), usual)
  t.equal(topicsFile('a:1:1,c:1,d:0:1,e:1:99999,a:5:1,b:2:1:compact'), usual)
  const warningsOf = (environment) => settingsOf(environment).messages.map(({ message }) => message)
  t.match(warningsOf({ KAFKA_CREATE_TOPICS: 'a:1' }).join(), /'a:1' is ignored; write NAME:PARTITIONS:REPLICAS/)
  const both = { KAFKA_CREATE_TOPICS: 'a:1:1', KAFKA_MILENA_RESOURCES_FILE: '/mine.yaml' }
  t.match(warningsOf(both).join(), /KAFKA_CREATE_TOPICS is ignored/)
  t.equal(settingsOf(both).get('milena.resources.file'), '/mine.yaml')
})

const kafkaTopics = (bootstrap: string, line: string) =>
  new Child(process.execPath, [...TOOL, '--bootstrap-server', bootstrap, ...line.split(' ')], {
    env: { XDG_CONFIG_HOME: directory },
  })

async function outputOf(bootstrap: string, line: string): Promise<string> {
  const child = kafkaTopics(bootstrap, line)
  assert.equal(await child.exited(), 0, child.output)
  return child.output
}

t.test('the topics are created once', async (t) => {
  const path = join(directory, 'topics.yaml')
  const properties = { 'milena.resources.file': path, 'log.dirs': join(directory, 'data') }
  writeFileSync(path, topicsFile('wide:1:3,..:1:1,__consumer_offsets:1:1,odd:1:1:never,prices:2:1:compact'))
  await (await Broker.start({ properties })).stop()
  writeFileSync(path, topicsFile('prices:5:1'))
  await using broker = await Broker.start({ properties })
  t.equal(await outputOf(broker.bootstrap, '--list'), 'prices\n')
  t.match(await outputOf(broker.bootstrap, '--describe'), /\tPartitionCount: 2\t.*cleanup.policy=compact/)
})

t.test('kafka-topics waits for a broker that starts later, and describes a topic of several pages', async (t) => {
  const bootstrap = `127.0.0.1:${(await freePorts(1))[0]}`
  const early = kafkaTopics(bootstrap, '--create --topic orders --partitions 3')
  await early.printed(/cannot connect/)
  const properties = { listeners: `PLAINTEXT://${bootstrap}`, 'max.request.partition.size.limit': 2 }
  await using broker = await Broker.start({ properties })
  t.equal(await early.exited(), 0)
  t.match(early.output, /^Created topic orders\.$/m)
  const described = await outputOf(broker.bootstrap, '--describe')
  t.strictSame(described.match(/Partition(Count)?: \d/g), [
    'PartitionCount: 3',
    ...[0, 1, 2].map((i) => `Partition: ${i}`),
  ])
})

t.test('kafka-topics reports the partitions that lack a replica', async (t) => {
  await using cluster = await Cluster.start({ nodes: 2 })
  await outputOf(cluster.bootstrap, '--create --topic both --replication-factor 2 --config min.insync.replicas=2')
  await outputOf(cluster.bootstrap, '--create --topic each --replication-factor 1 --partitions 2')
  await cluster.stopNode(2)
  const filtered = (filter: string) => outputOf(cluster.bootstrap, `--describe --${filter}-partitions`)
  await retried(async () => assert.match(await filtered('unavailable'), /^\tTopic: each\t.*\tLeader: none\t.*\n$/))
  t.match(await filtered('under-replicated'), /^\tTopic: both\t.*\tIsr: 1\t/)
  t.strictSame((await filtered('under-min-isr')).match(/Topic: \w+/g), ['Topic: both', 'Topic: each'])
})

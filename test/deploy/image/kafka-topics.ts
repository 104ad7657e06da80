// The image's kafka-topics against Apache Kafka's. Each makes the same calls to the same broker, and must have the same
// standard output and exit codes.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { KafkaTools } from '../../clients/java/kafka.ts'
import type { Context } from './suite.ts'

const BROKER = '--bootstrap-server localhost:9092'
const SHORT_WAIT = 'default.api.timeout.ms=2000\nrequest.timeout.ms=1000\n'
const CONFIGS = '--config retention.ms=1000 --config=cleanup.policy=compact,delete'
/** They leave no topic behind. */
const CALLS = [
  '--list',
  `--create --if-not-exists --topic a.b --partitions 2 --replication-factor=1 ${CONFIGS}`,
  '--create --if-not-exists --topic a.b',
  '--create --topic orders',
  '--create --topic orders',
  '--create --topic c --replication-factor 3',
  '--create --topic c --replication-factor 0',
  '--create --topic c --partitions 0',
  '--create --topic c --partitions x',
  '--create --topic c --config unknown=1',
  '--create --topic c --config retention.ms=x',
  '--create --topic c --config retention.ms',
  '--create --topic c/d',
  '--create --topic c --topic d',
  '--alter --topic orders --partitions 3',
  '--alter --topic orders --partitions 3',
  '--alter --topic absent --partitions 3',
  '--alter --topic orders',
  '--list --exclude-internal',
  '--list --topic ord.*',
  '--describe',
  '--describe --topic orders',
  '--describe --topic order',
  '--describe --topic absent --if-exists',
  '--describe --under-replicated-partitions --unavailable-partitions',
  '--delete --topic absent',
  '--delete --topic absent --if-exists',
  '--delete --topic orders --if-not-exists',
  '--delete',
  '--list --describe',
  '--list --zookeeper localhost:2181',
  '--delete --topic orders,a.b',
  '--describe',
].map((call) => `${BROKER} ${call}`)

/** Topic ids are random, and Kafka describes topics and configs in the order of a hash table. */
const comparable = (output: string) =>
  output
    .replace(/TopicId: [\w-]{22}\t/g, 'TopicId: ID\t')
    .replace(/(?<=Configs: ).*/g, (configs) => String(configs.split(/,(?=[\w.]+=)/).sort()))
    .split(/^(?=Topic: )/m)
    .sort()
    .join('')

export async function kafkaTopics({ report, directory, createProject }: Context): Promise<void> {
  const project = await createProject({ services: { milena: { ports: ['9092:9092'] } } })
  if (!(await report.check('a broker for kafka-topics becomes healthy', () => project.up('milena')))) return
  const container = project.container('milena')
  await container.exec(['sh', '-c', 'cat >short.properties'], { input: SHORT_WAIT })
  writeFileSync(join(directory, 'short.properties'), SHORT_WAIT)
  const calls = [...CALLS, '--bootstrap-server localhost:9091 --command-config short.properties --list']

  const [java, ...words] = (await KafkaTools.resolve()).commandLine('kafka-topics')
  // Kafka's script sends the log to the standard error, but without that configuration it goes to the standard output.
  words.unshift('-Dlog4j2.level=OFF')
  const expected = []
  for (const call of calls) {
    const { promise, resolve } = Promise.withResolvers()
    execFile(java, [...words, ...call.split(' ')], { cwd: directory }, (error, stdout) =>
      resolve([error?.code ?? 0, comparable(stdout)]),
    )
    expected.push(await promise)
  }
  for (const [index, call] of calls.entries()) {
    await report.check(`as Kafka's: kafka-topics ${call}`, async () => {
      const { code, stdout } = await container.exec(['kafka-topics', ...call.split(' ')])
      assert.deepEqual([code, comparable(stdout)], expected[index])
    })
  }
}

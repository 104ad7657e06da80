// How fast a mirror and MirrorMaker 2 copy the same backlog, each into a new Milena node.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createTopic } from '../../client/admin/topics.ts'
import { jars, KafkaTools } from '../../test/clients/java/kafka.ts'
import { Child } from '../../test/harness/child.ts'
import { until } from '../../test/harness/until.ts'
import { touchFreeMemory, writeBackDirtyPages } from '../prepare.ts'
import { createMirror, MB, type Node, RECORD_SIZE, recordCount, WAIT_LIMIT_MS, withNode } from './node.ts'

export const BACKLOG_PARTITIONS = 12
const TOPIC = 'backlog'
const POLL_MS = 20
/** The clock starts when this share has arrived, which leaves out the start-up and some of the compilers' work. */
const WARM_SHARE = 0.2
/** As connect-mirror-maker.sh starts it. */
const JVM = ['-Xms256M', '-Xmx2G', '-server', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20']
const INTERNAL_TOPICS = [
  'checkpoints.topic',
  'heartbeats.topic',
  'offset-syncs.topic',
  'config.storage',
  'offset.storage',
  'status.storage',
]

/** Java's producer writes it, because the batches of an idempotent producer cost the mirror a second checksum. */
export async function writeBacklog({ broker, client }: Node, size: number): Promise<void> {
  await createTopic(client, { name: TOPIC, partitions: BACKLOG_PARTITIONS })
  const payload = join(broker.dir, 'payload')
  writeFileSync(payload, 'x'.repeat(RECORD_SIZE))
  const records = ['--num-records', String(Math.ceil(size / RECORD_SIZE)), '--payload-file', payload]
  const place = ['--bootstrap-server', broker.bootstrap, '--topic', TOPIC]
  await (await KafkaTools.resolve()).run('kafka-producer-perf-test', [...place, ...records, '--throughput', '-1'])
}

/** In MB per second. */
export function mirrorRate(source: Node): Promise<number> {
  return withTarget(source, async (target, total) => {
    const [rate] = await Promise.all([arrivalRate(target, TOPIC, total), createMirror(source, target, TOPIC)])
    return rate
  })
}

/** In MB per second. Only the replication factors differ from MirrorMaker's defaults. */
export function mirrorMakerRate(source: Node): Promise<number> {
  return withTarget(source, async (target, total) => {
    const properties = [
      'clusters=source,target',
      `source.bootstrap.servers=${source.broker.bootstrap}`,
      `target.bootstrap.servers=${target.broker.bootstrap}`,
      'source->target.enabled=true',
      `source->target.topics=${TOPIC}`,
      'replication.factor=1',
      ...INTERNAL_TOPICS.map((name) => `${name}.replication.factor=1`),
    ]
    const file = join(target.broker.dir, 'mirror-maker.properties')
    writeFileSync(file, properties.join('\n'))
    const main = 'org.apache.kafka.connect.mirror.MirrorMaker'
    const child = new Child('java', [...JVM, '-cp', `${await jars('connect')}/*`, main, file])
    try {
      return await arrivalRate(target, `source.${TOPIC}`, total, child)
    } finally {
      child.kill('SIGKILL')
      await child.exited()
    }
  })
}

async function withTarget(source: Node, copy: (target: Node, total: number) => Promise<number>): Promise<number> {
  const total = await recordCount(source, TOPIC)
  await writeBackDirtyPages()
  touchFreeMemory(total * RECORD_SIZE)
  return await withNode('milena', (target) => copy(target, total))
}

async function arrivalRate(target: Node, topic: string, total: number, copier?: Child): Promise<number> {
  const samples: { readonly count: number; readonly atMs: number }[] = []
  await until(
    'the backlog arrives',
    async () => {
      if (copier?.running === false) throw new Error(`MirrorMaker has ended:\n${copier.lines.slice(-20).join('\n')}`)
      const count = await recordCount(target, topic)
      if (count >= WARM_SHARE * total) samples.push({ count, atMs: performance.now() })
      return count >= total
    },
    { limitMs: WAIT_LIMIT_MS, pollMs: POLL_MS },
  )
  const [first, last] = [samples[0]!, samples.at(-1)!]
  return ((last.count - first.count) * RECORD_SIZE) / MB / ((last.atMs - first.atMs) / 1000)
}

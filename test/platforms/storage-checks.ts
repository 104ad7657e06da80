// What a broker on any platform must do with its files. The client runs on this machine, and also looks at the disk.

import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { buildBatch } from '../../protocol/records/builder.ts'
import type { Codec } from '../../protocol/records/layout.ts'
import { readRecords } from '../../protocol/records/record.ts'
import { retried } from '../harness/until.ts'
import type { Client } from '../release/client.ts'

/** On a disk that ignores case, these would meet each other, the metadata log, or a device. */
export const AWKWARD_TOPICS = ['Orders', 'orders', '__CLUSTER_METADATA', 'con', 'nul.txt', 'long'.repeat(62)]
/** These need no native package. */
export const CODECS_OF_NODE: readonly Codec[] = ['none', 'gzip', 'zstd']
export const QUICK_CLEANUP = {
  'log.segment.delete.delay.ms': '100',
  'log.retention.check.interval.ms': '100',
  'log.initial.task.delay.ms': '0',
  'log.cleaner.backoff.ms': '100',
}

async function fetchFrom(client: Client, topic: string, offset: number) {
  const partitions = [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes: 1 << 20 }]
  const session = { forgottenTopicsData: [], rackId: '', sessionId: 0, sessionEpoch: -1 }
  const request = { ...session, maxWaitMs: 1, minBytes: 1, maxBytes: 1 << 20, isolationLevel: 0 }
  return (await client.ask('Fetch', 11, { ...request, topics: [{ topic, partitions }] })).responses[0].partitions[0]
}

export async function valuesOf(client: Client, topic: string): Promise<string[]> {
  const values: string[] = []
  for (let offset = 0; ;) {
    const { records } = await fetchFrom(client, topic, offset)
    const read = readRecords(records ?? new Uint8Array()).filter((record) => record.offset >= offset)
    if (read.length === 0) return values
    values.push(...read.map(({ value }) => Buffer.from(value).toString()))
    offset = read.at(-1).offset + 1
  }
}

const deleteTopic = (client: Client, topic: string) =>
  client.ask('DeleteTopics', 5, { topicNames: [topic], timeoutMs: 60_000 })

/** The broker recompresses every batch, so each codec's package runs in both directions. */
export async function checkCodecs(client: Client, codecs: readonly Codec[]): Promise<void> {
  const values = codecs.map((codec) => `${codec} `.repeat(50_000))
  for (const target of codecs) {
    const topic = `codec-${target}`
    await client.createTopic(topic, 1, { 'compression.type': target === 'none' ? 'uncompressed' : target })
    for (const [index, codec] of codecs.entries()) await client.produce(topic, [values[index]], { compression: codec })
    assert.ok((await valuesOf(client, topic)).join() === values.join(), `${topic} has other records`)
  }
}

export async function checkAwkwardNames(client: Client): Promise<void> {
  for (const topic of [...AWKWARD_TOPICS, 'ORDERS', 'aux.log']) {
    await client.createTopic(topic)
    await client.produce(topic, [topic])
  }
  for (const topic of ['ORDERS', 'aux.log']) await deleteTopic(client, topic)
  await checkAwkwardNamesKept(client)
}

export async function checkAwkwardNamesKept(client: Client): Promise<void> {
  for (const topic of AWKWARD_TOPICS) assert.deepEqual(await valuesOf(client, topic), [topic])
}

/** Four segments, each with one record of the same key. */
async function fillSegments(client: Client, topic: string, configs: Record<string, string>): Promise<void> {
  await client.createTopic(topic, 1, { 'segment.bytes': '1048576', ...configs })
  for (let index = 0; index < 4; index++) await client.produce(topic, [String(index).repeat(700_000)])
}

const logFilesOf = (data: string, topic: string): string[] =>
  readdirSync(join(data, `${topic}-0`)).filter((name) => name.includes('.log'))

export async function checkRetention(client: Client, data: string): Promise<void> {
  await fillSegments(client, 'expiring', { 'retention.bytes': '1' })
  await retried(async () => assert.deepEqual(logFilesOf(data, 'expiring'), ['00000000000000000003.log']))
  assert.equal((await fetchFrom(client, 'expiring', 3)).logStartOffset, 3n)
}

export async function checkCompaction(client: Client, data: string): Promise<void> {
  await fillSegments(client, 'compacted', { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0.01' })
  const firstDigits = async () => (await valuesOf(client, 'compacted')).map((value) => value[0])
  await retried(async () => assert.deepEqual(await firstDigits(), ['2', '3']))
  await retried(async () => assert.doesNotMatch(logFilesOf(data, 'compacted').join(), /deleted|cleaned|swap/))
}

/** `producer` keeps writes and fsyncs in flight while the topic is deleted. */
export async function checkDeletion(client: Client, producer: Client, data: string): Promise<void> {
  const records = buildBatch({ timestamp: Date.now(), records: [{ key: null, value: Buffer.alloc(300_000) }] })
  const topicData = [{ name: 'busy', partitionData: [0, 1, 2].map((index) => ({ index, records })) }]
  for (let round = 0; round < 5; round++) {
    await client.createTopic('busy', 3)
    assert.equal(await client.produce('busy', ['first']), 0)
    const sent = Array.from({ length: 10 }, () =>
      producer.send('Produce', 9, { acks: -1, timeoutMs: 60_000, topicData }),
    )
    await sent[round]
    await deleteTopic(client, 'busy')
    await Promise.all(sent)
  }
  const left = () => readdirSync(data).filter((name) => /^busy-|-delete$/.test(name))
  await retried(async () => assert.deepEqual(left(), []))
}

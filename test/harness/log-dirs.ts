// Partitions in several log directories, for tests.

import { buildBatch } from '../../protocol/records/builder.ts'
import type { Client } from './broker.ts'

export const TWO = { 'log.dirs': '/a,/b', 'file.delete.delay.ms': '1000' }
const encoder = new TextEncoder()

export const batch = (value: string, count = 1): Uint8Array =>
  buildBatch({
    timestamp: 1_767_225_600_000,
    records: Array.from({ length: count }, () => ({ key: encoder.encode('k'), value: encoder.encode(value) })),
  })

/** The directory of each partition of a topic, by index; `future` where a copy is under way. */
export async function placesOf(client: Client, topic: string): Promise<string[]> {
  const { results } = await client.request('DescribeLogDirs', 4, { topics: null })
  const places: string[] = []
  for (const { logDir, topics } of results) {
    for (const { partitionIndex, isFutureKey } of topics.find(({ name }) => name === topic)?.partitions ?? []) {
      if (!isFutureKey) places[partitionIndex] = logDir
    }
  }
  return places
}

export async function move(client: Client, topic: string, index: number, path: string): Promise<number> {
  const dirs = [{ path, topics: [{ name: topic, partitions: [index] }] }]
  const { results } = await client.request('AlterReplicaLogDirs', 2, { dirs })
  return results[0]!.partitions[0]!.errorCode
}

/** Of all records that are there. */
export async function offsets(client: Client, topic: string): Promise<number[]> {
  const all: number[] = []
  for (;;) {
    const found = (await client.fetch(topic, all.length)).read.filter(({ offset }) => offset >= all.length)
    if (found.length === 0) return all
    all.push(...found.map(({ offset }) => offset))
  }
}

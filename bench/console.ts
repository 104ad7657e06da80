// npm run bench -- console: what the console's routes cost on a broker with 10,000 topics and 500 groups.

import { batchesOf, mapConcurrently } from '../client/admin/batches.ts'
import { setGroupOffsets } from '../client/admin/group-offsets.ts'
import { createTopic } from '../client/admin/topics.ts'
import { WireClient } from '../client/connection/wire-client.ts'
import { checked } from '../client/errors.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { Producer } from '../client/records/producer.ts'
import { realHost } from '../host/real/host.ts'
import { describe, machine } from './machine.ts'
import { Service } from './queues/service.ts'
import { cpuSeconds } from './sampler.ts'
import { markdown } from './table.ts'

const TOPIC_COUNT = 10_000
const GROUP_COUNT = 500
const MESSAGE_COUNT = 1_000_000
const ROUNDS = 5

const SEARCH = '/topics/orders/messages/search'
const CASES: readonly (readonly [name: string, path: string, scan?: object])[] = [
  ['first page of topics', '/topics'],
  ['topics by size', '/topics?sort=size&order=desc'],
  ['search of topics', '/topics?search=777'],
  ['first page of groups', '/groups'],
  ['groups by lag', '/groups?sort=lag&order=desc'],
  ['newest 50 messages', SEARCH, {}],
  ['search by key', SEARCH, { filter: { key: 'absent' } }],
  ['search by text', SEARCH, { filter: { text: 'absent' } }],
  ['search by JSON field', SEARCH, { filter: { json_path: 'id', json_value: 'absent' } }],
]

export async function consoleRoutes(): Promise<void> {
  const service = await Service.start()
  const [host = '', port] = service.broker.bootstrap.split(':')
  const kafka = new WireClient(realHost(), { bootstrap: [{ host, port: Number(port) }] })
  const rows: (string | number)[][] = []
  try {
    await fill(kafka)
    for (const [name, path, scan] of CASES) {
      const samples: { ms: number; cpuMs: number }[] = []
      for (let round = 0; round < (scan && 'filter' in scan ? 1 : ROUNDS); round++) {
        const [startMs, startCpu] = [performance.now(), cpuSeconds(service.broker.pid)]
        await load(service, path, scan)
        samples.push({ ms: performance.now() - startMs, cpuMs: (cpuSeconds(service.broker.pid) - startCpu) * 1000 })
      }
      const median = (key: 'ms' | 'cpuMs') => samples.map((one) => one[key]).sort((a, b) => a - b)[samples.length >> 1]!
      rows.push([name, samples[0]!.ms, samples[0]!.cpuMs, median('ms'), median('cpuMs')])
    }
  } finally {
    kafka.close()
    await service.broker.dispose()
  }
  const columns = ['case', 'first ms', 'first CPU ms', 'median ms', 'median CPU ms']
  process.stdout.write(`${describe(machine())}\n\n${markdown({ title: "The console's routes", columns, rows })}`)
}

async function fill(kafka: KafkaClient): Promise<void> {
  const names = Array.from({ length: TOPIC_COUNT }, (_, index) => `topic-${index}`)
  for (const batch of batchesOf(names)) {
    const topics = batch.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }))
    const request = { topics, timeoutMs: 120_000, validateOnly: false }
    const response = await kafka.send('CreateTopics', request, { timeoutMs: 150_000 })
    for (const result of response.topics) checked(result, result.name)
  }
  await mapConcurrently(names.slice(0, GROUP_COUNT), (topic) =>
    setGroupOffsets(kafka, { id: `of-${topic}`, type: 'classic' }, [{ topic, partition: 0, offset: 0n }]),
  )
  await createTopic(kafka, { name: 'orders', partitions: 12 })
  const producer = await Producer.open(kafka, 'orders')
  for (let id = 0; id < MESSAGE_COUNT; id++) {
    const value = Buffer.from(JSON.stringify({ id, note: 'x'.repeat(77) }))
    await producer.send({ key: Buffer.from(`order-${id}`), value })
  }
  await producer.flush()
}

/** A scan goes on until it has found something, or has ended. */
async function load({ session }: Service, path: string, scan: object | undefined): Promise<void> {
  let cursor: string | null = null
  do {
    const response: Response = await fetch(`${session.url}/milena/v1${path}`, {
      headers: { 'X-Auth-Token': session.token },
      ...(scan && { method: 'POST', body: JSON.stringify({ ...scan, cursor }) }),
    })
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`)
    const body: { cursor?: string | null; messages?: unknown[] } = JSON.parse(await response.text())
    cursor = body.messages?.length === 0 ? (body.cursor ?? null) : null
  } while (cursor !== null)
}

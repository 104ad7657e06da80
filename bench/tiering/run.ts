// npm run bench -- tiering: tiered storage against SeaweedFS, in a network namespace with loopback alone. Needs root.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { BrokerConfig } from '../../broker/config/broker-config.ts'
import { openStore } from '../../broker/tiering/open-store.ts'
import { listAll, type StoredObject } from '../../host/object-store.ts'
import { realHost } from '../../host/real/host.ts'
import { sleep } from '../../test/clients/harness.ts'
import { enterNamespace, startSeaweed } from '../../test/clients/tiering/seaweed.ts'
import { until } from '../../test/harness/until.ts'
import { median } from '../statistics.ts'
import { markdown } from '../table.ts'
import { BATCH_SIZE, RECORDS_PER_BATCH, storeProperties, TieredNode } from './node.ts'
import { SlowStore } from './slow-store.ts'

const WAIT = { limitMs: 120_000, pollMs: 20 }
const TOPIC = 'tiered'
const LATENCY_MS = 20
const PARALLEL_GETS = 8
const COLD_CONSUMERS = 100
const MB = 1e6

type Row = (string | number)[]

export async function tiering(args: readonly string[]): Promise<void> {
  const options = { rounds: { type: 'string', default: '3' }, batches: { type: 'string', default: '400' } } as const
  const { values } = parseArgs({ args: [...args], options })
  const [rounds, batches] = [Number(values.rounds), Number(values.batches)]
  const total = rounds * batches
  await enterNamespace()
  const directory = mkdtempSync(join(tmpdir(), 'milena-bench-tiering-'))
  const seaweed = await startSeaweed(directory, 'bucket')
  const proxy = await SlowStore.start()
  const rows: Row[] = []
  const add = (row: Row): void => {
    rows.push(row)
    process.stderr.write(`${row.join(' ')}\n`)
  }
  const small = await TieredNode.start('small')
  await small.createTopic(TOPIC, true)
  await small.produce(TOPIC, Math.ceil(total / 10))
  const large = await TieredNode.start('large')
  add(await uploadCost(large, rounds, batches))
  proxy.delayMs = LATENCY_MS
  const [smallTimes, largeTimes] = [
    await recovery(small, 'small', Math.ceil(total / 10)),
    await recovery(large, 'large', total),
  ]
  await smallTimes.node.broker.dispose(false)
  const { node } = largeTimes
  const reads = proxy.readCount
  await node.consume(TOPIC, 7 * RECORDS_PER_BATCH, 7 * RECORDS_PER_BATCH + 1)
  add(['Requests before the first record of a cold read', proxy.readCount - reads, '', ''])
  add(await coldMemory(node, total))
  add(await backlog(node, rounds, total))
  for (const [name, key] of [
    ['add a replica', 'replicaMs'],
    ['restore', 'restoreMs'],
  ] as const) {
    const [slow, fast] = [largeTimes[key], smallTimes[key]]
    add([`Milliseconds to ${name}, with ten times the tiered data ÷ without`, slow, fast, slow / fast])
  }
  process.stdout.write(markdown({ title: 'Tiered storage', columns: ['case', 'measured', 'base', 'ratio'], rows }))
  await node.broker.dispose(false)
  seaweed.kill('SIGKILL')
  await seaweed.exited()
  rmSync(directory, { recursive: true })
  process.exit(0)
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

const ratioRow = (name: string, own: readonly number[], base: readonly number[]): Row => [
  name,
  median(own),
  median(base),
  median(own.map((value, round) => value / base[round]!)),
]

async function uploadCost(node: TieredNode, rounds: number, batches: number): Promise<Row> {
  const cost = async (topic: string): Promise<number> => {
    const before = await node.metric('process_cpu_seconds_total')
    await node.produce(topic, batches)
    return ((await node.metric('process_cpu_seconds_total')) - before) / ((batches * BATCH_SIZE) / 1e9)
  }
  await node.createTopic('plain', false)
  await node.createTopic(TOPIC, true)
  await cost('plain')
  const [tiered, plain]: [number[], number[]] = [[], []]
  for (let round = 0; round < rounds; round++) {
    plain.push(await cost('plain'))
    tiered.push(await cost(TOPIC))
  }
  return ratioRow('CPU seconds per GB produced, with uploads ÷ without', tiered, plain)
}

/** Adds a second node as a replica, then loses both, and restores. Resolves to the restored node. */
async function recovery(first: TieredNode, prefix: string, batches: number) {
  const voters = `controller.quorum.bootstrap.servers=${first.broker.controller}`
  const second = await TieredNode.start(prefix, [
    'node.id=2',
    'process.roles=broker',
    'listeners=PLAINTEXT://127.0.0.1:0',
    voters,
  ])
  const replicaMs = await timed(async () => {
    const topics = [{ name: TOPIC, partitions: [{ partitionIndex: 0, replicas: [1, 2] }] }]
    await first.client.send('AlterPartitionReassignments', 0, { timeoutMs: 60_000, topics })
    await until(
      'the new replica',
      async () => {
        const response = await first.client.send('Metadata', 9, {
          topics: [{ name: TOPIC }],
          allowAutoTopicCreation: false,
        })
        return response?.topics[0]?.partitions[0]?.isrNodes.length === 2
      },
      WAIT,
    )
  })
  // The next snapshot has all uploads.
  await sleep(2000)
  for (const { broker } of [second, first]) await broker.dispose(false)
  const startMs = performance.now()
  const node = await TieredNode.start(prefix, ['milena.remote.restore=true'])
  await node.untilLocalStart(TOPIC, batches * RECORDS_PER_BATCH)
  return { node, replicaMs, restoreMs: performance.now() - startMs }
}

async function coldMemory(node: TieredNode, batches: number): Promise<Row> {
  const resident = () => node.metric('process_resident_memory_bytes')
  const before = await resident()
  const share = Math.floor(batches / COLD_CONSUMERS) * RECORDS_PER_BATCH
  let [peak, isDone] = [before, false]
  const consumers = Array.from({ length: COLD_CONSUMERS }, (_, one) =>
    node.consume(TOPIC, one * share, (one + 1) * share),
  )
  const all = Promise.all(consumers).finally(() => {
    isDone = true
  })
  for (; !isDone; await sleep(100)) peak = Math.max(peak, await resident())
  await all
  return [`Extra MB of resident memory with ${COLD_CONSUMERS} cold consumers`, (peak - before) / MB, '', '']
}

async function backlog(node: TieredNode, rounds: number, batches: number): Promise<Row> {
  const store = openStore(realHost(), new BrokerConfig(storeProperties('large')))
  const objects: StoredObject[] = []
  for await (const object of listAll(store, 'v1/topics/')) objects.push(object)
  const getAll = (): Promise<unknown> => {
    const waiting = objects.values()
    const work = async (): Promise<void> => {
      for (const { key, size } of waiting) await store.get(key, 0, size)
    }
    return Promise.all(Array.from({ length: PARALLEL_GETS }, work))
  }
  const rate = async (work: () => Promise<unknown>) => (batches * BATCH_SIZE) / MB / ((await timed(work)) / 1000)
  const [own, base]: [number[], number[]] = [[], []]
  for (let round = 0; round < rounds; round++) {
    base.push(await rate(getAll))
    own.push(await rate(() => node.consume(TOPIC, 0, batches * RECORDS_PER_BATCH)))
  }
  return ratioRow(`MB per second of one consumer ÷ of ${PARALLEL_GETS} parallel GETs`, own, base)
}

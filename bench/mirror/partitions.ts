// What a mirror of 1,000 partitions costs: memory during a backlog, CPU time while idle, and the time of its promotion.

import { setTimeout as sleep } from 'node:timers/promises'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { callMirrors } from '../../client/admin/mirrors.ts'
import { listOffsets } from '../../client/admin/offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { until } from '../../test/harness/until.ts'
import { produce, usual } from '../load/produce.ts'
import { cpuSeconds, residentSize } from '../sampler.ts'
import { createMirror, MB, MIRROR, type Node, RECORD_SIZE, recordCount, WAIT_LIMIT_MS, withNode } from './node.ts'

const TOPIC = 'wide'
const PARTITIONS = Array.from({ length: 1000 }, (_, partition) => ({ topic: TOPIC, partition }))
const SETTLE_MS = 2000
const IDLE_MS = 10_000

/** A group has an offset in each partition. */
export async function createWideTopic({ client }: Node): Promise<void> {
  await createTopic(client, { name: TOPIC, partitions: PARTITIONS.length })
  await until(
    'all partitions have a leader',
    async () => (await listOffsets(client, PARTITIONS, 'latest')).every(({ error }) => error === null),
    { limitMs: WAIT_LIMIT_MS, pollMs: 200 },
  )
  const offsets = PARTITIONS.map((partition) => ({ ...partition, offset: 1n }))
  await setGroupOffsets(client, { id: 'readers', type: 'classic' }, offsets)
}

export async function fill({ broker }: Node, size: number): Promise<void> {
  const shape = { topic: TOPIC, partitions: PARTITIONS.length, recordSize: RECORD_SIZE, batchSize: 16_384 }
  await produce(broker.bootstrap, { ...usual, ...shape, acks: 1, connections: 1, seconds: Infinity, maxBytes: size })
}

const peakMb = ({ broker }: Node): number => residentSize(broker.pid, 'VmHWM') / MB

/** The peak memory of a node without a mirror, before and after a producer has written `size` bytes. */
export function withoutMirror(size: number) {
  return withNode('milena', async (node) => {
    await createWideTopic(node)
    const emptyMb = peakMb(node)
    await fill(node, size)
    return { emptyMb, peakMb: peakMb(node) }
  })
}

export function withMirror(source: Node) {
  return withNode('milena', async (target) => {
    const { broker, client } = target
    const total = await recordCount(source, TOPIC)
    await createMirror(source, target, TOPIC)
    await until('the backlog arrives', async () => (await recordCount(target, TOPIC)) === total, {
      limitMs: WAIT_LIMIT_MS,
      pollMs: 500,
    })
    await sleep(SETTLE_MS)
    const before = cpuSeconds(broker.pid)
    await sleep(IDLE_MS)
    const cost = { idleCores: (cpuSeconds(broker.pid) - before) / (IDLE_MS / 1000), peakMb: peakMb(target) }
    const startMs = performance.now()
    await callMirrors(client, 'promote', { name: MIRROR, topics: null })
    // `milena mirrors promote` asks as often.
    await until(
      'the promotion ends',
      async () => (await callMirrors(client, 'describe', { name: MIRROR })).state === 'promoted',
      { limitMs: WAIT_LIMIT_MS, pollMs: 100 },
    )
    return { ...cost, promotionSeconds: (performance.now() - startMs) / 1000 }
  })
}

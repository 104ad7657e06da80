// Writes, compacts and reads the replicas of the compacted partition `t-0`.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { committedBatches, contentsOf } from '../../sim/cluster/compacted-log.ts'
import { StoppedDisk } from '../../sim/stopped-disk.ts'
import type { Replicated } from './replicated.ts'

export const CONFIGS = {
  'cleanup.policy': 'compact',
  'delete.retention.ms': '100',
  'min.cleanable.dirty.ratio': '0',
  'segment.ms': '1',
}
export const PROPERTIES = {
  'log.cleaner.backoff.ms': '100',
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
}

export function batchOf(cluster: Replicated, key: string, value: string | null, producer = {}) {
  const records = [{ key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }]
  return buildBatch({ timestamp: cluster.clientHost.clock.now(), records, ...producer })
}

export async function put(cluster: Replicated, key: string, value: string | null) {
  const client = await cluster.connect((await cluster.state()).leaderId)
  const { errorCode } = await client.produce('t', batchOf(cluster, key, value))
  if (errorCode !== ErrorCode.NONE) throw new Error(`${key} is refused with ${errorCode}`)
  await cluster.simulation.run(5)
}

export async function putUnsynced(cluster: Replicated, key: string, value: string) {
  const client = await cluster.connect((await cluster.state()).leaderId)
  const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(cluster, key, value) }] }]
  await client.request('Produce', 9, { acks: 1, timeoutMs: 10_000, transactionalId: null, topicData })
}

/** Enough rounds of compaction to remove aborted records, then to set a delete horizon, and to pass it. */
export async function compact(cluster: Replicated) {
  for (let round = 0; round < 5; round++) {
    await put(cluster, 'filler', 'x')
    await cluster.simulation.run(300)
  }
}

/** The keys that a read_committed consumer finds in one replica, and all that are stored, with `marker` for any. */
export async function read(cluster: Replicated, id: number) {
  const client = await cluster.connect(id)
  const batches: Uint8Array[] = []
  const keys = new Set<string>()
  for (let offset = 0; ;) {
    const fetched = await client.fetch('t', offset, { rackId: 'any', isolationLevel: 1, maxWaitMs: 0 })
    for (const { key } of fetched.read) keys.add(key![0] === 0 ? 'marker' : Buffer.from(key!).toString())
    const committed = committedBatches(fetched)
    batches.push(...committed.batches)
    if (committed.nextOffset <= offset) {
      const isStable = fetched.lastStableOffset === fetched.highWatermark
      return { live: [...contentsOf(batches).keys()].sort(), stored: [...keys].sort(), isStable }
    }
    offset = committed.nextOffset
  }
}

export async function stop(cluster: Replicated, id: number) {
  cluster.takeDown(id, 'stop')
  await cluster.runUntil(() => cluster.stateOf(id) === 'down')
}

/** Makes a leader that is alone in the ISR report that, without a write. The other replicas then cannot be elected. */
export async function reportAlone(cluster: Replicated, id: number) {
  const fetched = await (await cluster.connect(id)).fetch('t', 1_000_000, { maxWaitMs: 0 })
  if (fetched.errorCode !== ErrorCode.OFFSET_OUT_OF_RANGE) throw new Error(`node ${id} has error ${fetched.errorCode}`)
}

/** Stops the two replicas of a topic with min.insync.replicas=1, so that only node 2 can be elected. */
export async function stopBoth(cluster: Replicated) {
  await stop(cluster, 3)
  await reportAlone(cluster, 2)
  await stop(cluster, 2)
}

export const hasLogged = (cluster: Replicated, id: number, text: string) =>
  cluster.logLines(id).some((line) => line.includes(text))

/** Unlike `countLogged`, it also counts while errors are expected. */
export const countLines = (cluster: Replicated, text: string) =>
  cluster.nodeIds.flatMap((id) => cluster.logLines(id)).filter((line) => line.includes(text)).length

export const UNCLEAN = 'unclean leader election: committed records may be missing'
export const REPLACED = 'a complete copy has replaced its log'

/** The folder in which the node fills a copy of the log, once that has a segment. */
export function stagedFolder(cluster: Replicated, id: number) {
  const name = cluster
    .node(id)
    .disk.names('/data')
    .find((one) => /^t-0\..*-delete$/.test(one))
  return name && `/data/${name}`
}

/** The contents of the segments that the node has set aside. */
export function setAsideBytes(cluster: Replicated, id: number) {
  const files = [...StoppedDisk.copyOf(cluster, id)].filter(([path]) => /-stray\/.*\.log$/.test(path))
  return Buffer.concat(files.map(([, bytes]) => bytes))
}

export const setAsideKeys = (cluster: Replicated, id: number) =>
  readRecords(setAsideBytes(cluster, id)).map(({ key }) => Buffer.from(key!).toString())

export async function isServed(cluster: Replicated, id: number) {
  const { errorCode } = await (await cluster.connect(id)).fetch('t', 0, { maxWaitMs: 0 })
  return errorCode === ErrorCode.NONE
}

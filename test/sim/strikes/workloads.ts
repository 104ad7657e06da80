// The workloads of this campaign. Each fills one topic, whose first partition the strikes watch.

import { strict as assert } from 'node:assert'
import { callMirrors } from '../../../client/admin/mirrors.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { type Choices, retry } from '../cluster/campaign.ts'
import { cutAll } from '../cluster/faults.ts'
import { startRecords, startTrimmedRecords } from '../cluster/records.ts'
import type { CommittedLogs } from '../cluster/replica-audit.ts'
import { clientSetting, type Stage, type Workload } from '../cluster/workload.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import { doneIf, persist } from '../mirror/world.ts'
import { createWith, type Entry, entriesOf, type Topic, Writer } from '../recovery/topics.ts'

export interface StruckWorkload extends Workload {
  readonly holdBack?: () => () => void
}

export interface WorkloadRow {
  readonly topic: string
  readonly start: (stage: Stage, random: SeededRandom) => Promise<StruckWorkload>
  readonly properties?: Readonly<Record<string, string>> | undefined
  /** Whether the cleaner or the trimmer replaces the topic's segments. */
  readonly hasSwaps: boolean
}

const TABLE = 'table'
/** No node of the mirroring cluster has this id. */
const SOURCE_ID = 100

async function startWriter(stage: Stage, replicas: number[], random: SeededRandom) {
  const settings = { name: TABLE, replicas, isCompacted: true, minInsyncReplicas: 2, allowsUnclean: false }
  // The tombstones stay, so that they explain the absence of their keys' values.
  const configs = { 'segment.ms': random.pick([1, 100]), 'delete.retention.ms': 86_400_000 }
  const topic = await createWith(stage.cluster, settings, configs)
  const writer = new Writer(clientSetting(stage, TABLE), topic, random.fork(), 0)
  writer.start()
  const check = () => {
    if (writer.fault !== null) throw writer.fault
  }
  const drain = async () => {
    const { size } = topic.committed
    await stage.cluster.runUntil(() => writer.fault !== null || topic.committed.size > size)
    writer.stop()
  }
  return { topic, check, drain, verify: (logs: CommittedLogs) => verifyTable(topic, logs) }
}

/** A write without a response may have replaced or deleted a key. */
function verifyTable({ partition, committed }: Topic, logs: CommittedLogs) {
  const batches = logs.get(partition)!
  const lastOffsets = new Map(entriesOf(batches).map(({ key, offset }) => [key, offset]))
  const isLost = ({ key, offset }: Entry) => (lastOffsets.get(key) ?? -1) < offset
  const lost = [...committed.values()].filter(isLost).map(({ id }) => id)
  assert.deepEqual(lost, [], `${partition} lacks acknowledged records: ${lost}`)
  return { keyWrites: committed.size }
}

/** A single broker compacts the table, and sends it in small responses. */
async function startMirror(stage: Stage, random: SeededRandom): Promise<StruckWorkload> {
  const { cluster, pace } = stage
  const { simulation } = cluster
  const properties = { 'node.id': String(SOURCE_ID), 'log.cleaner.backoff.ms': '100', 'fetch.max.bytes': '1024' }
  const source = new FaultyCluster(properties, simulation.seed, { simulation, prefix: 'source' })
  await source.startAll([1])
  const table = await startWriter({ ...stage, cluster: source }, [SOURCE_ID], random)
  const world = { source, target: cluster, random: random.fork(), pace }
  const call = (kind, request = {}) =>
    cluster.runUntilSettled(
      persist(world, cluster, (client) =>
        callMirrors(client, kind, { name: 'move', ...request }).catch(doneIf(/exists already/)),
      ),
    )
  await call('create', { settings: { source: [`${source.machine(1)}:9092`] }, login: {} })
  await retry(cluster, async () => ((await cluster.partitions()).some(({ topic }) => topic === TABLE) ? 0 : 'no copy'))
  return {
    check() {
      source.check()
      table.check()
    },
    // The source compacts the backlog, so the copy gets batches that lack records.
    holdBack: () =>
      cutAll(
        cluster,
        cluster.nodeIds.map((id) => [source.machine(1), cluster.machine(id)]),
      ),
    async drain() {
      await table.drain()
      const endOffset = [...table.topic.committed.values()].at(-1)!.offset + 1
      await retry(cluster, async () => {
        const status = await call('describe')
        const isCopied = status.lag === 0 && status.topics[0]?.partitions[0]?.endOffset >= endOffset
        return isCopied ? 0 : `the mirror is behind: ${JSON.stringify(status)}`
      })
    },
    verify: table.verify,
  }
}

export const WORKLOADS: Choices<WorkloadRow> = {
  records: [2, { topic: 'events', start: startRecords, hasSwaps: false }],
  trimmed: [
    1,
    { topic: 'trimmed', start: startTrimmedRecords, properties: startTrimmedRecords.properties, hasSwaps: true },
  ],
  compacted: [
    2,
    { topic: TABLE, start: (stage, random) => startWriter(stage, stage.placement(TABLE, 0), random), hasSwaps: true },
  ],
  mirrored: [
    2,
    {
      topic: TABLE,
      start: startMirror,
      hasSwaps: true,
    },
  ],
}

// npm run bench -- backup-growth: what restore points cost with many active partitions, and after many points. The
// counts come from three simulated nodes with a master key. PARTITIONS=120 makes a shorter run.

import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { loadTiering } from '../../broker/assembly/tiering.ts'
import { loadBalancer } from '../../broker/controller/balance/upkeep.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { KEY_PATH, masterKey, Nodes, WITH_KEY } from '../../test/harness/nodes.ts'
import { markdown } from '../table.ts'

const IDS = [1, 2, 3]
const TOPIC = 'events'
const PARTITIONS = Number(process.env['PARTITIONS'] ?? 1200)
const BACKUP = { ...WITH_KEY, 'milena.backup.enable': 'true', 'milena.remote.url': 'https://store/bucket/prefix' }
/** What a batch of one record takes beside its value. */
const BATCH_OVERHEAD = 70

interface Load {
  readonly partitions: number
  readonly pointCount: number
  /** Each partition gets so many batches of this size for each point. */
  readonly batchCount?: number
  readonly batchSize: number
  /** A short one saves simulating the idle time, but changes how often the claim to the bucket is renewed. */
  readonly intervalMs?: number
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0)
const requestsOf = ({ simulation }: Nodes): number => sum(Object.values(simulation.bucket.counts))
const logsOf = (nodes: Nodes, ids: readonly number[]) =>
  ids.flatMap((id) => [...nodes.services(id).replicas.partitions()]).filter(({ topic }) => topic === TOPIC)

/** The restore is a rehearsal, which must get every byte. */
export async function measure({ partitions, pointCount, batchCount = 1, batchSize, intervalMs = 30_000 }: Load) {
  await Promise.all([loadTiering(), loadBalancer()])
  const nodes = await Nodes.start(IDS.length, { ...BACKUP, 'milena.backup.interval.ms': String(intervalMs) })
  const { simulation } = nodes
  const client = nodes.localClient(1).as(BROKER)
  await simulation.complete(createTopic(client, { name: TOPIC, partitions, replicationFactor: 1 }))
  await simulation.run(2 * intervalMs)
  const tierings = IDS.map((id) => nodes.services(id).tiering!)
  const value = simulation.random.fill(new Uint8Array(batchSize - BATCH_OVERHEAD))
  const records = Array.from({ length: partitions }, (_, partition) => ({ partition, key: null, value }))
  const earlierRequests = requestsOf(nodes)
  for (let point = 0; point < pointCount; point++) {
    for (let batch = 0; batch < batchCount; batch++) await simulation.complete(produceRecords(client, TOPIC, records))
    const producedMs = simulation.nowMs
    const isSaved = () =>
      tierings.some(({ snapshotAgeMs }) => (snapshotAgeMs ?? Infinity) < simulation.nowMs - producedMs)
    await simulation.runUntil(isSaved, 600_000)
  }
  const size = sum(logsOf(nodes, IDS).map(({ log }) => log.size))
  const trial = new Nodes()
  trial.simulation.nowMs = simulation.nowMs
  trial.writeFile(1, KEY_PATH, masterKey(1))
  for (const [key, bytes] of simulation.bucket.objects) trial.simulation.bucket.objects.set(key, bytes)
  await trial.start(1, { ...BACKUP, 'milena.remote.read.only': 'true' })
  const restoredSize = sum(logsOf(trial, [1]).map(({ log }) => log.size))
  if (restoredSize !== size) throw new Error(`the restore has ${restoredSize} of ${size} bytes`)
  return {
    requests: (requestsOf(nodes) - earlierRequests) / pointCount / IDS.length,
    uploadRatio: sum(tierings.map(({ counts }) => counts.putSize)) / size,
    restoreRequests: requestsOf(trial),
  }
}

export async function backupGrowth(): Promise<void> {
  const short = await measure({ partitions: PARTITIONS, pointCount: 200, batchSize: 2000 })
  const long = await measure({ partitions: PARTITIONS, pointCount: 2000, batchSize: 200, intervalMs: 1000 })
  const bulk = await measure({ partitions: 12, pointCount: 8, batchCount: 3, batchSize: 500_000 })
  const rows = [
    ['Requests for each point and broker, merging included', short.requests],
    ['Requests of a restore after 200 points', short.restoreRequests],
    ['The same after 2,000 points, for the same bytes', long.restoreRequests],
    ['Bytes uploaded ÷ produced: 200 points of 2,000 bytes for each partition', short.uploadRatio],
    ['Bytes uploaded ÷ produced: 2,000 points of 200 bytes', long.uploadRatio],
    ['Bytes uploaded ÷ produced: points of 1.5 MB for each of 12 partitions', bulk.uploadRatio],
  ]
  process.stdout.write(markdown({ title: `Backups of ${PARTITIONS} partitions`, columns: ['case', 'measured'], rows }))
}

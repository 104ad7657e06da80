// All nodes and etcd are lost while a producer writes and the bucket misbehaves. One node restores the cluster, with
// crashes and with the old cluster's late requests still arriving. On etcd it may then lose its disk. The others join
// for the download or after it. The audit sees to it that nothing is deleted until the restore is confirmed.

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { UNCONFIRMED } from '../../../broker/metadata/restore-progress.ts'
import { retry, whyNotInSync } from '../cluster/campaign.ts'
import { correctClock } from '../cluster/clock-faults.ts'
import { drainProducer } from '../cluster/records.ts'
import { clientSetting } from '../cluster/workload.ts'
import { LastingProducer } from '../producer.ts'
import { flakyBucket } from './bucket-faults.ts'
import { startStream } from './stream.ts'
import { configure, type Reading, readWhole, type TieredPartition, type TieredStage } from './topics.ts'

const TOPIC = 'last'
const MAX_STARTS = 30
/** In one of this many seeds, the first node loses its disk before the others have copied the internal topics. */
const DISK_LOSS_PERIOD = 2
/** A restore retries for minutes, so its progress is demanded only once the bucket is healthy. */
const MAX_FLAKY_MS = 30_000
/** A restore stops at a request that fails, and at a marker that arrives late. The operator starts it again. */
const REFUSALS =
  /the restore has failed: .*(responds with 503|no response within|(still|another cluster) uses the bucket)/

interface Expected extends Pick<Reading, 'values' | 'aborted'> {
  readonly source: TieredPartition
  /** The end of the records that the last snapshot covers. */
  readonly endOffset: number
}

/** The cluster is healthy, and nobody writes to `partitions`. Resolves to the number of restored records. */
export async function loseAndRestore(stage: TieredStage, partitions: readonly TieredPartition[]): Promise<number> {
  const { cluster, audit } = stage
  const { simulation } = cluster
  const { random } = simulation
  const before = []
  for (const source of partitions) before.push({ source, ...(await readWhole(stage, source)) })
  const stream = await startStream(stage, TOPIC, random.pick(['none', 'request']))
  await cluster.runUntil(() => (audit.saved(TOPIC, 0)?.endOffset ?? 0) > 0)
  const heal = flakyBucket({ cluster, random })
  await simulation.run(2000 * random.fraction())
  stream.check()
  stream.stop()
  before.push({ source: stream.partitions[0]!, values: new Map(stream.sent.entries()), aborted: new Set<string>() })
  const expected: Expected[] = before.map((one) => {
    return { ...one, endOffset: audit.saved(one.source.topic, one.source.partition)?.endOffset ?? 0 }
  })

  destroy(stage)
  await restore(stage, heal)

  const readings = await checkServed(stage, expected)
  // Only a single controller acknowledges anything alone.
  if (!cluster.hasOneController) await cluster.startAll()
  const added = await addRecords(stage, readings.at(-1)!)
  await cluster.startAll(cluster.nodeIds.slice(1))
  await retry(cluster, async () => {
    const replicas = (await cluster.partitions()).find(({ topic }) => topic === TOPIC)!.replicas
    const isSpread = replicas.length === stage.placement(TOPIC, 0).length
    return isSpread ? await whyNotInSync(cluster) : `${TOPIC} has only the replicas ${replicas}`
  })
  await cluster.runUntil(() => audit.saved(TOPIC, 0)!.endOffset === added.endOffset)
  await checkServed(stage, [...expected.slice(0, -1), { ...added, source: stream.partitions[0]! }])
  await confirm(stage)
  return readings.reduce((sum, { values }) => sum + values.size, 0)
}

export function destroy({ cluster, audit }: TieredStage): void {
  for (const id of cluster.nodeIds) cluster.wipe(id)
  cluster.etcd?.kill()
  cluster.etcd?.store.restore()
  // The node that restores is alone, and a single node has to trust its clock.
  correctClock(cluster)
  audit.onDisaster()
}

export async function confirm({ cluster, audit }: TieredStage): Promise<void> {
  cluster.note('the restore is confirmed')
  audit.onConfirmed()
  await configure(cluster, RESOURCE.broker, '', { [UNCONFIRMED]: null })
}

export async function restore(stage: TieredStage, healBucket: () => void, properties = {}): Promise<void> {
  const { cluster } = stage
  cluster.etcd?.start()
  const { simulation } = cluster
  const { random } = simulation
  const isSpread = random.chance(0.5)
  const nodes = { 'milena.remote.restore.nodes': String(isSpread ? cluster.nodeIds.length : 1) }
  const healing = cluster.clientHost.timers.after(MAX_FLAKY_MS, healBucket)
  for (let count = 0; count < MAX_STARTS; count++) {
    if (random.chance(0.6)) healBucket()
    cluster.note('restore on node 1')
    let outcome: 'restored' | 'crashed' | Error | undefined
    const end = (how: typeof outcome) => {
      outcome ??= how
    }
    const { put: puts } = simulation.bucket.counts
    const starting = cluster.launch(1, { 'milena.remote.restore': 'true', ...nodes, ...properties })
    starting.then(() => end('restored'), end)
    // Voters start together, and wait for the one that restores.
    for (const id of cluster.firstVoterIds.slice(1)) cluster.beginStart(id)
    // The first write to the bucket comes in the middle of the restore, after seconds of waiting.
    await cluster.runUntil(() => outcome !== undefined || simulation.bucket.counts.put > puts)
    if (random.chance(0.3)) simulation.schedule(random.pick([100, 400]) * random.fraction(), () => end('crashed'))
    await cluster.runUntil(() => outcome !== undefined)
    if (outcome === 'restored') {
      healing.cancel()
      cluster.onStarted(1, await starting)
      if (cluster.etcd !== null && simulation.seed % DISK_LOSS_PERIOD === 0) await loseFirstDisk(stage, healBucket)
      return isSpread ? await crashDuringDownload(cluster, healBucket) : healBucket()
    }
    if (outcome instanceof Error && !REFUSALS.test(outcome.message)) throw outcome
    cluster.takeDown(1, 'crash')
  }
  assert.fail(`${MAX_STARTS} starts do not restore the cluster`)
}

async function loseFirstDisk({ cluster, audit }: TieredStage, healBucket: () => void): Promise<void> {
  const { simulation } = cluster
  healBucket()
  for (const id of cluster.nodeIds) {
    cluster.expectErrors(id, /the restore begins again/)
    if (simulation.random.chance(0.7)) cluster.beginStart(id)
  }
  // A node gets no replica in its first five seconds.
  await simulation.run(4500 * simulation.random.fraction())
  cluster.wipe(1)
  await simulation.run(simulation.bucket.maxLatenessMs)
  audit.onCatalogLost()
  await cluster.startAll()
}

/** The other nodes join, and any node crashes. The checks that follow meet the downloads that are still running. */
export async function crashDuringDownload(cluster: TieredStage['cluster'], healBucket: () => void): Promise<void> {
  const { simulation } = cluster
  const { random } = simulation
  await cluster.startAll()
  for (let left = random.between(0, 3); left > 0; left--) {
    await simulation.run(1000 * random.fraction())
    cluster.takeDown(random.pick(cluster.nodeIds), 'crash')
    await cluster.startAll()
  }
  healBucket()
}

async function checkServed(stage: TieredStage, expected: readonly Expected[]): Promise<Reading[]> {
  const readings: Reading[] = []
  for (const { source, values, aborted, endOffset } of expected) {
    const reading = await readWhole(stage, source, endOffset)
    const name = `the restored ${source.topic}-${source.partition}`
    for (const [offset, value] of reading.values) {
      // Retention may have deleted a record after the last snapshot, and before it was read for comparison.
      if (!values.has(offset) && offset < (source.deletableOffset?.() ?? 0)) continue
      assert.ok(value === values.get(offset), `${name} has another record at offset ${offset}`)
    }
    const covered = [...aborted].filter((one) => Number(one.split('@')[1]) < reading.endOffset)
    assert.deepEqual(reading.aborted, new Set(covered), `${name} has the same aborted transactions`)
    readings.push(reading)
  }
  return readings
}

/** New records follow the restored ones. Resolves to what the partition then holds. */
async function addRecords(stage: TieredStage, restored: Reading): Promise<Reading> {
  const writes = { isIdempotent: true, sizes: [1], random: stage.cluster.simulation.random.fork() }
  const producer = new LastingProducer({ ...clientSetting(stage, 'after'), topic: TOPIC, partition: 0, ...writes })
  producer.start()
  await drainProducer(stage, producer)
  assert.equal(producer.acknowledged[0]!.baseOffset, restored.endOffset, 'new records follow the restored ones')
  const values = new Map(restored.values)
  let { endOffset } = restored
  for (const value of producer.acknowledged.flatMap((batch) => batch.values)) values.set(endOffset++, value)
  return { ...restored, values, endOffset }
}

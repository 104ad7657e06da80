// The topics of every run. The archive is tiered, and has its unlimited retention only from the lost brokers'
// properties. A restore must have each of its records that had left a leader's disk, or that was acknowledged before
// the last complete barrier. The records of `expiring` outlive their retention while the cluster is gone.

import { strict as assert } from 'node:assert'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { batchOf } from '../../harness/broker.ts'
import { drainProducer } from '../cluster/records.ts'
import { clientSetting, createTopics } from '../cluster/workload.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { LastingClient, Setback } from '../lasting-client.ts'
import { LastingProducer } from '../producer.ts'
import type { Requester } from '../routing-client.ts'
import { configure, tier } from '../tiered/topics.ts'
import { type BackupStage, type BackupWorkload, call, inspect, offsetOf, readAll, TIMESTAMP } from './workload.ts'

export const ARCHIVE = 'archive'
export const EXPIRY_MS = 3_600_000
export const EXPIRING = 'expiring'

/** Notes how far the archive has left the disk, and how far it is committed. */
class Watcher extends LastingClient {
  readonly #seen: { readonly timeMs: number; readonly kind: string; readonly offset: number }[] = []

  offsetBefore(timeMs: number, kind: keyof typeof TIMESTAMP): number {
    return Math.max(0, ...this.#seen.flatMap((one) => (one.timeMs < timeMs && one.kind === kind ? one.offset : [])))
  }

  protected onConnected(client: Requester): void {
    this.#watch(client).catch((error: unknown) => {
      if (!(error instanceof Setback)) this.fault ??= error
      this.reconnect(client)
    })
  }

  async #watch(client: Requester): Promise<void> {
    for (; !this.isStopped; await new Promise<void>((resolve) => this.host.timers.after(300, resolve))) {
      for (const kind of ['earliestLocal', 'latest'] as const) {
        const offset = await offsetOf(client, ARCHIVE, TIMESTAMP[kind])
        this.#seen.push({ timeMs: this.host.clock.now(), kind, offset })
      }
    }
  }
}

export async function startArchive(stage: BackupStage): Promise<BackupWorkload> {
  const { cluster, isBackup } = stage
  const { random } = cluster.simulation
  await createTopics(stage, { [ARCHIVE]: 1, [EXPIRING]: 1 })
  await tier(stage, ARCHIVE, { 'retention.ms': null, 'segment.ms': random.pick(['1', '300']) })
  const expiry = { 'retention.ms': String(EXPIRY_MS) }
  if (isBackup && random.chance(0.5)) await configure(cluster, RESOURCE.topic, EXPIRING, expiry)
  else await tier(stage, EXPIRING, expiry)
  const records = batchOf(['old'], { timestamp: cluster.clientHost.clock.now() })
  const topicData = [{ name: EXPIRING, partitionData: [{ index: 0, records }] }]
  await inspect(cluster, (client) => call(client, 'Produce', 9, { acks: -1, timeoutMs: 30_000, topicData }))
  const produce = (name: string): LastingProducer => {
    const writes = { topic: ARCHIVE, partition: 0, isIdempotent: true, sizes: [1], random: random.fork() }
    // At a third of the usual pace, so that the processors keep up.
    const later = (run: () => void): void => stage.pace.later(random.chance(1 / 3) ? run : () => later(run))
    const pace = name === 'before' ? { later } : stage.pace
    const producer = new LastingProducer({ ...clientSetting(stage, name), ...writes, pace })
    producer.start()
    return producer
  }
  const watcher = new Watcher(clientSetting(stage, 'watcher'))
  const clients = [produce('before'), watcher]
  watcher.start()
  return {
    check() {
      for (const { fault } of clients) if (fault !== null) throw fault
    },
    stop() {
      for (const client of clients) client.stop()
    },
    async verify({ cluster: restored, point, newestUntilMs }) {
      const count = await checkArchive(restored)
      const evicted = watcher.offsetBefore(newestUntilMs, 'earliestLocal')
      assert.ok(count >= evicted, `the archive has ${count} records, but ${evicted} had left the disk`)
      const committed = watcher.offsetBefore(point.completeMs ?? 0, 'latest')
      assert.ok(
        count >= committed,
        `the archive has ${count} records, but ${committed} before the last complete barrier`,
      )
    },
    async resume() {
      const producer = produce('after')
      clients.push(producer)
      await drainProducer(stage, producer)
      producer.stop()
    },
  }
}

/** Resolves to the number of records. Those from after the restore follow the others. */
export async function checkArchive(cluster: FaultyCluster, topic = ARCHIVE): Promise<number> {
  const records = await inspect(cluster, (client) => readAll(client, topic))
  const endOffset = await inspect(cluster, (client) => offsetOf(client, topic, TIMESTAMP.latest))
  assert.equal(records.length, endOffset, `the archive has ${records.length} of its ${endOffset} records`)
  const oldCount = records.filter(({ value }) => value!.startsWith('before')).length
  for (const { offset, value } of records) {
    assert.equal(value, offset < oldCount ? `before:${offset}` : `after:${offset - oldCount}`)
  }
  return records.length
}

export async function hasExpired(cluster: FaultyCluster): Promise<boolean> {
  return (await inspect(cluster, (client) => readAll(client, EXPIRING))).length === 0
}

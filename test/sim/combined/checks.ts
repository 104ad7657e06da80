// The checks of all logs, whichever workload has written them.

import { strict as assert } from 'node:assert'
import type { TopicPartition } from '../../../client/partitions.ts'
import { EXPIRING } from '../backup/archive.ts'
import { retry, whyNotInSync } from '../cluster/campaign.ts'
import { compactedOf, partitionsWith } from '../cluster/compacted-log.ts'
import { type CommittedLogs, ReplicaAudit } from '../cluster/replica-audit.ts'
import { damageOnDisks } from '../cluster/stored-logs.ts'
import type { Workload } from '../cluster/workload.ts'
import type { FaultyCluster, PartitionState } from '../faulty-cluster.ts'
import { nameOf, TRIMMED } from '../mirror/world.ts'
import { StoppedDisk } from '../stopped-disk.ts'
import { SCRATCH } from './commands.ts'
import type { CombinedStage } from './stage.ts'
import { isInlet } from './topics.ts'

/** How the values of most workloads begin. */
const CLEAR_TEXT = /(events\d|trimmed0|producer|before|after|source|target|legacy|stream):\d|value\d/

/** The operator's topic may be deleted at any moment. */
export async function lastingPartitions(cluster: FaultyCluster): Promise<PartitionState[]> {
  return (await cluster.partitions()).filter(({ topic }) => topic !== SCRATCH)
}

/** The `later` partitions may not exist yet. */
export async function auditOf(
  cluster: FaultyCluster,
  partitions: readonly PartitionState[],
  keptOffset: Workload['keptOffset'],
  later: readonly TopicPartition[] = [],
) {
  // These drop what has been processed or has expired, and their workloads notice if they lose anything else.
  const isTrimmed = (topic: string) => isInlet(topic) || [TRIMMED.topic, 'repartition', EXPIRING].includes(topic)
  const keptOf = (topic: string) => (isTrimmed(topic) ? Number.POSITIVE_INFINITY : keptOffset!(topic))
  const all = new Map([...partitions, ...later].map((one) => [nameOf(one), one]))
  return new ReplicaAudit(cluster, [...all.values()], await compactedOf(cluster, partitions), keptOf)
}

/** Nobody may write to these partitions. A tiered one is read from its leader, which alone serves all of it. */
export async function readLogs(cluster: FaultyCluster, audit: ReplicaAudit, partitions: readonly TopicPartition[]) {
  const names = new Set(partitions.map(nameOf))
  const present = async () => (await cluster.partitions()).filter((one) => names.has(nameOf(one)))
  const tiered = new Set((await partitionsWith(cluster, await present(), 'remote.storage.enable', 'true')).map(nameOf))
  return await retry(cluster, async (): Promise<CommittedLogs | string> => {
    const states = await present()
    const read = states.map((one) => (tiered.has(nameOf(one)) ? { ...one, replicas: [one.leaderId] } : one))
    if (read.some(({ leaderId }) => leaderId < 0)) return `a partition has no leader: ${JSON.stringify(read)}`
    return (await whyNotInSync(cluster)) ?? (await audit.readAll(read))
  })
}

/** All clients have stopped. */
export async function checkFiles(stage: CombinedStage): Promise<void> {
  const { cluster } = stage
  await retry(cluster, async () => (await whyNotInSync(cluster)) ?? damageOnDisks(cluster))
  checkEncrypted(stage)
}

export function checkEncrypted({ cluster, has }: CombinedStage): void {
  if (!has.encryption) return
  const disks = cluster.nodeIds.map((id) => [`node ${id}`, StoppedDisk.copyOf(cluster, id)] as const)
  for (const [place, files] of [...disks, ['the bucket', cluster.simulation.bucket.objects] as const]) {
    for (const [path, bytes] of files) {
      const found = CLEAR_TEXT.exec(Buffer.from(bytes).toString('latin1'))
      assert.ok(found === null, `${place} has ${found?.[0]} unencrypted in ${path}`)
    }
  }
}

// Check D: once all nodes run, each partition gets a full ISR and accepts writes, and its replicas agree.

import { retry, whyNotInSync } from '../cluster/campaign.ts'
import { type CommittedLogs, ReplicaAudit } from '../cluster/replica-audit.ts'
import { damageOnDisks } from '../cluster/stored-logs.ts'
import type { Run } from './faults.ts'
import { describe, type Topic, type Writer } from './topics.ts'

type Stage = Pick<Run, 'cluster' | 'pace'>

/** Stops the writers. Returns what all replicas serve, or null if the check fails. */
export async function converge(stage: Stage, topics: readonly Topic[], writers: readonly Writer[]) {
  const { cluster } = stage
  const logs = await readWhenInSync(stage, topics, writers).catch((error: Error) => {
    cluster.check()
    cluster.report('D', `${error.message.split('\n')[0]}; the partitions are ${topics.map(describe).join(' and ')}`)
    return null
  })
  cluster.checkDisks()
  return logs
}

async function readWhenInSync(
  stage: Stage,
  topics: readonly Topic[],
  writers: readonly Writer[],
): Promise<CommittedLogs> {
  const { cluster } = stage
  await cluster.startAll()
  await retry(cluster, () => whyNotInSync(cluster))
  await commitMore(stage, topics)
  for (const writer of writers) writer.stop()
  return retry(cluster, async () => {
    const partitions = await cluster.partitions()
    const compacted = partitions.filter(({ topic }) => topics.some((one) => one.name === topic && one.isCompacted))
    const audit = new ReplicaAudit(cluster, partitions, compacted, () => 0)
    return (await whyNotInSync(cluster)) ?? (await damageOnDisks(cluster)) ?? audit.readAll(partitions)
  })
}

/** Runs the simulation until each topic has acknowledged another write. */
export async function commitMore({ cluster, pace }: Stage, topics: readonly Topic[]): Promise<void> {
  const sizes = topics.map(({ committed }) => committed.size)
  await retry(cluster, async () => {
    await pace.burst(50)
    const stalled = topics.find(({ committed }, index) => committed.size === sizes[index])
    return stalled && `${stalled.partition} acknowledges no write`
  })
}

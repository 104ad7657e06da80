// What a run with tiering gets: tiered topics, and the last checks of them.

import { EXPIRING } from '../backup/archive.ts'
import type { Choices } from '../cluster/campaign.ts'
import { compactedOf } from '../cluster/compacted-log.ts'
import { loseAndRestore } from '../tiered/disaster.ts'
import { awaitNoOrphans } from '../tiered/setting.ts'
import { readWhole, type TieredPartition, type TieredWorkload, tier } from '../tiered/topics.ts'
import type { CombinedStage } from './stage.ts'
import { isInlet, isInternal } from './topics.ts'

const DISASTERS: Choices<boolean> = { survivingTiers: [1, false], restoredTiers: [1, true] }
/** The search for orphans takes virtual minutes. */
export const ORPHANS: Choices<boolean> = { uncollected: [5, false], collected: [1, true] }

export const TIERING_ROWS = { ...DISASTERS, ...ORPHANS }

/** Tiers most of the topics that can be tiered. Resolves to their partitions, and the workload's own. */
export async function tierTopics(stage: CombinedStage, workload: TieredWorkload): Promise<TieredPartition[]> {
  const all = await stage.cluster.partitions()
  const compacted = await compactedOf(stage.cluster, all)
  const tiered = [...workload.partitions]
  for (const [topic, partitions] of Map.groupBy(all, (one) => one.topic)) {
    if (isInternal(topic) || isInlet(topic) || topic === EXPIRING) continue
    if ([...compacted, ...tiered].some((one) => one.topic === topic) || stage.random.chance(0.2)) continue
    await tier(stage, topic)
    const deletableOffset = () => workload.keptOffset!(topic)
    tiered.push(...partitions.map(({ partition }) => ({ topic, partition, deletableOffset })))
  }
  return tiered
}

/** Ends a run without backups, whose clients have finished. It may destroy the cluster. */
export async function concludeTiers(stage: CombinedStage, partitions: readonly TieredPartition[]) {
  const restoredRecords = stage.choose(DISASTERS) ? await loseAndRestore(stage, partitions) : 0
  if (stage.choose(ORPHANS)) await awaitNoOrphans(stage)
  for (const source of partitions) await readWhole(stage, source)
  return { restoredRecords, deletedObjects: stage.audit.deletionCount }
}

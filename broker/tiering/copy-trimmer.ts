// Erases deleted records from backup copies. A copy's first segment can reach below the start of its log. Once the disk
// has erased those records, the leader uploads the rest of that segment again, and the pages above it:
//
//   [ page ]─▶ [ 0–899 ][ 900–1799 ] …      becomes      [ new page ]─▶ [ 500–899 ][ 900–1799 ] …
//
// The replaced objects are orphans, which the collector deletes when no restore point refers to them. Compacted logs
// and packs need none of this, because they are uploaded again every week.

import { releaseAll } from '../../host/memory/slab.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { Task } from '../../host/scheduling/task.ts'
import { type BackupCopy, copyPrefixOf, sealSegment } from '../../storage/remote/backup-copy.ts'
import { type Extent, FORMAT, partitionKey, sizeOf } from '../../storage/remote/manifest.ts'
import { type Entry, put } from '../coordinator/catalog/entries.ts'
import type { Partition } from '../replication/partition.ts'
import type { ReplicaManager } from '../replication/replica-manager.ts'
import { alignmentOf } from './alignment.ts'
import { COPIES, messageOf, type TieringContext } from './context.ts'
import { isCompacted, readForBackup } from './points/backup-uploader.ts'
import { putPage, putSegment } from './upload.ts'

const RETRY = { firstMs: 1000, maxMs: 60_000 }
/**
 * The time between two trims of a copy, in multiples of milena.erasure.delay.ms. Retention makes nearly every copy due,
 * and each search of the collector looks up the replaced objects in the restore points, so trims have to be rare.
 */
const PERIOD = { delays: 6, maxMs: 6 * 24 * 3_600_000 }

export function startCopyTrimmer(context: TieringContext, replicas: Pick<ReplicaManager, 'partitions'>): Task {
  const { host, config } = context
  const intervalMs = () => config.get('remote.log.manager.task.interval.ms')
  const step = async (): Promise<number> => {
    const budget = new TimeBudget(host, 'background', 'erasure')
    for (const partition of [...replicas.partitions()]) {
      if (budget.isOver) await budget.next()
      if (task.isStopped) break
      const entry = dueCopyOf(context, partition)
      if (entry === undefined) continue
      await trim(context, partition, entry).catch((error) => task.report(error))
      task.advance()
    }
    return intervalMs()
  }
  const task = new Task(host, step, {
    job: 'erasing deleted records from the backup',
    retry: RETRY,
    log: (error) => host.logger.warn('deleted records stay in the backup for now', { error: messageOf(error) }),
  })
  task.schedule(intervalMs())
  return task
}

function dueCopyOf({ host, config, catalog }: TieringContext, { isLeader, log, topicId, index }: Partition) {
  const erasedOffset = isLeader && !isCompacted(log) ? log.segments[0]!.baseOffset : 0
  const entry = erasedOffset > 0 ? catalog.get(COPIES, partitionKey(topicId, index)) : undefined
  if (entry?.value.format !== FORMAT || entry.value.extents.length === 0) return undefined
  const { startOffset, createdMs, trimmed = { timeMs: createdMs, offset: 0 } } = entry.value
  if (entry.value.extents[0]!.baseOffset > erasedOffset) return undefined
  const periodMs = Math.min(PERIOD.delays * config.get('milena.erasure.delay.ms'), PERIOD.maxMs)
  const isOld = host.clock.now() - trimmed.timeMs >= periodMs
  // Only a snapshot barrier moves the start of a copy.
  return isOld && trimmed.offset < erasedOffset && erasedOffset <= startOffset ? entry : undefined
}

/** If a barrier changes the copy meanwhile, the write fails and the next pass tries again. */
async function trim(context: TieringContext, partition: Partition, { value: copy, revision }: Entry<BackupCopy>) {
  const { host, catalog, ownership, reader } = context
  const { log, leader, topicId, index } = partition
  const key = partitionKey(topicId, index)
  const prefix = copyPrefixOf(key, copy)
  const trimmed = { timeMs: host.clock.now(), offset: log.segments[0]!.baseOffset }
  // The extents that are still needed, from those of the manifest down to the segments.
  const levels = [copy.extents]
  while (levels.at(-1)![0]!.level > 0) {
    const inPage = await reader.extentsIn(prefix, levels.at(-1)![0]!)
    levels.push(inPage.filter(({ endOffset }) => endOffset > copy.startOffset))
  }
  const { endOffset } = levels.at(-1)![0]!
  await ownership.verify()
  const segment = await readForBackup(host, log, copy.startOffset, endOffset, Number.POSITIVE_INFINITY)
  // After an unclean election the log may have other records, and the next barrier begins a new copy.
  const isAligned = alignmentOf(log, { ...copy, lastCrcEnd: copy.endOffset }) === 'continues'
  const isSameLog = partition.leader === leader && !isCompacted(log) && isAligned
  const isWhole = segment?.endOffset === endOffset && log.segments[0]!.baseOffset <= copy.startOffset
  if (!isSameLog || !isWhole) return releaseAll(segment?.blocks ?? [])
  const sealed = sealSegment(copy, segment, host.random)
  const uploaded = await putSegment<BackupCopy>(context, prefix, { ...copy, extents: [] }, sealed)
  let extents: readonly Extent[] = levels.pop()!.with(0, uploaded.extents[0]!)
  for (const above of levels.toReversed()) extents = above.with(0, await putPage(context, prefix, copy, extents))
  const size = Math.min(copy.size, sizeOf(extents))
  const changed = { ...copy, extents, size, trimmed, generation: copy.generation + 1 }
  await catalog.write([put(COPIES, key, changed, revision)])
}

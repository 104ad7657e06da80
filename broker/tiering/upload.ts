// Copies a partition's records to the bucket, one segment at a time:
//
//   read and verify ──▶ PUT with its checksum ──▶ read its end back ──▶ record it in the manifest
//
// A failure before the last step leaves an orphan, which is collected.

import { releaseAll } from '../../host/memory/slab.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { cursorOver } from '../../protocol/records/cursor.ts'
import { crcBefore } from '../../storage/log/read/read-once.ts'
import { payFor } from '../../storage/remote/bucket-reader.ts'
import {
  type Extent,
  encodeHead,
  fullPage,
  type Manifest,
  objectName,
  partitionKey,
  prefixOf,
  summaryOf,
} from '../../storage/remote/manifest.ts'
import { type BuiltSegment, buildSegment } from '../../storage/remote/segment-builder.ts'
import { putVerified } from '../../storage/remote/verified-put.ts'
import { firstOffsetOf } from '../../storage/segment/batch-checks.ts'
import type { TopicConfigValues } from '../config/log-configs.ts'
import type { Partition, ReadableLog } from '../replication/partition.ts'
import type { TieringContext } from './context.ts'
import { buildAroundDamage } from './damage.ts'

const UNIQUE_BYTES = 8

/** Below this offset the records are committed, fsynced and outside open transactions. Throws DiskError. */
export function settledOffset({ log, committedOffset }: Partition): number {
  return Math.min(log.lastStableOffset, log.durableEndOffset, committedOffset)
}

/** For the operator, who alone can decide the outcome of a transaction or give up records that are not committed. */
export function whyUnsettled(partition: Partition): string {
  const { log, topic, index } = partition
  const offset = settledOffset(partition)
  const state = `uploads wait at offset ${offset}`
  if (offset === log.lastStableOffset && offset < log.highWatermark) {
    const command = `milena topics abort-transaction ${topic} --partition ${index}`
    return `${state} for a transaction that has outlasted its timeout: if it hangs, end it with ${command}`
  }
  if (!log.damage.some(({ damage }) => damage.nextOffset > offset)) {
    return `${state} for records that are not committed: bring the replicas back in sync`
  }
  const advice = `accept the loss with milena topics drop-damage ${topic} --partition ${index}`
  return `${state} for records that are not committed, because the followers cannot fetch past damage: ${advice}`
}

/** The end of the closed segments whose upload `remote.copy.lag.*` does not postpone any longer. */
export function dueOffset({ segments, size, config }: ReadableLog, values: TopicConfigValues, nowMs: number): number {
  const orLocal = (lag: number, localRetention: number): number => {
    const limit = lag === -1 ? localRetention : lag
    return limit < 0 ? Number.POSITIVE_INFINITY : limit
  }
  const lagMs = orLocal(values['remote.copy.lag.ms'], config.localRetentionMs)
  const lagSize = orLocal(values['remote.copy.lag.bytes'], config.localRetentionBytes)
  if (lagMs === 0 || lagSize === 0) return segments.at(-1)!.baseOffset
  let newerSize = size
  const postponed = segments.find((segment) => {
    newerSize -= segment.size
    // A timestamp in the future must not keep a segment from being uploaded.
    const ageMs = nowMs - segment.maxTimestamp
    return ageMs >= 0 && ageMs < lagMs && newerSize < lagSize
  })
  return (postponed ?? segments.at(-1)!).baseOffset
}

/**
 * Uploads records from the manifest's end to at most `limitOffset`, and resolves to the manifest with them, which the
 * caller commits. Resolves to null if there are none.
 */
export async function uploadSegment(
  context: TieringContext,
  partition: Partition,
  manifest: Manifest,
  limitOffset: number,
): Promise<Manifest | null> {
  const { host } = context
  const { log, leader, topicId, index } = partition
  if (leader === null) return null
  const range = { baseOffset: Math.max(manifest.endOffset, log.logStartOffset), limitOffset }
  const nextTurn = new TimeBudget(host, 'background', 'building a remote segment').next
  const known = log.damage
  const segment = await buildAroundDamage(context, partition, range, (from, to) =>
    buildSegment(log, host.slabs, from, to, nextTurn),
  )
  // Only a replica that has ceased to lead truncates its log.
  if (segment === null || partition.leader !== leader) return null
  // Damage that a read has found, or a repair has ended, may change which transactions count as aborted.
  const { damage } = log
  if (damage.length !== known.length || damage.some((found, at) => found.damage !== known[at]!.damage)) return null
  const lastCrc = segment.lastEpoch < 0 ? crcBefore(log, segment.endOffset) : undefined
  const noted = { ...manifest, lastCrc, lastCrcEnd: lastCrc === undefined ? undefined : segment.endOffset }
  const splitOffset = manifest.extents.length === 0 ? splitOffsetOf(segment) : manifest.splitOffset
  const prefix = prefixOf(partitionKey(topicId, index))
  const longer = await putSegment(context, prefix, { ...noted, splitOffset }, segment)
  if (segment.baseOffset > range.baseOffset) {
    const fields = { partition: `${partition.topic}-${index}`, firstOffset: range.baseOffset }
    host.logger.error('damaged records are left out of the bucket', { ...fields, lastOffset: segment.baseOffset - 1 })
  }
  return longer
}

function splitOffsetOf({ blocks, baseOffset }: BuiltSegment): number | undefined {
  const cursor = cursorOver(blocks[0]!)
  return cursor.next() && firstOffsetOf(cursor) < baseOffset ? baseOffset : undefined
}

/** Puts the segment that follows the manifest's end, and the pages that it fills. The generation stays. */
export async function putSegment<Extended extends Manifest>(
  context: TieringContext,
  prefix: string,
  manifest: Extended,
  segment: BuiltSegment,
): Promise<Extended> {
  const { host, config, uploadQuota } = context
  const { head, blocks, baseOffset, endOffset, maxTimestamp, size, lastEpoch } = segment
  await payFor(size, uploadQuota, config.get('remote.log.manager.copy.max.bytes.per.second'), host)
  const timeMs = maxTimestamp < 0 || segment.endsUntimed ? Math.max(maxTimestamp, host.clock.now()) : maxTimestamp
  const summary = { level: 0, baseOffset, endOffset, maxTimestamp, timeMs, size }
  const uploaded = await putObject(context, prefix, manifest, summary, [head, ...blocks])
  // A failed PUT may still be sending the blocks, so they are then left to the garbage collector.
  releaseAll(blocks)
  const extents = [...manifest.extents, uploaded]
  for (let full = fullPage(extents); full.length > 0; full = fullPage(extents)) {
    extents.splice(-full.length, full.length, await putPage(context, prefix, manifest, full))
  }
  const transactionalEnd = Math.max(manifest.transactionalEnd ?? 0, segment.transactionalEnd)
  return { ...manifest, extents, endOffset, lastEpoch, transactionalEnd, size: manifest.size + size }
}

type Summary = ReturnType<typeof summaryOf>
type Parts = readonly [head: Uint8Array, ...rest: Uint8Array[]]

export const putPage = (context: TieringContext, prefix: string, manifest: Manifest, extents: readonly Extent[]) =>
  putObject(context, prefix, manifest, summaryOf(extents), [encodeHead({ extents })])

async function putObject(
  { host, store }: TieringContext,
  prefix: string,
  { generation }: Manifest,
  summary: Summary,
  parts: Parts,
): Promise<Extent> {
  const name = objectName(summary.level, summary.endOffset, generation, host.random.fill(new Uint8Array(UNIQUE_BYTES)))
  await putVerified(store, prefix + name, parts)
  return { name, ...summary, headSize: parts[0].length, headCrc: crc32c(parts[0]) }
}

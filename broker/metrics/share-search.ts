// What a share group could take next from a partition. Its start offset does not tell: records may be locked, wait for
// a retry or behind their key, have expired, or lack the group's labels. A search loads no delivery state.

import { findGroup } from '../../client/admin/groups.ts'
import type { BatchTest } from '../../client/admin/next-record.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Host } from '../../host/host.ts'
import { MAX_TIMESTAMP } from '../../protocol/records/layout.ts'
import { walkRecords } from '../../protocol/records/record.ts'
import { float64, int32, string, versions } from '../../protocol/schema.ts'
import { AVAILABLE } from '../../protocol/share-record-state.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { SharePartition } from '../delivery/share/share-partition.ts'
import type { SharePartitions } from '../delivery/share/share-partitions.ts'
import { isQueueTopic } from '../metadata/derived-topics.ts'
import type { MetadataLoader } from '../metadata/loader.ts'
import { type PrivateCalls, privateCall } from '../network/peers/private-calls.ts'
import type { Position } from './position.ts'

const CALL_TIMEOUT_MS = 2000
const NOT_LOADED = -1
const NOTHING = Number.POSITIVE_INFINITY

/** Only the partition's leader knows of short locks. */
const FindFreeRecord = privateCall(
  'FindFreeRecord',
  versions(0, 0, { flexible: 0 }),
  { groupId: string(), topic: string(), partition: int32() },
  { offset: float64() },
)

export interface ShareSearchParts {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: MetadataLoader
  readonly calls: PrivateCalls
  readonly shares: Pick<SharePartitions, 'find' | 'settingsOf'>
  /** Acts as the broker. */
  readonly client: () => KafkaClient
}

export function serveShareSearches({ calls, metadata, shares }: ShareSearchParts): void {
  calls.serve(FindFreeRecord, ({ groupId, topic, partition }) => {
    const share = shares.find(groupId, metadata.image.topics.byName(topic)?.id ?? '', partition)
    return { offset: share === undefined ? NOT_LOADED : freeInMemory(share) }
  })
}

/** The group can take no record before this offset. It is infinite if the group can take none at all. */
export async function firstFreeOffset(parts: ShareSearchParts, position: Position): Promise<number> {
  const { consumergroup: groupId, topic, partition } = position.labels
  const { isQueue, isFifo } = parts.shares.settingsOf(groupId)
  if (!isQueue && (await readsOnlyOthers(parts.client(), groupId, topic))) return NOTHING
  const request = { groupId, topic, partition }
  const response = await parts.calls.toLeader(topic, partition, FindFreeRecord, request, CALL_TIMEOUT_MS)
  const offset = response?.offset ?? NOT_LOADED
  return offset === NOT_LOADED ? freeInStore(position, isFifo, parts.host.clock.now()) : offset
}

/** Undefined if the group takes every record. */
export function wantedBy({ host, config, shares }: ShareSearchParts, { labels }: Position): BatchTest | undefined {
  const { isQueue, filter } = shares.settingsOf(labels.consumergroup)
  if (labels.type !== 'share' || !isQueue) return undefined
  const { retentionMs } = config.logConfigFor(labels.topic)
  const oldestMs = isQueueTopic(labels.topic) && retentionMs >= 0 ? host.clock.now() - retentionMs : -Infinity
  return ({ bytes, view, position }, offset) => {
    if (view.getBigInt64(position + MAX_TIMESTAMP) < oldestMs) return false
    let isWanted = false
    walkRecords(bytes, view, position, Number(offset), (_record, headers) => {
      isWanted = filter.accepts(headers)
      return !isWanted
    })
    return isWanted
  }
}

function freeInMemory({ records, orders, settings, limiter }: SharePartition): number {
  if (records === null || orders === null) return NOT_LOADED
  if (limiter !== null && !limiter.hasRecords) return NOTHING
  if (!settings.isFifo || limiter !== null) return orders.byAge.nextFetchOffset()
  const { locked, expiredLastAttempt, waiting } = records.counts
  const offset = orders.current.nextFetchOffset()
  // The keys of records that no receive has looked at are not known, so they may well be the busy ones.
  return locked + expiredLastAttempt + waiting > 0 && offset >= records.nextOffset ? NOTHING : offset
}

function freeInStore({ offset, batches }: Position, isFifo: boolean, nowMs: number): number {
  let free = offset
  for (const { firstOffset, lastOffset, deliveryState, attempt } of batches) {
    const isBusy = (attempt?.untilMs ?? 0) > nowMs
    if (firstOffset > free || (deliveryState === AVAILABLE && !isBusy)) break
    if (isBusy && isFifo) return NOTHING
    free = Math.max(free, lastOffset + 1)
  }
  return free
}

/** A group that cannot be described must not hide a stall. */
async function readsOnlyOthers(client: KafkaClient, groupId: string, topic: string): Promise<boolean> {
  try {
    const assigned = (await findGroup(client, groupId, 'share'))?.members.flatMap(({ assignment }) => assignment) ?? []
    return assigned.length > 0 && assigned.every((one) => one.topic !== topic)
  } catch (error) {
    if (error instanceof ClientError) return false
    throw error
  }
}

// What a restored cluster would delete if the operator confirmed the restore now.

import { listOffsets, offsetRanges } from '../../../client/admin/offsets.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../host/scheduling/in-windows.ts'
import type { PendingDeletions } from '../../../protocol/backups.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { keptMs } from '../../../storage/log/retention.ts'
import { topicNotes } from '../../metadata/controller-notes.ts'
import type { TopicImage } from '../../metadata/image.ts'
import type { TieringContext } from '../context.ts'
import { keptPoints } from '../points/kept-points.ts'
import { keepingOf } from '../points/point-writer.ts'
import type { Snapshot } from '../points/snapshot.ts'
import { keyOf, type SnapshotStore } from '../points/snapshot-store.ts'
import { savedPartitionsOf, summaryOf } from './point-browser.ts'

/** `client` acts as the broker, and `marker` is the restore's. Rejects with StoreError or KeyUnavailable. */
export async function pendingDeletions(
  context: TieringContext,
  snapshots: SnapshotStore,
  client: KafkaClient,
  marker: string,
): Promise<PendingDeletions> {
  const { image } = context.metadata
  const points = await snapshots.points()
  const kept = keptPoints(points, { ...keepingOf(context), inheritedKey: '' })
  const inherited = points.filter(({ key }) => key <= keyOf(marker))
  const [restored, newest] = await Promise.all(
    [inherited.at(-1), points.at(-1)].map((one) => one && snapshots.read(one, 'any-writer')),
  )
  const held = [...image.topics.values()].filter(({ name }) => topicNotes(image.configs, name).isRestored)
  const topics = await mapInWindows(held, (topic) => expiryOf(context, client, topic, newest), OUTER_WINDOW_SIZE)
  const deleted = restored?.topics.filter(({ id, name }) => !isInternalTopic(name) && !image.topics.byId(id)) ?? []
  return {
    topics: topics.filter(({ expiredCount, excessSize }) => expiredCount !== 0 || excessSize > 0),
    deletedTopics: deleted.map(({ name }) => name),
    points: inherited.filter((point) => !kept.includes(point)).map(summaryOf),
  }
}

async function expiryOf(
  { host, config }: TieringContext,
  client: KafkaClient,
  { name, id, partitions }: TopicImage,
  newest: Snapshot | undefined,
) {
  const limits = config.confirmedLogConfigFor(name)
  const deletes = limits.cleanupPolicy.includes('delete')
  const retentionMs = deletes ? keptMs(limits) : -1
  const saved = deletes && limits.retentionBytes >= 0 ? newest?.topics.find((topic) => topic.id === id) : undefined
  const sizes = saved === undefined ? [] : savedPartitionsOf(newest!, saved).map(({ size }) => size)
  const known = { name, retentionMs, excessSize: sum(sizes.map((size) => Math.max(0, size - limits.retentionBytes))) }
  if (retentionMs < 0) return { ...known, expiredCount: 0, offsetCount: null }
  const asked = partitions.map((_, partition) => ({ topic: name, partition }))
  const ranges = await offsetRanges(client, asked)
  const firstKept = await listOffsets(client, asked, host.clock.now() - retentionMs)
  if ([...ranges, ...firstKept].some(({ error }) => error !== null))
    return { ...known, expiredCount: null, offsetCount: null }
  const expiredCount = sum(ranges.map(({ start, end }, at) => Number((firstKept[at]!.offset ?? end!) - start!)))
  return { ...known, expiredCount, offsetCount: sum(ranges.map(({ start, end }) => Number(end! - start!))) }
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0)

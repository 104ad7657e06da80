// Gives a topic of a queue that is restored alone its saved state under the new ids: the positions of the queue's
// groups, the cancellations, and for an inlet which records were released. It runs before the topic is served.

import { checked } from '../../../client/errors.ts'
import { restoredName } from '../../../protocol/backups.ts'
import type { DownloadSpec } from '../../../protocol/controller-annotations.ts'
import { FINISHING, formatToken, parseToken } from '../../../protocol/copy-token.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import type { StateBatch } from '../../../protocol/share-record-state.ts'
import { owningGroup } from '../../../protocol/subscribers.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'
import { ClaimMove, WriteMove } from '../../coordinator/moves/calls.ts'
import { encodeProgress, moveKey } from '../../coordinator/moves/progress.ts'
import { DELAY_TARGET_ID } from '../../metadata/derived-topics.ts'
import { RESOURCE, type TopicImage } from '../../metadata/image.ts'
import type { TieringContext } from '../context.ts'
import { offsetsIn } from '../points/saved-groups.ts'
import { isPosition, type Snapshot, savedConfigsOf, savedPartitionsOf } from '../points/snapshot.ts'
import { PRODUCER_ID_SHIFT } from './renewed-batches.ts'
import { type GroupOptions, writeGroupPositions } from './restored-positions.ts'
import { savedQueuesOf } from './saved-queues.ts'

const CALL_TIMEOUT_MS = 7000
const NO_RESPONSE = { errorCode: ErrorCode.REQUEST_TIMED_OUT }

export type QueuePositionsOptions = GroupOptions & Pick<TieringContext, 'calls'>

/** Can be repeated. Rejects with RestoreError or ClientError. */
export async function writeQueuePositions(options: QueuePositionsOptions, topic: TopicImage, download: DownloadSpec) {
  await writeGroupPositions({ ...options, snapshot: renamed(options, topic, download) })
  await writeReleases(options, topic, download.sourceId!)
}

/** The snapshot with only this topic's positions, under the new ids. */
function renamed({ image, snapshot }: GroupOptions, topic: TopicImage, { sourceId, idPrefix }: DownloadSpec): Snapshot {
  const source = snapshot.topics.find(({ id }) => id === sourceId)!
  const { entry, topics } = savedQueuesOf(snapshot).find((queue) => queue.topics.includes(source))!
  const newIds = new Map(topics.map(({ id, name }) => [id, image.topics.byName(restoredName(name, idPrefix!))?.id]))
  const ownIds = new Set(entry.groups.flatMap(({ id, deadLetters }) => [id, deadLetters]))
  const shares = snapshot.shares.flatMap((share) => {
    const owner = owningGroup(share.groupId)
    if (share.topicId !== sourceId || (isPosition(share) && !ownIds.has(owner))) return []
    const groupId = isPosition(share) ? share.groupId.replace(owner, restoredName(owner, idPrefix!)) : share.groupId
    return { ...share, groupId, topicId: topic.id, batches: share.batches.map((one) => withRenamedToken(one, newIds)) }
  })
  const groups = snapshot.groups.flatMap((group) => {
    if (!ownIds.has(group.id)) return []
    const offsets = offsetsIn(group)
      .filter(([name]) => name === source.name)
      .map(([, ...position]) => [topic.name, ...position] as const)
    return { ...group, id: restoredName(group.id, idPrefix!), offsets }
  })
  const saved = savedPartitionsOf(snapshot, source).map((one) => [partitionKey(topic.id, one.partition), one])
  return { ...snapshot, shares, groups, partitions: Object.fromEntries(saved) }
}

/** The original queue may have stored a result or a dead letter after the point, so the restored topic is asked. */
function withRenamedToken(batch: StateBatch, newIds: ReadonlyMap<string, string | undefined>): StateBatch {
  const { attempt } = batch
  if (attempt?.ticket === undefined) return batch
  const prefix = attempt.ticket.startsWith(FINISHING) ? FINISHING : ''
  const token = parseToken(attempt.ticket.slice(prefix.length))
  const topicId = token && newIds.get(token.topicId)
  if (!topicId) return batch
  const ticket = prefix + formatToken({ ...token, topicId, producerId: token.producerId + PRODUCER_ID_SHIFT })
  return { ...batch, attempt: { ...attempt, ticket } }
}

/** The saved leader epochs are below the new ones, so a write that arrives after the forwarder's claim is fenced. */
async function writeReleases({ image, calls, snapshot }: QueuePositionsOptions, inlet: TopicImage, sourceId: string) {
  const targetId = image.configs.of(RESOURCE.topic, inlet.name).get(DELAY_TARGET_ID)
  if (targetId === undefined) return
  const { name } = snapshot.topics.find(({ id }) => id === sourceId)!
  const savedTargetId = savedConfigsOf(snapshot, RESOURCE.topic, name).get(DELAY_TARGET_ID)!
  for (const index of inlet.partitions.keys()) {
    const { moves } = snapshot.partitions[partitionKey(savedTargetId, index)] ?? {}
    const saved = moves?.[moveKey(sourceId, index, savedTargetId)]
    if (saved === undefined) continue
    const { leaderEpoch, owner, intent } = saved
    const key = moveKey(inlet.id, index, targetId)
    const shifted = intent && { ...intent, producerId: String(BigInt(intent.producerId) + PRODUCER_ID_SHIFT) }
    const progress = encodeProgress({ ...saved, intent: shifted })
    const claim = await calls.toLeader(MOVES_TOPIC, 0, ClaimMove, { key, leaderEpoch, owner }, CALL_TIMEOUT_MS)
    checked(claim ?? NO_RESPONSE, MOVES_TOPIC)
    const write = await calls.toLeader(MOVES_TOPIC, 0, WriteMove, { key, progress }, CALL_TIMEOUT_MS)
    checked(write ?? NO_RESPONSE, MOVES_TOPIC)
  }
}

// Brings one queue back into the running cluster. Like a single topic it gets new ids, so it replaces nothing.
//
//   the denials are copied ─▶ the service defines the queue ─▶ its reconciler sets the ACLs, and has the topics created
//                             (service/queues/restore/)        ─▶ they are downloaded ─▶ the positions are written
//
// The definition names the restore point until the topics are served, so any leader of the catalog can go on.

import { checked } from '../../../client/errors.ts'
import { type AclBinding, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE, WILDCARD } from '../../../protocol/acl.ts'
import {
  BackupError,
  type QueueDownload,
  type QueueRestore,
  type RestoredQueue,
  restoredName,
} from '../../../protocol/backups.ts'
import { inletName, isQueueInlet } from '../../metadata/derived-topics.ts'
import { awaitsUpgrade } from '../../metadata/features.ts'
import { decodeRecord } from '../../metadata/records.ts'
import { backupCoordinatorEpochOf } from '../../metadata/restore-progress.ts'
import { summaryOf } from '../operations/point-browser.ts'
import type { Snapshot } from '../points/snapshot.ts'
import { unwrapSavedKeys } from './renewed-batches.ts'
import {
  describeQueue,
  QUEUE_ENTRIES,
  type QueueEntry,
  type SavedQueue,
  savedEntries,
  savedQueuesNamed,
} from './saved-queues.ts'
import { createDownloaded, searchPoints, type TopicRestoreParts } from './topic-restore.ts'

export interface QueueOrder {
  /** The entry in the restore point, and the newest that the catalog or any point has of the same queue. */
  readonly saved: QueueEntry
  readonly newest: QueueEntry
  readonly name: string
  readonly download: QueueDownload
}

/** Resolves once the queue's topics exist. Rejects with BackupError or CatalogUnavailable. */
export type DefineQueue = (order: QueueOrder, validateOnly: boolean) => Promise<void>

export interface QueueRestoreParts extends TopicRestoreParts {
  readonly defineQueue: DefineQueue
}

/** Resolves once the queue's topics exist. Rejects as `createFromPoint`. */
export async function restoreQueue(parts: QueueRestoreParts, request: QueueRestore): Promise<RestoredQueue> {
  const { context, master, defineQueue } = parts
  if (awaitsUpgrade(context.metadata.image.brokers, 'queueRestores')) {
    throw new BackupError('a queue can be restored once all nodes are upgraded')
  }
  const { point, snapshot, found } = await findQueue(parts, request)
  const queue = describeQueue(snapshot, found)
  if (queue.savedPartitionCount < queue.partitionCount && !request.acceptsGaps) {
    const lack = `only ${queue.savedPartitionCount} of the queue's ${queue.partitionCount} partitions`
    throw new BackupError(`restore point ${point.id} has ${lack}; choose another point, or add --accept-gaps`)
  }
  for (const { id } of found.topics) await unwrapSavedKeys(master, snapshot, id)
  const digits = Buffer.from(context.host.random.fill(new Uint8Array(8))).toString('hex')
  const idPrefix = `${digits.slice(0, 8)}-${digits.slice(8, 12)}-4${digits.slice(13)}`
  const download = { point: point.id, savedId: queue.id, idPrefix, acceptsGaps: request.acceptsGaps }
  const name = request.name ?? queue.name
  const order = { saved: found.entry, newest: await newestEntry(parts, queue.id), name, download }
  await defineQueue(order, true)
  if (!request.validateOnly) {
    await copyDenials(parts, snapshot, found, idPrefix)
    await defineQueue(order, false)
  }
  const topics = queue.topics.map((topic) => renamedTopic(topic, idPrefix))
  const id = restoredName(queue.id, idPrefix)
  return { id, name, project: queue.project, point: summaryOf(point), size: queue.size, topics }
}

const renamedTopic = (name: string, idPrefix: string): string =>
  isQueueInlet(name)
    ? inletName(restoredName(name.slice(0, -inletName('').length), idPrefix))
    : restoredName(name, idPrefix)

async function findQueue({ snapshots }: QueueRestoreParts, { queue, project, point }: QueueRestore) {
  return await searchPoints(snapshots, point, `the queue ${queue}`, (snapshot) => {
    const all = savedQueuesNamed(snapshot, queue).filter((one) => one.project === (project ?? one.project))
    if (all.length < 2) return all[0]
    const choices = all.map((one) => `${one.entry.id} in the project ${one.project}`).join(', ')
    throw new BackupError(`several queues are named ${queue}; give --project, or an id: ${choices}`)
  })
}

/** A right that was withdrawn after the restore point must not come back. */
async function newestEntry({ context, snapshots }: QueueRestoreParts, id: string): Promise<QueueEntry> {
  const find = (snapshot: Snapshot) => savedEntries<QueueEntry>(snapshot, QUEUE_ENTRIES.name).get(id)
  if (context.catalog.exists) await context.catalog.sync()
  return context.catalog.get(QUEUE_ENTRIES, id)?.value ?? (await searchPoints(snapshots, null, id, find)).found
}

/**
 * An ACL that denies something on a queue's resource holds in every interface, and would not match the new name. Those
 * of the point count as well as today's, because an operator may have tidied up after the queue's deletion.
 */
async function copyDenials(parts: QueueRestoreParts, snapshot: Snapshot, queue: SavedQueue, idPrefix: string) {
  const saved = snapshot.records.flatMap(([, bytes]): AclBinding[] => {
    const record = decodeRecord(Buffer.from(bytes, 'base64'))
    return record.type === 'AccessControlEntryRecord' ? [record.value] : []
  })
  const present = [...parts.context.metadata.image.acls.patterns()].flatMap((pattern) => [...pattern.values()].flat())
  const denials = [...saved, ...present].filter(({ permissionType }) => permissionType === PERMISSION.deny)
  const groupIds = queue.entry.groups.flatMap(({ id, deadLetters }) => [id, deadLetters ?? id])
  const resources = [
    ...queue.topics.map(({ name }) => [RESOURCE_TYPE.topic, name, renamedTopic(name, idPrefix)] as const),
    ...groupIds.map((id) => [RESOURCE_TYPE.group, id, restoredName(id, idPrefix)] as const),
  ]
  // The reconciler owns the prefixes that are a whole name, and derives them from the queue's policies.
  const isDerived = ({ patternType, resourceName }: AclBinding) =>
    patternType === PATTERN_TYPE.prefixed && resources.some(([, name]) => name === resourceName)
  const creations = resources.flatMap(([resourceType, name, resourceName]) =>
    denials
      .filter((acl) => acl.resourceType === resourceType && matches(acl, name) && !matches(acl, resourceName))
      .filter((acl) => !isDerived(acl))
      .map((acl) => ({ ...acl, resourceName, resourcePatternType: PATTERN_TYPE.literal })),
  )
  if (creations.length === 0) return
  const { results } = await parts.client.send('CreateAcls', { creations })
  for (const result of results) checked(result, 'an ACL of the queue')
}

const matches = ({ patternType, resourceName }: AclBinding, name: string): boolean =>
  patternType === PATTERN_TYPE.prefixed ? name.startsWith(resourceName) : [name, WILDCARD].includes(resourceName)

async function readQueue({ snapshots }: QueueRestoreParts, { point, savedId }: QueueDownload) {
  return await searchPoints(snapshots, point, `the queue ${savedId}`, (one) => savedQueuesNamed(one, savedId)[0])
}

/** The values of the catalog's kind whose keys begin with the saved queue's id. */
export async function savedEntriesOf(parts: QueueRestoreParts, download: QueueDownload, kind: string) {
  const entries = savedEntries<unknown>((await readQueue(parts, download)).snapshot, kind)
  return [...entries].flatMap(([key, value]) => (key.startsWith(download.savedId) ? [value] : []))
}

/** On the catalog's leader. It can be repeated. The queue's own topic comes last, and brings its inlet along. */
export async function createQueueTopics(parts: QueueRestoreParts, download: QueueDownload): Promise<void> {
  const { config, metadata } = parts.context
  const epoch = backupCoordinatorEpochOf(metadata.image, config.nodeId)
  if (epoch === null) throw new BackupError('another node keeps the restore points now')
  const { snapshot, found } = await readQueue(parts, download)
  const { point, idPrefix, acceptsGaps } = download
  const inlet = found.topics.find(({ name }) => isQueueInlet(name))
  for (const topic of found.topics.toReversed()) {
    const name = restoredName(topic.name, idPrefix)
    if (topic === inlet || metadata.image.topics.byName(name) !== undefined) continue
    await createDownloaded(parts, snapshot, topic, {
      name,
      fill: { point, idPrefix, ...(acceptsGaps && { acceptsGaps }) },
      keeper: { nodeId: config.nodeId, epoch },
      inlet: topic === found.topics[0] ? inlet : undefined,
    })
  }
}

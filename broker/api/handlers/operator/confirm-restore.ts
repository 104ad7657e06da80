// Shows what a cluster would delete if its restore were confirmed now, and confirms it. Neither needs a bucket.

import { alterConfigs, topicResource } from '../../../../client/admin/configs.ts'
import { replicaSizes } from '../../../../client/admin/log-dirs.ts'
import { listOffsets, offsetRanges } from '../../../../client/admin/offsets.ts'
import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../../host/scheduling/in-windows.ts'
import { BackupError, type PendingDeletions, type RollbackDeletions } from '../../../../protocol/backups.ts'
import { sum } from '../../../../protocol/sum.ts'
import { heldFrom } from '../../../../storage/log/removal/holds.ts'
import { keptMs } from '../../../../storage/log/removal/retention.ts'
import {
  countUsableNodes,
  downloadedTopics,
  partitionsAwaitingReplicas,
} from '../../../controller/balance/restored-replicas.ts'
import type { ClusterState } from '../../../controller/partitions/partition-change.ts'
import { INSTANCE_BACKUPS, isEnding, SAVED_INSTANCES } from '../../../coordinator/catalog/instance-backups.ts'
import { topicAnnotations } from '../../../metadata/controller-annotations.ts'
import type { TopicImage } from '../../../metadata/image.ts'
import {
  CHANGE_DOWNLOAD,
  type DownloadChange,
  isRehearsal,
  topicsToDownload,
  UNCONFIRMED,
  unconfirmedRestore,
} from '../../../metadata/restore-progress.ts'
import { DATA_KEYS, SECRETS } from '../../../security/encryption/key-store.ts'
import type { InheritedObjects } from '../../../tiering/operations/inherited-objects.ts'
import { BROKER } from '../../local-client/broker-requester.ts'
import type { Services } from '../../services.ts'

export async function confirmRestore(services: Services): Promise<null> {
  checkConfirmable(services)
  const client = services.clientAs(BROKER)
  for (const { id, name } of heldTopics(services)) {
    if (!topicAnnotations(services.metadata.image.configs, name).isUnconfirmed) continue
    const change: DownloadChange = { topicId: id, isConfirmed: true }
    await alterConfigs(client, topicResource(name), { [CHANGE_DOWNLOAD]: JSON.stringify(change) })
  }
  await alterConfigs(client, { type: 'broker', name: '' }, { [UNCONFIRMED]: null })
  services.config.confirmation.setStartState('confirmed')
  return null
}

/** null if nothing awaits a confirmation. Rejects as the methods of Backups. */
export async function pendingDeletions(services: Services): Promise<PendingDeletions | null> {
  const { metadata, catalog, tiering } = services
  const { confirmation } = services.config
  checkConfirmable(services)
  const held = heldTopics(services)
  const isOfTopics = unconfirmedRestore(metadata.image.configs) === null
  if (isOfTopics && !held.some(({ name }) => topicAnnotations(metadata.image.configs, name).isUnconfirmed)) {
    if (!confirmation.awaitsNodes) return null
    const topics = await overLimits(services, [...metadata.image.topics.values()], undefined)
    return { topics, deletedTopics: [], points: [], awaitsNodes: true }
  }
  if (confirmation.isAfterRollback) await catalog.sync()
  if (tiering?.backups === null) throw new BackupError('the broker is still starting')
  const bucket = await tiering?.backups.inherited()
  const instances = heldInstances(services)
  return {
    topics: await overLimits(services, confirmation.awaitsNodes ? [...metadata.image.topics.values()] : held, bucket),
    deletedTopics: confirmation.isAfterRollback ? [] : [...(bucket?.absentTopics.values() ?? [])],
    points: bucket?.points ?? [],
    ...(instances.length > 0 && { instances }),
    ...(isOfTopics && confirmation.awaitsNodes && { awaitsNodes: true }),
    ...(isOfTopics && { restoredTopics: held.map(({ name }) => name) }),
    ...(confirmation.isAfterRollback && { setBack: rollbackDeletions(services, held, bucket) }),
  }
}

async function overLimits(services: Services, held: readonly TopicImage[], bucket: InheritedObjects | undefined) {
  const limitsOf = async (topic: TopicImage) => ({
    name: topic.name,
    ...(await expiryOf(services, topic)),
    excessSize: await excessOf(services, topic, bucket),
  })
  const topics = await mapInWindows(held, limitsOf, OUTER_WINDOW_SIZE)
  return topics.filter(({ expiredCount, excessSize }) => expiredCount !== 0 || excessSize > 0)
}

/** Nobody can have checked a topic that is not served yet, so an unfinished one needs a later confirmation. */
function heldTopics({ config, metadata: { image } }: Services): TopicImage[] {
  const isHeld = (topic: TopicImage) =>
    config.confirmation.holdReason('records', topic.name) === 'restore' &&
    !topicAnnotations(image.configs, topic.name).fill &&
    !holdsConfirmation({ image, config }, topic)
  return [...image.topics.values()].filter(isHeld)
}

/** On a single node, the confirmation says that no other is coming. */
const holdsConfirmation = (state: ClusterState, topic: TopicImage): boolean =>
  countUsableNodes(state.image) > 1 && partitionsAwaitingReplicas(state, topic).length > 0

function heldInstances({ catalog }: Services): NonNullable<PendingDeletions['instances']> {
  return catalog
    .list(SAVED_INSTANCES)
    .filter(({ value }) => value.restore !== undefined && !value.restore.isAlone && !isEnding(value))
    .map(({ key: id }) => ({ id, deletions: catalog.get(INSTANCE_BACKUPS, id)?.value.deletions ?? null }))
}

function checkConfirmable({ config, metadata }: Services): void {
  const { image } = metadata
  const lacksReplicas = (topic: TopicImage) =>
    topicAnnotations(image.configs, topic.name).isRestored && holdsConfirmation({ image, config }, topic)
  const isDownloading = topicsToDownload(image).some(({ download }) => download.sourceId === undefined)
  if (isDownloading || downloadedTopics(image).some(lacksReplicas)) {
    throw new BackupError('the restore has not ended; see milena backups progress')
  }
  if (!isRehearsal(metadata.image.configs)) return
  throw new BackupError('this node is a rehearsal, which never changes the bucket')
}

function rollbackDeletions(
  { config, metadata, catalog }: Services,
  held: readonly TopicImage[],
  bucket: InheritedObjects | undefined,
): RollbackDeletions {
  const namesOf = (isListed: (topic: TopicImage) => boolean) =>
    held
      .filter(isListed)
      .map(({ name }) => name)
      .sort()
  const withKeys = new Set(catalog.list(DATA_KEYS).flatMap(({ key }) => (key === SECRETS ? [] : key)))
  const inBucket = new Set([...(bucket?.topicIds ?? []), ...(bucket?.absentTopics.keys() ?? [])])
  return {
    hasBucket: bucket !== undefined,
    compactedTopics: namesOf(({ name }) => {
      const { holds, cleanupPolicy, isInlet } = config.logConfigFor(name)
      return heldFrom(holds, 'compaction') === 0 && cleanupPolicy.includes('compact') && !isInlet
    }),
    mirroredTopics: namesOf(({ name }) => (config.logConfigFor(name).mirror?.state ?? 'promoted') !== 'promoted'),
    unsavedTopics: namesOf((topic) => bucket?.dropsObjectsOf(topic) ?? false),
    unknownTopics: [...new Set([...withKeys, ...inBucket])]
      .filter((id) => metadata.image.topics.byId(id) === undefined)
      .map((id) => ({
        id,
        name: bucket?.absentTopics.get(id) ?? null,
        hasDataKey: withKeys.has(id),
        isInBucket: inBucket.has(id),
      })),
  }
}

async function expiryOf(services: Services, topic: TopicImage) {
  const limits = services.config.confirmedLogConfigFor(topic.name)
  const retentionMs = limits.cleanupPolicy.includes('delete') ? keptMs(limits) : -1
  if (retentionMs < 0) return { retentionMs, expiredCount: 0, offsetCount: null }
  const unknown = { retentionMs, expiredCount: null, offsetCount: null }
  // The client would wait for a leader, and after a metadata rollback many partitions may have none.
  if (topic.partitions.some(({ leader }) => leader < 0)) return unknown
  const client = services.clientAs(BROKER)
  const ranges = await offsetRanges(client, partitionsOf(topic))
  const firstKept = await listOffsets(client, partitionsOf(topic), Math.max(0, services.host.clock.now() - retentionMs))
  if ([...ranges, ...firstKept].some(({ error }) => error !== null)) return unknown
  const expiredCount = sum(ranges.map(({ start, end }, at) => Number((firstKept[at]!.offset ?? end!) - start!)))
  return { retentionMs, expiredCount, offsetCount: sum(ranges.map(({ start, end }) => Number(end! - start!))) }
}

async function excessOf(services: Services, topic: TopicImage, bucket: InheritedObjects | undefined): Promise<number> {
  const { cleanupPolicy, retentionBytes } = services.config.confirmedLogConfigFor(topic.name)
  if (!cleanupPolicy.includes('delete') || retentionBytes < 0) return 0
  const partitions = partitionsOf(topic)
  const [local, saved] = [await replicaSizes(services.clientAs(BROKER), partitions), bucket?.sizesOf(topic.id)]
  const sizes = partitions.map((one) => Math.max(local.of(one) ?? 0, saved?.get(one.partition) ?? 0))
  return sum(sizes.map((size) => Math.max(0, size - retentionBytes)))
}

const partitionsOf = ({ name, partitions }: TopicImage) =>
  partitions.map((_, partition) => ({ topic: name, partition }))

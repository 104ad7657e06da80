// Brings one topic back into the running cluster. It is created like any other, with a new id, so it can neither
// replace a topic nor share objects or keys with the saved one. download-coordinator.ts then has it downloaded.

import { createTopic } from '../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { StoreError } from '../../../host/object-store.ts'
import { BackupError, NoSuchPoint, type RestoredTopic, type TopicRestore } from '../../../protocol/backups.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { sum } from '../../../protocol/sum.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { topicConfigRow } from '../../config/log-configs.ts'
import { MIN_ISR } from '../../controller/log/bootstrap.ts'
import { isFixedConfig } from '../../controller/topics/derived-topics.ts'
import { annotationsIn, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { isQueueTopic } from '../../metadata/derived-topics.ts'
import { RESOURCE } from '../../metadata/image.ts'
import { CHANGE_DOWNLOAD, EPOCH_GAP, isUnfinished, type NewDownload } from '../../metadata/restore-progress.ts'
import type { TieringContext } from '../context.ts'
import { summaryOf } from '../operations/point-browser.ts'
import { type SavedTopic, type Snapshot, savedConfigsOf, savedPartitionsOf } from '../points/snapshot.ts'
import type { KeyWrapper, SnapshotStore } from '../points/snapshot-store.ts'
import { differingDefaults } from '../points/topic-defaults.ts'
import { savedKeysOf, unwrapSavedKeys } from './renewed-batches.ts'
import { findPoint } from './selection.ts'

export interface TopicRestoreParts {
  readonly context: TieringContext
  readonly snapshots: SnapshotStore
  readonly master: KeyWrapper
  /** Acts as the broker. */
  readonly client: KafkaClient
}

/** Resolves once the topic exists. Rejects with BackupError, StoreError, KeyUnavailable or ClientError. */
export async function createFromPoint(
  parts: TopicRestoreParts,
  request: TopicRestore,
  backupCoordinator: NewDownload['keeper'],
): Promise<RestoredTopic> {
  const { context, snapshots, master } = parts
  const { name, acceptsGaps, validateOnly } = request
  checkNames(context, request)
  const find = (snapshot: Snapshot) =>
    snapshot.topics.find((one) => one.name === request.topic && savedPartitionsOf(snapshot, one).length > 0)
  const { point, snapshot, found } = await searchPoints(snapshots, request.point, `the topic ${request.topic}`, find)
  const { id: sourceId, partitionCount } = found
  const saved = savedPartitionsOf(snapshot, found)
  if (saved.length < partitionCount && !acceptsGaps) {
    const lack = `restore point ${point.id} has only ${saved.length} of the topic's ${partitionCount} partitions`
    throw new BackupError(`${lack}; choose another point, or add --accept-gaps`)
  }
  // A master key that is missing is reported now, and not by a download that cannot end.
  await unwrapSavedKeys(master, snapshot, sourceId)
  const fill = { point: point.id, ...(acceptsGaps && { acceptsGaps }) }
  await createDownloaded(parts, snapshot, found, { name, fill, keeper: backupCoordinator, validateOnly })
  return { name, point: summaryOf(point), partitionCount, size: sum(saved.map(({ size }) => size)) }
}

interface Copy extends Pick<NewDownload, 'fill' | 'keeper'> {
  readonly name: string
  /** Without it, the copy gets an empty inlet. */
  readonly inlet?: SavedTopic | undefined
  readonly validateOnly?: boolean
}

export async function createDownloaded(parts: TopicRestoreParts, snapshot: Snapshot, topic: SavedTopic, copy: Copy) {
  const { name, fill, keeper, inlet, validateOnly = false } = copy
  const order: NewDownload = {
    fill: { ...fill, sourceId: topic.id },
    inletSourceId: inlet?.id,
    replicationFactor: topic.replicationFactor,
    leaderEpoch: Math.max(topic.leaderEpoch, inlet?.leaderEpoch ?? 0) + EPOCH_GAP,
    keeper,
  }
  const configs = { ...configsOf(snapshot, topic, parts.context.config), [CHANGE_DOWNLOAD]: JSON.stringify(order) }
  const created = { name, partitions: topic.partitionCount, replicationFactor: 1, configs }
  await createTopic(parts.client, created, { validateOnly })
}

function checkNames({ config, metadata }: TieringContext, { topic, name }: TopicRestore): void {
  const advice = 'choose another name with --as'
  if (isInternalTopic(topic)) throw new BackupError(`${topic} is internal, and is restored only with its cluster`)
  // A request whose response was lost meets its own topic when it is repeated.
  if (isUnfinished(topicAnnotations(metadata.image.configs, name))) {
    const next = `see milena backups progress, or ${advice}`
    throw new BackupError(`a restore has already created the topic ${name}, which is never overwritten; ${next}`)
  }
  if (metadata.image.topics.byName(name) !== undefined) {
    // A producer may have created a deleted topic again, and the newest point then has only the new one.
    const older = 'if it was deleted and created again, also name a point from before the deletion with --point'
    throw new BackupError(`the topic ${name} exists, and is never overwritten; ${advice}; ${older}`)
  }
  if (isInternalTopic(name) || isQueueTopic(name) || name === config.get('milena.registry.topic')) {
    throw new BackupError(`the cluster itself manages a topic named ${name}; ${advice}`)
  }
}

/** Without a point's name, it takes the newest point in which `find` finds something. Rejects with NoSuchPoint. */
export async function searchPoints<Found>(
  snapshots: SnapshotStore,
  pointName: string | null,
  what: string,
  find: (snapshot: Snapshot) => Found | undefined,
) {
  const points = await snapshots.points()
  const named = findPoint(points, pointName)
  if (pointName !== null && named === undefined) throw new NoSuchPoint(`the bucket has no restore point ${pointName}`)
  for (const point of pointName === null ? points.toReversed() : [named!]) {
    const snapshot = await snapshots.read(point).catch((error: unknown) => {
      // The cluster has dropped the point since it was listed.
      if (pointName === null && error instanceof StoreError && error.reason === 'missing') return null
      throw error
    })
    const found = snapshot && find(snapshot)
    if (snapshot && found) return { point, snapshot, found }
  }
  const lack = pointName === null ? 'no restore point has' : `restore point ${named!.id} has no`
  throw new NoSuchPoint(`${lack} records of ${what}`)
}

/** The links of an inlet, a view or a mirror are left out, so those come back as plain topics. */
function configsOf(snapshot: Snapshot, { id, name }: SavedTopic, config: BrokerConfig): Record<string, string> {
  const defaults = snapshot.defaults.find(({ topicIds }) => topicIds.includes(id))?.values ?? {}
  const own = savedConfigsOf(snapshot, RESOURCE.topic, name)
  const configs = new Map([
    ...differingDefaults(defaults, config),
    ...[...own].filter(([key]) => topicConfigRow(key) !== undefined && !isFixedConfig(key)),
  ])
  // A minimum that nobody has chosen is left to the controller. A cluster stores a 1 at its first start.
  const { hasChosenMinIsr, hasDefaultMinIsr } = annotationsIn(savedConfigsOf(snapshot, RESOURCE.broker, ''))
  const isDefault = own.has(MIN_ISR)
    ? annotationsIn(own).hasDefaultMinIsr
    : hasDefaultMinIsr || (defaults[MIN_ISR] === '1' && !hasChosenMinIsr)
  if (isDefault) configs.delete(MIN_ISR)
  if (savedKeysOf(snapshot, id)) configs.set('milena.encryption.enable', 'true')
  return Object.fromEntries(configs)
}

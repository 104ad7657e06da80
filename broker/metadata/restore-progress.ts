// How far a restore from the bucket has come (broker/tiering/restore/). It is a config of the cluster, written before
// the first restored record and removed after the last, so a half-restored cluster never serves clients. Topics
// whose records are downloaded later have the annotation `fill` until then.

import { UNCONFIRMED_CONFIG } from '../../protocol/backups.ts'
import type { Annotations, DownloadSpec } from '../../protocol/controller-annotations.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { annotationsIn, topicAnnotations } from './controller-annotations.ts'
import { delayTargetOf } from './derived-topics.ts'
import { type ConfigsImage, type MetadataImage, type PartitionImage, RESOURCE, type TopicImage } from './image.ts'

export const RESTORING = 'milena.remote.restoring'
/**
 * While the cluster has this config, it deletes nothing that it has inherited. Its value is the marker with which the
 * restore took the bucket over, REHEARSAL or ROLLBACK. The operator confirms the restore by having it removed.
 */
export const UNCONFIRMED = UNCONFIRMED_CONFIG
export const REHEARSAL = 'rehearsal'
/**
 * The metadata is older than the disks, the catalog or the bucket. The word sorts after every marker, so all restore
 * points count as inherited.
 */
export const ROLLBACK = 'set-back'

export const unconfirmedRestore = (configs: ConfigsImage): string | null =>
  configs.of(RESOURCE.broker, '').get(UNCONFIRMED) ?? null

export const isRehearsal = (configs: ConfigsImage): boolean => unconfirmedRestore(configs) === REHEARSAL

/** A rehearsal cannot be confirmed, so it does not count. */
export function isUnconfirmed(configs: ConfigsImage): boolean {
  const marker = unconfirmedRestore(configs)
  return marker === null
    ? unfinishedTopics(configs).some(([, annotations]) => annotations.isUnconfirmed)
    : marker !== REHEARSAL
}

/** The topic was restored with fewer replicas than it had, and that is not confirmed. An inlet goes with its topic. */
export function isBeingRestored(configs: ConfigsImage, topic: string): boolean {
  const annotations = topicAnnotations(configs, delayTargetOf(configs, topic) ?? topic)
  if (annotations.restoredReplicas === undefined) return false
  return annotations.isUnconfirmed === true || (annotations.isRestored === true && unconfirmedRestore(configs) !== null)
}

export const isAfterRollback = (configs: ConfigsImage): boolean =>
  unconfirmedRestore(configs)?.startsWith(ROLLBACK) ?? false

/** As ROLLBACK, once it is known that the inherited restore points end at this marker. */
export const rollbackUpTo = (marker: string): string => `${ROLLBACK}:${marker}`

/** No inherited restore point sorts after this. null if no restore awaits its confirmation. */
export const inheritedMarker = (configs: ConfigsImage): string | null =>
  unconfirmedRestore(configs)?.replace(rollbackUpTo(''), '') ?? null

/**
 * Clients and logs that outlive a disaster know leader epochs and producer ids that the restored metadata lacks.
 * Clients ignore a leader of a lower epoch, and a producer id that is given out twice would mix up two producers.
 */
export const EPOCH_GAP = 10_000
export const PRODUCER_ID_GAP = 1_000_000_000n

/** What is still to be written: the metadata, the catalog and the logs, or only the groups' positions. */
export type RestoreStep = 'state' | 'groups'

export class RestoreError extends Error {
  override readonly name = 'RestoreError'
}

/**
 * null unless a restore is writing the state. `key` is that of its snapshot. If the restore begins again after the
 * cluster has served, the point's id stands in its place.
 */
export function restoreProgress({ configs }: MetadataImage): { step: RestoreStep; key: string } | null {
  const [, step, key] = /^(state|groups):(.+)$/.exec(configs.of(RESOURCE.broker, '').get(RESTORING) ?? '') ?? []
  return key === undefined ? null : { step: step === 'state' ? 'state' : 'groups', key }
}

/**
 * A broker's request in the form of a config: the JSON of a `NewDownload` in CreateTopics, and later of a
 * `DownloadChange`. Nodes of other releases read that JSON, so its keys say fill and refill for a download and a
 * repeated download.
 */
export const CHANGE_DOWNLOAD = 'milena.controller.notes.fill'

export interface NewDownload {
  readonly fill: DownloadSpec
  /** The saved id of the topic's inlet, if that is downloaded too. */
  readonly inletSourceId?: string | undefined
  readonly replicationFactor: number
  readonly leaderEpoch: number
  /** The backup coordinator, which keeps the point until the topic exists; null in a request that only validates. */
  readonly keeper: { readonly nodeId: number; readonly epoch: number } | null
}

/** The backup coordinator is the catalog's leader. Returns its leader epoch, or null if it is not this broker. */
export function backupCoordinatorEpochOf({ topics }: MetadataImage, nodeId: number): number | null {
  const partition = topics.byName(CATALOG_TOPIC)?.partitions[0]
  return partition?.leader === nodeId ? partition.leaderEpoch : null
}

export interface DownloadChange {
  readonly topicId: string
  readonly holders?: readonly (readonly [index: number, brokerId: number])[]
  readonly isPlaced?: boolean
  /** All leaders had their records at this `epochSumOf`. */
  readonly filledAt?: number
  /** The indexes of partitions that have lost their only copy. */
  readonly lost?: readonly number[]
  /** No partition of the topic will be downloaded again. */
  readonly endsRefills?: true
  readonly isConfirmed?: true
}

/** Grows with every new leader or partition, so a report that names it is about the present leaders. */
export const epochSumOf = ({ partitions }: TopicImage): number =>
  partitions.reduce((all, { leaderEpoch }) => all + leaderEpoch + 1, 0)

export function topicsToDownload({ configs, topics }: MetadataImage): { topic: TopicImage; download: DownloadSpec }[] {
  return unfinishedTopics(configs).flatMap(([name, { fill: download }]) =>
    download ? { topic: topics.byName(name)!, download } : [],
  )
}

export const isDownloading = (configs: ConfigsImage, topic: string): boolean =>
  topicAnnotations(configs, topic).fill !== undefined

export const isInDownload = ({ indexes }: DownloadSpec, index: number): boolean => indexes?.includes(index) ?? true

/** undefined unless the partition's records are being downloaded. */
export function downloadOf(configs: ConfigsImage, topic: string, index: number): DownloadSpec | undefined {
  const { fill: download } = topicAnnotations(configs, topic)
  return download && isInDownload(download, index) ? download : undefined
}

/** The ids of the restore points from which topics are being downloaded, or may be downloaded again. */
export const pointsInUse = (configs: ConfigsImage): Set<string> =>
  new Set(unfinishedTopics(configs).flatMap(([, { fill, refill }]) => (fill ?? refill)?.point ?? []))

/**
 * A topic that is being brought back is in no restore point yet, because it would make each of them partial.
 * A topic and its inlet are saved together.
 */
export function topicsToSave({ configs, topics }: MetadataImage): TopicImage[] {
  const comingBack = new Set(
    unfinishedTopics(configs)
      .filter(([, { fill: download }]) => download?.sourceId !== undefined && download.indexes === undefined)
      .map(([name]) => delayTargetOf(configs, name) ?? name),
  )
  return [...topics.values()].filter(({ name }) => !comingBack.has(delayTargetOf(configs, name) ?? name))
}

const stateTopics = new WeakMap<ConfigsImage, readonly [topic: string, annotations: Annotations][]>()

/**
 * A restore that expects further nodes has written the state, which is its internal topics and the schemas, and some of
 * that is still on one broker alone. Until this is null, no partition commits a client's write, and only the state is
 * copied. So the restore can begin again on any node (assembly/restore-owner.ts).
 */
export function stateOnOneNode(image: MetadataImage): { brokerId: number; point: string } | null {
  const { configs, topics } = image
  if (!stateTopics.has(configs)) {
    const applies = unconfirmedRestore(configs) !== null && restoreProgress(image) === null
    stateTopics.set(configs, applies ? unfinishedTopics(configs).filter(([, { refill }]) => refill?.isState) : [])
  }
  for (const [name, { refill }] of stateTopics.get(configs)!) {
    for (const partition of topics.byName(name)?.partitions ?? []) {
      const [brokerId, second] = settledReplicas(partition)
      if (brokerId !== undefined && second === undefined) return { brokerId, point: refill!.point }
    }
  }
  return null
}

/** The replicas that are not being added. */
export const settledReplicas = ({ replicas, addingReplicas }: PartitionImage): number[] =>
  replicas.filter((id) => !addingReplicas.includes(id))

export const isUnfinished = ({ fill, refill, isUnconfirmed }: Annotations): boolean =>
  fill !== undefined || refill !== undefined || isUnconfirmed === true

const unfinished = new WeakMap<ConfigsImage, [topic: string, annotations: Annotations][]>()

/** The configs are searched once after each change. */
export function unfinishedTopics(configs: ConfigsImage): readonly [topic: string, annotations: Annotations][] {
  const known = unfinished.get(configs)
  if (known !== undefined) return known
  const found: [string, Annotations][] = []
  for (const [{ type, name }, values] of configs) {
    const annotations = annotationsIn(values)
    if (type === RESOURCE.topic && isUnfinished(annotations)) found.push([name, annotations])
  }
  unfinished.set(configs, found)
  return found
}

// The contents of a restore point: topics, configs, ACLs, users, the catalog with its keys, the groups' positions, and
// where the bucket has each partition's records.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { annotationsText, CONTROLLER_ANNOTATIONS } from '../../../protocol/controller-annotations.ts'
import { CANCELLATIONS_ID } from '../../../protocol/share-record-state.ts'
import { type BackupCopy, copyPrefixOf } from '../../../storage/remote/backup-copy.ts'
import { type Manifest, partitionKey, prefixOf } from '../../../storage/remote/manifest.ts'
import { packKey, type Tail, tailSize } from '../../../storage/remote/packs.ts'
import { brokerConfigRow } from '../../config/broker-configs.ts'
import { finalReplicas } from '../../controller/balance/assignments.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import type { ProgressTable } from '../../coordinator/moves/progress.ts'
import type { ShareKey } from '../../coordinator/share/share-machine.ts'
import type { ShareProgress } from '../../coordinator/share/share-state.ts'
import { annotationsIn, topicAnnotations } from '../../metadata/controller-annotations.ts'
import { isHistory } from '../../metadata/history.ts'
import { type ConfigResource, type MetadataImage, type PartitionImage, RESOURCE } from '../../metadata/image.ts'
import { topicsToSave, UNCONFIRMED } from '../../metadata/restore-progress.ts'
import type { SavedSchemas } from '../restore/saved-schemas.ts'
import type { SavedGroup } from './saved-groups.ts'
import type { TopicDefaults } from './topic-defaults.ts'

/** These describe processes and work in progress, which end with the cluster. */
const UNRESTORED_KINDS = /^(instance-(broker|backup|last-written)|queue-move-tasks|reassignment-throttle)$/
/** A snapshot has the manifests as of its barrier, and a restored cluster makes its own claim. */
const BUCKET_KINDS = /^(tiered-bucket|tiered-partition|backup-copy|backup-check|restore-gaps)$/
/** Without a master key only these are kept. They hold no secret but salted hashes of passwords. */
const CLEAR_KINDS = /^(data-keys|project(-name)?|user(-name)?|queue(-status|-schedule|-schedule-progress)?|schema-ids)$/
const RESTORED_RECORDS = /^(acl|scram|quota|token)\//
/** Keys of `omitted` beside the catalog's kinds. A single broker's configs describe a machine that is gone. */
const OMITTED = {
  configs: 'broker-config',
  tokens: 'delegation-token',
  topics: 'topic-records',
  instances: 'instance-records',
} as const

export interface SavedTopic {
  readonly name: string
  readonly id: string
  readonly replicationFactor: number
  readonly partitionCount: number
  /** The highest of its partitions. */
  readonly leaderEpoch: number
}

export type SavedShare = ShareKey & ShareProgress

/** False for the cancellations of a partition, which are saved in the same form. */
export const isPosition = ({ groupId }: ShareKey): boolean => groupId !== CANCELLATIONS_ID

export const shareKeyOf = ({ topicId, partition, groupId }: ShareKey): string => `${topicId}/${partition}/${groupId}`

export interface SavedPartition {
  /** The bounds of the restored log on disk. */
  readonly startOffset: number
  readonly endOffset: number
  /** The records before that log. */
  readonly tier?: Manifest
  /** The records of that log: those in objects of their own, and then those in packs. Either may be absent. */
  readonly copy?: BackupCopy
  readonly tail?: Tail
  readonly hasOpenTransaction?: true
  /** The producers whose open transaction a restore commits, in decimal. It aborts all others. */
  readonly commits?: readonly string[]
  /** For a view or a topic with an inlet: the progress that had brought these records. Release 0.4 lacks it. */
  readonly moves?: ProgressTable
}

/** What the metadata and the catalog contribute. */
export interface ClusterState {
  readonly topics: readonly SavedTopic[]
  readonly configs: readonly (ConfigResource & { readonly values: readonly (readonly [string, string])[] })[]
  /** Metadata records by their key in the image, in base64. */
  readonly records: readonly (readonly [key: string, bytes: string])[]
  /** In decimal. */
  readonly nextProducerId: string
  readonly entries: readonly (readonly [kind: string, key: string, value: unknown])[]
  /** How many things of each kind were left out. */
  readonly omitted: Readonly<Record<string, number>>
}

export interface Snapshot extends ClusterState {
  /** By `partitionKey`. A partition that is absent is restored empty. */
  readonly partitions: Readonly<Record<string, SavedPartition>>
  readonly groups: readonly SavedGroup[]
  readonly shares: readonly SavedShare[]
  readonly defaults: readonly { readonly values: TopicDefaults; readonly topicIds: readonly string[] }[]
  readonly schemaTopic?: string
  /** The registry's records as format 1 holds them, until `partitions` has its topic. */
  readonly schemas?: SavedSchemas | null
}

export const tierAlone = (tier: Manifest): SavedPartition => ({
  startOffset: tier.endOffset,
  endOffset: tier.endOffset,
  tier,
})

/** Format 1 has the manifests among the catalog's entries, and only the start offsets of share groups. */
export function fromFormat1(saved: Omit<Snapshot, 'partitions' | 'shares' | 'defaults'>): Snapshot {
  const tiers = saved.entries.flatMap(([kind, key, value]) => {
    // The kind says what the value is.
    const manifest = value as Manifest
    return kind === 'tiered-partition' && !manifest.isDisabled ? [[key, tierAlone(manifest)] as const] : []
  })
  const ids = new Set(saved.topics.map(({ id }) => id))
  const partitions = Object.fromEntries(tiers.filter(([key]) => ids.has(key.split('/')[0]!)))
  const entries = saved.entries.filter(([kind]) => !BUCKET_KINDS.test(kind))
  return { ...saved, entries, partitions, shares: [], defaults: [] }
}

/** The snapshot's manifests, by the prefix of their objects. */
export function treesOf({ partitions }: Snapshot): Map<string, Manifest> {
  const trees = new Map<string, Manifest>()
  for (const [key, { tier, copy }] of Object.entries(partitions)) {
    if (tier !== undefined) trees.set(prefixOf(key), tier)
    if (copy !== undefined) trees.set(copyPrefixOf(key, copy), copy)
  }
  return trees
}

/** The keys of the packs that hold the snapshot's tails, each with the size that it must at least have. */
export function* gatherPacks({ partitions }: Pick<Snapshot, 'partitions'>): Coroutine<Map<string, number>> {
  const sizes = new Map<string, number>()
  for (const { tail } of Object.values(partitions)) {
    for (const { pack, position, size } of tail?.pieces ?? []) {
      sizes.set(pack, Math.max(position + size, sizes.get(pack) ?? 0))
    }
    yield
  }
  return new Map(Array.from(sizes, ([pack, size]) => [packKey(pack), size]))
}

export const downloadSizeOf = ({ copy, tail }: SavedPartition): number => (copy?.size ?? 0) + tailSize(tail)

export function savedPartitionsOf({ partitions }: Snapshot, { id, partitionCount }: SavedTopic) {
  return Array.from({ length: partitionCount }).flatMap((_, partition) => {
    const key = partitionKey(id, partition)
    const saved = partitions[key]
    return saved ? { ...saved, key, partition, size: (saved.tier?.size ?? 0) + downloadSizeOf(saved) } : []
  })
}

export interface Figures {
  readonly topicCount: number
  /** The bytes that a restore leaves in the bucket, and those that it downloads. */
  readonly tieredSize: number
  readonly downloadSize: number
  /** What a restore would lack although nobody has excluded it, in words. Absent if there is nothing. */
  readonly omissions?: readonly string[]
}

export function figuresOf({ topics, partitions, omitted }: Snapshot): Figures {
  const saved = Object.values(partitions)
  const omissions = [...omissionsOf(omitted)]
  return {
    topicCount: topics.length,
    tieredSize: saved.reduce((all, { tier }) => all + (tier?.size ?? 0), 0),
    downloadSize: saved.reduce((all, one) => all + downloadSizeOf(one), 0),
    ...(omissions.length > 0 && { omissions }),
  }
}

function* omissionsOf(omitted: Snapshot['omitted']): Generator<string> {
  const { [OMITTED.topics]: topics, [OMITTED.instances]: instances, [OMITTED.tokens]: tokens, ...kinds } = omitted
  const secrets = Object.keys(kinds).filter((kind) => kind !== OMITTED.configs && !UNRESTORED_KINDS.test(kind))
  if (secrets.length > 0) yield `what has secrets, and is saved only under a master key (${secrets.sort().join(', ')})`
  if (tokens) yield `${tokens} of the delegation tokens, which release 0.8 did not save`
  if (topics) yield `the records of ${topics} of the topics, which only milena.backup.enable=true saves`
  if (instances) yield `the records of ${instances} of the dedicated instances, which have no current backup`
}

/** How many topics and dedicated instances have no records in the bucket, although nobody has excluded them. */
export interface Unsaved {
  readonly topics: number
  readonly instances: number
}

/** `isSealed`: the snapshot will be encrypted, so it may hold secrets. */
export function stateOf(image: MetadataImage, catalog: Catalog, isSealed: boolean, unsaved: Unsaved): ClusterState {
  const omitted: Record<string, number> = {
    ...(unsaved.topics > 0 && { [OMITTED.topics]: unsaved.topics }),
    ...(unsaved.instances > 0 && { [OMITTED.instances]: unsaved.instances }),
  }
  const keeps = (what: string, isKept: boolean): boolean => {
    if (!isKept) omitted[what] = (omitted[what] ?? 0) + 1
    return isKept
  }
  const topics = topicsToSave(image).map(({ name, id, partitions }) => ({
    name,
    id,
    replicationFactor: replicationFactorOf(image, name, partitions[0]!),
    partitionCount: partitions.length,
    leaderEpoch: partitions.reduce((highest, { leaderEpoch }) => Math.max(highest, leaderEpoch), 0),
  }))
  const configs = [...image.configs].flatMap(([{ type, name }, all]) => {
    if (isHistory(type, name)) return []
    const values = [...all].filter(([key]) => {
      if ((key === CONTROLLER_ANNOTATIONS && type !== RESOURCE.group) || key.includes('.replication.throttled.'))
        return false
      if (type !== RESOURCE.broker) return true
      if (key === UNCONFIRMED) return false
      const isClear = (brokerConfigRow(key)?.type ?? 'PASSWORD') !== 'PASSWORD'
      return keeps(OMITTED.configs, name === '' && (isSealed || isClear))
    })
    // Only these annotations outlast the cluster. They tell a user's min.insync.replicas from a default.
    const { hasChosenMinIsr, hasDefaultMinIsr } = annotationsIn(all)
    const origin = annotationsText({ hasChosenMinIsr, hasDefaultMinIsr })
    if (origin !== null) values.push([CONTROLLER_ANNOTATIONS, origin])
    return values.length === 0 ? [] : { type, name, values }
  })
  const records = [...image.keyedRecords]
    .filter(([key]) => RESTORED_RECORDS.test(key))
    .map(([key, { bytes }]) => [key, Buffer.from(bytes).toString('base64')] as const)
  const entries = catalog.kinds().flatMap((kind) => {
    if (BUCKET_KINDS.test(kind.name)) return []
    const isKept = !UNRESTORED_KINDS.test(kind.name) && (isSealed || CLEAR_KINDS.test(kind.name))
    return catalog
      .list(kind)
      .flatMap(({ key, value }) => (keeps(kind.name, isKept) ? [[kind.name, key, value] as const] : []))
  })
  return { topics, configs, records, nextProducerId: String(image.nextProducerId), entries, omitted }
}

/** The configs of a topic or of the cluster. */
export function savedConfigsOf({ configs }: Snapshot, type: number, name: string): ReadonlyMap<string, string> {
  return new Map(configs.find((one) => one.type === type && one.name === name)?.values)
}

/** A topic that has not regained its replicas since an earlier restore is still owed them. */
function replicationFactorOf({ configs }: MetadataImage, name: string, partition: PartitionImage): number {
  const { restoredReplicas = 0, hasChosenReplicas } = topicAnnotations(configs, name)
  return Math.max(finalReplicas(partition).length, hasChosenReplicas ? 0 : restoredReplicas)
}

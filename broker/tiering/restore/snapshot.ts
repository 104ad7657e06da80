// The state of a cluster that a restore needs besides the records: topics, configs, ACLs, users, the catalog with its
// manifests and keys, the groups' offsets and the schemas.

import { groupOffsets } from '../../../client/admin/group-offsets.ts'
import { listGroups } from '../../../client/admin/groups.ts'
import { hasCode } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../host/scheduling/in-windows.ts'
import { NOTES } from '../../../protocol/controller-notes.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { GroupType } from '../../../protocol/group-types.ts'
import { AUDIT_TOPIC, GROUP_TOPIC, MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import { brokerConfigRow } from '../../config/broker-configs.ts'
import { finalReplicas } from '../../controller/balance/assignments.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { topicNotes } from '../../metadata/controller-notes.ts'
import { type ConfigResource, type MetadataImage, type PartitionImage, RESOURCE } from '../../metadata/image.ts'
import type { SavedSchemas } from './saved-schemas.ts'

/** These describe processes and work in progress, which end with the cluster. */
const UNRESTORED_KINDS = /^(instance(-.*)?|queue-move-tasks|reassignment-throttle|tiered-bucket)$/
/** Without a master key only these are kept. They hold no secret but salted hashes of passwords. */
const CLEAR_KINDS = /^(tiered-partition|data-keys|project|project-name|user|user-name|queue|queue-status)$/
const RESTORED_RECORDS = /^(acl|scram|quota)\//

export interface SavedTopic {
  readonly name: string
  readonly id: string
  readonly replicationFactor: number
  readonly partitionCount: number
  /** The highest of its partitions. */
  readonly leaderEpoch: number
}

export interface SavedGroup {
  readonly id: string
  readonly type: GroupType
  readonly offsets: readonly (readonly [topic: string, partition: number, offset: number])[]
}

export interface Snapshot {
  readonly topics: readonly SavedTopic[]
  readonly configs: readonly (ConfigResource & { readonly values: readonly (readonly [string, string])[] })[]
  /** Metadata records by their key in the image, in base64. */
  readonly records: readonly (readonly [key: string, bytes: string])[]
  /** In decimal. */
  readonly nextProducerId: string
  readonly entries: readonly (readonly [kind: string, key: string, value: unknown])[]
  /** How many things of each kind were left out. */
  readonly omitted: Readonly<Record<string, number>>
  readonly groups: readonly SavedGroup[]
  /** null if the registry has no topic. */
  readonly schemas?: SavedSchemas | null
}

/** `isSealed`: the snapshot will be encrypted, so it may hold secrets. */
export function snapshotOf(image: MetadataImage, catalog: Catalog, isSealed: boolean): Omit<Snapshot, 'groups'> {
  const omitted: Record<string, number> = {}
  const keeps = (what: string, isKept: boolean): boolean => {
    if (!isKept) omitted[what] = (omitted[what] ?? 0) + 1
    return isKept
  }
  const topics = [...image.topics.values()]
    .filter(({ name }) => !isOwnTopic(name))
    .map(({ name, id, partitions }) => ({
      name,
      id,
      replicationFactor: replicationFactorOf(image, name, partitions[0]!),
      partitionCount: partitions.length,
      leaderEpoch: partitions.reduce((highest, { leaderEpoch }) => Math.max(highest, leaderEpoch), 0),
    }))
  const configs = [...image.configs].flatMap(([{ type, name }, all]) => {
    if (type === RESOURCE.topic && isOwnTopic(name)) return []
    const values = [...all].filter(([key]) => {
      if ((key === NOTES && type !== RESOURCE.group) || key.includes('.replication.throttled.')) return false
      if (type !== RESOURCE.broker) return true
      const isClear = (brokerConfigRow(key)?.type ?? 'PASSWORD') !== 'PASSWORD'
      return keeps('broker-config', name === '' && (isSealed || isClear))
    })
    return values.length === 0 ? [] : { type, name, values }
  })
  const records = [...image.keyedRecords]
    .filter(([key]) => (key.startsWith('token/') ? keeps('delegation-token', false) : RESTORED_RECORDS.test(key)))
    .map(([key, { bytes }]) => [key, Buffer.from(bytes).toString('base64')] as const)
  const entries = catalog.kinds().flatMap((kind) => {
    if (kind.name === 'tiered-bucket') return []
    const isKept = !UNRESTORED_KINDS.test(kind.name) && (isSealed || CLEAR_KINDS.test(kind.name))
    return catalog
      .list(kind)
      .flatMap(({ key, value }) => (keeps(kind.name, isKept) ? [[kind.name, key, value] as const] : []))
  })
  return { topics, configs, records, nextProducerId: String(image.nextProducerId), entries, omitted }
}

/** A topic that has not regained its replicas since an earlier restore is still owed them. */
function replicationFactorOf({ configs }: MetadataImage, name: string, partition: PartitionImage): number {
  const { restoredReplicas = 0, hasChosenReplicas } = topicNotes(configs, name)
  return Math.max(finalReplicas(partition).length, hasChosenReplicas ? 0 : restoredReplicas)
}

/**
 * A restored cluster creates these when it needs them. The other internal topics are restored empty, because one node
 * alone could not create them with their configured number of replicas.
 */
const isOwnTopic = (name: string): boolean => name === AUDIT_TOPIC || name === MOVES_TOPIC

/** Rejects unless it has every group, because an incomplete snapshot would replace a complete one. */
export async function savedGroups(client: KafkaClient, image: MetadataImage): Promise<SavedGroup[]> {
  const coordinators = image.topics.byName(GROUP_TOPIC)?.partitions
  if (coordinators === undefined) return []
  if (coordinators.some(({ leader }) => leader < 0)) throw new Error(`a partition of ${GROUP_TOPIC} has no leader`)
  const { groups, failures } = await listGroups(client)
  if (failures.length > 0) throw failures[0]!.error
  const save = async ({ id, type }: Pick<SavedGroup, 'id' | 'type'>): Promise<SavedGroup> => {
    const offsets = await groupOffsets(client, { id, type }).catch((error: unknown) => {
      if (hasCode(error, ErrorCode.GROUP_ID_NOT_FOUND)) return []
      throw error
    })
    return { id, type, offsets: offsets.map(({ topic, partition, offset }) => [topic, partition, Number(offset)]) }
  }
  return (await mapInWindows(groups, save, OUTER_WINDOW_SIZE)).filter(({ offsets }) => offsets.length > 0)
}

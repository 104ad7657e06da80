// Brings the resources of one queue into line with its definition. Every step is idempotent, so after a crash or a
// failure the whole is simply repeated. ACLs are created first and deleted last: no resource exists without them.

import type { ServicePort } from '../../../broker/api/service-port.ts'
import { ABSENT, check, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { isResultsName, resultsName } from '../../../broker/metadata/derived-topics.ts'
import { isKafkaMode } from '../../../protocol/queue-settings.ts'
import { type Group, QUEUE_STATUSES, QUEUES, type Queue, resultsOf, topicOf } from '../definition.ts'
import { keepReferences } from '../references.ts'
import { resumeRestore } from '../restore/resume.ts'
import { groupPatterns, queuePatterns, wantedAcls } from './acls.ts'
import { type Admin, AdminFailure, AdminRefusal } from './admin.ts'
import { groupTopics, shareGroupsOf, type WantedTopic, wantedTopics } from './resources.ts'
import { mayEndStandstill } from './standstill.ts'

const BACKUP_ENABLE = 'milena.backup.enable'

export interface ApplyContext {
  readonly services: ServicePort
  readonly admin: Admin
  /** By queue id, the version and the topics for which this leader has started the share groups. */
  readonly started: Map<string, string>
}

/** Resolves to false during a restore, and while Kafka consumers are still members of deleted groups. */
export async function applyQueue(context: ApplyContext, entry: Entry<Queue>): Promise<boolean> {
  const { services, admin } = context
  const { catalog } = services
  const { key: id, value: queue, revision } = entry
  const maxAcls = services.config.get('milena.queues.max.acls')
  // A queue keeps the ACLs that it has from an earlier release or a higher limit, until it needs more.
  const setAcls = (of: Queue) =>
    admin.setAcls(queuePatterns(of), (count) => wantedAcls(services, of, Math.max(count, maxAcls))).then(() => of)
  const refusals: AdminRefusal[] = []
  const wanted = await setAcls(queue).catch((error: unknown) => {
    if (!(error instanceof AdminRefusal)) throw error
    refusals.push(error)
    return setAcls(withoutNewResults(services, queue))
  })
  if (queue.download !== undefined && !queue.isDeleted) {
    await resumeRestore(services, entry)
    return false
  }
  const deletedTopics = queue.deletedGroups.flatMap((group) => groupTopics(queue, group))
  for (const { name } of queue.isDeleted ? [...wantedTopics(queue), ...deletedTopics] : deletedTopics) {
    await admin.deleteTopic(name)
  }
  if (queue.isDeleted) await keepReferences(services, queue)
  const consumerGroupIds = queue.isDeleted ? [] : await createResources(context, wanted, refusals)
  if (refusals.length > 0 && !queue.isDeleted && lacksPartitions(services, queue)) {
    services.host.logger.warn('queues: priorities are turned off again', { queue: id, error: refusals[0]!.message })
    const settings = { ...queue.settings, hasPriorities: false }
    await catalog.write([put(QUEUES, id, { ...queue, settings, version: queue.version + 1 }, revision)])
    return false
  }
  const status = catalog.get(QUEUE_STATUSES, id)
  if (status?.value.version !== queue.version) {
    // A request can succeed while this node's metadata lags, and the offset has to cover the groups' configs.
    await admin.catchUp()
    const applied = { version: queue.version, metadataOffset: services.metadata.image.offset, consumerGroupIds }
    await catalog.write([check(QUEUES, id, revision), put(QUEUE_STATUSES, id, applied, status?.revision ?? ABSENT)])
  }
  const doomed = queue.isDeleted ? [...queue.groups, ...queue.deletedGroups] : queue.deletedGroups
  const remaining: Group[] = []
  for (const group of doomed) if (!(await deleteGroup(admin, queue, group))) remaining.push(group)
  if (queue.isDeleted && remaining.length === 0) {
    await admin.setAcls(queuePatterns(queue), () => [])
    context.started.delete(id)
    const statusRevision = catalog.get(QUEUE_STATUSES, id)?.revision ?? ABSENT
    await catalog.write([remove(QUEUES, id, revision), remove(QUEUE_STATUSES, id, statusRevision)])
  } else if (!queue.isDeleted && remaining.length < doomed.length) {
    await catalog.write([put(QUEUES, id, { ...queue, deletedGroups: remaining }, revision)])
  }
  if (refusals.length > 0) throw refusals[0]
  return remaining.length === 0
}

/**
 * Resolves to the ids of the groups that cannot become share groups. A topic whose new configs are refused keeps its
 * old ones and adds to `refusals`, so that it does not hold up every later change of the queue. Neither does a topic
 * for results that cannot be created.
 */
async function createResources({ services, admin, started }: ApplyContext, queue: Queue, refusals: AdminRefusal[]) {
  const canBeTiered = services.config.get('remote.log.storage.system.enable')
  const topics = wantedTopics(queue, canBeTiered, mayEndStandstill(services.metadata.image, topicOf(queue)))
  const missing = new Set<string>()
  for (const topic of topics.map((one) => withBackupChoice(services, queue, one))) {
    await admin.ensureTopic(topic).catch((error: unknown) => {
      const exists = services.metadata.image.topics.byName(topic.name) !== undefined
      if (!(error instanceof AdminRefusal && (exists || isResultsName(topic.name)))) throw error
      if (!exists) missing.add(topic.name)
      refusals.push(error)
    })
  }
  for (const { groupId, configs } of queue.groups.flatMap((group) => shareGroupsOf(queue, group))) {
    await admin.setGroupConfigs(groupId, configs)
  }
  const images = topics.flatMap(({ name }) => (missing.has(name) ? [] : services.metadata.image.topics.byName(name)))
  if (images.includes(undefined)) throw new AdminFailure('a new topic is not in the metadata of this node yet')
  const layout = [queue.version, ...images.map((image) => `${image?.id}:${image?.partitions.length}`)].join()
  const status = services.catalog.get(QUEUE_STATUSES, queue.id)?.value
  if (started.get(queue.id) === layout && status?.version === queue.version) return status.consumerGroupIds
  const consumerGroupIds: string[] = []
  // In the Kafka modes a group's first use decides its kind.
  const used = queue.groups.filter(({ labelRule }) => labelRule !== null || !isKafkaMode(queue.mode))
  for (const { groupId, topic } of used.flatMap((group) => shareGroupsOf(queue, group))) {
    if (!(await admin.startShareGroup(groupId, topic))) consumerGroupIds.push(groupId)
  }
  started.set(queue.id, layout)
  return consumerGroupIds
}

/** The cluster may have lost the room for the priorities since it was checked. High and low sends could only fail. */
function lacksPartitions({ metadata }: ServicePort, queue: Queue): boolean {
  const { name, minPartitionCount = 0 } = wantedTopics(queue)[0]!
  return metadata.image.topics.byName(name)!.partitions.length < minPartitionCount
}

/** A topic must not be created without its ACLs, and the rest of the queue must not wait for those. */
function withoutNewResults({ metadata }: ServicePort, queue: Queue): Queue {
  const groups = queue.groups.map((group) => {
    const { hasResults: _, ...without } = group
    return metadata.image.topics.byName(resultsName(group.id)) === undefined ? without : group
  })
  return { ...queue, groups }
}

/** Results are backed up exactly if their queue's topic is, which the operator may have chosen for that topic alone. */
function withBackupChoice({ config }: ServicePort, queue: Queue, topic: WantedTopic): WantedTopic {
  if (!queue.groups.some((group) => resultsOf(group) === topic.name)) return topic
  const choice = config.topicConfigs(topicOf(queue)).get(BACKUP_ENABLE) ?? null
  return { ...topic, configs: { ...topic.configs, [BACKUP_ENABLE]: choice } }
}

async function deleteGroup(admin: Admin, queue: Queue, group: Group): Promise<boolean> {
  for (const { groupId } of shareGroupsOf(queue, group)) if (!(await admin.deleteGroup(groupId))) return false
  await admin.setAcls(groupPatterns(queue, [group]), () => [])
  return true
}

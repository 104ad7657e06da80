// The topics and groups that Milena manages. The cluster-wide routes list them, but do not read, write or delete them,
// whatever the authorizer's settings: internal topics hold secrets, and only a queue's own routes apply its policies.

import type { Denial, ServicePort } from '../../../../broker/api/service-port.ts'
import { DELAY_ENABLE, delayTargetOf, viewSourceOf } from '../../../../broker/metadata/derived-topics.ts'
import type { Operation } from '../../../../protocol/acl.ts'
import { isInternalTopic, METADATA_TOPIC } from '../../../../protocol/internal-topics.ts'
import { QUEUE_RESOURCE } from '../../../../protocol/messages/cluster/name-queues.ts'
import type { Caller } from '../../../caller.ts'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import { contains } from '../../../http/paging.ts'
import { PROJECTS } from '../../../identity/user-store.ts'
import { type Queue, resultsOf, topicOf } from '../../../queues/definition.ts'
import { wantedTopics } from '../../../queues/reconcile/resources.ts'
import { labelOf, QueueParts } from '../../../queues/resource-names.ts'
import { type AdminContext, authorize } from '../context.ts'
import type { OwningQueue, QueueLabels, TopicKind } from './schemas.ts'

/** For one request. */
export class Ownership {
  readonly #services: ServicePort
  readonly #parts: QueueParts

  constructor(services: ServicePort) {
    this.#services = services
    this.#parts = new QueueParts(services.catalog)
  }

  /** For decisions. A queue's resources can reach this node's metadata before the queue reaches its catalog. */
  static async of(services: ServicePort, name: string): Promise<Ownership> {
    if (QUEUE_RESOURCE.test(name)) await services.catalog.sync()
    return new Ownership(services)
  }

  queueOf(type: 'topic' | 'group', name: string): Queue | undefined {
    return this.#parts.of(type, name)?.queue
  }

  /** As OwningQueue. */
  shownQueue(type: 'topic' | 'group', name: string): OwningQueue | null {
    const queue = this.queueOf(type, name)
    if (queue === undefined) return null
    const project = this.#services.catalog.get(PROJECTS, queue.projectId)?.value
    return { id: queue.id, name: queue.name, project_id: queue.projectId, project_name: project?.name ?? null }
  }

  /** What users call the topic or group; undefined unless it belongs to a queue. */
  labelOf(name: string): string | undefined {
    const part = this.#parts.of('topic', name) ?? this.#parts.of('group', name)
    return part && labelOf(part)
  }

  /** Whether the name or its label contains the text. */
  matches(name: string, search: string | undefined): boolean {
    return contains(name, search) || contains(this.labelOf(name) ?? '', search)
  }

  /** The member `queue_labels` of a response that has these names. */
  labelsOf(names: Iterable<string>): { queue_labels?: QueueLabels } {
    const entries = [...names].map((name) => [name, this.labelOf(name)]).filter(([, label]) => label !== undefined)
    return entries.length === 0 ? {} : { queue_labels: Object.fromEntries(entries) }
  }

  kindOf(topic: string): TopicKind {
    const { configs } = this.#services.metadata.image
    if (isInternalTopic(topic) || topic === METADATA_TOPIC) return 'internal'
    if (delayTargetOf(configs, topic) !== null) return 'inlet'
    const queue = this.queueOf('topic', topic)
    if (queue?.groups.some((group) => resultsOf(group) === topic)) return 'results'
    if (queue !== undefined) return topic.startsWith(topicOf(queue)) ? 'queue' : 'dead-letters'
    return viewSourceOf(configs, topic) === null ? 'topic' : 'view'
  }

  /** Whether Milena decides on this config of the topic. */
  isManagedConfig(topic: string, config: string): boolean {
    const kind = this.kindOf(topic)
    if (kind === 'internal' || kind === 'inlet' || config.startsWith('milena.view.')) return true
    const queue = this.queueOf('topic', topic)
    if (queue === undefined) return false
    const wanted = wantedTopics(queue).find(({ name }) => name === topic)
    return config === DELAY_ENABLE || Object.hasOwn(wanted?.configs ?? {}, config)
  }

  /** Why these routes leave the resource alone, as a sentence without its full stop; null if they do not. */
  refusalOf(type: 'topic' | 'group', name: string): string | null {
    if (type === 'topic' && this.kindOf(name) === 'internal') return `The topic ${name} is internal to the brokers`
    const queue = this.queueOf(type, name)
    if (queue === undefined) return null
    return `The ${type} ${name} belongs to the queue ${queue.name}; use /v2/${queue.projectId}/queues/${queue.id}`
  }
}

/** Audits the denial, and returns its 403. */
export function managedFailure(
  { services }: AdminContext,
  caller: Caller,
  request: Pick<Denial, 'operation' | 'resourceType' | 'resourceName'>,
  refusal: string,
): ApiFailure {
  services.audit.denied(caller, { api: 'REST', ...request, reason: 'managed by Milena', acl: null })
  return new ApiFailure(403, DMS_ERROR.denied, `${refusal}.`)
}

/** Throws a 403, and audits it, if the ACLs deny the operation or Milena manages the resource. */
export async function authorizeUnmanaged(
  context: AdminContext,
  caller: Caller,
  operation: Operation,
  resourceType: 'topic' | 'group',
  resourceName: string,
): Promise<void> {
  const { services } = context
  authorize(context, caller, operation, resourceType, resourceName)
  const refusal = (await Ownership.of(services, resourceName)).refusalOf(resourceType, resourceName)
  if (refusal !== null) throw managedFailure(context, caller, { operation, resourceType, resourceName }, refusal)
  // A view holds copies of its source's records.
  const isTopicRead = operation === 'read' && resourceType === 'topic'
  const source = isTopicRead ? viewSourceOf(services.metadata.image.configs, resourceName) : null
  if (source !== null && QUEUE_RESOURCE.test(source)) await authorizeUnmanaged(context, caller, 'read', 'topic', source)
}

// The topics and groups that Milena manages. The cluster-wide routes list them, but do not read, write or delete them,
// whatever the authorizer's settings: internal topics hold secrets, and only a queue's own routes apply its policies.

import type { Denial, ServicePort } from '../../../../broker/api/service-port.ts'
import { DELAY_ENABLE, delayTargetOf, inletName, viewSourceOf } from '../../../../broker/metadata/derived-topics.ts'
import type { Operation } from '../../../../protocol/acl.ts'
import { isInternalTopic, METADATA_TOPIC } from '../../../../protocol/internal-topics.ts'
import { owningGroup } from '../../../../protocol/subscribers.ts'
import type { Caller } from '../../../caller.ts'
import { ApiFailure, DMS_ERROR } from '../../../http/failure.ts'
import { PROJECTS } from '../../../identity/user-store.ts'
import { QUEUES, type Queue, topicOf } from '../../../queues/definition.ts'
import { wantedTopics } from '../../../queues/reconcile/resources.ts'
import { type AdminContext, authorize } from '../context.ts'
import type { TopicKind } from './schemas.ts'

/** Occurs in the names of the queues' topics and groups (queues/definition.ts). Dead letters have any prefix. */
const QUEUE_RESOURCE = /(k-[0-9a-f]{32}|g)-[0-9a-f]{8}-/

/** For one request. */
export class Ownership {
  readonly #services: ServicePort
  readonly #byTopic = new Map<string, Queue>()
  readonly #byGroup = new Map<string, Queue>()

  constructor(services: ServicePort) {
    this.#services = services
    for (const { value: queue } of services.catalog.list(QUEUES)) {
      this.#byTopic.set(topicOf(queue), queue).set(inletName(topicOf(queue)), queue)
      for (const { id, deadLetters } of [...queue.groups, ...queue.deletedGroups]) {
        this.#byGroup.set(id, queue)
        if (deadLetters === null) continue
        this.#byGroup.set(deadLetters, queue)
        this.#byTopic.set(deadLetters, queue)
      }
    }
  }

  /** For decisions. A queue's resources can reach this node's metadata before the queue reaches its catalog. */
  static async of(services: ServicePort, name: string): Promise<Ownership> {
    if (QUEUE_RESOURCE.test(name)) await services.catalog.sync()
    return new Ownership(services)
  }

  queueOf(type: 'topic' | 'group', name: string): Queue | undefined {
    return type === 'topic' ? this.#byTopic.get(name) : this.#byGroup.get(owningGroup(name))
  }

  /** As OwningQueue. */
  shownQueue(type: 'topic' | 'group', name: string) {
    const queue = this.queueOf(type, name)
    if (queue === undefined) return null
    const project = this.#services.catalog.get(PROJECTS, queue.projectId)?.value
    return { id: queue.id, name: queue.name, project_id: queue.projectId, project_name: project?.name ?? null }
  }

  kindOf(topic: string): TopicKind {
    const { configs } = this.#services.metadata.image
    if (isInternalTopic(topic) || topic === METADATA_TOPIC) return 'internal'
    if (delayTargetOf(configs, topic) !== null) return 'inlet'
    const queue = this.#byTopic.get(topic)
    if (queue !== undefined) return topic.startsWith(topicOf(queue)) ? 'queue' : 'dead-letters'
    return viewSourceOf(configs, topic) === null ? 'topic' : 'view'
  }

  /** Whether Milena decides on this config of the topic. */
  isManagedConfig(topic: string, config: string): boolean {
    const kind = this.kindOf(topic)
    if (kind === 'internal' || kind === 'inlet' || config.startsWith('milena.view.')) return true
    const queue = this.#byTopic.get(topic)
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

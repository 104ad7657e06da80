// Which topics and groups the cluster-wide routes show to a caller. Beside the ACLs, the policies of queues apply,
// because without an authorizer there are no ACLs. They do not apply to administrators, or a project could hide its
// topics from the operator.

import { Access, type ServicePort } from '../../../broker/api/service-port.ts'
import type { Operation } from '../../../protocol/acl.ts'
import type { Caller } from '../../caller.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import { topicOf } from '../../queues/definition.ts'
import { effectOf } from '../../queues/policies.ts'
import { type AdminContext, authorize } from './context.ts'
import { Ownership } from './topics/ownership.ts'

type Kind = 'topic' | 'group'

/** For one request. */
export class Visibility {
  readonly #services: ServicePort
  readonly #caller: Caller
  readonly #access: Access
  readonly #ownership: Ownership

  constructor(services: ServicePort, caller: Caller, ownership = new Ownership(services)) {
    this.#services = services
    this.#caller = caller
    this.#access = new Access(services, caller, 'REST')
    this.#ownership = ownership
  }

  shows(type: Kind, name: string): boolean {
    return this.#access.allows('describe', type, name) && !this.isDeniedByPolicy(type, name)
  }

  isDeniedByPolicy(type: Kind, name: string): boolean {
    const queue = this.#ownership.queueOf(type, name)
    if (queue === undefined || this.#caller.domainRole === 'admin') return false
    // A role on the domain makes the caller a member of the queue's project.
    const actor = { userId: this.#caller.user.id, projectId: queue.projectId }
    const isOfGroup = type === 'group' || !name.startsWith(topicOf(queue))
    return effectOf(queue, actor, isOfGroup ? 'GetGroups' : 'GetQueue') === 'Deny'
  }

  /** The topics in which a group's offsets may be shown; undefined if no policy denies any. */
  topicsOfOffsets(): ReadonlySet<string> | undefined {
    const names = Array.from(this.#services.metadata.image.topics.values(), ({ name }) => name)
    const shown = names.filter((name) => !this.isDeniedByPolicy('topic', name))
    return shown.length === names.length ? undefined : new Set(shown)
  }
}

/** Throws a 403, and audits it, if the ACLs deny the operation or a queue's policy denies a look at the resource. */
export async function authorizeLook(
  context: AdminContext,
  caller: Caller,
  operation: Operation,
  resourceType: Kind,
  resourceName: string,
): Promise<void> {
  const { services } = context
  authorize(context, caller, operation, resourceType, resourceName)
  const visibility = new Visibility(services, caller, await Ownership.of(services, resourceName))
  if (!visibility.isDeniedByPolicy(resourceType, resourceName)) return
  services.audit.denied(caller, { api: 'REST', operation, resourceType, resourceName, reason: 'policy', acl: null })
  throw new ApiFailure(403, DMS_ERROR.denied, `A policy of its queue denies the ${resourceType} ${resourceName}.`)
}

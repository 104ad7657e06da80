// Decides whether a schedule's owner may send to its queue at present.

import { BROKER } from '../../../broker/api/service-port.ts'
import { NO_GROUPS } from '../../../protocol/acl.ts'
import { includesRole } from '../../caller.ts'
import { principalOf } from '../../identity/principals.ts'
import { groupsOf, PROJECTS, roleOf, USERS } from '../../identity/user-store.ts'
import type { QueueNode } from '../context.ts'
import { type Queue, topicOf } from '../definition.ts'
import { ACTIONS } from '../policies.ts'
import type { Schedule } from './entries.ts'

/** Why the owner may not send, or null. */
export function ownerRefusal(node: QueueNode, queue: Queue, schedule: Schedule): string | null {
  const { catalog, host } = node.services
  const { owner, projectId } = schedule
  const { role } = ACTIONS.ProduceMessages
  if (!catalog.get(PROJECTS, projectId)?.value.isEnabled) return 'The project is disabled.'
  // The broker owns the schedules of the resource file that it has applied at its start.
  if (owner.id !== BROKER.principal) {
    const user = catalog.get(USERS, owner.id)?.value
    if (user === undefined) return `The owner ${owner.name} has been deleted.`
    if (!user.isEnabled) return `The owner ${user.name} is disabled.`
    const hasExpired = user.provider !== undefined && user.provider.untilMs <= host.clock.now()
    if (hasExpired) return `The single sign-on session of the owner ${user.name} has ended.`
    if (!includesRole(roleOf(user, projectId), role)) return `The owner ${user.name} no longer has the role ${role}.`
  }
  if (node.access.allows(requesterOf(node, schedule), 'ProduceMessages', queue)) return null
  return `A policy or an ACL forbids the owner ${ownerName(node, schedule)} to send to the queue.`
}

export function auditRefusal(node: QueueNode, queue: Queue, schedule: Schedule): void {
  node.services.audit.denied(requesterOf(node, schedule), {
    api: 'DMS:ProduceMessages',
    operation: 'write',
    resourceType: 'topic',
    resourceName: topicOf(queue),
    reason: 'the owner of a schedule may not send',
    acl: null,
  })
}

/** A user can be renamed, so the stored name is only for one who is gone. */
export const ownerName = ({ services }: QueueNode, { owner }: Schedule): string =>
  services.catalog.get(USERS, owner.id)?.value.name ?? owner.name

function requesterOf(node: QueueNode, schedule: Schedule) {
  const { owner, projectId } = schedule
  const address = { clientHost: owner.host, clientPort: 0, listener: '', clientId: null }
  const user = node.services.catalog.get(USERS, owner.id)?.value
  const principal = owner.id === BROKER.principal ? owner.id : principalOf(node.services, user ?? owner)
  const groups = user === undefined ? NO_GROUPS : groupsOf(user)
  return { ...address, principal, groups, auditProjectId: projectId, user: owner, project: { id: projectId } }
}

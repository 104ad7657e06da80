// Adds names to audit records that have only ids, which say nothing after a deletion. A record is written before its
// call is authorized, and the caller's project can read it, so only that project's resources are named.

import type { AuditedResource } from '../../broker/api/service-port.ts'
import type { Call, Route } from '../http/route.ts'
import type { InstanceContext } from '../instances/context.ts'
import type { Keys } from '../keys/keys.ts'
import type { QueueContext } from '../queues/context.ts'

type NameOf = (projectId: string, resource: AuditedResource) => string | undefined

export function withAuditedNames(nameOf: NameOf, routes: readonly Route[]): Route[] {
  function named({ caller }: Call, resource: AuditedResource): AuditedResource {
    const name = caller?.project ? nameOf(caller.project.id, resource) : undefined
    return name === undefined ? resource : { type: resource['type'] ?? null, name, ...resource }
  }
  return routes.map((row) => {
    const { audit } = row
    if (audit === null) return row
    return { ...row, audit: { ...audit, resources: (call) => audit.resources(call).map((one) => named(call, one)) } }
  })
}

export const queueNames =
  ({ store }: QueueContext): NameOf =>
  (projectId, { type, id, queue: queueId }) => {
    const queue = store.get(String(type === 'queue' ? id : queueId))
    if (queue?.projectId !== projectId) return undefined
    return type === 'queue' ? queue.name : queue.groups.find((group) => group.id === id)?.name
  }

export const instanceNames =
  ({ store }: InstanceContext): NameOf =>
  (projectId, { type, id }) => {
    const instance = type === 'kafka' ? store.get(String(id)) : undefined
    return instance?.projectId === projectId ? instance.name : undefined
  }

export const keyNames =
  (keys: Keys): NameOf =>
  (projectId, { type, id }) =>
    type === 'cmk' ? keys.list(projectId).find((key) => key.id === id)?.alias : undefined

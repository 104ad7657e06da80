// Adds the names of queues and groups to audit records that have only their ids, which say nothing after a deletion.

import type { AuditedResource } from '../../../../broker/api/service-port.ts'
import type { Call, Route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'

export function withAuditedNames({ store }: QueueContext, routes: readonly Route[]): Route[] {
  function named({ caller }: Call, resource: AuditedResource): AuditedResource {
    const { type, id } = resource
    const queue = store.get(String(type === 'queue' ? id : resource['queue']))
    // The record is written before the call is authorized, and the caller's project can read it.
    if (queue === undefined || queue.projectId !== caller?.project?.id) return resource
    const name = type === 'queue' ? queue.name : queue.groups.find((group) => group.id === id)?.name
    return name === undefined ? resource : { type: type ?? null, name, ...resource }
  }
  return routes.map((row) => {
    const { audit } = row
    if (audit === null) return row
    return { ...row, audit: { ...audit, resources: (call) => audit.resources(call).map((one) => named(call, one)) } }
  })
}

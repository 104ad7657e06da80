// The audit trail of the whole cluster, for administrators.

import { createHash } from 'node:crypto'
import { Type } from 'typebox'
import { type AuditEvent, summaryOf } from '../../../../client/audit/events.ts'
import { matchesFilter } from '../../../../client/audit/filter.ts'
import { AUDIT_TOPIC } from '../../../../protocol/internal-topics.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import { QUEUES } from '../../../queues/definition.ts'
import { type AdminContext, authorize } from '../context.ts'
import { Ownership } from '../topics/ownership.ts'
import { Decimal } from '../values.ts'
import { scan } from './scan.ts'
import { Events, MAX_SHOWN_RESOURCES, Outcome } from './schemas.ts'

const MAX_RECORDS = 20_000

const filterText = (description: string) => Type.Optional(Type.String({ maxLength: 1000, description }))
const filterTime = Type.Optional(
  Type.Integer({ minimum: 0, maximum: 2 ** 53, description: 'Epoch milliseconds, inclusive' }),
)

const Query = Type.Object({
  from: filterTime,
  to: filterTime,
  user: filterText('A whole name or principal'),
  operation: filterText('A part of the name, in any letter case'),
  resource: filterText('A part of any value, in any letter case'),
  outcome: Type.Optional(Outcome),
  project_id: filterText("Only calls under this project's paths"),
  fold: Type.Optional(Type.Boolean({ default: false, description: 'Lists only the newest of similar events' })),
  cursor: Type.Optional(Decimal),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 1000, default: 50 })),
})

export const auditRoutes = (context: AdminContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/milena/v1/audit/events'],
    summary: `Lists audit events, the newest first, from up to ${MAX_RECORDS} records; go on at the cursor`,
    access: 'admin',
    query: Query,
    pool: 'audit_searches',
    responses: { 200: Events },
    audit: null,
    handle: async ({ caller, query, request: { signal } }) => {
      authorize(context, caller, 'read', 'topic', AUDIT_TOPIC)
      const { from: fromMs, to: toMs, project_id: project, cursor, fold, limit = 50, ...texts } = query
      const filter = { fromMs, toMs, project, ...texts }
      const before = cursor === undefined ? undefined : BigInt(cursor)
      const matches = (event: AuditEvent) => matchesFilter(event, filter)
      const options = { matches, limit, before, fromMs, maxRecords: MAX_RECORDS, isFolded: fold, signal }
      const { events, repetitions, next, remaining } = await scan(context, caller, options)
      const folded = Array.from(repetitions, ([key, { newest, count, since }]) => ({
        ...viewOf(context, newest),
        repetitions: { key: createHash('sha256').update(key).digest('base64url'), count, since },
      }))
      const names = events.flatMap(({ resources: [first = {}] }) => Object.values(first).map(String))
      return jsonResponse(200, {
        events: fold ? folded : events.map((event) => viewOf(context, event)),
        queue_labels: labelsOf(context, names),
        cursor: next === null ? null : String(next),
        remaining_records: String(remaining),
        audit_enabled: context.services.audit.isEnabled,
      })
    },
  }),
]

/** The routes of queues record a queue by its id, and the Kafka handlers by its topics and groups. */
function labelsOf({ services }: AdminContext, names: readonly string[]) {
  const queues = names.flatMap((name) => services.catalog.get(QUEUES, name)?.value ?? [])
  const byId = Object.fromEntries(queues.map(({ id, name }) => [id, name]))
  return { ...byId, ...new Ownership(services).labelsOf(names).queue_labels }
}

function viewOf({ userStore }: AdminContext, event: AuditEvent) {
  const { offset, project, clientHost, clientId, isForwarded, resources, acl, ...same } = event
  const { resourceType, resourceName, patternType, ...rule } = acl ?? {}
  return {
    offset: String(offset),
    ...same,
    groups: [...event.groups],
    project_id: project,
    project_name: project === null ? null : (userStore.project(project)?.value.name ?? null),
    client_host: clientHost,
    client_id: clientId,
    forwarded: isForwarded,
    summary: summaryOf(event),
    resources: resources.slice(0, MAX_SHOWN_RESOURCES),
    resource_count: resources.length,
    acl: acl && { ...rule, resource_type: resourceType, pattern_type: patternType, resource_name: resourceName },
  }
}

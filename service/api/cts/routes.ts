// The read API of the Cloud Trace Service: the audit events of the calls under one project's paths, as traces.
//
// The broker reads the topic in its own name, since a project's users have no access to it. `isOfProject` alone keeps
// the events of other projects and of the cluster from them.

import { type Static, Type } from 'typebox'
import { BROKER } from '../../../broker/api/service-port.ts'
import type { AuditEvent, AuditFields, AuditOutcome } from '../../../client/audit/events.ts'
import { matchesFilter } from '../../../client/audit/filter.ts'
import { ApiFailure, DMS_ERROR } from '../../http/failure.ts'
import { jsonResponse } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import { DOMAIN } from '../../identity/user-store.ts'
import type { QueueContext } from '../../queues/context.ts'
import { scan } from '../milena/audit/scan.ts'
import { MAX_SHOWN_RESOURCES } from '../milena/audit/schemas.ts'
import { Decimal, nullable } from '../milena/values.ts'
import { traceFilter } from './visibility.ts'

const TRACKER = 'system'
/** More than the console's scans read, because the OpenStack client asks only once and does not follow the marker. */
const MAX_RECORDS = 100_000

const RATINGS: Readonly<Record<AuditOutcome, string>> = {
  success: 'normal',
  partial: 'warning',
  failure: 'warning',
  denied: 'warning',
  unknown: 'incident',
}

/** DMS appends the outcome to the names of an instance's traces. */
const SUFFIXES: Readonly<Record<AuditOutcome, string>> = {
  success: 'Success',
  partial: 'Failure',
  failure: 'Failure',
  denied: 'Failure',
  unknown: '',
}

/** The operations that CTS knows under another name. */
const TRACE_NAMES = new Map([['updateQueuePolicies', 'update resource access policy']])

const Filter = Type.Optional(Type.String({ maxLength: 1000 }))
const Time = Type.Optional(Type.Integer({ minimum: 0, maximum: 2 ** 53, description: 'Epoch milliseconds, inclusive' }))

const Query = Type.Object({
  service_type: Filter,
  resource_type: Filter,
  resource_id: Filter,
  resource_name: Filter,
  trace_name: Filter,
  trace_id: Type.Optional(Decimal),
  trace_rating: Type.Optional(Type.String({ pattern: '^(normal|warning|incident|NORMAL|WARNING|INCIDENT)$' })),
  user: Filter,
  from: Time,
  to: Time,
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 200, default: 50 })),
  next: Type.Optional(Decimal),
})
type Query = Static<typeof Query>

const Trace = Type.Object({
  trace_id: Decimal,
  trace_name: Type.String(),
  trace_rating: Type.String(),
  trace_type: Type.String(),
  service_type: Type.String(),
  resource_type: Type.String(),
  resource_name: Type.String(),
  resource_id: Type.String(),
  source_ip: Type.String(),
  code: Type.String({ description: 'The HTTP status; empty for a denial or an unknown outcome' }),
  message: Type.Optional(Type.String()),
  request: Type.String({ description: 'JSON: the resources that the call named, not its body' }),
  response: Type.String({ description: 'JSON: the outcome' }),
  user: Type.String({ description: 'JSON' }),
  time: Type.Integer(),
  record_time: Type.Integer(),
  tracker_name: Type.String(),
})

const Tracker = Type.Object({ tracker_name: Type.String(), status: Type.Enum(['enabled', 'disabled']) })

export const ctsRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'GET',
    paths: [`/v1.0/{project_id}/${TRACKER}/trace`, `/v2.0/{project_id}/${TRACKER}/trace`],
    summary: "Lists the project's management calls and denials, the newest first",
    access: 'read-only',
    query: Query,
    pool: 'audit_searches',
    responses: {
      200: Type.Object({
        traces: Type.Array(Trace),
        meta_data: Type.Object({ count: Type.Integer(), marker: nullable(Decimal) }),
      }),
    },
    audit: null,
    handle: async ({ caller, query, request: { signal } }) => {
      const isOfProject = (event: AuditEvent) => event.project === caller.project.id
      await context.services.catalog.sync()
      const isShown = traceFilter(context, caller)
      const matches = (event: AuditEvent) => isOfProject(event) && isWanted(event, query) && isShown(event)
      const { trace_id: id, next: marker, limit = 50, from: fromMs } = query
      const place =
        id === undefined
          ? { before: marker === undefined ? undefined : BigInt(marker), maxRecords: MAX_RECORDS }
          : { before: BigInt(id) + 1n, maxRecords: 1 }
      const { events: scanned, next } = await scan(context, BROKER, { ...place, matches, limit, fromMs, signal })
      // A policy may have changed during the scan.
      const events = scanned.filter(traceFilter(context, caller.confirm()))
      const meta_data = { count: events.length, marker: next === null || id !== undefined ? null : String(next) }
      return jsonResponse(200, { traces: events.map(traceOf), meta_data })
    },
  }),
  route({
    method: 'GET',
    paths: ['/v1.0/{project_id}/tracker'],
    summary: 'Describes the only tracker, as a list of one unless it is named; milena.audit.enable controls it',
    access: 'read-only',
    query: Type.Object({ tracker_name: Filter }),
    responses: { 200: Type.Union([Tracker, Type.Array(Tracker)]) },
    audit: null,
    handle: ({ query: { tracker_name: name } }) => {
      if ((name ?? TRACKER) !== TRACKER)
        throw new ApiFailure(404, DMS_ERROR.unknownUrl, `The only tracker is ${TRACKER}.`)
      const tracker = { tracker_name: TRACKER, status: context.services.audit.isEnabled ? 'enabled' : 'disabled' }
      return jsonResponse(200, name === undefined ? [tracker] : tracker)
    },
  }),
]

function nameOf({ operation, resources, outcome }: AuditEvent): string {
  if (resources[0]?.['type'] === 'kafka') return operation + SUFFIXES[outcome]
  return TRACE_NAMES.get(operation) ?? operation
}

const serviceOf = ({ resources }: AuditEvent): string => (resources[0]?.['type'] === 'cmk' ? 'KMS' : 'DMS')

function isWanted(event: AuditEvent, query: Query): boolean {
  const accepts = (wanted: string | undefined, actual: unknown) => wanted === undefined || wanted === actual
  const isWantedResource = ({ type, id, name }: AuditFields) =>
    accepts(query.resource_type, type) && accepts(query.resource_id, id) && accepts(query.resource_name, name)
  return (
    matchesFilter(event, { fromMs: query.from, toMs: query.to, user: query.user }) &&
    accepts(query.trace_id, String(event.offset)) &&
    (accepts(query.trace_name, nameOf(event)) || query.trace_name === event.operation) &&
    accepts(query.trace_rating?.toLowerCase(), RATINGS[event.outcome]) &&
    accepts(query.service_type?.toUpperCase(), serviceOf(event)) &&
    (isWantedResource({}) || event.resources.some(isWantedResource))
  )
}

function traceOf(event: AuditEvent): Static<typeof Trace> {
  const { resources, outcome, errors, reason } = event
  const first = (member: string) => String(resources[0]?.[member] ?? '')
  const time = Date.parse(event.time)
  return {
    trace_id: String(event.offset),
    trace_name: nameOf(event),
    trace_rating: RATINGS[outcome],
    trace_type: 'ApiCall',
    service_type: serviceOf(event),
    resource_type: first('type'),
    resource_name: first('name'),
    resource_id: first('id'),
    source_ip: event.clientHost ?? '',
    code: String(event.status ?? ''),
    ...(reason !== null && { message: reason }),
    request: JSON.stringify({ resources: resources.slice(0, MAX_SHOWN_RESOURCES) }),
    response: JSON.stringify({ outcome, errors }),
    user: JSON.stringify({ name: event.user, domain: DOMAIN }),
    time,
    record_time: time,
    tracker_name: TRACKER,
  }
}

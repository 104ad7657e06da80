// A row of the route table. Routing, authentication, validation, auditing and /openapi.json are derived from the rows.
//
//   route({
//     method: 'POST',
//     paths: ['/v2/{project_id}/things'],
//     summary: 'Creates a thing',
//     access: 'full',
//     body: Type.Object({ name: Type.String({ maxLength: 64, ...failsWith(10240007, { maxLength: 10240011 }) }) }),
//     responses: { 201: Type.Object({ id: Type.String() }) },
//     audit: { name: 'createThing', resources: ({ body }) => [{ type: 'thing', name: body.name }] },
//     handle: async ({ caller, body }) => jsonResponse(201, { id: await create(caller.project.id, body.name) }),
//   })

import type { Static, TObject, TSchema } from 'typebox'
import type { AuditedResource } from '../../broker/api/service-port.ts'
import type { JsonSource } from '../../client/records/json-source.ts'
import type { HttpRequest, HttpResponse } from '../../host/http.ts'
import type { ActiveCaller, Caller, ProjectCaller, Role } from '../caller.ts'
import type { PoolName } from '../shares/shares.ts'

/**
 * For what belongs to the whole cluster: the role that the user needs on the domain. A role in a project does not
 * count, because the cluster's topics include the queues of other projects.
 */
export const DOMAIN_ACCESS = {
  'domain:read-only': 'read-only',
  'domain:user': 'user',
  'domain:full': 'full',
  admin: 'admin',
} as const satisfies Record<string, Role>
export type DomainAccess = keyof typeof DOMAIN_ACCESS

export const isDomainAccess = (access: string): access is DomainAccess => Object.hasOwn(DOMAIN_ACCESS, access)

/**
 * Who may call a route: anybody, any user, or a user with at least this role, in the credentials' project or on the
 * domain. Wherever a path has `{project_id}`, the credentials have to be for that project.
 */
export type RouteAccess = 'public' | 'authenticated' | Role | DomainAccess

type CallerOf<Access extends RouteAccess> = Access extends 'public'
  ? null
  : Access extends 'authenticated' | DomainAccess
    ? ActiveCaller
    : ProjectCaller

/** Somebody who is no user of the service, and whom a public route has authenticated by credentials of its own. */
export interface Guest {
  /** The project whose resource the guest uses. */
  readonly projectId: string
  /** Unique among all guests. */
  readonly id: string
  /** Throws ServiceError if the credentials have ended. */
  confirm(): void
}

/** Whom a signature names, before it has been verified. */
export interface Claimant {
  readonly id: string
  readonly isAdmin: boolean
}

/** For a signature, which covers the body. Rejects with ServiceError or ShareExceeded. */
export type ReadBody = (claimant: Claimant) => Promise<Uint8Array>

export interface Call<Who = ActiveCaller | null, Params = unknown, Query = unknown, Body = unknown, Visitor = unknown> {
  readonly caller: Who
  /** What the route's `authenticate` has returned. */
  readonly guest: Visitor
  /** Percent-decoded. */
  readonly params: Params
  readonly query: Query
  readonly body: Body
  /** The body as it was written. */
  readonly source: JsonSource
  readonly rawBody: Uint8Array
  /** Headers, the peer, and the signals. A route that waits for long uses `waitSignal`, which a stop aborts. */
  readonly request: HttpRequest
  /**
   * Checks the credentials and the role again, for a handler that has waited, and returns the caller with its present
   * roles. It only looks at this node's memory, so it can be called at each step. Throws ServiceError.
   */
  confirm(): Who
}

interface RouteOf<Access, Params, Query, Body, Visitor, TypedCall> {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** With parameters as `{name}`. A final `*` matches the rest of the path, as the parameter `*`. */
  readonly paths: readonly string[]
  readonly summary: string
  readonly access: Access
  /** For a public route with credentials of its own. Nothing has been validated yet. Rejects with ServiceError. */
  authenticate?(request: HttpRequest, params: RawParams, readBody: ReadBody): Promise<Visitor>
  /** Replaces names in the path with ids, once the caller has the route's role. Rejects with ServiceError. */
  resolveNames?(caller: Caller, params: RawParams): RawParams | Promise<RawParams>
  /** All strings. Without a schema the parameters are not validated, and have no type. */
  readonly params?: Params
  /** Strings, numbers, booleans in any letter case, and arrays for repeated names. An empty value counts as absent. */
  readonly query?: Query
  /** An empty body counts as `{}`. Without a schema the body is not parsed. */
  readonly body?: Body
  /** Bytes; 64 KiB by default. */
  readonly maxBodySize?: number
  /** For a handler that waits or needs much memory: the pool of which it takes one slot. */
  readonly pool?: PoolName
  /** It sends, receives or acknowledges a few messages, so the scheduler may start it in a group with others. */
  readonly movesMessages?: true
  /** The successful responses by status: a JSON schema, the name of another media type, or null for no body. */
  readonly responses: Readonly<Record<number, TSchema | string | null>>
  /** How the audit log records a management operation; null for reads and for messages. Must name no secret. */
  readonly audit: {
    readonly name: string | ((call: TypedCall) => string)
    resources(call: TypedCall): readonly AuditedResource[]
  } | null
  /** `audit` is null because the handler, or the Kafka API that it calls, writes the record. */
  readonly isAuditedByHandler?: true
  /**
   * Throws ServiceError or ClientError. ShareExceeded becomes a 429, CatalogUnavailable and KeyUnavailable a 503, and
   * anything else a 500.
   */
  handle(call: TypedCall): HttpResponse | Promise<HttpResponse>
}

export type RawParams = Readonly<Record<string, string | undefined>>

export type Route = RouteOf<RouteAccess, TObject, TObject, TSchema, Guest | null, Call>

type ValueOf<Schema> = Schema extends TSchema ? Static<Schema> : unknown

export function route<
  Access extends RouteAccess,
  Params extends TObject | undefined = undefined,
  Query extends TObject | undefined = undefined,
  Body extends TSchema | undefined = undefined,
  Visitor extends Guest | null = null,
>(
  row: RouteOf<
    Access,
    Params,
    Query,
    Body,
    Visitor,
    NoInfer<Call<CallerOf<Access>, ValueOf<Params>, ValueOf<Query>, ValueOf<Body>, Visitor>>
  >,
): Route {
  // The dispatcher validates each call against the row's schemas, which is what the erased types stood for.
  return row as unknown as Route
}

export const DEFAULT_MAX_BODY_SIZE = 64 * 1024

export const ERROR_CODES = 'x-error-codes'
export const PATTERN_RULE = 'x-pattern-rule'

/** Schema options for a pattern. The 400 for a mismatch has `rule` after the value's name, in place of the pattern. */
export const matching = (pattern: string, rule: string) => ({ pattern, [PATTERN_RULE]: rule })

/**
 * Schema options that give the DMS code of the 400 for an invalid value, and other codes for single keywords such as
 * `maxLength` or `required`. A value without them has the code of the nearest value around it.
 */
export function failsWith(code: number, byKeyword: Readonly<Record<string, number>> = {}) {
  return { [ERROR_CODES]: { default: code, ...byKeyword } }
}

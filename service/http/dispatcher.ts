// Takes a request through the steps that all routes share:
//
//   route ─▶ authenticate, check the role ─▶ admit ─▶ read the body ─▶ await a turn ─▶ validate ─▶ audit ─▶ handler
//
// Credentials can end while a request waits, so they and the role are checked again after each step that waits.
// A read is checked again when it has ended; a change is checked by its handler, before it is made.

import type { Outcome, ServicePort } from '../../broker/api/service-port.ts'
import { CatalogUnavailable } from '../../broker/coordinator/catalog/entries.ts'
import { ClientError } from '../../client/errors.ts'
import { JsonSource } from '../../client/records/json-source.ts'
import { DiskError } from '../../host/disk.ts'
import type { HttpRequest, HttpResponse } from '../../host/http.ts'
import { KeyUnavailable } from '../../storage/log-cipher.ts'
import { type ActiveCaller, type Caller, includesRole, type Role } from '../caller.ts'
import type { ServiceParts } from '../parts.ts'
import { ShareExceeded } from '../shares/pool.ts'
import type { Shares } from '../shares/shares.ts'
import { Admission, guestHolder, holderOf } from './admission.ts'
import type { CallCounts } from './call-counts.ts'
import { clientFailure } from './client-failure.ts'
import { ApiFailure, commonErrors, DMS_ERROR, type ErrorTable, shareFailure, unavailableFailure } from './failure.ts'
import { isProjectId, namesProject } from './project-names.ts'
import { countRefusal } from './refusals.ts'
import {
  type Call,
  type Claimant,
  DEFAULT_MAX_BODY_SIZE,
  DOMAIN_ACCESS,
  type Guest,
  isDomainAccess,
  type ReadBody,
  type Route,
} from './route.ts'
import type { Match } from './router.ts'
import { checkParams, parseBody, parseQuery } from './validation.ts'

/** Denials with these codes are decided by roles. Those by ACLs are audited where they are decided. */
const ROLE_DENIALS: readonly number[] = [DMS_ERROR.otherProject, DMS_ERROR.readOnly, DMS_ERROR.role]

/** The caller may be anybody, because credentials are checked against the catalog. So this tells no cause. */
const NO_CATALOG =
  'Logins, queues and the console depend on it. If this lasts, the command "milena problems" still says why.'

export interface Authentication {
  /**
   * `projectId` is the path's id or name. If the caller that this node knows is not `isSufficient`, the node catches up
   * with the others first. Rejects with ServiceError. The result returns the caller as it is at the time of its call,
   * and throws ServiceError once the credentials have ended.
   */
  authenticate(
    request: HttpRequest,
    projectId: string | undefined,
    readBody: ReadBody,
    isSufficient: (caller: Caller) => boolean,
  ): Promise<() => Caller>
  /** Brings this node's view of users and keys up to date. Without it, a request is authenticated anew after a poll. */
  refresh?(): Promise<void>
}

/** What differs between the APIs of the listener: the REST routes, and the operations of Amazon SQS. */
export interface Protocol {
  /** Throws ApiFailure. */
  find(request: HttpRequest): Match
  readonly authentication: Authentication
  /** They are asked before the table of the common errors. */
  readonly errorTables: readonly ErrorTable[]
  /** What a call is for, if its path does not tell. `body` is undefined unless it has been validated. */
  readonly targetOf?: (body: unknown) => string | undefined
  failureResponse(failure: ApiFailure, request: HttpRequest): HttpResponse
}

/** The schema registry's own listeners do not watch for stalls, because none of their calls depends on its age. */
type DispatcherParts = Pick<ServiceParts, 'services' | 'shares'> & Partial<Pick<ServiceParts, 'arrivals'>>

export class RestDispatcher {
  readonly #services: Pick<ServicePort, 'host' | 'audit' | 'clientList'>
  readonly #protocol: Protocol
  readonly #counts: CallCounts
  readonly #shares: Shares
  readonly #arrivals: DispatcherParts['arrivals']
  readonly #errorTables: readonly ErrorTable[]

  constructor({ services, shares, arrivals }: DispatcherParts, protocol: Protocol, counts: CallCounts) {
    this.#services = services
    this.#protocol = protocol
    this.#counts = counts
    this.#shares = shares
    this.#arrivals = arrivals
    this.#errorTables = [...protocol.errorTables, commonErrors]
  }

  /** Never rejects. */
  async handle(request: HttpRequest): Promise<HttpResponse> {
    // Assigned in a closure, which type narrowing does not follow.
    let caller = null as Caller | null
    let found: Match | null = null
    let input: unknown
    let response: HttpResponse
    const arrivedAtMs = this.#arrivals?.earliestArrivalMs ?? this.#services.host.clock.monotonic()
    const admission = new Admission(this.#shares, request)
    try {
      let match = this.#protocol.find(request)
      found = match
      const { params } = match
      if (match.route.movesMessages) await admission.gather()
      const read = async (claimant?: Claimant) => {
        const bytes = await readBody(admission, match.route, claimant)
        found = match = match.forBody?.(bytes) ?? match
        if (bytes.length > maxBodySizeOf(match.route)) throw tooLarge(match.route)
        return bytes
      }
      let body: Promise<Uint8Array> | undefined
      const readOnce = (claimant?: Claimant) => (body ??= read(claimant))
      const isSufficient = (known: Caller) => denialOf(known, match) === null
      const { authentication } = this.#protocol
      const authenticate = () => authentication.authenticate(request, params['project_id'], readOnce, isSufficient)
      const currentCaller = match.route.access === 'public' ? null : await authenticate()
      const guest = match.route.authenticate ? await match.route.authenticate(request, params, readOnce) : null
      const conditions: ((current: Caller) => void)[] = []
      const confirm = (): ActiveCaller | null => {
        guest?.confirm()
        caller = currentCaller?.() ?? null
        if (caller === null) return null
        const denial = denialOf(caller, match)
        if (denial !== null) throw denial
        for (const condition of conditions) condition(caller)
        return { ...caller, arrivedAtMs, confirm, addCondition: (condition) => void conditions.push(condition) }
      }
      const sender = confirm()
      if (sender !== null) admission.admit(holderOf(sender))
      else if (guest !== null) admission.admit(guestHolder(guest))
      const rawBody = await readOnce()
      const { route } = match
      await admission.turn(route)
      const ids = sender && route.resolveNames?.(sender, match.params)
      if (ids) match = { ...match, params: ids instanceof Promise ? await ids : ids }
      const call = validCall(match, request, guest, rawBody, confirm)
      input = call.body
      admission.start(route.pool)
      response = await this.#run(route, call)
      // During a long poll this node may have lost the catalog, and missed a revocation.
      if (route.pool === 'polls') await (authentication.refresh?.() ?? authenticate())
      if (match.isRead || route.pool === 'polls' || route.pool === 'searches') confirm()
    } catch (error) {
      const failure = this.#failureOf(error, request)
      if (caller && found && ROLE_DENIALS.includes(failure.code)) this.#auditDenial(caller, found, request, failure)
      this.#countRefusal(request, caller, found, input, failure)
      response = this.#protocol.failureResponse(failure, request)
    }
    admission.end(response)
    this.#counts.add(caller?.project ?? null, response.status)
    return response
  }

  async #run(route: Route, call: Call): Promise<HttpResponse> {
    if (call.caller === null || (route.audit === null && !route.isAuditedByHandler)) return route.handle(call)
    const resources = route.audit?.resources(call) ?? []
    // A project's other members must not keep a user from revoking its own credentials.
    const payer = route.access === 'authenticated' ? { ...call.caller, project: null } : call.caller
    this.#shares.countChange(holderOf(payer), resources)
    if (route.audit === null) return route.handle(call)
    const attempt = async () => {
      try {
        // The audit record has been written meanwhile.
        return await route.handle({ ...call, caller: call.confirm() })
      } catch (error) {
        return this.#failureOf(error, call.request)
      }
    }
    const { name } = route.audit
    const operation = { api: typeof name === 'string' ? name : name(call), resources }
    const result = await this.#services.audit.operation(call.caller, operation, attempt, outcomeOf)
    if (result instanceof ApiFailure) throw result
    return result
  }

  #failureOf(error: unknown, { method, path, signal, waitSignal }: HttpRequest): ApiFailure {
    if (error instanceof ApiFailure) return error
    for (const table of this.#errorTables) {
      const failure = table(error)
      if (failure !== null) return failure
    }
    if (error instanceof ShareExceeded) return shareFailure(error)
    if (error instanceof ClientError) return clientFailure(error)
    if (error instanceof CatalogUnavailable) return unavailableFailure(`Try again: ${error.message}. ${NO_CATALOG}`)
    if (signal.aborted && error === signal.reason) return clientGone()
    if (waitSignal.aborted && error === waitSignal.reason) {
      return signal.aborted ? clientGone() : unavailableFailure('Try again: this node is stopping.')
    }
    const { logger } = this.#services.host
    if (error instanceof KeyUnavailable || error instanceof DiskError) {
      // These messages name files and key services, which are the operator's business.
      logger.warn('a REST request cannot be served', { method, path, reason: error.message })
      return unavailableFailure(
        `A ${error instanceof DiskError ? 'disk' : 'key'} is unavailable; see the broker's log.`,
      )
    }
    logger.error('a REST request failed', { method, path, error })
    return new ApiFailure(500, DMS_ERROR.internal, "Internal error; see the broker's log.")
  }

  #countRefusal(request: HttpRequest, caller: Caller | null, match: Match | null, body: unknown, failure: ApiFailure) {
    const { targetOf } = this.#protocol
    // The routes of a protocol that names its target in the body all have one path.
    const operation = match && (targetOf ? match.api : `${match.route.method} ${match.route.paths[0]}`)
    const target = targetOf ? targetOf(body) : request.path
    countRefusal(this.#services, { request, caller, operation: operation ?? 'an unknown call', target }, failure)
  }

  #auditDenial(caller: Caller, { api, isRead }: Match, { path }: HttpRequest, { message }: ApiFailure): void {
    this.#services.audit.denied(caller, {
      api,
      operation: isRead ? 'describe' : 'alter',
      resourceType: 'cluster',
      resourceName: path,
      reason: message,
      acl: null,
    })
  }
}

async function readBody(admission: Admission, route: Route, claimant: Claimant | undefined): Promise<Uint8Array> {
  if (route.access === 'public' && route.body === undefined) return new Uint8Array(0)
  const body = await admission.readBody(maxBodySizeOf(route), claimant)
  if (body === 'too-large') throw tooLarge(route)
  if (body === 'aborted') throw clientGone()
  return body
}

const maxBodySizeOf = (route: Route): number => route.maxBodySize ?? DEFAULT_MAX_BODY_SIZE

const tooLarge = (route: Route) =>
  new ApiFailure(400, DMS_ERROR.tooLarge, `The request body exceeds ${maxBodySizeOf(route)} bytes.`)

/** Nobody receives this response; it is only counted. */
const clientGone = () => new ApiFailure(400, DMS_ERROR.requestFormat, 'The connection was closed.')

function denialOf({ project, role, domainRole }: Caller, { route: { access }, params }: Match): ApiFailure | null {
  const projectId = params['project_id']
  if (projectId !== undefined && !namesProject(projectId, project)) {
    return isProjectId(projectId)
      ? new ApiFailure(401, DMS_ERROR.otherProject, 'The credentials are not for the project in the URL.')
      : new ApiFailure(
          400,
          DMS_ERROR.invalidProjectId,
          "The URL has neither a project id nor the name of the caller's project.",
        )
  }
  if (access === 'public' || access === 'authenticated') return null
  if (access === 'admin') return roleDenial(role, access, '')
  if (isDomainAccess(access)) return roleDenial(domainRole, DOMAIN_ACCESS[access], ' on the domain')
  if (project === null) {
    return new ApiFailure(403, DMS_ERROR.role, 'This call needs credentials that are scoped to a project.')
  }
  return roleDenial(role, access, '')
}

function roleDenial(held: Role | null, needed: Role, where: string): ApiFailure | null {
  if (includesRole(held, needed)) return null
  const code = held === 'read-only' ? DMS_ERROR.readOnly : DMS_ERROR.role
  return new ApiFailure(403, code, `This call needs the role ${needed}${where}; the caller has ${held ?? 'none'}.`)
}

function validCall(
  { route, params, decode }: Match,
  request: HttpRequest,
  guest: Guest | null,
  rawBody: Uint8Array,
  confirm: Call['confirm'],
): Call {
  const caller = confirm()
  if (route.params !== undefined) checkParams(route.params, params)
  const query = route.query && parseQuery(route.query, request.query)
  const body = decode ? { source: null, value: decode(request, rawBody) } : route.body && parseBody(route.body, rawBody)
  const source = body?.source ?? new JsonSource('')
  return { caller, guest, params, query, body: body?.value, source, rawBody, request, confirm }
}

function outcomeOf(result: HttpResponse | ApiFailure): Outcome {
  const { status } = result
  if (status < 400) return { outcome: 'success', status, errors: [] }
  const errors = [{ status, code: result instanceof ApiFailure ? result.code : null }]
  return { outcome: status < 500 ? 'failure' : 'unknown', status, errors }
}

// The types of request handlers. Each API has one file. A handler turns a decoded request into a response and holds no
// state: state lives in replication, coordinator and controller, reached through Services.

import type { Groups } from '../../../protocol/acl.ts'
import { type Api, type ApiName, apis, type RequestOf, type ResponseInputOf } from '../../../protocol/apis.ts'
import type { RefusedPartitions } from '../../data/produce/refused-partitions.ts'
import type { QuotaClient } from '../../network/quotas/client-quota.ts'
import type { ControlServices, ServedApi, Services } from '../services.ts'

/** The client of a request, and the API version that it uses. */
export interface RequestContext {
  /** The request came in an Envelope, from a broker that has made its own checks. */
  readonly isForwarded?: true
  readonly apiVersion: number
  readonly clientId: string | null
  /** From the client's ApiVersions request; empty until then. */
  readonly clientSoftwareName: string
  readonly clientSoftwareVersion: string
  /** The peer's address without port, as Kafka's tools print it. */
  readonly clientHost: string
  readonly clientPort: number
  /** `User:ANONYMOUS` while no authentication is configured. */
  readonly principal: string
  readonly groups: Groups
  /** The client has logged in with a delegation token of that principal. */
  readonly isTokenAuthenticated: boolean
  /** Name of the listener that the request came in by, e.g. PLAINTEXT. */
  readonly listener: string
  /** Identifies the connection while it is open; never reused in one process. */
  readonly connectionId: number
  /** The size of the request's frame in bytes. */
  readonly requestSize: number
  /** The identity that quotas are charged to. */
  readonly quotaClient: QuotaClient
  /**
   * Registers a callback for a connection that closes before the response, to cancel work that only waits. A half-close
   * cancels it too, unless `longPoll` can respond early.
   */
  onDisconnect(run: () => void, longPoll?: LongPoll): void
}

/** A placeholder throttle time; served-call.ts raises it when a quota is exceeded. */
export const NOT_THROTTLED = 0

/** A response without its throttle time, which served-call.ts fills in for all. */
export type Unthrottled<Response> = Omit<Response, 'throttleTimeMs'> & { readonly throttleTimeMs?: number }
export type HandlerResponse<Name extends ApiName> = Unthrottled<ResponseInputOf<Name>> | ResponseInputOf<Name>

/** A handler that returns its response or a promise of it. */
export type Handle<Name extends ApiName, Parts = Services> = (
  services: Parts,
  request: RequestOf<Name>,
  context: RequestContext,
) => HandlerResponse<Name> | Promise<HandlerResponse<Name>>

/** A request on the data plane. Exactly one of `respond`, `respondWithNothing` and `close` ends it, now or later. */
export interface Call<Name extends ApiName> extends RequestContext {
  /** Those of the connection; absent for a caller in this process. */
  readonly refusedPartitions?: RefusedPartitions
  /** How long the request has waited for this broker's disk, and then for the followers. Set before it ends. */
  diskMs: number
  replicationMs: number
  /** The response is encoded before this returns. */
  respond(response: ResponseInputOf<Name>): void
  /** The throttle time from the request quota, if one is set. The request is charged once, at the first call. */
  requestThrottleMs(): number
  /** Cuts a wait for records at the end of the SASL session, because the rights of its token end there too. */
  withinSession(waitMs: number): number
  /** Client quotas do not apply to replication. */
  exemptFromQuotas(): void
  /** Calls `waiter` once the connection's earlier requests have their responses, which may be now. */
  whenHead(waiter: { onHead(): void }): void
  /** Stops reading from the connection. For requests without a response, or whose response has no throttle time. */
  mute(ms: number): void
  /** The connection is not read from until this request has ended. Absent for a caller in this process. */
  pauseConnection?(): void
  /** Nothing is sent: Produce with acks=0. */
  respondWithNothing(): void
  /** The only way to signal an error to a client with acks=0. `unsent` has the errors, which are counted. */
  close(unsent?: ResponseInputOf<Name>): void
}

/** A handler on the data plane, without promises. */
export type HandleDeferred<Name extends ApiName> = (
  services: Services,
  request: RequestOf<Name>,
  call: Call<Name>,
) => void

/** How an API is served. Only table.ts makes a row of it, by adding its authorization. */
export interface Handler<Name extends ApiName, Parts = Services> {
  readonly name: Name
  readonly isExemptFromQuotas?: true
  readonly handle?: Handle<Name, Parts>
  readonly handleDeferred?: (services: Parts, request: RequestOf<Name>, call: Call<Name>) => void
}

export interface HandlerRow<Parts = Services> {
  readonly name: ApiName
  /** Who checks the caller's permissions; see authorization/row.ts. */
  readonly authorization: 'guard' | 'in handler' | 'anyone'
  /** Versions served, when fewer than the protocol has. */
  readonly maxVersion?: number
  /** For requests between nodes: a broker whose heartbeats were throttled would be fenced. */
  readonly isExemptFromQuotas?: true
  readonly handle?: (services: Parts, request: never, context: RequestContext) => unknown
  readonly handleDeferred?: (services: Parts, request: never, call: never) => void
}

export function handler<Name extends ApiName>(name: Name, handle: Handle<Name>): Handler<Name> {
  return { name, handle }
}

/** A handler that can also run on the controller's listener, before the broker of that node is ready. */
export function controlHandler<Name extends ApiName>(
  name: Name,
  handle: Handle<Name, ControlServices>,
): Handler<Name, ControlServices> {
  return { name, handle }
}

export function deferredHandler<Name extends ApiName>(name: Name, handleDeferred: HandleDeferred<Name>): Handler<Name> {
  return { name, handleDeferred }
}

/** The versions that a row serves: Kafka 4's without an unstable latest one, and optionally the old ones. */
export function servedVersions(row: HandlerRow<never>, withOldVersions = false): ServedApi {
  const api: Api = apis[row.name]
  const latest = api.latestVersionUnstable ? api.maxVersion - 1 : api.maxVersion
  const maxVersion = Math.min(latest, row.maxVersion ?? latest)
  const minVersion = withOldVersions ? api.oldestVersion : api.minVersion
  return { apiKey: api.key, name: row.name, minVersion, maxVersion }
}

/** What ApiVersions and the generated documentation list, by key. */
export function servedApis(rows: readonly HandlerRow[], withOldVersions = false): ServedApi[] {
  return rows.map((row) => servedVersions(row, withOldVersions)).sort((a, b) => a.apiKey - b.apiKey)
}

/** A request that waits for records. */
export interface LongPoll {
  /** It is cancelled if its peer may have left, because a response that nobody reads would count as a delivery. */
  readonly locksRecords?: boolean
  /** With a session, these can be far more than the request names. */
  readonly partitionCount?: number
  /** As if the maximum wait were over. Does nothing once the request has its response. */
  respondEarly(): void
}

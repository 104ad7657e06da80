// The response path, from the call of a handler until the response is in its slot. The request path is in dispatch.ts.
//
//   handler ──► response ─► throttle time ─► errors counted ──► encoded ──► size, time counted, logged ──► slot
//                          while a quota is set                                                             └─ muted
//
// A handler is given a `ServedCall`, which identifies the client. The call completes once, with a response, with none
// (acks=0) or by closing the connection, and is counted in each case. It is one object per request, with no promise or
// closure. Quotas and the request log cost one boolean check each when they are off. Source: RequestHandlerHelper,
// RequestChannel.Request.

import { isSameSecret } from '../../client/connection/sasl/scram-keys.ts'
import type { Chunk, FilePart } from '../../host/file-part.ts'
import type { Groups } from '../../protocol/acl.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/error-codes.ts'
import { UnencodableValue } from '../../protocol/errors.ts'
import { type RequestHeader, ResponseHeader } from '../../protocol/messages/headers.ts'
import { REFUSING_ERRORS } from '../../protocol/refusal-kinds.ts'
import type { Writer } from '../../protocol/writer.ts'
import type { RefusedPartitions } from '../data/produce/refused-partitions.ts'
import { ErrorCounts } from '../metrics/error-counts.ts'
import type { ApiMetrics } from '../metrics/request-metrics.ts'
import type { Traffic } from '../network/clients/traffic.ts'
import type { HeadWaiter, Peer, ResponseSlot } from '../network/dispatcher.ts'
import { LARGE_REQUEST_SIZE } from '../network/large-requests.ts'
import { type QuotaClient, quotaClient } from '../network/quotas/client-quota.ts'
import type { Denial } from '../security/audit/audit.ts'
import type { Authenticator } from '../security/sasl/authenticator.ts'
import { type LongPoll, NOT_THROTTLED, type RequestContext } from './handlers/handler.ts'
import { refusedParts } from './refused-parts.ts'
import type { ControlServices } from './services.ts'

const SIZE_LENGTH = 4
const NOTHING: readonly Uint8Array[] = []
const RESPONSE_TO_REQUEST_RATIO = 1.25

/** An API and its metrics. */
export interface CountedApi {
  readonly api: Api
  readonly metrics: ApiMetrics
}

/** What is known about a connection besides its addresses. ApiVersions supplies the client software. */
export interface ConnectionSession {
  /** These three are set by each SASL login. */
  principal: string
  groups: Groups
  isTokenAuthenticated: boolean
  /** null on a listener without SASL. */
  authenticator: Authenticator | null
  clientSoftwareName: string
  clientSoftwareVersion: string
  readonly refusedPartitions: RefusedPartitions
  /** null for requests that are made inside a broker. */
  readonly traffic: Traffic | null
  /** Set by the last request, the only one that can be parked, since later ones start after its response. */
  onDisconnect: (() => void) | null
  longPoll: LongPoll | null
  /** Requests without a response. On a closed connection they may never get one. */
  inFlight: number
  /** A Fetch of this connection has been accepted as that of another node. */
  isFollower: boolean
  isClosed: boolean
}

export class ServedCall implements RequestContext {
  readonly api: Api
  readonly requestSize: number
  diskMs = 0
  replicationMs = 0
  /** The group and the transactional id that the request names, which its response does not repeat. */
  groupId: string | null = null
  transactionalId: string | null = null
  hasEnded = false
  /** Set while the request counts among the waiting ones. */
  onEnd: (() => void) | null = null
  readonly #services: ControlServices
  readonly #writer: Writer<FilePart>
  readonly #header: RequestHeader
  readonly #peer: Peer
  readonly #session: ConnectionSession
  readonly #slot: ResponseSlot
  readonly #metrics: ApiMetrics
  /** Monotonic milliseconds. */
  readonly #startedAt: number
  /** The handler's synchronous time; -1 until it has returned or responded. */
  #spentMs = -1
  #requestThrottleMs = -1

  constructor(
    services: ControlServices,
    writer: Writer<FilePart>,
    { api, metrics }: CountedApi,
    header: RequestHeader,
    peer: Peer,
    session: ConnectionSession,
    slot: ResponseSlot,
    requestSize: number,
  ) {
    this.api = api
    this.requestSize = requestSize
    this.#services = services
    this.#writer = writer
    this.#header = header
    this.#peer = peer
    this.#session = session
    this.#slot = slot
    this.#metrics = metrics
    this.#startedAt = services.host.clock.monotonic()
    services.requestMetrics.inFlight++
    session.inFlight++
    metrics.onRequest(header.requestApiVersion, SIZE_LENGTH + requestSize)
  }

  get apiVersion(): number {
    return this.#header.requestApiVersion
  }

  /** A node's further cores send its key as their client id (handlers/controller/shared-listener.ts). */
  get loggedClientId(): string | null {
    const key = this.#services.config.get('milena.core.listener.key')
    return key !== null && isSameSecret(key, this.clientId ?? '') ? 'core' : this.clientId
  }

  get clientId(): string | null {
    return this.#header.clientId
  }

  get clientSoftwareName(): string {
    return this.#session.clientSoftwareName
  }

  get clientSoftwareVersion(): string {
    return this.#session.clientSoftwareVersion
  }

  get clientHost(): string {
    return this.#peer.host
  }

  get clientPort(): number {
    return this.#peer.port
  }

  get principal(): string {
    return this.#session.principal
  }

  get groups(): Groups {
    return this.#session.groups
  }

  get isTokenAuthenticated(): boolean {
    return this.#session.isTokenAuthenticated
  }

  get listener(): string {
    return this.#peer.listener
  }

  get connectionId(): number {
    return this.#peer.connectionId
  }

  get refusedPartitions(): RefusedPartitions {
    return this.#session.refusedPartitions
  }

  pauseConnection(): void {
    this.#slot.pauseReading?.()
  }

  onDisconnect(run: () => void, longPoll?: LongPoll): void {
    this.#session.onDisconnect = run
    this.#session.longPoll = longPoll ?? null
  }

  onDenied({ api, operation, resourceType: type, resourceName: name }: Denial): void {
    const reason = `${api}: may not ${operation} the ${type}${this.#services.authorizer.groupsNote(this)}`
    this.#services.clientList.onRefusal(this.#peer, { kind: 'denied', reason, resource: { type, name } })
  }

  get quotaClient(): QuotaClient {
    return quotaClient(this.#session.principal, this.#header.clientId)
  }

  respond(response: object): void {
    if (this.#services.quotas.isActive) this.#respondWithinQuotas(response as { readonly throttleTimeMs?: number })
    else this.#reply(response)
  }

  #reply(response: object): void {
    this.#countErrors(response)
    const { api, apiVersion, requestSize } = this
    const expectedSize = expectedResponseSize(api, requestSize)
    let chunks: Chunk[]
    try {
      chunks = encodeResponse(this.#writer, api, apiVersion, this.#header.correlationId, response, expectedSize)
    } catch (error) {
      // The caller, such as a disk callback or a timer, could not handle this error.
      if (!(error instanceof UnencodableValue)) throw error
      this.#services.host.logger.error('a response cannot be encoded; its connection is closed', {
        api: `${api.name} v${apiVersion}`,
        client: this.loggedClientId,
        error: error.message,
      })
      this.close()
      return
    }
    this.#count(chunks, response)
    this.#slot.reply(chunks)
  }

  #countErrors(response: object): void {
    const { errors } = this.#metrics
    errors.refusal = 0
    errors.hasRefused = false
    this.#metrics.countErrors(this.apiVersion, response)
    if (errors.hasRefused) this.#noteRefusals(response, errors.refusal)
  }

  #noteRefusals(response: object, listedCode: number): void {
    const { api, apiVersion, groupId, transactionalId } = this
    const { clientList, metadata } = this.#services
    const kind = REFUSING_ERRORS.get(listedCode)
    const listed = kind === undefined ? null : { kind, reason: `${api.name} v${apiVersion}: ${errorName(listedCode)}` }
    clientList.onErrors(this.#peer, listed, (isFromNode) =>
      refusedParts({ api, image: metadata.image, groupId, transactionalId, isFromNode }, response),
    )
  }

  #count(chunks: readonly Chunk[], response: object | null): void {
    const { requestMetrics, host } = this.#services
    this.hasEnded = true
    this.onEnd?.()
    let size = 0
    for (let index = 0; index < chunks.length; index++) size += chunks[index]!.length
    if (!this.#session.isClosed) {
      this.#session.inFlight--
      requestMetrics.inFlight--
    }
    const now = host.clock.monotonic()
    const ms = now - this.#startedAt
    if (this.#spentMs < 0) this.#spentMs = ms
    this.#metrics.onResponse(ms, size, now)
    this.#metrics.addPhases(ms, this.#queueMs, this.#spentMs, this.diskMs, this.replicationMs)
    this.#session.traffic?.onRequest(SIZE_LENGTH + this.requestSize, size, now)
    if (this.#services.requestLogger.isDebug) this.#log(response, ms, size)
  }

  get #queueMs(): number {
    return this.#startedAt - (this.#slot.receivedMs ?? this.#startedAt)
  }

  /**
   * Times are named as in Kafka's request log: local time is the handler's synchronous time, and the rest is waiting.
   * The response size is 0 for acks=0 and for a call that closes its connection.
   */
  #log(response: object | null, totalTimeMs: number, responseSize: number): void {
    const { api, apiVersion, loggedClientId: clientId, clientHost, clientPort, listener, principal, requestSize } = this
    const { clientSoftwareName, clientSoftwareVersion } = this.#session
    this.#services.requestLogger.debug('request', {
      api: api.name,
      version: apiVersion,
      correlationId: this.#header.correlationId,
      clientId,
      software: clientSoftwareName === '' ? undefined : `${clientSoftwareName}/${clientSoftwareVersion}`,
      from: `${clientHost}:${clientPort}`,
      listener,
      principal,
      requestSize: SIZE_LENGTH + requestSize,
      responseSize,
      localTimeMs: roundedMs(this.#spentMs),
      totalTimeMs: roundedMs(totalTimeMs),
      ...(response === null ? {} : this.#responseFields(response)),
      queueTimeMs: roundedMs(this.#queueMs),
      diskTimeMs: roundedMs(this.diskMs) || undefined,
      replicationTimeMs: roundedMs(this.replicationMs) || undefined,
    })
  }

  #responseFields(response: object) {
    const counts = new ErrorCounts()
    this.#metrics.countErrors(this.apiVersion, response, counts)
    const errors = [...counts.others.keys()].map(errorName)
    return {
      throttleTimeMs: 'throttleTimeMs' in response ? response.throttleTimeMs : undefined,
      errors: errors.length === 0 ? undefined : errors.join(','),
    }
  }

  /** Reports the longest throttle time of all quotas in the response, then mutes the connection for it (KIP-219). */
  #respondWithinQuotas(response: { readonly throttleTimeMs?: number }): void {
    const throttleTimeMs = Math.max(response.throttleTimeMs ?? NOT_THROTTLED, this.requestThrottleMs())
    this.#reply(throttleTimeMs === NOT_THROTTLED ? response : { ...response, throttleTimeMs })
    if (throttleTimeMs > NOT_THROTTLED) this.mute(throttleTimeMs)
  }

  withinSession(waitMs: number): number {
    return this.#session.authenticator?.withinSession(waitMs) ?? waitMs
  }

  exemptFromQuotas(): void {
    this.#requestThrottleMs = 0
    if (this.api.name === 'Fetch') this.#session.isFollower = true
  }

  requestThrottleMs(): number {
    if (this.#requestThrottleMs >= 0) return this.#requestThrottleMs
    const { quotas, host } = this.#services
    const spentMs = this.#spentMs >= 0 ? this.#spentMs : host.clock.monotonic() - this.#startedAt
    // Time of one thread, in percent of a second.
    this.#requestThrottleMs = quotas.request === null ? 0 : quotas.request.record(this.quotaClient, spentMs / 10)
    return this.#requestThrottleMs
  }

  /** The handler has returned. Time spent waiting after this does not count towards the request quota. */
  onHandlerReturned(): void {
    if (this.#spentMs < 0) this.#spentMs = this.#services.host.clock.monotonic() - this.#startedAt
  }

  whenHead(waiter: HeadWaiter): void {
    this.#slot.whenHead(waiter)
  }

  mute(ms: number): void {
    this.#metrics.throttled++
    this.#metrics.throttleMs += ms
    this.#session.traffic?.onThrottled(ms, this.#services.host.clock.monotonic())
    this.#slot.mute(ms)
  }

  respondWithThrottleTime(response: unknown): void {
    this.respond({ throttleTimeMs: NOT_THROTTLED, ...(response as object) })
  }

  respondWithNothing(): void {
    this.#count(NOTHING, null)
    this.#slot.reply(null)
  }

  close(unsent?: object): void {
    if (unsent !== undefined) this.#noteRefusals(unsent, ErrorCode.NONE)
    this.#metrics.closed++
    this.#count(NOTHING, null)
    this.#slot.reply({ close: null })
  }
}

function roundedMs(ms: number): number {
  return Math.round(ms * 1000) / 1000
}

/**
 * The buffer size to reserve for a response; 0 for the default. The response to a large request repeats its names. A
 * Produce response is small, and a large buffer would cost 60 µs per request, mostly in garbage collection.
 */
export function expectedResponseSize(api: Api, requestSize: number): number {
  if (requestSize < LARGE_REQUEST_SIZE || api.key === apis.Produce.key) return 0
  return Math.ceil(requestSize * RESPONSE_TO_REQUEST_RATIO)
}

/** Encodes a response. The size prefix is part of the first chunk. */
export function encodeResponse(
  writer: Writer<FilePart>,
  api: Api,
  version: number,
  correlationId: number,
  response: unknown,
  expectedSize = 0,
): Chunk[] {
  writer.begin(expectedSize)
  writer.int32(0)
  ResponseHeader.encodeTo(writer, { correlationId }, api.responseHeaderVersion(version))
  api.response.encodeTo(writer, response as never, version)
  writer.frame()
  return writer.finish()
}

// The request path, from a frame to its handler. The response path is in served-call.ts.
//
//   frame ──► SASL state ──► API, version ──► header, request ──► ServedCall ──► handler ──► responds now, or later
//                 │               │                  │                              │
//           not logged in     not served         malformed                        fails    each closes the connection
//
// As in Apache Kafka, a request that cannot get a response in its own format closes its connection: an unknown API, an
// unsupported version, or bytes that do not decode. The exception is ApiVersions (KIP-511): an unsupported version gets
// a version 0 response that lists the supported ones.
//
// Dispatch is synchronous. Data plane handlers are given the call itself (`handleDeferred`) and complete it when they
// can; only other handlers may return a promise.

import type { FilePart } from '../../host/file-part.ts'
import type { Logger } from '../../host/host.ts'
import type { Work } from '../../host/scheduling/scheduler.ts'
import { NO_GROUPS } from '../../protocol/acl.ts'
import { type Api, apiByKey, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { MalformedRequest } from '../../protocol/errors.ts'
import { RequestHeader } from '../../protocol/messages/headers.ts'
import { ELEMENT_SIZE, MAX_ELEMENTS, Reader } from '../../protocol/reader.ts'
import { Writer } from '../../protocol/writer.ts'
import { LONE_START } from '../config/confirmation.ts'
import { heapLimit } from '../config/state-limits.ts'
import { RefusedPartitions } from '../data/produce/refused-partitions.ts'
import { ANONYMOUS, truncated } from '../network/clients/client.ts'
import type { Peer, RequestDispatcher, ResponseSlot } from '../network/dispatcher.ts'
import { type HandlerRow, servedVersions } from './handlers/handler.ts'
import { MAX_SMALL_REQUEST_SIZE, REPLICA_FETCH, requestWork, UNKNOWN_REQUEST } from './request-work.ts'
import { type ConnectionSession, type CountedApi, encodeResponse, ServedCall } from './served-call.ts'
import type { ControlServices, Services } from './services.ts'
import { MIN_COUNTED_SIZE, WaitingRequests } from './waiting-requests.ts'

/** Responses are encoded back to back into buffers of this size. A buffer is freed when its last response is sent. */
const RESPONSE_MEMORY_SIZE = 16 * 1024
/** How often a paused connection asks whether it may go on. */
const PAUSE_MS = 5
/** A smaller request starts however many others wait, so that heartbeats and an operator's questions get through. */
const MIN_PAUSED_FRAME_SIZE = 1024
/** They wait for as long as other clients like, and count among the members of their groups. */
const COUNTED_BY_COORDINATOR: readonly string[] = ['JoinGroup', 'SyncGroup']

interface Route<Parts> extends CountedApi {
  readonly row: HandlerRow<Parts>
  readonly minVersion: number
  readonly maxVersion: number
  readonly namesGroup: boolean
  readonly transactionalIdField: string | undefined
  readonly work: { readonly small: Work; readonly large: Work }
}

export class Dispatch<Parts extends ControlServices & Partial<Pick<Services, 'shares'>>> implements RequestDispatcher {
  readonly #services: Parts
  readonly #logger: Logger
  readonly #routes: (Route<Parts> | undefined)[] = []
  readonly #sessions = new Map<number, ConnectionSession>()
  /** Shared by all requests and responses, which are decoded and encoded one at a time. */
  readonly #reader = new Reader(new Uint8Array(0))
  readonly #writer = new Writer<FilePart>(RESPONSE_MEMORY_SIZE)
  readonly #maxDecodedSize: number
  readonly #waiting: WaitingRequests

  constructor(services: Parts, rows: readonly HandlerRow<Parts>[]) {
    this.#services = services
    this.#logger = services.host.logger
    this.#maxDecodedSize = heapLimit(services.host, 'decodedRequest')
    this.#waiting = new WaitingRequests(heapLimit(services.host, 'waitingRequests'))
    for (const row of rows) {
      const advertised = services.servedApis.find(({ name }) => name === row.name)
      const { minVersion, maxVersion } = advertised ?? servedVersions(row)
      const api: Api = apis[row.name]
      const metrics = services.requestMetrics.of(api, api.oldestVersion, maxVersion)
      const namesGroup = 'groupId' in api.request.fields
      const transactionalIdField = ['transactionalId', 'v3AndBelowTransactionalId'].find(
        (name) => name in api.request.fields,
      )
      const work = requestWork(row)
      this.#routes[api.key] = { api, row, minVersion, maxVersion, metrics, namesGroup, transactionalIdField, work }
    }
  }

  /** Only Produce overlaps: it waits for the disk, and appends keep their order by themselves. */
  mayOverlap(frame: Uint8Array): boolean {
    return frame.length >= 2 && frame[0] === 0 && frame[1] === apis.Produce.key
  }

  workOf(frame: Uint8Array, peer: Peer): Work {
    const route = frame.length < 2 ? undefined : this.#routes[(frame[0]! << 8) | frame[1]!]
    if (route === undefined) return UNKNOWN_REQUEST
    if (route.api.name === 'Fetch' && this.#sessions.get(peer.connectionId)?.isFollower) return REPLICA_FETCH
    return frame.length > MAX_SMALL_REQUEST_SIZE ? route.work.large : route.work.small
  }

  pauseMs(peer: Peer, frame: Uint8Array): number {
    if (this.#waiting.isFull && this.#addsToWaiting(frame)) return PAUSE_MS
    return this.#services.quotas.cpuPauseMs(peer.listener)
  }

  /** The waiting requests may need a follower's fetch, or another request between nodes, in order to end. */
  #addsToWaiting(frame: Uint8Array): boolean {
    const route = frame.length < MIN_PAUSED_FRAME_SIZE ? undefined : this.#routes[(frame[0]! << 8) | frame[1]!]
    return route !== undefined && route.api.name !== 'Fetch' && !route.row.isExemptFromQuotas
  }

  respondEarly(peer: Peer): boolean {
    const session = this.#sessions.get(peer.connectionId)
    if (!session?.onDisconnect || session.inFlight === 0) return true
    if (session.longPoll === null || session.longPoll.locksRecords) return false
    session.longPoll.respondEarly()
    return true
  }

  endWait(peer: Peer): void {
    this.#sessions.get(peer.connectionId)?.longPoll?.respondEarly()
  }

  forget(peer: Peer): void {
    const session = this.#sessions.get(peer.connectionId)
    this.#sessions.delete(peer.connectionId)
    if (session !== undefined) {
      session.isClosed = true
      session.authenticator?.onClose()
      this.#services.requestMetrics.inFlight -= session.inFlight
    }
    session?.onDisconnect?.()
    this.#services.telemetry.onDisconnect(peer.connectionId)
    this.#services.shares?.onConnectionLost(peer.connectionId)
  }

  dispatch(frame: Uint8Array, peer: Peer, slot: ResponseSlot): void {
    try {
      this.#dispatch(frame, peer, slot)
    } catch (error) {
      if (!(error instanceof MalformedRequest)) throw error
      slot.reply({ close: `malformed request: ${error.message}`, kind: 'malformed' })
    }
  }

  #dispatch(frame: Uint8Array, peer: Peer, slot: ResponseSlot): void {
    const session = this.#session(peer, frame)
    if (session.authenticator !== null && !session.authenticator.admits(frame, slot)) return
    if (frame.length < 8) throw new MalformedRequest(`a frame of ${frame.length} bytes holds no request header`)
    const apiKey = (frame[0]! << 8) | frame[1]!
    const apiVersion = ((frame[2]! << 24) >> 16) | frame[3]!
    const route = this.#routes[apiKey]
    if (route === undefined) {
      slot.reply({ close: `unsupported API ${apiByKey(apiKey)?.name ?? apiKey}`, kind: 'unsupported' })
      return
    }
    const { api } = route
    if (apiVersion < route.minVersion || apiVersion > route.maxVersion) {
      if (api.name === 'ApiVersions') this.#refuseApiVersions(frame, route, slot)
      else slot.reply({ close: `unsupported version ${apiVersion} of ${api.name}`, kind: 'unsupported' })
      return
    }
    const { config, authorizer } = this.#services
    // Clients retry after a disconnection, and give up after a denial.
    if (!config.admitsClients && api.name !== 'ApiVersions' && !authorizer.mayActAsBroker(session, peer.host)) {
      slot.reply({ close: LONE_START })
      return
    }
    const isForClients = api.name !== 'ApiVersions' && !route.row.isExemptFromQuotas
    if (isForClients && authorizer.isTooEarlyFor(session, peer.host)) {
      slot.reply({ close: 'the policies of queues are not loaded yet' })
      return
    }
    const reader = this.#reader
    reader.reset(frame, MAX_ELEMENTS, this.#maxDecodedSize)
    const header = RequestHeader.decode(reader, api.requestHeaderVersion(apiVersion))
    const request = api.request.decode(reader, apiVersion)
    const { decodedSize } = reader
    session.onDisconnect = null
    session.longPoll = null
    if (api.name === 'ApiVersions') {
      noteSoftware(session, request)
      this.#services.clientList.onSoftware(peer, session)
    }
    if (apiVersion < api.minVersion) this.#services.clientList.onOldVersion(peer, api.name, apiVersion)
    const call = new ServedCall(this.#services, this.#writer, route, header, peer, session, slot, frame.length)
    if (route.namesGroup && 'groupId' in request && typeof request.groupId === 'string') call.groupId = request.groupId
    const transactionalId = route.transactionalIdField && Reflect.get(request, route.transactionalIdField)
    if (typeof transactionalId === 'string') call.transactionalId = transactionalId
    if (route.row.isExemptFromQuotas) call.exemptFromQuotas()
    this.#handle(route.row, request, call)
    call.onHandlerReturned()
    this.#countWaiting(call, session, decodedSize)
  }

  #countWaiting(call: ServedCall, session: ConnectionSession, decodedSize: number): void {
    const { onDisconnect: cancel, longPoll } = session
    const size = Math.max(decodedSize, (longPoll?.partitionCount ?? 0) * ELEMENT_SIZE)
    const isCounted = size >= MIN_COUNTED_SIZE && !COUNTED_BY_COORDINATOR.includes(call.api.name)
    if (!isCounted && cancel === null) return
    // The callbacks would keep the whole request, and its fetch session, until the connection sends its next one.
    const forgetPoll = () => {
      session.onDisconnect = null
      session.longPoll = null
    }
    if (call.hasEnded) forgetPoll()
    else if (cancel === null) call.onEnd = this.#waiting.add(size)
    else if (!isCounted) call.onEnd = forgetPoll
    if (call.hasEnded || cancel === null || !isCounted) return
    const remove = this.#waiting.addPoll(call.clientHost, size, () => {
      if (longPoll !== null) return longPoll.respondEarly()
      cancel()
      call.close()
    })
    call.onEnd = () => {
      remove()
      forgetPoll()
    }
    session.onDisconnect = () => {
      remove()
      cancel()
    }
    this.#waiting.makeRoom()
  }

  #handle(row: HandlerRow<Parts>, request: unknown, call: ServedCall): void {
    // A row's type ties its request and response to the API's name. In the table that link is lost, hence `never`.
    try {
      if (row.handleDeferred !== undefined) {
        row.handleDeferred(this.#services, request as never, call as never)
        return
      }
      const response = row.handle?.(this.#services, request as never, call)
      if (response instanceof Promise) this.#respondLater(response, call)
      else call.respondWithThrottleTime(response)
    } catch (error) {
      this.#onBug(call, error)
    }
  }

  #respondLater(response: Promise<unknown>, call: ServedCall): void {
    response.then((value) => call.respondWithThrottleTime(value)).catch((error) => this.#onBug(call, error))
  }

  #onBug(call: ServedCall, error: unknown): void {
    const stack = error instanceof Error ? (error.stack ?? error.message) : String(error)
    this.#logger.error('a handler failed; its connection is closed', {
      api: `${call.api.name} v${call.apiVersion}`,
      client: call.loggedClientId,
      error: stack,
    })
    call.close()
  }

  #session(peer: Peer, frame: Uint8Array): ConnectionSession {
    let session = this.#sessions.get(peer.connectionId)
    if (session === undefined) {
      session = {
        principal: peer.principal ?? peer.certificatePrincipal ?? ANONYMOUS,
        groups: peer.groups === undefined ? NO_GROUPS : peer.groups,
        isTokenAuthenticated: false,
        authenticator: null,
        clientSoftwareName: '',
        clientSoftwareVersion: '',
        refusedPartitions: new RefusedPartitions(),
        traffic: this.#services.clientList.trafficOf(peer),
        onDisconnect: null,
        longPoll: null,
        inFlight: 0,
        isFollower: false,
        isClosed: false,
      }
      session.authenticator = this.#services.sasl?.authenticator(peer, session) ?? null
      this.#sessions.set(peer.connectionId, session)
      this.#services.clientList.onFirstRequest(peer, frame)
    }
    return session
  }

  #refuseApiVersions(
    frame: Uint8Array,
    { api, minVersion, maxVersion, metrics }: Route<Parts>,
    slot: ResponseSlot,
  ): void {
    metrics.errors.add(ErrorCode.UNSUPPORTED_VERSION)
    const correlationId = new Reader(frame.subarray(4)).int32()
    const apiKeys = [{ apiKey: api.key, minVersion, maxVersion }]
    const response = { errorCode: ErrorCode.UNSUPPORTED_VERSION, apiKeys }
    slot.reply(encodeResponse(this.#writer, apis.ApiVersions as Api, 0, correlationId, response))
  }
}

function noteSoftware(session: ConnectionSession, request: object): void {
  if ('clientSoftwareName' in request) session.clientSoftwareName = truncated(String(request.clientSoftwareName))
  if ('clientSoftwareVersion' in request)
    session.clientSoftwareVersion = truncated(String(request.clientSoftwareVersion))
}

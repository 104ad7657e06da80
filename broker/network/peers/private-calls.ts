// Requests between Milena brokers for which Kafka has no API. A call is a name and two messages, declared with the
// protocol's schema functions, and travels inside MilenaCall. A call to this broker is a function call.
//
//   const Ping = privateCall('Ping', versions(0, 0, { flexible: 0 }), { text: string() }, { text: string() })
//   calls.serve(Ping, ({ text }) => ({ text }))
//   await calls.toLeader(topic, 0, Ping, { text: 'hello' })
//
// The sender uses the call's highest version, and repeats it in a lower one if the receiver asks for that. A call that
// has timed out may still arrive, also after its repeat (relay.ts).

import { DEFAULT_TIMEOUT_MS } from '../../../client/connection/peer-client.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MalformedRequest } from '../../../protocol/errors.ts'
import type { Fields } from '../../../protocol/field.ts'
import {
  MILENA_CALL_KEY,
  type MilenaCallRequest,
  type MilenaCallResponse,
} from '../../../protocol/messages/cluster/milena-call.ts'
import { type Infer, type Message, request, response, type Versions } from '../../../protocol/schema.ts'
import type { PeerRouter } from './router.ts'

interface CallMessages<Request extends Fields, Response extends Fields> {
  readonly name: string
  readonly request: Message<Request>
  readonly response: Message<Response>
}

export interface PrivateCall<Request extends Fields, Response extends Fields> extends CallMessages<Request, Response> {
  /** Calls of one lane share the limit on requests in flight to a broker. */
  readonly lane: string
  readonly mayBeRelayed: boolean
}

export function privateCall<Request extends Fields, Response extends Fields>(
  name: string,
  of: Versions,
  requestFields: Request,
  responseFields: Response,
): PrivateCall<Request, Response> {
  return {
    name,
    request: request(name, MILENA_CALL_KEY, of, requestFields),
    response: response(name, MILENA_CALL_KEY, of, responseFields),
    lane: name,
    mayBeRelayed: true,
  }
}

/** Declares a call that never goes through a third node, such as one that tests the path. */
export const directCall: typeof privateCall = (...declaration) => ({
  ...privateCall(...declaration),
  mayBeRelayed: false,
})

/** A message with all its fields, since a call to this broker is not encoded and gets no defaults. */
export type Body<F extends Fields> = Infer<Message<F>>

/** The byte fields of `request` are views of a reused buffer: copy what is needed after the first `await`. */
export type PrivateHandler<Request extends Fields, Response extends Fields> = (
  request: Body<Request>,
) => Body<Response> | Promise<Body<Response>>

export interface PrivateCallsOptions {
  readonly router: PeerRouter
  /** The name of the inter-broker listener, the only one that serves these calls. */
  readonly listener: string
  /** Takes the router's place on a controller that is no broker (pulled-calls.ts). */
  readonly pulled?: {
    send(brokerId: number, request: MilenaCallRequest, timeoutMs: number): Promise<Reply | null>
  } | null
}

interface Served {
  readonly call: CallMessages<Fields, Fields>
  readonly handle: (request: never) => unknown
}

export type Reply = Pick<MilenaCallResponse, 'errorCode' | 'maxCallVersion' | 'body'>

/** The broker's release or settings lack the call, it is still starting, or no version of the call suits both. */
export const UNKNOWN_CALL = 'unknown call'

const NO_BODY = new Uint8Array(0)

/** The calls that one listener serves. */
export class ServedCalls {
  readonly #served = new Map<string, Served>()

  serve<Request extends Fields, Response extends Fields>(
    call: CallMessages<Request, Response>,
    handle: PrivateHandler<Request, Response>,
  ): void {
    if (this.#served.has(call.name)) throw new Error(`assertion: the call ${call.name} is served twice`)
    this.#served.set(call.name, { call, handle })
  }

  protected handlerOf(name: string): Served['handle'] | undefined {
    return this.#served.get(name)?.handle
  }

  /** Handles a call from the network whose sender the caller has authorized. */
  async receiveTrusted({
    callName,
    callVersion,
    body,
  }: Pick<MilenaCallRequest, 'callName' | 'callVersion' | 'body'>): Promise<Reply> {
    const served = this.#served.get(callName)
    if (!served?.call.request.supports(callVersion)) {
      return { ...refusal(ErrorCode.UNSUPPORTED_VERSION), maxCallVersion: served?.call.request.maxVersion ?? -1 }
    }
    const decoded = decodeOrNull(served.call.request, body, callVersion)
    if (decoded === null) return refusal(ErrorCode.INVALID_REQUEST)
    return replyOf(served.call, (await served.handle(decoded as never)) as never, callVersion)
  }
}

export class PrivateCalls extends ServedCalls {
  readonly #options: PrivateCallsOptions

  constructor(options: PrivateCallsOptions) {
    super()
    this.#options = options
  }

  /** As `toBroker`, to the current leader of a partition. */
  toLeader<Request extends Fields, Response extends Fields>(
    topic: string,
    index: number,
    call: PrivateCall<Request, Response>,
    body: Body<Request>,
    timeoutMs?: number,
  ): Promise<Body<Response> | null> {
    return this.toBroker(this.#options.router.leaderOf(topic, index), call, body, timeoutMs)
  }

  /**
   * Resolves to null if there is no such broker, or it refused the call or did not respond; the call may then have
   * taken effect. Each call has its own limit of requests in flight to one broker (client.ts), and more are queued.
   * The timeout does not apply to a call to this broker.
   */
  async toBroker<Request extends Fields, Response extends Fields>(
    brokerId: number,
    call: PrivateCall<Request, Response>,
    body: Body<Request>,
    timeoutMs?: number,
  ): Promise<Body<Response> | null> {
    const response = await this.attempt(brokerId, call, body, timeoutMs)
    return response === UNKNOWN_CALL ? null : response
  }

  /** As `toBroker`, for a caller that must not wait for a broker which will never serve the call. */
  async attempt<Request extends Fields, Response extends Fields>(
    brokerId: number,
    call: PrivateCall<Request, Response>,
    body: Body<Request>,
    timeoutMs = DEFAULT_TIMEOUT_MS,
  ): Promise<Body<Response> | null | typeof UNKNOWN_CALL> {
    const { router, pulled } = this.#options
    // The table of handlers has lost the link between a call and its types, hence the casts.
    if (brokerId === router.nodeId) return ((await this.handlerOf(call.name)?.(body as never)) ?? null) as never
    for (let callVersion = call.request.maxVersion; ;) {
      const unproven = () => ({ ...requestOf(call, body, callVersion), receiverId: brokerId })
      const reply: Reply | null = pulled
        ? await pulled.send(brokerId, unproven(), timeoutMs)
        : await router.toBroker<'MilenaCall', Reply | null>(brokerId, {
            api: 'MilenaCall',
            lane: call.lane,
            mayBeRelayed: call.mayBeRelayed,
            timeoutMs,
            request: (peerId) => ({ ...unproven(), brokerProof: router.proofs.proofFor(peerId) }),
            result: (received) => received,
            local: () => null,
            unavailable: () => null,
          })
      if (reply?.errorCode === ErrorCode.NONE) return decodeOrNull(call.response, reply.body, callVersion)
      if (reply?.errorCode !== ErrorCode.UNSUPPORTED_VERSION) return null
      if (reply.maxCallVersion >= callVersion || !call.request.supports(reply.maxCallVersion)) return UNKNOWN_CALL
      callVersion = reply.maxCallVersion
    }
  }

  /** Why the last request to a broker has got no response; empty if it has got one. */
  errorOf(brokerId: number): string {
    return this.#options.router.errors.get(brokerId) ?? ''
  }

  /** Handles a call from the network. The sender must prove that it is a broker, also where nobody is authenticated. */
  async receive(request: MilenaCallRequest, listener: string): Promise<Reply> {
    const isPeer = this.#options.router.proofs.accepts(request.brokerProof)
    if (!isPeer || listener !== this.#options.listener) return refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    // An outdated address can lead to another broker, whose response, such as a log end, must not count as the first's.
    const isMisdirected = request.receiverId >= 0 && request.receiverId !== this.#options.router.nodeId
    if (isMisdirected) return refusal(ErrorCode.BROKER_NOT_AVAILABLE)
    return await this.receiveTrusted(request)
  }
}

/** A request without a broker's proof, for any receiver. */
export function requestOf<Request extends Fields, Response extends Fields>(
  call: CallMessages<Request, Response>,
  body: Body<Request>,
  callVersion = call.request.maxVersion,
): MilenaCallRequest {
  const encoded = call.request.encodeBytes(body as never, callVersion)
  return { brokerProof: null, receiverId: -1, callName: call.name, callVersion, body: encoded }
}

export function replyOf<Request extends Fields, Response extends Fields>(
  call: CallMessages<Request, Response>,
  body: Body<Response>,
  callVersion: number,
): Reply {
  return { errorCode: ErrorCode.NONE, maxCallVersion: -1, body: call.response.encodeBytes(body as never, callVersion) }
}

export function refusal(errorCode: number): Reply {
  return { errorCode, maxCallVersion: -1, body: NO_BODY }
}

export function decodeOrNull<F extends Fields>(message: Message<F>, bytes: Uint8Array, version: number) {
  try {
    return message.decode(bytes, version) as Body<F>
  } catch (error) {
    if (error instanceof MalformedRequest) return null
    throw error
  }
}

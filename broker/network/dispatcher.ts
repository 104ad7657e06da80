// The interfaces between a connection and the code that handles its requests (broker/api/dispatch.ts).

import type { Chunk } from '../../host/file-part.ts'
import type { Connection } from '../../host/network.ts'
import type { Work } from '../../host/scheduling/scheduler.ts'
import type { Groups } from '../../protocol/acl.ts'
import type { RefusalKind } from '../../protocol/refusal-kinds.ts'
import type { SecurityProtocol } from './security-protocol.ts'

/**
 * The outcome of a request: chunks to send (a whole frame with its size prefix; the connection takes ownership of the
 * chunks and their array), null to send nothing, or an order to close.
 */
export type Reply = Chunk[] | null | CloseReply

export interface CloseReply {
  /** The reason to log; null when closing is how the protocol reports the outcome and nothing needs logging. */
  readonly close: string | null
  /** How the list of clients files the reason; `closed` by default. */
  readonly kind?: RefusalKind
  /** Sent before the connection is closed. */
  readonly response?: Chunk[]
}

export interface HeadWaiter {
  /** All earlier requests of the connection have their responses, or the connection has closed. */
  onHead(): void
}

/** Receives the response to one request. */
export interface ResponseSlot {
  /** Absent for a request that is made inside a broker. */
  readonly connection?: {
    close(reason: string): void
    /**
     * In place of `reply`, and not within `dispatch`: takes the socket away from the server, for another protocol. The
     * caller has to start it at once. null if the connection has closed.
     */
    release(): Connection | null
  }
  /** When its last bytes were read, in monotonic milliseconds. Absent for a request that is made inside a broker. */
  readonly receivedMs?: number
  /** Called exactly once, now or later. */
  reply(response: Reply): void
  /** Calls `waiter` once, now or later. Only a request that overlaps others has to wait. */
  whenHead(waiter: HeadWaiter): void
  /** The connection is not read from until this request has its response. Requests that were read still start. */
  pauseReading?(): void
  /** The connection starts no other request for this long. Responses are still sent. */
  mute(ms: number): void
  /** On a SASL listener: lifts the bounds on a connection that has not logged in, or imposes them again. */
  setAuthenticated(isAuthenticated: boolean): void
}

export interface Peer {
  readonly connectionId: number
  readonly host: string
  readonly port: number
  readonly listener: string
  readonly securityProtocol: SecurityProtocol
  /** On an SSL listener, the principal of the client's certificate, as `User:NAME`. Set before the first frame. */
  certificatePrincipal: string | null
  /** For a request made inside a broker: the caller, whom that broker has already authenticated. */
  readonly principal?: string
  readonly groups?: Groups
}

export interface RequestDispatcher {
  /** Whether a frame's request may start while earlier requests that may also overlap await their responses. */
  mayOverlap(frame: Uint8Array): boolean
  /** How the frame's request is scheduled, once the peer has logged in. */
  workOf(frame: Uint8Array, peer: Peer): Work
  /** How long the peer's next request has to wait before it may start; 0 if it may start now. */
  pauseMs?(peer: Peer, frame: Uint8Array): number
  /** Handles one request. The connection releases the frame afterwards, so a handler must retain what it keeps. */
  dispatch(frame: Uint8Array, peer: Peer, slot: ResponseSlot): void
  /** The peer may have left, so a long poll is to respond now. Returns false if it has to be cancelled instead. */
  respondEarly?(peer: Peer): boolean
  /** The broker is stopping, so a long poll is to respond now. */
  endWait?(peer: Peer): void
  /** The connection has closed. */
  forget(peer: Peer): void
}

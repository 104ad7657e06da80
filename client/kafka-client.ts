// The one way in which the command line and the REST routes talk to a cluster. There are two implementations:
// WireClient (wire-client.ts) over sockets, and `localClient.as(caller)` inside a broker.
//
// A method rejects with ClientError when no response arrives. Error codes inside a response are the caller's to check.

import type { Host } from '../host/host.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../protocol/apis.ts'
import type { ResponseAllowance } from './connection/connection.ts'

export type ClientHost = Pick<Host, 'clock' | 'timers' | 'random' | 'offload' | 'hold'>

export interface RequestOptions {
  /** For one attempt, including the connection. The default is 30 seconds. */
  readonly timeoutMs?: number
  /** The highest version that both sides have is used, within these bounds. See also connection/needed-version.ts. */
  readonly minVersion?: number
  readonly maxVersion?: number
  /** Over sockets, a response beyond it is not read, and the request fails with MESSAGE_TOO_LARGE. */
  readonly allowance?: ResponseAllowance
  /** Rejects with the signal's reason. A request that was sent may still take effect. */
  readonly signal?: AbortSignal | undefined
}

export interface KafkaClient {
  readonly host: ClientHost

  /** To any broker, also for requests that the controller handles. */
  send<Name extends ApiName>(
    name: Name,
    request: RequestInputOf<Name>,
    options?: RequestOptions,
  ): Promise<ResponseOf<Name>>

  /** One attempt. See leaders.ts for requests that follow a partition's leader. */
  toBroker<Name extends ApiName>(
    brokerId: number,
    name: Name,
    request: RequestInputOf<Name>,
    options?: RequestOptions,
  ): Promise<ResponseOf<Name>>

  /** Retries for a bounded time while the coordinator is loading, moving or unreachable. */
  toGroupCoordinator<Name extends ApiName>(
    groupId: string,
    name: Name,
    request: RequestInputOf<Name>,
    options?: RequestOptions,
  ): Promise<ResponseOf<Name>>

  /** Keeps the process alive. Rejects with the signal's reason. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>

  /** Fails the requests in flight. Idempotent. */
  close(): void
}

// LocalClient behind the KafkaClient interface, for one caller, so that the operations in client/ run inside a broker.

import { ClientError, rethrowEncodingError } from '../../../client/errors.ts'
import type { ClientHost, KafkaClient, RequestOptions } from '../../../client/kafka-client.ts'
import { holdAndSleep, retryAtCoordinator } from '../../../client/retries.ts'
import { abortable } from '../../../host/scheduling/sleep.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'

export interface CallerRoutes {
  readonly nodeId: number
  /** False if the broker is fenced or unknown. */
  isLive(brokerId: number): boolean
  /** Negative while the group has none. */
  coordinatorOf(groupId: string): Promise<number>
  /** Resolves to null if no response arrived. */
  toBroker<Name extends ApiName>(
    brokerId: number,
    name: Name,
    request: RequestInputOf<Name>,
    options: RequestOptions,
  ): Promise<ResponseOf<Name> | null>
}

export class CallerClient implements KafkaClient {
  readonly host: ClientHost
  readonly #routes: CallerRoutes

  constructor(host: ClientHost, routes: CallerRoutes) {
    this.host = host
    this.#routes = routes
  }

  send<Name extends ApiName>(name: Name, request: RequestInputOf<Name>, options?: RequestOptions) {
    return this.toBroker(this.#routes.nodeId, name, request, options)
  }

  async toBroker<Name extends ApiName>(
    brokerId: number,
    name: Name,
    request: RequestInputOf<Name>,
    options: RequestOptions = {},
  ): Promise<ResponseOf<Name>> {
    options.signal?.throwIfAborted()
    if (brokerId !== this.#routes.nodeId && !this.#routes.isLive(brokerId)) {
      const message = `broker ${brokerId} is down, or not part of the cluster`
      throw new ClientError(ErrorCode.BROKER_NOT_AVAILABLE, message, { kind: 'unreachable', brokerId })
    }
    const sent = this.#routes.toBroker(brokerId, name, request, options).catch(rethrowEncodingError)
    const response = await abortable(sent, options.signal)
    if (response !== null) return response
    const message = `broker ${brokerId} did not respond to ${name}`
    throw new ClientError(ErrorCode.NETWORK_EXCEPTION, message, { kind: 'closed', brokerId })
  }

  toGroupCoordinator<Name extends ApiName>(
    groupId: string,
    name: Name,
    request: RequestInputOf<Name>,
    options: RequestOptions = {},
  ): Promise<ResponseOf<Name>> {
    return retryAtCoordinator(this.host, name, options.signal, async () => {
      const brokerId = await this.#routes.coordinatorOf(groupId)
      if (brokerId >= 0) return await this.toBroker(brokerId, name, request, options)
      throw new ClientError(ErrorCode.COORDINATOR_NOT_AVAILABLE, `group ${groupId} has no coordinator`)
    })
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return holdAndSleep(this.host, delayMs, signal)
  }

  /** This client owns no connection. */
  close(): void {}
}

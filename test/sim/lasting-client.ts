// Clients of a broker that outlive its crashes: they connect again, and send again what was not acknowledged. On a
// simulated host or on a real one.

import type { Host } from '../../host/host.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../protocol/apis.ts'
import { type Bootstrap, connectTo, type Requester } from './routing-client.ts'

/** As real clients wait between two attempts. */
const retryMs = 50

/** Decides when a client takes its next step or retries. */
export interface Pace {
  later(run: () => void): void
}

export interface ClientSetting {
  readonly name: string
  readonly host: Host
  readonly broker: Bootstrap
  /**
   * Apache Kafka reads the watermark that it answers before it reads the records; and when it starts after a crash,
   * it knows but the last batch of each producer.
   */
  readonly mayBeKafka?: boolean
  /** Without it the client works at full speed. */
  readonly pace?: Pace | undefined
}

/** The client goes on by beginning anew. */
export class Setback extends Error {}

export abstract class LastingClient {
  readonly name: string
  protected readonly host: Host
  protected client: Requester | null = null
  /** The first that the broker did and must not. */
  fault: unknown = null
  protected readonly mayBeKafka: boolean
  protected readonly pace: Pace | undefined
  readonly #broker: Bootstrap
  #isConnecting = false
  #isStopped = false

  constructor({ name, host, broker, mayBeKafka = false, pace }: ClientSetting) {
    this.name = name
    this.host = host
    this.#broker = broker
    this.mayBeKafka = mayBeKafka
    this.pace = pace
  }

  start(): void {
    if (this.#isConnecting || this.#isStopped) return
    this.#isConnecting = true
    connectTo(this.host, this.#broker, this.name).then(
      (client) => {
        this.#isConnecting = false
        this.client = client
        this.onConnected(this.client)
      },
      () => {
        this.#isConnecting = false
        this.later(() => this.start())
      },
    )
  }

  stop(): void {
    this.#isStopped = true
    this.client?.close()
  }

  /** The connection is lost, or of no use any more. */
  protected reconnect(client: Requester): void {
    if (this.client !== client) return
    this.client = null
    client.close()
    this.later(() => this.start())
  }

  protected get isInCluster(): boolean {
    return Array.isArray(this.#broker)
  }

  protected get isStopped(): boolean {
    return this.#isStopped
  }

  /** Hands the answer on, null when the connection is lost; what its handling throws is this client's fault. */
  protected ask<Name extends ApiName>(
    client: Requester,
    name: Name,
    version: number,
    request: RequestInputOf<Name>,
    handle: (response: ResponseOf<Name> | null) => void,
  ): void {
    client
      .send(name, version, request)
      .then(handle)
      .catch((error: unknown) => {
        this.fault ??= error
      })
  }

  /** The answer; a Setback when the connection is lost. */
  protected async responseOf<Name extends ApiName>(
    client: Requester,
    name: Name,
    version: number,
    request: RequestInputOf<Name>,
  ): Promise<ResponseOf<Name>> {
    const response = await client.send(name, version, request)
    if (response === null) throw new Setback('the connection is lost')
    return response
  }

  protected later(run: () => void): void {
    if (this.pace === undefined) this.host.timers.after(retryMs, run)
    else this.pace.later(run)
  }

  protected abstract onConnected(client: Requester): void
}

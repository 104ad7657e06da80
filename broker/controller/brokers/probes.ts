// Detects a dead broker process long before its session times out. The controller keeps an idle connection to every
// other unfenced broker and connects again when it closes. A refusal means that the machine is up and nothing listens.
// A reset or silence proves nothing, and is left to the session timeout. A wrong verdict costs an election and no
// committed record: the broker's next heartbeat unfences it.

import type { Host, Timer } from '../../../host/host.ts'
import { type Address, type Connection, NetworkError } from '../../../host/network.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import type { BrokerImage, BrokersImage } from '../../metadata/image.ts'

/** The delay between attempts doubles, so that a broker at its connection limit is not flooded. */
const RETRY = { firstMs: 5, maxMs: 2000 }

export interface ProbesOptions {
  readonly host: Host
  /** The controller's node, which is not probed. */
  readonly nodeId: number
  /** A controller that is no broker need not be able to reach the brokers' addresses. */
  readonly isBroker: boolean
  /** The inter-broker listener. A broker without it is probed at its first listener. */
  readonly listenerName: string
  readonly onRefused: (brokerId: number, epoch: bigint) => void
}

export class Probes {
  readonly #options: ProbesOptions
  readonly #probes = new Map<number, { readonly epoch: bigint; readonly probe: Probe }>()
  #trustsRefusal: boolean

  constructor(options: ProbesOptions) {
    this.#options = options
    this.#trustsRefusal = options.isBroker
  }

  /** Starts and stops probes to match the brokers. Those of the first call may have died while no controller ran. */
  update(brokers: BrokersImage): void {
    for (const [id, { epoch, probe }] of this.#probes) {
      const broker = brokers.get(id)
      if (broker?.epoch === epoch && !broker.fenced) continue
      probe.stop()
      this.#probes.delete(id)
    }
    for (const broker of brokers.values()) {
      if (!broker.fenced && broker.id !== this.#options.nodeId && !this.#probes.has(broker.id)) this.#start(broker)
    }
    this.#trustsRefusal = false
  }

  stop(): void {
    for (const { probe } of this.#probes.values()) probe.stop()
    this.#probes.clear()
  }

  #start({ id, epoch, endPoints }: BrokerImage): void {
    const { host, listenerName, onRefused } = this.#options
    const endPoint = endPoints.find(({ name }) => name === listenerName) ?? endPoints[0]
    if (endPoint === undefined) return
    const address = { host: endPoint.host, port: endPoint.port }
    this.#probes.set(id, { epoch, probe: new Probe(host, address, this.#trustsRefusal, () => onRefused(id, epoch)) })
  }
}

/** Holds a connection to one process, and calls `onRefused` when that process is found gone. */
export class Probe {
  readonly #host: Host
  readonly #address: Address
  readonly #onRefused: () => void
  /** False until a connection has succeeded: the advertised address may not be valid on the controller's machine. */
  #trustsRefusal: boolean
  readonly #backoff = new Backoff(RETRY)
  #connection: Connection | null = null
  #timer: Timer | null = null
  #isStopped = false

  constructor(host: Host, address: Address, trustsRefusal: boolean, onRefused: () => void) {
    this.#host = host
    this.#address = address
    this.#trustsRefusal = trustsRefusal
    this.#onRefused = onRefused
    this.#connect()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#connection?.destroy()
  }

  #connect(): void {
    void this.#host.network.connect(this.#address).then(
      (connection) => this.#hold(connection),
      (error: unknown) => {
        if (!(error instanceof NetworkError)) throw error
        if (error.code === 'ECONNREFUSED' && this.#trustsRefusal && !this.#isStopped) {
          this.#trustsRefusal = false
          this.#onRefused()
        }
        this.#retry()
      },
    )
  }

  #hold(connection: Connection): void {
    if (this.#isStopped) {
      connection.destroy()
      return
    }
    const { clock } = this.#host
    const sinceMs = clock.monotonic()
    this.#connection = connection
    this.#trustsRefusal = true
    const onClose = () => {
      if (clock.monotonic() - sinceMs >= RETRY.maxMs) this.#backoff.reset()
      this.#retry()
    }
    connection.start({ onBytes: () => {}, onDrain: () => {}, onClose })
  }

  #retry(): void {
    if (this.#isStopped) return
    this.#timer = this.#host.timers.after(this.#backoff.next(), () => this.#connect())
  }
}

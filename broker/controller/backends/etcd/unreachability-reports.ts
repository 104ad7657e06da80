// How a controller that reaches etcd learns that the brokers it has fenced are cut off from it, and not down. They say
// so in etcd, and it steps down if they outnumber the brokers that it serves.
//
// Only a broker that can connect to another one reports. If every broker is cut off from every other, no controller
// would do better, and the role must not circle.

import type { Host } from '../../../../host/host.ts'
import { type Address, NetworkError } from '../../../../host/network.ts'
import type { BrokersImage } from '../../../metadata/image.ts'
import type { EtcdClient } from './client.ts'
import { EtcdError } from './etcd-error.ts'
import { endOf, type Keys, type LeaderRecord } from './layout.ts'

/** Both the writing and the reading of reports are repeated at most this often. */
const INTERVAL_MS = 1000
const TTL_SECONDS = 4
const PAGE_SIZE = 1000

export interface UnreachabilityReportsOptions {
  readonly host: Host
  readonly client: EtcdClient
  readonly keys: Keys
  readonly nodeId: number
  /** The listener on which brokers reach each other. */
  readonly listenerName: string
}

export class UnreachabilityReports {
  readonly #options: UnreachabilityReportsOptions
  #notBeforeMs = 0
  #roundRobin = 0

  constructor(options: UnreachabilityReportsOptions) {
    this.#options = options
  }

  /** To be called for as long as this node does not reach the controller. Each call tries the next other broker. */
  report(leader: LeaderRecord, brokers: BrokersImage): void {
    const { client, keys, nodeId, listenerName } = this.#options
    const others = [...brokers.values()]
      .filter(({ id }) => id !== nodeId && id !== leader.nodeId)
      .flatMap(({ endPoints }) => endPoints.filter(({ name }) => name === listenerName))
    if (others.length === 0) return
    this.#attempt(async () => {
      if (!(await this.#connects(others[this.#roundRobin++ % others.length]!))) return
      const lease = await client.grant(TTL_SECONDS)
      await client.txn([], [{ put: `${keys.unreachabilityReports}${nodeId}`, value: leader.writer, lease }])
    })
  }

  /** To be called regularly by the controller. It reads nothing while it serves at least half of the brokers. */
  review(leader: LeaderRecord, brokers: BrokersImage, onOutnumbered: () => void): void {
    const { client, keys } = this.#options
    const servedCount = [...brokers.values()].filter(({ fenced }) => !fenced).length
    if (2 * servedCount >= brokers.size) return
    this.#attempt(async () => {
      const found = await client.range(keys.unreachabilityReports, endOf(keys.unreachabilityReports), PAGE_SIZE)
      // The controller's own broker may be fenced while it starts.
      if (found.filter(({ value }) => value.toString() === leader.writer).length > Math.max(1, servedCount)) {
        onOutnumbered()
      }
    })
  }

  #attempt(run: () => Promise<void>): void {
    const { clock, logger } = this.#options.host
    if (clock.monotonic() < this.#notBeforeMs) return
    this.#notBeforeMs = clock.monotonic() + INTERVAL_MS
    run().catch((error: unknown) => {
      if (!(error instanceof EtcdError)) throw error
      // The election reports an outage of etcd, and the next attempt follows soon.
      logger.debug('unreachability reports cannot be exchanged', { error: error.message })
    })
  }

  async #connects({ host, port }: Address): Promise<boolean> {
    try {
      const connection = await this.#options.host.network.connect({ host, port })
      connection.destroy()
      return true
    } catch (error) {
      if (error instanceof NetworkError) return false
      throw error
    }
  }
}

// A lease in etcd, renewed until it is released. It tells other nodes when to take over, and guarantees nothing.

import type { Host, Timer } from '../../host/host.ts'
import type { EtcdClient } from './client.ts'
import { EtcdError } from './etcd-error.ts'

/** The shortest that etcd grants with its default election timeout. */
export const MIN_TTL_SECONDS = 2
const RENEW_MS = 500
const RETRY_MS = 100
/** Beyond the TTL: an election in etcd stalls renewals for up to two seconds, and then renews all leases. */
const OUT_OF_TOUCH_MS = 2000

export class Lease {
  readonly id: string
  readonly #host: Host
  readonly #client: EtcdClient
  readonly #ttlMs: number
  readonly #onLost: (reason: string) => void
  #renewal: Timer | null = null
  #expiry: Timer | null = null
  #problem = 'etcd does not respond'
  #isReleased = false

  /** `onLost` may be called until the lease is released. @throws {EtcdError} */
  static async grant(host: Host, client: EtcdClient, ttlMs: number, onLost: (reason: string) => void): Promise<Lease> {
    const ttlSeconds = Math.max(MIN_TTL_SECONDS, Math.ceil(ttlMs / 1000))
    return new Lease(host, client, await client.grant(ttlSeconds), ttlSeconds * 1000, onLost)
  }

  private constructor(host: Host, client: EtcdClient, id: string, ttlMs: number, onLost: (reason: string) => void) {
    this.#host = host
    this.#client = client
    this.id = id
    this.#ttlMs = ttlMs
    this.#onLost = onLost
    this.#onRenewed()
  }

  /** Resolves when etcd has deleted the lease, or after a second. */
  async release(): Promise<void> {
    this.#isReleased = true
    this.#renewal?.cancel()
    this.#expiry?.cancel()
    await this.#client.revoke(this.id).catch((error: unknown) => {
      if (!(error instanceof EtcdError)) throw error
      this.#host.logger.debug('the lease in etcd is left to expire', { error: error.message })
    })
  }

  #onRenewed(): void {
    const { timers } = this.#host
    this.#expiry?.cancel()
    this.#expiry = timers.after(this.#ttlMs + OUT_OF_TOUCH_MS, () =>
      this.#onLost(`its lease cannot be renewed: ${this.#problem}`),
    )
    this.#renewal = timers.after(RENEW_MS, () => void this.#renew())
  }

  async #renew(): Promise<void> {
    try {
      const isAlive = await this.#client.keepAlive(this.id)
      if (this.#isReleased) return
      if (isAlive) this.#onRenewed()
      else this.#onLost('its lease has expired')
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      this.#problem = error.message
      if (!this.#isReleased) this.#renewal = this.#host.timers.after(RETRY_MS, () => void this.#renew())
    }
  }
}

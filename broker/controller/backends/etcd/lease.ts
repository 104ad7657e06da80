// A lease in etcd, renewed until it is released. It tells other nodes when to take over, and guarantees nothing.
// etcd cannot change the length of a lease, so `resize` moves the key to a new one.

import type { Host, Timer } from '../../../../host/host.ts'
import { Task } from '../../../../host/scheduling/task.ts'
import type { EtcdClient } from './client.ts'
import { EtcdError } from './etcd-error.ts'

/** The shortest that etcd grants with its default election timeout. */
export const MIN_TTL_SECONDS = 2
const RENEW_MS = 500
const RETRY_MS = 100
/** Beyond the TTL: an election in etcd stalls renewals for up to two seconds, and then renews all leases. */
const OUT_OF_TOUCH_MS = 2000
/** A lease is not shortened before it has this age. */
const MIN_AGE_MS = 10_000

interface Granted {
  readonly id: string
  readonly ttlMs: number
  readonly sinceMs: number
}

export class Lease {
  readonly #host: Host
  readonly #client: EtcdClient
  readonly #onLost: (reason: string) => void
  #current: Granted
  /** The lease to which the key is being moved. Both are renewed until it is known which one has the key. */
  #next: Granted | null = null
  readonly #renewal: Task
  #expiry: Timer | null = null
  #problem = 'etcd does not respond'
  #isResizing = false

  /** `onLost` may be called until the lease is released. @throws {EtcdError} */
  static async grant(host: Host, client: EtcdClient, ttlMs: number, onLost: (reason: string) => void): Promise<Lease> {
    return new Lease(host, client, await grant(host, client, ttlMs), onLost)
  }

  private constructor(host: Host, client: EtcdClient, granted: Granted, onLost: (reason: string) => void) {
    this.#host = host
    this.#client = client
    this.#current = granted
    this.#onLost = onLost
    this.#renewal = new Task(host, () => this.#renew())
    this.#restartExpiry()
    this.#renewal.schedule(RENEW_MS)
  }

  get id(): string {
    return this.#current.id
  }

  /** To be called regularly: each call goes on where a failed one has ended. `rebind` moves the key. */
  async resize(ttlMs: number, rebind: (id: string) => Promise<boolean>): Promise<void> {
    if (this.#isResizing || (this.#next === null && !this.#isDue(inWholeSeconds(ttlMs)))) return
    this.#isResizing = true
    try {
      this.#next ??= await grant(this.#host, this.#client, ttlMs)
      const next = this.#next
      if (this.#renewal.isStopped || !(await rebind(next.id)) || this.#renewal.isStopped) return
      const previous = this.#current
      this.#current = next
      this.#next = null
      this.#restartExpiry()
      this.#host.logger.info("the controller's lease has a new length", { seconds: next.ttlMs / 1000 })
      await this.#revoke(previous)
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      if (error.reason === 'missing') this.#next = null
      this.#host.logger.debug('the lease in etcd keeps its length for now', { error: error.message })
    } finally {
      this.#isResizing = false
    }
  }

  /** Resolves when etcd has deleted the lease, or has taken too long. */
  async release(): Promise<void> {
    this.#renewal.stop()
    this.#expiry?.cancel()
    await Promise.all(this.#held.map((granted) => this.#revoke(granted)))
  }

  get #held(): Granted[] {
    return this.#next === null ? [this.#current] : [this.#current, this.#next]
  }

  #isDue(wantedMs: number): boolean {
    const { ttlMs, sinceMs } = this.#current
    return wantedMs > ttlMs || (wantedMs < ttlMs && this.#host.clock.monotonic() - sinceMs >= MIN_AGE_MS)
  }

  async #revoke({ id }: Granted): Promise<void> {
    await this.#client.revoke(id).catch((error: unknown) => {
      if (!(error instanceof EtcdError)) throw error
      this.#host.logger.debug('the lease in etcd is left to expire', { error: error.message })
    })
  }

  #restartExpiry(): void {
    this.#expiry?.cancel()
    const ttlMs = Math.max(...this.#held.map((granted) => granted.ttlMs))
    const { timers } = this.#host
    const giveUp = () => this.#onLost(`its lease cannot be renewed: ${this.#problem}`)
    this.#expiry = timers.after(ttlMs + OUT_OF_TOUCH_MS, () => {
      // A starvation that has begun since the last renewal may have stalled etcd too, which then still has the lease.
      this.#expiry = timers.after(OUT_OF_TOUCH_MS * (this.#client.slowdown() - 1), giveUp)
    })
  }

  async #renew(): Promise<number | null> {
    const held = this.#held
    try {
      const renew = ({ id, ttlMs }: Granted) => this.#client.keepAlive(id, ttlMs / (1000 * MIN_TTL_SECONDS))
      const areAlive = await Promise.all(held.map(renew))
      if (this.#renewal.isStopped) return null
      const hasMoved = this.#held.some((granted) => !held.includes(granted))
      if (areAlive.includes(true) || hasMoved) {
        this.#restartExpiry()
        return RENEW_MS
      }
      this.#onLost('its lease has expired')
      return null
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      this.#problem = error.message
      return RETRY_MS
    }
  }
}

const inWholeSeconds = (ttlMs: number): number => 1000 * Math.max(MIN_TTL_SECONDS, Math.ceil(ttlMs / 1000))

async function grant({ clock }: Host, client: EtcdClient, wantedMs: number): Promise<Granted> {
  const ttlMs = inWholeSeconds(wantedMs)
  return { id: await client.grant(ttlMs / 1000), ttlMs, sinceMs: clock.monotonic() }
}

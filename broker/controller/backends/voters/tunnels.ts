// Pairs of connections whose bytes are copied to each other: one at a Unix socket, and one to or from another node.

import type { Host, Timer } from '../../../../host/host.ts'
import { type Connection, NetworkError } from '../../../../host/network.ts'
import { every } from '../../../../host/scheduling/every.ts'

/** A member has about ten to each other member, and a broker up to three to each voter. */
const MAX_TUNNELS = 4096
/** How long a tunnel may outlast the login or the ACL that has allowed it. */
const CHECK_INTERVAL_MS = 500
/** How long one side may take to receive what the other has sent before it closed. */
const CLOSE_GRACE_MS = 5000

export class Tunnels {
  readonly #host: Host
  /** Both connections of each tunnel, with the test of whether it may stay open. */
  readonly #open = new Map<Connection, () => boolean>()
  readonly #checks: Timer
  #isClosed = false

  constructor(host: Host) {
    this.#host = host
    this.#checks = every(host.timers, CHECK_INTERVAL_MS, () => {
      for (const [connection, isAllowed] of this.#open) if (!isAllowed()) connection.destroy()
    })
  }

  get isFull(): boolean {
    return this.#open.size >= 2 * MAX_TUNNELS
  }

  join(first: Connection, second: Connection, isAllowed = () => true): void {
    this.#copy(first, second, isAllowed)
    this.#copy(second, first, isAllowed)
  }

  /** Joins a local connection to a remote one. Its owner learns of a failure as it would from a closed port. */
  forward(local: Connection, remote: Promise<Connection>): void {
    remote.then(
      (opened) => this.join(local, opened),
      (error: unknown) => {
        local.destroy()
        if (!(error instanceof NetworkError)) throw error
        this.#host.logger.debug('a connection to a voter has failed', { error: error.message })
      },
    )
  }

  close(): void {
    this.#isClosed = true
    this.#checks.cancel()
    for (const connection of this.#open.keys()) connection.destroy()
  }

  #copy(from: Connection, to: Connection, isAllowed: () => boolean): void {
    this.#open.set(from, isAllowed)
    from.start({
      onBytes(bytes) {
        if (!to.write([new Uint8Array(bytes)])) from.pause()
      },
      onDrain: () => to.resume(),
      onClose: () => {
        this.#open.delete(from)
        if (!this.#open.has(to)) return
        to.end()
        this.#host.timers.after(CLOSE_GRACE_MS, () => to.destroy())
      },
    })
    if (this.#isClosed) from.destroy()
  }
}

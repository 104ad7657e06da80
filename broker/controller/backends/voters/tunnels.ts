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
/**
 * A tunnel without traffic is closed, because its other end may be gone. Callers wait at most two minutes for a
 * response, and open a new connection when they need one.
 */
const MAX_SILENCE_MS = 300_000
/**
 * A member sends a heartbeat on each stream three times in 5 s. etcd 3.4 does not time a Unix socket out, so after an
 * outage it would wait for TCP's next retransmission, which takes about as long as the outage did.
 */
const MAX_PEER_SILENCE_MS = 5000
/** A member that has sent this much on one connection may be sending its database, and waiting for the other's disk. */
const BULK_SIZE = 1024 * 1024
const MAX_BULK_SILENCE_MS = 60_000

interface Tunnel {
  readonly isAllowed: () => boolean
  /** This node's member has opened it to another member. */
  readonly isToPeer: boolean
  readonly local: Connection
  readonly remote: Connection
  sentSize: number
  /** Counted in checks, so that a stall of this process is no silence. */
  silentMs: number
  openCount: number
}

function silenceLimitMs({ isToPeer, sentSize }: Tunnel): number {
  if (!isToPeer) return MAX_SILENCE_MS
  return sentSize < BULK_SIZE ? MAX_PEER_SILENCE_MS : MAX_BULK_SILENCE_MS
}

export class Tunnels {
  readonly #host: Host
  readonly #open = new Set<Tunnel>()
  readonly #checks: Timer
  #isClosed = false

  constructor(host: Host) {
    this.#host = host
    this.#checks = every(host.timers, CHECK_INTERVAL_MS, () => {
      for (const tunnel of this.#open) {
        tunnel.silentMs += CHECK_INTERVAL_MS
        if (!tunnel.isAllowed()) destroy(tunnel)
        else if (tunnel.silentMs > silenceLimitMs(tunnel)) {
          tunnel.remote.reset()
          tunnel.local.destroy()
        }
      }
    })
  }

  get isFull(): boolean {
    return this.#open.size >= MAX_TUNNELS
  }

  join(local: Connection, remote: Connection, isAllowed = () => true, isToPeer = false): void {
    const tunnel = { local, remote, isAllowed, isToPeer, sentSize: 0, silentMs: 0, openCount: 2 }
    this.#open.add(tunnel)
    this.#copy(tunnel, local, remote)
    this.#copy(tunnel, remote, local)
    if (this.#isClosed) destroy(tunnel)
  }

  /** Joins a local connection to a remote one. Its owner learns of a failure as it would from a closed port. */
  forward(local: Connection, remote: Promise<Connection>, isToPeer = false): void {
    remote.then(
      (opened) => this.join(local, opened, () => true, isToPeer),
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
    for (const tunnel of this.#open) destroy(tunnel)
  }

  #copy(tunnel: Tunnel, from: Connection, to: Connection): void {
    from.start({
      onBytes(bytes) {
        tunnel.silentMs = 0
        if (from === tunnel.local) tunnel.sentSize += bytes.length
        if (!to.write([new Uint8Array(bytes)])) from.pause()
      },
      onDrain: () => to.resume(),
      onClose: () => {
        if (--tunnel.openCount === 0) return void this.#open.delete(tunnel)
        to.end()
        this.#host.timers.after(CLOSE_GRACE_MS, () => to.destroy())
      },
    })
  }
}

function destroy({ local, remote }: Tunnel): void {
  local.destroy()
  remote.destroy()
}

// The connections of SASL listeners that have not logged in yet, or are re-authenticating. Anybody can open one, so
// their number, their time and the memory of their frames are bounded.

/** librdkafka's socket.connection.setup.timeout.ms; the Java client gives up earlier. */
const LOGIN_TIMEOUT_MS = 30_000
/** One more replaces the oldest, so that idle connections cannot lock out clients that log in at once. */
const MAX_PENDING = 4096
/** For incomplete and waiting frames, of all pending logins together. */
const MAX_HELD_SIZE = 16 * 1024 * 1024
/** What each connection may hold even beyond that: enough for a usual access token. */
const OWN_SIZE = 8 * 1024

interface PendingConnection {
  /** A non-null reason is logged. */
  close(reason: string | null): void
}

interface PendingLogin {
  readonly sinceMs: number
  heldSize: number
  isSilent: boolean
}

export class PendingLogins {
  readonly #now: () => number
  /** Oldest first. */
  readonly #pending = new Map<PendingConnection, PendingLogin>()
  #heldSize = 0

  /** `now`: monotonic milliseconds. */
  constructor(now: () => number) {
    this.#now = now
  }

  add(connection: PendingConnection): void {
    if (this.#pending.has(connection)) return
    this.#pending.set(connection, { sinceMs: this.#now(), heldSize: 0, isSilent: true })
    if (this.#pending.size <= MAX_PENDING) return
    const [oldest] = this.#pending.keys()
    this.#close(oldest!, `more than ${MAX_PENDING} connections have not logged in`)
  }

  delete(connection: PendingConnection): void {
    this.#heldSize -= this.#pending.get(connection)?.heldSize ?? 0
    this.#pending.delete(connection)
  }

  /** The connection holds so many bytes of frames after a read. It is closed if there is no room for them. */
  hold(connection: PendingConnection, size: number): void {
    const login = this.#pending.get(connection)
    if (login === undefined) return
    this.#heldSize += size - login.heldSize
    login.heldSize = size
    login.isSilent = false
    if (size > OWN_SIZE && this.#heldSize > MAX_HELD_SIZE) {
      this.#close(connection, 'connections that have not logged in hold too much memory')
    }
  }

  /** Called periodically. */
  closeOverdue(): void {
    const nowMs = this.#now()
    for (const [connection, { sinceMs, isSilent }] of this.#pending) {
      if (nowMs - sinceMs < LOGIN_TIMEOUT_MS) return
      // Health checks and the controller's probes connect and send nothing.
      this.#close(connection, isSilent ? null : `no SASL login within ${LOGIN_TIMEOUT_MS} ms`)
    }
  }

  #close(connection: PendingConnection, reason: string | null): void {
    this.delete(connection)
    connection.close(reason)
  }
}

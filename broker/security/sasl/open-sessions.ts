// Ends the sessions whose credential has been withdrawn. Requests do not check theirs: all sessions are checked when
// the stored credentials change, and at an interval for what changes without the metadata.

import type { Timer, Timers } from '../../../host/host.ts'
import { every } from '../../../host/scheduling/every.ts'

/** How late an expired delegation token or a removed signing key may be noticed. */
const CHECK_MS = 1000

export interface OpenSession {
  endIfWithdrawn(): void
}

export class OpenSessions {
  readonly #timers: Timers
  readonly #sessions = new Set<OpenSession>()
  /** Runs only while there are sessions. */
  #timer: Timer | null = null

  constructor(timers: Timers) {
    this.#timers = timers
  }

  add(session: OpenSession): void {
    this.#sessions.add(session)
    this.#timer ??= every(this.#timers, CHECK_MS, () => this.check())
  }

  delete(session: OpenSession): void {
    this.#sessions.delete(session)
    if (this.#sessions.size > 0) return
    this.#timer?.cancel()
    this.#timer = null
  }

  check(): void {
    for (const session of this.#sessions) session.endIfWithdrawn()
  }
}

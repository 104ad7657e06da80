// The lines in which logins wait for an attempt, in the order of their arrival.
//
// A line can be longer than a request may last. A login that has waited too long is therefore refused with a ticket,
// and its repetition takes the same place. A ticket is random and says nothing about the password: if a place were
// found by its password, a guesser could test guesses against the logins that wait.

import type { Host } from '../../host/host.ts'
import { abortable } from '../../host/scheduling/sleep.ts'
import { type Release, ShareExceeded } from '../shares/pool.ts'
import { newId } from './user-store.ts'

/** A response may take 120 s, which includes the password check. */
const MAX_WAIT_MS = 110_000
export const TICKET_LIFETIME_MS = 15_000

export class StillWaiting extends ShareExceeded {
  readonly ticket: string

  constructor(ticket: string, aheadCount: number) {
    super('delayed_logins', `Logins have failed from this address, and ${aheadCount} more wait before this one`)
    this.ticket = ticket
  }
}

interface Place {
  readonly arrival: number
  readonly release: Release
}

interface Waiter extends Place {
  readonly start: () => void
}

export class LoginLines {
  readonly #host: Host
  /** No line is empty. Its first waiter has the turn, and the others are in the order of their arrival. */
  readonly #lines = new Map<string, Waiter[]>()
  /** The places that are kept for a repetition, by line and ticket. Each still holds its slot of the pool. */
  readonly #kept = new Map<string, Place>()
  #arrivalCount = 0

  constructor(host: Host) {
    this.#host = host
  }

  has(key: string): boolean {
    return this.#lines.has(key)
  }

  /** Runs `attempt` at the head of the line `key`. Without a valid ticket, `takeSlot` must grant a new place. */
  async runAtHead(
    key: string,
    { ticket, signal }: { ticket: string | undefined; signal: AbortSignal },
    takeSlot: () => Release,
    attempt: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const place = this.#redeem(key, ticket) ?? { arrival: this.#arrivalCount++, release: takeSlot() }
    const turn = Promise.withResolvers<void>()
    const waiter = { ...place, start: turn.resolve }
    const line = this.#lines.get(key) ?? []
    this.#lines.set(key, line)
    line.splice(line.findLastIndex(({ arrival }, index) => index === 0 || arrival < place.arrival) + 1, 0, waiter)
    line[0]!.start()
    const timeout = new AbortController()
    const timer = this.#host.timers.after(MAX_WAIT_MS, () => timeout.abort())
    const ended = AbortSignal.any([signal, timeout.signal])
    let isKept = false
    try {
      await abortable(turn.promise, ended)
      await attempt(ended)
    } catch (error) {
      isKept = error === timeout.signal.reason
      throw isKept ? new StillWaiting(this.#keep(key, place), line.indexOf(waiter)) : error
    } finally {
      timer.cancel()
      if (!isKept) place.release()
      line.splice(line.indexOf(waiter), 1)
      if (line.length === 0) this.#lines.delete(key)
      line[0]?.start()
    }
  }

  #keep(key: string, place: Place): string {
    const ticket = newId(this.#host.random)
    this.#kept.set(`${ticket} ${key}`, place)
    this.#host.timers.after(TICKET_LIFETIME_MS, () => this.#redeem(key, ticket)?.release())
    return ticket
  }

  /** A ticket works once. */
  #redeem(key: string, ticket = ''): Place | undefined {
    const place = this.#kept.get(`${ticket} ${key}`)
    this.#kept.delete(`${ticket} ${key}`)
    return place
  }
}

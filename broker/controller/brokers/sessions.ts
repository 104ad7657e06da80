// What the controller knows about live brokers beyond the metadata log: the last heartbeat, and how far each has
// replayed the log. A new controller grants every unfenced broker a full session.

import type { Clock } from '../../../host/host.ts'
import { HeartbeatGaps, type Regularity } from './heartbeat-gaps.ts'

type Timeout = (brokerId: number, heartbeats: Regularity) => number

interface BrokerSession {
  readonly epoch: bigint
  lastContact: number
  /** The last metadata offset that the broker is known to have. */
  metadataOffset: number
  /** The brokers that this one has last reported it cannot reach. */
  lostPeerIds: readonly number[]
  /** When a process with former directories first asked for this broker's id. */
  rivalSinceMs?: number
  /** Heartbeats have gone on for a whole timeout since then, so the two are not one restarted process. */
  hasOutlivedRival?: boolean
  /** In a controlled shutdown: the last record that moves a leader away, and when it was appended. */
  handOver: { readonly offset: number; readonly sinceMs: number } | null
}

/** How long a stopping broker waits for others to see its successors. One of them may be dead and not fenced yet. */
const NEW_LEADERS_LIMIT_MS = 2500

export class Sessions {
  readonly #clock: Clock
  readonly #timeoutMs: Timeout
  readonly #gaps: HeartbeatGaps
  readonly #sessions = new Map<number, BrokerSession>()
  #lastCheck: number

  constructor(clock: Clock, heartbeatIntervalMs: number, timeoutMs: Timeout) {
    this.#gaps = new HeartbeatGaps(heartbeatIntervalMs)
    this.#clock = clock
    this.#timeoutMs = timeoutMs
    this.#lastCheck = clock.monotonic()
  }

  touch(brokerId: number, epoch: bigint): void {
    const lastContact = this.#clock.monotonic()
    this.#gaps.record(brokerId, epoch, lastContact)
    const session = this.#sessions.get(brokerId)
    if (session?.epoch !== epoch) {
      this.#sessions.set(brokerId, { epoch, lastContact, metadataOffset: -1, lostPeerIds: [], handOver: null })
      return
    }
    session.lastContact = lastContact
    if (session.rivalSinceMs === undefined) return
    const timeoutMs = this.#timeoutMs(brokerId, this.#gaps.of(brokerId, lastContact))
    session.hasOutlivedRival ||= lastContact - session.rivalSinceMs >= timeoutMs
  }

  sawMetadata(brokerId: number, offset: number): void {
    const session = this.#sessions.get(brokerId)
    if (session !== undefined) session.metadataOffset = Math.max(session.metadataOffset, offset)
  }

  /** Notes that another process asks for the broker's id, and returns whether the two are known to run at once. */
  outlivesRival(brokerId: number): boolean {
    const session = this.#sessions.get(brokerId)
    if (session === undefined) return false
    session.rivalSinceMs ??= this.#clock.monotonic()
    return session.hasOutlivedRival === true
  }

  metadataOffset(brokerId: number): number {
    return this.#sessions.get(brokerId)?.metadataOffset ?? -1
  }

  noteLostPeers(brokerId: number, ids: readonly number[]): void {
    const session = this.#sessions.get(brokerId)
    if (session !== undefined) session.lostPeerIds = ids
  }

  lostPeersOf(brokerId: number): readonly number[] {
    return this.#sessions.get(brokerId)?.lostPeerIds ?? []
  }

  beginHandOver(brokerId: number, offset: number): void {
    const session = this.#sessions.get(brokerId)
    if (session !== undefined) session.handOver = { offset, sinceMs: this.#clock.monotonic() }
  }

  /** The offset that other brokers must reach before this one stops; null if there is nothing to wait for. */
  handOverOffset(brokerId: number): number | null {
    const handOver = this.#sessions.get(brokerId)?.handOver ?? null
    if (handOver === null || this.#clock.monotonic() - handOver.sinceMs >= NEW_LEADERS_LIMIT_MS) return null
    return handOver.offset
  }

  isLive(brokerId: number, epoch: bigint): boolean {
    const session = this.#sessions.get(brokerId)
    if (session === undefined || session.epoch !== epoch) return false
    return !this.#hasExpired(brokerId, session, this.#clock.monotonic())
  }

  /** The time since the broker's last heartbeat; infinite if it has no session. */
  silenceMs(brokerId: number): number {
    return this.#clock.monotonic() - (this.#sessions.get(brokerId)?.lastContact ?? Number.NEGATIVE_INFINITY)
  }

  /** How many brokers have not been heard from for this long. */
  silentCount(forMs: number): number {
    const now = this.#clock.monotonic()
    return [...this.#sessions.values()].filter(({ lastContact }) => now - lastContact >= forMs).length
  }

  end(brokerId: number): void {
    this.#sessions.delete(brokerId)
  }

  /**
   * Brokers without a heartbeat for the timeout. To be called every `intervalMs`. A late call means that this
   * process stood still and could not receive heartbeats, so the delay does not count against the brokers.
   */
  expired(intervalMs: number): { readonly brokerId: number; readonly epoch: bigint }[] {
    const now = this.#clock.monotonic()
    const pause = Math.max(0, now - this.#lastCheck - intervalMs)
    this.#lastCheck = now
    for (const session of this.#sessions.values()) session.lastContact = Math.min(now, session.lastContact + pause)
    return [...this.#sessions]
      .filter(([brokerId, session]) => this.#hasExpired(brokerId, session, now))
      .map(([brokerId, session]) => ({ brokerId, epoch: session.epoch }))
  }

  #hasExpired(brokerId: number, { lastContact }: BrokerSession, now: number): boolean {
    return now - lastContact >= this.#timeoutMs(brokerId, this.#gaps.of(brokerId, now))
  }
}

// The reader's side of an incremental fetch session (KIP-227), for followers and mirrors: it collects the changes
// between two requests, so that a request lists only those. The leader's side is data/fetch/fetch-sessions.ts.

const NO_SESSION = 0
const OPENING_EPOCH = 0
const MAX_EPOCH = 0x7fff_ffff

export interface SessionRequest<Position> {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly listed: readonly Position[]
  readonly forgotten: readonly Position[]
}

/** A `Position` is what a fetch says about one partition. It counts as unchanged while it is the same object. */
export class FollowerSession<Position> {
  #id = NO_SESSION
  #epoch = OPENING_EPOCH
  readonly #positions = new Map<string, Position>()
  /** The partitions that have changed since the last request, each with the position that the leader has. */
  readonly #changed = new Map<string, Position | null>()

  get size(): number {
    return this.#positions.size
  }

  get(key: string): Position | null {
    return this.#positions.get(key) ?? null
  }

  /** null takes the partition out of the fetches. */
  set(key: string, position: Position | null): void {
    const former = this.get(key)
    if (position === former) return
    if (!this.#changed.has(key)) this.#changed.set(key, former)
    // Without a session the leader reads in the order of the request, so a partition that has advanced goes last.
    if (position === null || this.#id === NO_SESSION) this.#positions.delete(key)
    if (position !== null) this.#positions.set(key, position)
    else if (this.#changed.get(key) === null) this.#changed.delete(key)
  }

  /** To be followed by `onResponse` or `reset`. */
  nextRequest(): SessionRequest<Position> {
    const isFull = this.#epoch === OPENING_EPOCH
    const listed = isFull ? [...this.#positions.values()] : []
    const forgotten: Position[] = []
    for (const [key, sent] of isFull ? [] : this.#changed) {
      const position = this.get(key)
      if (position !== null) listed.push(position)
      else if (sent !== null) forgotten.push(sent)
    }
    this.#changed.clear()
    return { sessionId: this.#id, sessionEpoch: this.#epoch, listed, forgotten }
  }

  /** A leader that has no room for a session responds without one; every request is a full one then. */
  onResponse(sessionId: number): void {
    this.#id = sessionId
    if (sessionId === NO_SESSION) this.#epoch = OPENING_EPOCH
    else this.#epoch = this.#epoch === MAX_EPOCH ? 1 : this.#epoch + 1
  }

  /** The leader's state is unknown. The next request closes the session and opens a new one. */
  reset(): void {
    this.#epoch = OPENING_EPOCH
  }
}

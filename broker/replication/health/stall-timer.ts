// Measures for how long things have made no progress, over periodic rounds of checks. It counts rounds and not clock
// time, so a pause of this process is never taken for a stall of its disk or its followers.

interface Waiting {
  readonly position: number
  readonly sinceRound: number
}

export class StallTimer {
  /** What waited in the previous round. Anything that a round does not ask about is forgotten. */
  #previous = new Map<object, Waiting>()
  #current = new Map<object, Waiting>()
  #round = 0
  #limitRounds = 0

  beginRound(limitRounds: number): void {
    this.#previous = this.#current
    this.#current = new Map()
    this.#round++
    this.#limitRounds = limitRounds
  }

  /** Whether `subject` has waited at the same position in every round up to the limit. */
  isStalled(subject: object, position: number): boolean {
    const before = this.#previous.get(subject)
    const waiting = before?.position === position ? before : { position, sinceRound: this.#round }
    this.#current.set(subject, waiting)
    return this.#round - waiting.sinceRound >= this.#limitRounds
  }

  /** Whether `subject` waited at another position in the previous round. */
  hasMoved(subject: object, position: number): boolean {
    return (this.#previous.get(subject)?.position ?? position) !== position
  }
}

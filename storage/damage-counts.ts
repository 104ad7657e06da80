// How much damage the logs of a broker have shown since its start, for its metrics. One count is a damaged or missing
// range of a log, a wrong leader epoch, or the indexes of a segment.

export class DamageCounts {
  found = 0
  repaired = 0
  readonly #noted = new WeakSet<object>()

  /** Counts a damaged range, unless it has been counted. */
  note(damage: object): void {
    if (!this.#noted.has(damage)) this.found++
    this.#noted.add(damage)
  }

  /** For a new description of a range that has been counted. */
  noteAgain(damage: object): void {
    this.#noted.add(damage)
  }

  /** For damage that is put right as it is found. */
  noteCorrected(): void {
    this.found++
    this.repaired++
  }
}

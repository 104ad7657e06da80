// Where the readers of a segment continue: the offset that each will ask for, and the file position of its batch. The
// offset index lists batches by their last offset, so it leads to the batch before the wanted one, which is then read
// in vain: with batches of 1 MiB, that is half of all reads.

/** How many reader positions one segment remembers. */
const COUNT = 16

export class ReadPositions {
  readonly #offsets: number[] = []
  readonly #positions: number[] = []
  #next = 0

  /** Returns -1 if no read has ended at `offset`. */
  find(offset: number): number {
    const index = this.#offsets.indexOf(offset)
    return index < 0 ? -1 : this.#positions[index]!
  }

  add(offset: number, position: number): void {
    if (this.#offsets.includes(offset)) return
    this.#offsets[this.#next] = offset
    this.#positions[this.#next] = position
    this.#next = (this.#next + 1) % COUNT
  }
}

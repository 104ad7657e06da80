// What the clients of one queue and one group have done and seen, and the promises that must hold for it. Messages are
// numbered in the order of sending. Events are ordered by a counter, because two of them can have the same time.

interface Message {
  /** On the client's clock. */
  readonly notBeforeMs: number
  isSent: boolean
  /** When a success was first submitted. Without a confirmation, it may or may not have been applied. */
  succeededAt: number
  confirmedAt: number
}

interface Delivery {
  readonly requestedAt: number
  readonly receivedAt: number
  readonly numbers: readonly number[]
}

const NEVER = Number.POSITIVE_INFINITY

export class QueueHistory {
  /** The violations found so far. */
  readonly faults: string[] = []
  readonly #messages: Message[] = []
  readonly #deliveries: Delivery[] = []
  /** In the order of their first arrival. A dead letter may be written twice. */
  readonly #deadLetters = new Set<number>()
  #events = 0

  /** The position of something that happens now. */
  tick(): number {
    return ++this.#events
  }

  /** Returns the number of a message that is about to be sent. */
  add(notBeforeMs: number): number {
    return this.#messages.push({ notBeforeMs, isSent: false, succeededAt: NEVER, confirmedAt: NEVER }) - 1
  }

  onSent(number: number): void {
    this.#messages[number]!.isSent = true
  }

  onDelivered(numbers: readonly number[], requestedAt: number, nowMs: number): void {
    this.#deliveries.push({ requestedAt, receivedAt: this.tick(), numbers })
    for (const number of numbers) {
      const { confirmedAt, notBeforeMs } = this.#messages[number]!
      if (confirmedAt < requestedAt) this.faults.push(`${number} is delivered after its success was confirmed`)
      if (nowMs < notBeforeMs) this.faults.push(`${number} is delivered ${notBeforeMs - nowMs} ms early`)
    }
  }

  onSuccess(number: number): void {
    const message = this.#messages[number]!
    message.succeededAt = Math.min(message.succeededAt, this.tick())
  }

  onConfirmed(number: number): void {
    const message = this.#messages[number]!
    if (message.confirmedAt !== NEVER) this.faults.push(`the success of ${number} is confirmed twice`)
    message.confirmedAt = Math.min(message.confirmedAt, this.tick())
  }

  onDeadLetter(number: number): void {
    this.#deadLetters.add(number)
  }

  get counts() {
    return {
      sent: this.#messages.filter(({ isSent }) => isSent).length,
      confirmed: this.#messages.filter(({ confirmedAt }) => confirmedAt !== NEVER).length,
      deadLetters: this.#deadLetters.size,
    }
  }

  /** The messages that the queue has accepted, and that have neither succeeded nor become dead letters. */
  get open(): number[] {
    return this.#messages.flatMap(({ isSent, succeededAt }, number) =>
      isSent && succeededAt === NEVER && !this.#deadLetters.has(number) ? [number] : [],
    )
  }

  /** Adds the violations that only the whole history shows. */
  verify(isFifo: boolean): void {
    for (const number of this.open) this.faults.push(`${number} is lost`)
    for (const number of this.#deadLetters) {
      if (this.#messages[number]!.confirmedAt !== NEVER) this.faults.push(`${number} is confirmed and a dead letter`)
    }
    if (!isFifo) return
    this.#verifyAscending('the dead letters', [...this.#deadLetters])
    for (const delivery of this.#deliveries) this.#verifyOrder(delivery)
  }

  /** A message whose send has failed has no place in the order: it may have been appended at any later time. */
  #sentOf(numbers: readonly number[]): number[] {
    return numbers.filter((number) => this.#messages[number]!.isSent)
  }

  #verifyAscending(what: string, numbers: readonly number[]): void {
    const sent = this.#sentOf(numbers)
    if (sent.some((number, index) => number <= (sent[index - 1] ?? -1))) this.faults.push(`${what} are ${sent}`)
  }

  /** Each earlier message that a delivery leaves out has ended, and does not come again. */
  #verifyOrder({ numbers, receivedAt }: Delivery): void {
    this.#verifyAscending('the messages of one response', numbers)
    const last = this.#sentOf(numbers).at(-1) ?? 0
    const isPassed = (number: number) => number < last && !numbers.includes(number)
    for (const [number, { isSent, succeededAt }] of this.#messages.entries()) {
      const hasEnded = succeededAt < receivedAt || this.#deadLetters.has(number)
      if (isSent && isPassed(number) && !hasEnded) this.faults.push(`${last} overtakes ${number}`)
    }
    for (const later of this.#deliveries) {
      const number = later.requestedAt > receivedAt ? this.#sentOf(later.numbers).find(isPassed) : undefined
      if (number !== undefined) this.faults.push(`${number} is delivered after ${last} has passed it`)
    }
  }
}

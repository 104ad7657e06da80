// What the clients of one queue and one group have done and seen, and the promises that must hold for it. Messages are
// numbered in the order of sending. Events are ordered by a counter, because two of them can have the same time.

interface Message {
  readonly key: string | undefined
  /** On the client's clock. */
  readonly notBeforeMs: number
  /** It has a delay of its own, in place of the queue's. */
  readonly isDelayed: boolean
  isSent: boolean
  /** The partition and offset of its first delivery. */
  position: string | null
  /** When its failures were confirmed. Each has used up an attempt. */
  readonly failedAt: number[]
  /** When a success was first submitted. Without a confirmation, it may or may not have been applied. */
  succeededAt: number
  confirmedAt: number
  /** When a rejection was confirmed. */
  rejectedAt: number
  /** When a cancellation that may have been applied was submitted, and when one was confirmed. */
  cancellingAt: number
  cancelledAt: number
  /** A request to retry it at once was submitted, which can arrive at any later time. */
  mayBeRetried: boolean
  /** When it was seen waiting, and when the end of that wait was confirmed. */
  retry: { readonly seenAt: number; readonly confirmedAt: number } | null
  /** When each state was first reported. */
  readonly reportedAt: Record<string, number>
}

interface Status {
  readonly state: string
  readonly next_at?: number
  readonly attempts?: number
}

export interface Delivered {
  readonly number: number
  readonly key: string | undefined
  readonly position: string
  readonly deliveryCount: number
}

interface Delivery {
  readonly requestedAt: number
  readonly receivedAt: number
  readonly numbers: readonly number[]
}

/** A confirmed promise that a message is not delivered for some time. */
export interface Hold {
  readonly kind: 'lock' | 'retry delay' | 'postponement'
  readonly number: number
  readonly confirmedAt: number
  /** The holder of a lock moves this back when it begins to acknowledge. */
  untilMs: number
}

export const MAX_ATTEMPTS = 3
const NEVER = Number.POSITIVE_INFINITY

export class QueueHistory {
  /** The violations found so far. */
  readonly faults: string[] = []
  readonly #isFifo: boolean
  readonly #messages: Message[] = []
  readonly #deliveries: Delivery[] = []
  readonly #holds: Hold[] = []
  /** In the order of their first arrival. */
  readonly #deadLetters = new Set<number>()
  /** The messages whose success was confirmed over REST, which happens once. A deletion can be repeated. */
  readonly #acknowledged = new Set<number>()
  readonly #letterPositions = new Map<number, string>()
  #duplicateCount = 0
  #releaseCount = 0
  #pauseCount = 0
  #stateCount = 0
  /** When the current pause was confirmed. */
  #pausedAt = NEVER
  #events = 0

  constructor(isFifo: boolean) {
    this.#isFifo = isFifo
  }

  /** The position of something that happens now. */
  tick(): number {
    return ++this.#events
  }

  /** Returns the number of a message that is about to be sent. */
  add(key: string | undefined, nowMs: number, delayMs: number): number {
    const times = { failedAt: [], succeededAt: NEVER, confirmedAt: NEVER, rejectedAt: NEVER }
    const unsent = { isSent: false, position: null, cancellingAt: NEVER, cancelledAt: NEVER, ...times }
    const unseen = { mayBeRetried: false, retry: null, reportedAt: {} }
    return this.#messages.push({ key, notBeforeMs: nowMs + delayMs, isDelayed: delayMs > 0, ...unsent, ...unseen }) - 1
  }

  onSent(number: number, isDuplicate: boolean): void {
    const message = this.#messages[number]!
    if (message.isSent && !isDuplicate) this.faults.push(`${number} is stored again within the window`)
    message.isSent = true
    if (isDuplicate) this.#duplicateCount++
  }

  onDelivered(delivered: readonly Delivered[], requestedAt: number, nowMs: number): void {
    this.#deliveries.push({ requestedAt, receivedAt: this.tick(), numbers: delivered.map(({ number }) => number) })
    for (const { number, key, position, deliveryCount } of delivered) {
      const message = this.#messages[number]!
      const { confirmedAt, notBeforeMs, failedAt } = message
      message.position ??= position
      if (message.position !== position) this.faults.push(`${number} is at ${message.position} and at ${position}`)
      if (key !== message.key) this.faults.push(`${number} has the key ${key} in place of ${message.key}`)
      if (confirmedAt < requestedAt) this.faults.push(`${number} is delivered after its success was confirmed`)
      if (message.rejectedAt < requestedAt) this.faults.push(`${number} is delivered after its rejection`)
      if (message.cancelledAt < requestedAt) this.faults.push(`${number} is delivered after its cancellation`)
      for (const state of ['done', 'cancelled']) {
        if (message.reportedAt[state] < requestedAt) this.faults.push(`${number} is delivered after it was ${state}`)
      }
      if (this.#pausedAt < requestedAt) this.faults.push(`${number} is delivered during a pause`)
      if (nowMs < notBeforeMs) this.faults.push(`${number} is delivered ${notBeforeMs - nowMs} ms early`)
      const failureCount = failedAt.filter((at) => at < requestedAt).length
      if (deliveryCount <= failureCount || deliveryCount > MAX_ATTEMPTS) {
        this.faults.push(`${number} has attempt ${deliveryCount} after ${failureCount} confirmed failures`)
      }
      for (const hold of this.#holds) {
        if (hold.confirmedAt > requestedAt || nowMs >= hold.untilMs || !this.#covers(hold, number)) continue
        this.faults.push(
          `${number} is delivered ${hold.untilMs - nowMs} ms before the ${hold.kind} of ${hold.number} ends`,
        )
      }
    }
  }

  /** A retry delay does not hold back the key if the failure was the last attempt. The order is checked anyway. */
  #covers({ kind, number: held }: Hold, number: number): boolean {
    if (kind !== 'lock' && this.#messages[held]!.mayBeRetried) return false
    const hasSameKey = this.#messages[held]!.key === this.#messages[number]!.key
    const offsetOf = (one: number) => Number(this.#messages[one]!.position!.split(':')[1])
    return number === held || (this.#isFifo && kind === 'lock' && hasSameKey && offsetOf(number) > offsetOf(held))
  }

  onHeld(kind: Hold['kind'], number: number, untilMs: number): Hold {
    const hold = { kind, number, confirmedAt: this.tick(), untilMs }
    this.#holds.push(hold)
    return hold
  }

  /** Returns how many failures of the message have been confirmed. */
  onFailureConfirmed(number: number): number {
    return this.#messages[number]!.failedAt.push(this.tick())
  }

  onRejected(number: number): void {
    this.#messages[number]!.rejectedAt = this.tick()
  }

  onReleased(): void {
    this.#releaseCount++
  }

  onPaused(): void {
    this.#pauseCount++
    this.#pausedAt = this.tick()
  }

  onResuming(): void {
    this.#pausedAt = NEVER
  }

  /** Not for a cancellation that was refused, after which the message must end like any other. */
  onCancelled(number: number, submittedAt: number, isConfirmed: boolean): void {
    const message = this.#messages[number]!
    message.cancellingAt = Math.min(message.cancellingAt, submittedAt)
    if (isConfirmed) message.cancelledAt = Math.min(message.cancelledAt, this.tick())
  }

  onRetrying(number: number): void {
    this.#messages[number]!.mayBeRetried = true
  }

  onRetried(number: number, seenAt: number): void {
    this.#messages[number]!.retry = { seenAt, confirmedAt: this.tick() }
  }

  /** A state has to agree with all that was confirmed before it was asked for. */
  onState(number: number, status: Status, askedAt: number): void {
    const { state, attempts, next_at: nextAtMs } = status
    const { confirmedAt, rejectedAt, cancelledAt, failedAt, retry, reportedAt } = this.#messages[number]!
    const expect = (isTrue: boolean, why: string) =>
      isTrue || this.faults.push(`${number} is ${JSON.stringify(status)} ${why}`)
    this.#stateCount++
    reportedAt[state] ??= this.tick()
    // An inlet deletes a cancelled message once it is due.
    if (state === 'cancelled' || state === 'not found') {
      reportedAt.cancelled ??= this.tick()
      return
    }
    expect(!['expired', 'skipped', 'unknown'].includes(state), 'without a cause')
    expect(cancelledAt > askedAt, 'after its cancellation')
    expect(confirmedAt > askedAt || state === 'done', 'after its success')
    expect(rejectedAt > askedAt || state === 'dead', 'after its rejection')
    const failureCount = failedAt.filter((at) => at < askedAt).length
    expect((attempts ?? failureCount) >= failureCount, `after ${failureCount} failures`)
    if (retry === null || retry.confirmedAt > askedAt || state !== 'retrying') return
    const isDelivered = this.#deliveries.some((one) => one.receivedAt > retry.seenAt && one.numbers.includes(number))
    expect(isDelivered || nextAtMs === undefined, 'after its wait was ended')
  }

  onCancelledCounted(count: number): void {
    const least = this.counts.cancellations
    const most = this.#messages.filter(({ cancellingAt }) => cancellingAt !== NEVER).length
    if (count < least || count > most) this.faults.push(`${count} are counted as cancelled, of ${least} to ${most}`)
  }

  onSuccess(number: number, submittedAt = this.tick()): void {
    const message = this.#messages[number]!
    message.succeededAt = Math.min(message.succeededAt, submittedAt)
  }

  onConfirmed(number: number): void {
    if (this.#acknowledged.has(number)) this.faults.push(`the success of ${number} is confirmed twice`)
    this.#acknowledged.add(number)
    this.onDeleted(number)
  }

  onDeleted(number: number): void {
    const message = this.#messages[number]!
    message.confirmedAt = Math.min(message.confirmedAt, this.tick())
  }

  onDeadLetter(number: number, position: string): void {
    if (this.#messages[number] === undefined) throw new Error(`the dead letter at ${position} has the body ${number}`)
    const first = this.#letterPositions.get(number) ?? position
    if (first !== position) this.faults.push(`${number} is a dead letter at ${first} and at ${position}`)
    this.#letterPositions.set(number, first)
    this.#deadLetters.add(number)
  }

  get counts() {
    return {
      sent: this.#messages.filter(({ isSent }) => isSent).length,
      confirmed: this.#messages.filter(({ confirmedAt }) => confirmedAt !== NEVER).length,
      deadLetters: this.#deadLetters.size,
      rejections: this.#messages.filter(({ rejectedAt }) => rejectedAt !== NEVER).length,
      releases: this.#releaseCount,
      pauses: this.#pauseCount,
      postponements: this.#holds.filter(({ kind }) => kind === 'postponement').length,
      cancellations: this.#messages.filter(({ cancelledAt }) => cancelledAt !== NEVER).length,
      states: this.#stateCount,
      earlyRetries: this.#messages.filter(({ retry }) => retry !== null).length,
      droppedDuplicates: this.#duplicateCount,
      keptLocks: this.#holds.filter(({ kind }) => kind === 'lock').length,
      retryDelays: this.#holds.filter(({ kind }) => kind === 'retry delay').length,
    }
  }

  /** The messages that the queue has accepted, and that have not succeeded, been cancelled or become dead letters. */
  get open(): number[] {
    return this.#messages.flatMap(({ isSent, succeededAt, rejectedAt, cancellingAt }, number) => {
      const mayHaveEnded = Math.min(succeededAt, cancellingAt) !== NEVER && rejectedAt === NEVER
      return isSent && !mayHaveEnded && !this.#deadLetters.has(number) ? [number] : []
    })
  }

  /** Adds the violations that only the whole history shows. */
  verify(): void {
    for (const number of this.open) this.faults.push(`${number} is lost`)
    for (const number of this.#deadLetters) {
      if (this.#messages[number]!.confirmedAt !== NEVER) this.faults.push(`${number} is confirmed and a dead letter`)
    }
    for (const number of [...this.#deadLetters, ...this.#acknowledged]) {
      if (this.#messages[number]!.cancelledAt !== NEVER) this.faults.push(`${number} has ended, and is cancelled too`)
    }
    for (const [number, { reportedAt, succeededAt, cancellingAt }] of this.#messages.entries()) {
      if (reportedAt.done && succeededAt === NEVER) this.faults.push(`${number} was done without a success`)
      if (reportedAt.cancelled && cancellingAt === NEVER) this.faults.push(`${number} was cancelled or gone unasked`)
    }
    if (this.#isFifo) for (const key of new Set(this.#messages.map(({ key }) => key))) this.#verifyKey(key)
  }

  /** A message with its own delay, or whose send has failed, has no place in the order: it may be appended later. */
  #verifyKey(key: string | undefined): void {
    const isInOrder = (number: number) => {
      const message = this.#messages[number]!
      return message.isSent && !message.isDelayed && message.key === key
    }
    const sent = [...this.#messages.keys()].filter(isInOrder)
    const deliveries = this.#deliveries
      .map((delivery) => ({ ...delivery, numbers: delivery.numbers.filter(isInOrder) }))
      .filter(({ numbers }) => numbers.length > 0)
    this.#verifyAscending('the dead letters', [...this.#deadLetters].filter(isInOrder))
    for (const delivery of deliveries) this.#verifyOrder(delivery, sent, deliveries)
  }

  #verifyAscending(what: string, numbers: readonly number[]): void {
    const isAscending = numbers.every((number, index) => number > (numbers[index - 1] ?? -1))
    if (!isAscending) this.faults.push(`${what} are ${numbers}`)
  }

  /** Each earlier message of the key that a delivery leaves out has ended, and does not come again. */
  #verifyOrder({ numbers, receivedAt }: Delivery, sent: readonly number[], deliveries: readonly Delivery[]): void {
    this.#verifyAscending('the messages of one response', numbers)
    const last = numbers.at(-1)!
    const isPassed = (number: number) => number < last && !numbers.includes(number)
    for (const number of sent.filter(isPassed)) {
      const { succeededAt, cancellingAt } = this.#messages[number]!
      const hasEnded = Math.min(succeededAt, cancellingAt) < receivedAt || this.#deadLetters.has(number)
      if (!hasEnded) this.faults.push(`${last} overtakes ${number}`)
    }
    for (const later of deliveries) {
      const number = later.requestedAt > receivedAt ? later.numbers.find(isPassed) : undefined
      if (number !== undefined) this.faults.push(`${number} is delivered after ${last} has passed it`)
    }
  }
}

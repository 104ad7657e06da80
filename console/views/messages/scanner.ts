// Runs a scan as a series of bounded requests, and follows the end of the topic. Stopping is not asking again.

import { signal } from '@preact/signals'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api } from '../../core/api.ts'
import { pause } from '../../core/resource.ts'
import type { ScanProgress, ScanRequest } from './message.ts'

const PAGE_SIZE = 50
/** More rows make the page slow. Those furthest from where it grows are dropped. */
export const MAX_ROWS = 500
const TAIL_INTERVAL_MS = 1000
/** If a topic gets more records in one interval, the tail shows the newest. */
const TAIL_SIZE = 100
/** Keeps the repetitions of a long search from occupying the broker. */
const REST_PER_STEP_MS = 1000

export interface ScanState<Row> {
  readonly rows: readonly Row[]
  readonly activity: 'idle' | 'scanning' | 'live'
  readonly scanned: number
  readonly remaining: number
  /** Whether `more` can continue below the last row. */
  readonly hasMore: boolean
  readonly hasDroppedRows: boolean
  /** The offsets that the tail has passed over. */
  readonly skipped: number
  readonly error: unknown
}

export class Scanner<Row extends Message> {
  readonly state = signal<ScanState<Row>>({
    rows: [],
    activity: 'scanning',
    scanned: 0,
    remaining: 0,
    hasMore: true,
    hasDroppedRows: false,
    skipped: 0,
    error: null,
  })
  readonly #url: string
  readonly #request: ScanRequest
  #cursor: string | null = null
  #tailCursor: string | null = null
  /** Those that `more` has found, including the dropped ones. */
  #foundCount = 0
  #running = new AbortController()

  constructor(url: string, request: ScanRequest) {
    this.#url = url
    this.#request = request
  }

  /** Adds a page below the rows. */
  more(): Promise<void> {
    return this.#run('scanning', async (signal) => {
      for (let wanted = PAGE_SIZE; wanted > 0 && this.state.peek().hasMore;) wanted -= await this.#next(wanted, signal)
    })
  }

  /** Adds the messages that arrive above the rows, from where it last stopped. For scans with the newest first. */
  follow(): Promise<void> {
    return this.#run('live', async (signal) => {
      if (this.#tailCursor === null) await this.#next(PAGE_SIZE, signal)
      while (!signal.aborted) {
        await this.#catchUp(signal)
        await pause(TAIL_INTERVAL_MS, signal)
      }
    })
  }

  /**
   * Scans as far as before and replaces the rows, for a source whose messages can leave. With `isHeld`, messages that
   * have arrived since are left out, because they would push rows off the page. That needs a single partition.
   */
  async refresh(isHeld: boolean, signal: AbortSignal): Promise<void> {
    const old = this.state.peek()
    if (old.activity !== 'idle') return
    const top = isHeld && this.#request.order === 'newest' ? old.rows[0]?.offset : undefined
    const again = new Scanner<Row>(this.#url, { ...this.#request, ...(top !== undefined && { to_offset: top }) })
    const wanted = Math.max(PAGE_SIZE, top === undefined ? this.#foundCount : old.rows.length)
    // A search that the user has stopped goes no further.
    const maxScanned = old.hasMore && old.rows.length < PAGE_SIZE ? old.scanned : Infinity
    let stepCount = 0
    do {
      await again.#next(Math.min(PAGE_SIZE, wanted - again.#foundCount), signal)
      stepCount++
    } while (again.#cursor !== null && again.#foundCount < wanted && again.state.peek().scanned < maxScanned)
    if (this.state.peek() !== old) return
    this.#cursor = again.#cursor
    this.#foundCount = again.#foundCount
    this.state.value = { ...again.state.peek(), activity: 'idle' }
    await pause((stepCount - 1) * REST_PER_STEP_MS, signal)
  }

  stop(): void {
    this.#running.abort()
    this.#update({ activity: 'idle' })
  }

  async #run(activity: 'scanning' | 'live', work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    this.#running.abort()
    this.#running = new AbortController()
    const { signal } = this.#running
    this.#update({ activity, error: null })
    try {
      await work(signal)
      if (!signal.aborted) this.#update({ activity: 'idle' })
    } catch (error) {
      if (!signal.aborted) this.#update({ activity: 'idle', error })
    }
  }

  /** Resolves to the number of rows that it added. */
  async #next(limit: number, signal: AbortSignal): Promise<number> {
    const { messages, cursor, tail_cursor, scanned, remaining } = await this.#step(
      { cursor: this.#cursor, limit },
      signal,
    )
    this.#cursor = cursor
    this.#foundCount += messages.length
    this.#tailCursor ??= tail_cursor
    const old = this.state.peek()
    const rows = [...old.rows, ...messages]
    this.#update({
      rows: rows.slice(-MAX_ROWS),
      hasDroppedRows: old.hasDroppedRows || rows.length > MAX_ROWS,
      scanned: old.scanned + scanned,
      remaining,
      hasMore: cursor !== null,
    })
    return messages.length
  }

  async #catchUp(signal: AbortSignal): Promise<void> {
    const first = await this.#step({ after: this.#tailCursor, limit: TAIL_SIZE }, signal)
    const arrived = [...first.messages]
    let last = first
    while (last.cursor !== null && arrived.length < TAIL_SIZE) {
      last = await this.#step({ cursor: last.cursor, limit: TAIL_SIZE - arrived.length }, signal)
      arrived.push(...last.messages)
    }
    this.#tailCursor = first.tail_cursor
    if (arrived.length === 0) return
    const old = this.state.peek()
    const rows = [...arrived, ...old.rows]
    this.#update({
      rows: rows.slice(0, MAX_ROWS),
      skipped: old.skipped + last.remaining,
      // The cursor lies below the dropped rows, so another page would leave a gap.
      ...(rows.length > MAX_ROWS && { hasDroppedRows: true, hasMore: false }),
    })
  }

  async #step(position: object, signal: AbortSignal) {
    const body = { ...this.#request, ...position }
    const step = await api<ScanProgress & { messages: Row[] }>('POST', this.#url, { body, signal })
    signal.throwIfAborted()
    return step
  }

  #update(changes: Partial<ScanState<Row>>): void {
    this.state.value = { ...this.state.peek(), ...changes }
  }
}

// A group's limits: setting them, and a worker's part in them.

import { nowMs, sleep } from './clock.ts'
import type { Connection } from './connection.ts'
import type { Lock } from './lock.ts'
import { checkOptions, DAY_MS, integer, wholeMs } from './options.ts'

/** They hold for all workers of a group together. */
export interface Limits {
  /** The most jobs that start in any period, such as `10/s`, `500/15m` or `2000/d`. Retries count. */
  readonly rate?: string | undefined
  /** The most jobs that run at once. */
  readonly concurrency?: number | undefined
  /** The same for each key. Jobs without a key count as one key. */
  readonly keyRate?: string | undefined
  readonly keyConcurrency?: number | undefined
}

type ShownLimits = { rate?: string; concurrency?: number; key_rate?: string; key_concurrency?: number }

/** The queue judges the text. */
const rateText = (value: unknown) => (typeof value === 'string' ? null : "a string such as '10/s' or '500/15m'")
const count = integer(1, 1_000_000_000)
const CHECKS = { rate: rateText, concurrency: count, keyRate: rateText, keyConcurrency: count }
/** A request asks for this much more, so that it also serves the jobs that fail right after. */
const PAUSE_STEP_MS = 100
const CONFIRM_AFTER_MS = 10

export async function putLimits(connection: Connection, groupPath: string, limits: Limits): Promise<void> {
  checkOptions(limits, CHECKS)
  const { rate, concurrency, keyRate: key_rate, keyConcurrency: key_concurrency } = limits
  const body = JSON.stringify({ rate, concurrency, key_rate, key_concurrency })
  await connection.call({ path: `${groupPath}/limits`, method: 'PUT', body, isExpected: () => true })
}

export async function getLimits(connection: Connection, queuePath: string, groupName: string): Promise<Limits> {
  const { groups } = await connection.call<{ groups: { name: string; limits?: ShownLimits }[] }>({
    path: `${queuePath}/groups?include_messages_num=false`,
    isExpected: (json) => Array.isArray(json.groups),
  })
  const group = groups.find(({ name }) => name === groupName)
  if (group === undefined) throw new TypeError(`The queue has no group ${groupName}`)
  const { rate, concurrency, key_rate: keyRate, key_concurrency: keyConcurrency } = group.limits ?? {}
  const limits = Object.entries({ rate, concurrency, keyRate, keyConcurrency })
  return Object.fromEntries(limits.filter(([, value]) => value !== undefined))
}

/**
 * A rate limit counts a job from when the queue learns that it has started, so that jobs which are held up on their way
 * or in the worker cannot bunch. A quick job's outcome tells the queue, and any other job's lock is renewed for it.
 */
export class StartConfirmations<Body> {
  readonly #started: Lock<Body>[] = []

  add(lock: Lock<Body>): void {
    if (this.#started.push(lock) > 1) return
    void sleep(CONFIRM_AFTER_MS).then(() => {
      for (const one of this.#started.splice(0)) if (one.isHeld) void one.renew()
    })
  }
}

/** Pauses a worker's group. Its jobs are usually told to slow down all at once, and then share a request. */
export class GroupPause {
  readonly #connection: Connection
  readonly #path: string
  #current: { readonly untilMs: number; readonly isDone: Promise<void> } | null = null

  constructor(connection: Connection, groupPath: string) {
    this.#connection = connection
    this.#path = `${groupPath}/pause-for`
  }

  /** Settles with the request in progress; null if there is none. */
  get requested(): Promise<unknown> | null {
    return this.#current && Promise.allSettled([this.#current.isDone])
  }

  /** Resolves once the group gets no jobs. Rejects with ServiceError. */
  async request(durationMs: number): Promise<void> {
    const untilMs = nowMs() + durationMs
    if (this.#current !== null && untilMs <= this.#current.untilMs) return await this.#current.isDone
    const endMs = untilMs + PAUSE_STEP_MS
    const isDone = this.#connection.repeat(() => {
      const body = `{"duration_ms":${Math.min(DAY_MS, wholeMs(endMs - nowMs()))}}`
      return this.#connection.request<void>({ path: this.#path, body, isExpected: null })
    })
    const current = { untilMs: endMs, isDone }
    this.#current = current
    await isDone.finally(() => {
      if (this.#current === current) this.#current = null
    })
  }
}

// Decides when a job may start. The workers of a process share its event loop and die together, so this holds for all
// of them: each job starts in a turn of its own, and one that may have crashed a worker runs apart from the others.

import { nextTurn, nowMs, sleep, within } from './clock.ts'

export interface Participant {
  /** Renews the locks that are due. Resolves when those renewals and the waiting outcomes have their responses. */
  catchUp(): Promise<unknown> | null
  /** Whether the worker holds or may be getting a job that a crash would cost an attempt. */
  isExposed(except: Held): boolean
  /** Ends a receive that waits for jobs. */
  stopWaiting(): void
}

export interface Held {
  readonly receivedAtMs: number
  /** Infinity until the job starts. */
  readonly startedAtMs: number
}

/**
 * A job may block the process or end it, so the outcomes before it should be stored first. Thousands of quick jobs
 * cannot each wait for an fsync, so the waits take at most this share of the time, of which a little can be saved up.
 */
const WAIT_SHARE = 0.02
const MAX_SAVED_MS = 200
const MIN_WAIT_MS = 20
/** A job that has run for this long may hang, so no other waits for it any more, nor for those of its key. */
const MAX_APART_MS = 15 * 60_000
const APART_CHECK_MS = 10

export const participants = new Set<Participant>()
let lastTurn: Promise<void> = Promise.resolve()
let savedMs = MAX_SAVED_MS
let savedAtMs = nowMs()
let suspect: Held | null = null

/** The caller must start its job without another `await`. */
export function takeTurn(): Promise<void> {
  lastTurn = lastTurn.then(beginTurn)
  return lastTurn
}

/** Resolves when the jobs that wait for a turn now have had it. */
export const afterTurns = (): Promise<void> => lastTurn

async function beginTurn(): Promise<void> {
  await nextTurn()
  const startMs = nowMs()
  savedMs = Math.min(MAX_SAVED_MS, savedMs + (startMs - savedAtMs) * WAIT_SHARE)
  savedAtMs = startMs
  if (savedMs < MIN_WAIT_MS) return
  const waits = [...participants].flatMap((participant) => participant.catchUp() ?? [])
  if (waits.length === 0) return
  await within(savedMs, Promise.all(waits))
  savedMs -= nowMs() - startMs
}

export const isRecent = ({ receivedAtMs, startedAtMs }: Held): boolean =>
  nowMs() - (Number.isFinite(startedAtMs) ? startedAtMs : receivedAtMs) < MAX_APART_MS

/** A job runs apart, or is about to. No worker may keep a further job meanwhile. */
export const isReserved = (): boolean => suspect !== null && nowMs() - suspect.startedAtMs < MAX_APART_MS

export async function whenFree(signal: AbortSignal): Promise<void> {
  while (isReserved() && !signal.aborted) await sleep(APART_CHECK_MS)
}

/** Resolves once no other job is exposed, at `endMs`, or if the signal fires. The process must not be reserved. */
export async function reserve(job: Held, endMs: number, signal: AbortSignal): Promise<void> {
  suspect = job
  for (const participant of participants) participant.stopWaiting()
  const mustWait = () => suspect === job && [...participants].some((one) => one.isExposed(job))
  while (!signal.aborted && nowMs() < endMs && mustWait()) await sleep(APART_CHECK_MS)
}

/** The job's outcome is reported. */
export function onEnded(job: Held): void {
  if (suspect === job) suspect = null
}

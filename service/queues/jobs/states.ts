// The state of a job in one group, as the API shows it. A job is a message together with its copies, which have its id.

import { isRetrying } from '../../../broker/api/service-port.ts'
import { ACQUIRED } from '../../../protocol/share-record-state.ts'
import type { Delivery } from '../inspect/delivery-state.ts'
import { type MessageRecord, originOf } from '../message-format.ts'

export const JOB_STATES = [
  'delayed',
  'waiting',
  'running',
  'retrying',
  'done',
  'cancelled',
  'expired',
  'dead',
  'skipped',
  'unknown',
] as const
export type JobState = (typeof JOB_STATES)[number]

export interface JobStatus {
  readonly state: JobState
  /** For people. */
  readonly detail: string
  readonly attempts?: number
  /** When the job is due, or when the lock of a running one ends. */
  readonly next_at?: number | undefined
  readonly last_error?: string | undefined
  readonly cause?: string
  readonly holder?: string
  /** Only while the dead letter can be resent. */
  readonly deadletter_offset?: number
  /** The dead letter has been redriven, forwarded or discarded. */
  readonly deadletter_removed?: true
  /** Of a job that is done: its result as JSON text, or why the one that it had is not stored. */
  readonly result?: string | undefined
  readonly result_error?: string | undefined
  /** Of a running job, as JSON text. */
  readonly progress?: string | undefined
}

export const DONE: JobStatus = { state: 'done', detail: 'A worker has acknowledged it.' }

export const CANCELLED: JobStatus = { state: 'cancelled', detail: 'It was cancelled.' }

export const unknownStatus = (detail: string): JobStatus => ({ state: 'unknown', detail })

/** For a record that is locked or available. `nameOf` names the holder of a lock. */
export function openStatus(run: Delivery['run'], nameOf: (memberId: string) => string): JobStatus {
  const attempts = run?.deliveryCount ?? 0
  const history = { attempts, last_error: run?.reason || undefined }
  if (run?.state === ACQUIRED) {
    const holder = nameOf(run.memberId)
    const detail = `Held by ${holder}, on attempt ${attempts}.`
    return { state: 'running', detail, ...history, next_at: run.expiresAtMs, holder }
  }
  if (run === undefined || !isRetrying(run)) return { state: 'waiting', detail: 'Not delivered yet.', ...history }
  const detail = `It comes again; attempts so far: ${attempts}.`
  return { state: 'retrying', detail, ...history, next_at: run.dueAtMs || undefined }
}

/** `offset` is null once the letter has left the group's dead letters. */
export function letterStatus(letter: MessageRecord, offset: number | null): JobStatus {
  const { cause, reason, delivery_count: attempts } = originOf(letter)
  const detail = `Cause: ${cause}, on attempt ${attempts}.`
  const status = { state: 'dead', detail, attempts, last_error: reason, cause } as const
  if (offset !== null) return { ...status, deadletter_offset: offset }
  return { ...status, detail: `${detail} Since redriven, forwarded or discarded.`, deadletter_removed: true }
}

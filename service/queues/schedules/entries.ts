// Schedules as the catalog holds them. Requests write a schedule, and the catalog's leader writes its progress.

import { catalogKind } from '../../../broker/coordinator/catalog/entries.ts'
import type { SentMessage } from '../message-format.ts'

export interface Timing {
  readonly cron: string
  readonly timeZone: string
}

export type ScheduledMessage = Omit<SentMessage, 'id'>

export interface Schedule extends Timing {
  /** 2 while it is paused. */
  readonly format: 1 | 2
  readonly isPaused?: true | undefined
  readonly name: string
  readonly projectId: string
  /** The JSON of a ScheduledMessage, as `storeSecret` has stored it. */
  readonly message: string
  /** The user who has written the schedule last. It sends with this user's rights, as they are at each due time. */
  readonly owner: { readonly id: string; readonly name: string; readonly host: string }
  /** When the timing was set, or the schedule was resumed. Only later times are due. */
  readonly sinceMs: number
}

export interface Progress {
  readonly format: 1
  /** Every due time up to this one has been sent or skipped. */
  readonly doneMs: number
  /** The last due time that was sent. */
  readonly sentMs?: number | undefined
  /**
   * A message that may or may not be in the queue. Closing its idempotency token, which is stored under the name
   * `ticket`, tells which.
   */
  readonly attempt?: { readonly dueMs: number; readonly ticket: string } | undefined
  /** Why the last due time was skipped, or is not sent yet. */
  readonly failure?: string | undefined
}

export const NO_PROGRESS: Progress = { format: 1, doneMs: 0 }

/** Both by `scheduleKey`. They are removed together. */
export const SCHEDULES = catalogKind<Schedule>('queue-schedule')
export const PROGRESS = catalogKind<Progress>('queue-schedule-progress')

export const scheduleKey = (queueId: string, name: string): string => `${queueId}/${name}`
export const queueIdOfKey = (key: string): string => key.slice(0, key.indexOf('/'))

/** Only times after this one can still be sent. */
export const doneMsOf = ({ sinceMs }: Schedule, { doneMs }: Progress): number => Math.max(sinceMs, doneMs)

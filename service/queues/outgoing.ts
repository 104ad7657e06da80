// A message that is being sent, and what becomes of it.

import type { CommonError } from '../errors.ts'
import type { QueueError } from './errors.ts'
import type { MessageRecord } from './message-format.ts'

export interface Outgoing {
  readonly record: MessageRecord
  /** By default, the queue's delay. */
  readonly delayMs?: number | undefined
  /** With one, the message's id is chosen here, and replaces the one in the record. */
  readonly deduplicationId?: string | undefined
  /** Messages with different scopes are never duplicates of each other. */
  readonly deduplicationScope?: string | undefined
  /** Identifies a message without a de-duplication id, so that its sender can repeat the whole request. */
  readonly request?: { readonly id: string; readonly place: number; readonly checksum: number } | undefined
  /** The bytes that count towards the size limits; by default, `payloadSize`. */
  readonly size?: number | undefined
}

/** With the queue's defaults applied, and with the header of its delay. */
export interface Prepared extends Outgoing {
  readonly delayMs: number
}

/** For a duplicate, this describes the first message. */
export interface Stored {
  readonly failure: null
  readonly id: string | null
  readonly partition: number
  /** In the inlet, if the message is delayed. */
  readonly offset: number
  readonly isDuplicate: boolean
}

export type SendOutcome = Stored | { readonly failure: QueueError | CommonError }

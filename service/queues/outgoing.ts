// A message that is being sent, and what becomes of it.

import type { Priority } from '../../protocol/priorities.ts'
import type { CommonError } from '../errors.ts'
import type { Delay } from './delay.ts'
import type { QueueError } from './errors.ts'
import type { MessageRecord } from './message-format.ts'

export interface RequestPlace {
  readonly id: string
  readonly place: number
  readonly checksum: number
  /** From the first attempt until this one left its sender. */
  readonly ageMs: number
}

/** Without a delay of its own, it gets the queue's. */
export interface Outgoing extends Delay {
  readonly record: MessageRecord
  /** With one, the message's id is chosen here, and replaces the one in the record. */
  readonly deduplicationId?: string | undefined
  /** Messages with different scopes are never duplicates of each other. */
  readonly deduplicationScope?: string | undefined
  /** Identifies the message, so that its sender can repeat the whole request. */
  readonly request?: RequestPlace | undefined
  /** The bytes that count towards the size limits; by default, `payloadSize`. */
  readonly size?: number | undefined
}

export const isUnique = ({ deduplicationId, request }: Outgoing): boolean => (deduplicationId ?? request) !== undefined

/** With the queue's defaults applied, and with the header of its delay. */
export interface Prepared extends Outgoing {
  /** Any delay takes the message to the inlet, where its headers count. */
  readonly delayMs: number
  /** Whatever the queue's settings are, a request's messages of one kind all go to the inlet, or none does. */
  readonly delayKind: 'default' | 'none' | 'own'
  readonly priority: Priority
}

/** For a duplicate, this describes the first message. */
export interface Stored {
  readonly failure: null
  readonly id: string | null
  /** In the inlet, if the message is delayed. Exact only if it has a de-duplication id, or its request has no id. */
  readonly offset: number
  readonly isDuplicate: boolean
}

export type SendOutcome = Stored | { readonly failure: QueueError | CommonError }

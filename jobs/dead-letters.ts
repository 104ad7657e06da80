// Lists a group's dead letters without consuming them, and sends them back to the group.

import type { Connection } from './connection.ts'
import { type Delivery, isReadable, type Job } from './lock.ts'

export interface DeadLetter<Body = unknown> extends Pick<Job<Body>, 'id' | 'body' | 'key' | 'attributes' | 'labels'> {
  readonly attempts: number
  /** Such as `failed`, `rejected`, `timeout` or `expired`. */
  readonly cause: string
  readonly lastError: string | undefined
  /** False for a Kafka producer's record that is binary or too large; `body` is then base64, or cut off. */
  readonly isReadable: boolean
}

type Listed<Body> = Pick<Delivery<Body>, 'message' | 'message_id'> & {
  attempts: number
  cause: string
  last_error?: string
  deadletter_offset: number
}
type Page<Body> = { jobs: Listed<Body>[]; cursor: string | null }

/** Of a page and of a resend, which must end within the connection's timeout. */
const MAX_LETTERS = 100

async function* listed<Body>(connection: Connection, groupPath: string): AsyncGenerator<Listed<Body>> {
  const first = `${groupPath}/jobs?state=dead&limit=${MAX_LETTERS}`
  for (let path = first; ;) {
    const { jobs, cursor }: Page<Body> = await connection.call({ path, isExpected: (json) => Array.isArray(json.jobs) })
    yield* jobs
    if (cursor === null) return
    path = `${first}&cursor=${encodeURIComponent(cursor)}`
  }
}

export async function* listLetters<Body>(connection: Connection, groupPath: string): AsyncGenerator<DeadLetter<Body>> {
  for await (const letter of listed<Body>(connection, groupPath)) {
    const { message, message_id: id, attempts, cause, last_error: lastError } = letter
    const { body, key, attributes, tags: labels } = message
    yield { id, body, key, attributes, labels, attempts, cause, lastError, isReadable: isReadable(message) }
  }
}

/** All letters are listed before one is resent, so that a job which fails again meanwhile does not go round. */
export async function letterOffsets(connection: Connection, groupPath: string): Promise<number[]> {
  const offsets: number[] = []
  for await (const letter of listed(connection, groupPath)) offsets.push(letter.deadletter_offset)
  return offsets
}

/** Resolves to how many were resent. A letter is named by its offset, so a repeated request resends none twice. */
export async function resendLetters(connection: Connection, groupPath: string, offsets: readonly number[]) {
  let count = 0
  for (let at = 0; at < offsets.length;) {
    const messages = offsets.slice(at, at + MAX_LETTERS).map((offset) => ({ message_offset: offset }))
    const { resent, complete } = await connection.call<{ resent: number; complete: boolean }>({
      path: `${groupPath}/deadletters/resend`,
      body: JSON.stringify({ messages }),
      isExpected: (json) => typeof json.resent === 'number',
    })
    count += resent
    if (complete) at += MAX_LETTERS
  }
  return count
}

// The delay of a message, which a send to a queue and a send to a topic each take under two names.
//
// A due time has no field of its own, because a node of release 0.8 would ignore that field and deliver at once. It
// refuses a text in `delay_time`.

import { Type } from 'typebox'
import { MAX_DELAY_MS } from '../../protocol/records/queue-headers.ts'
import { invalid } from '../errors.ts'
import type { Delay } from '../queues/delay.ts'

const EXAMPLE = '2030-05-01T12:00:00Z'

/** One schema with two types, because the error of a union would name only its first alternative. */
export const delayOrTime = (type: 'number' | 'integer', options: object = {}) =>
  Type.Unsafe<number | string>({
    type: [type, 'string'],
    minimum: 0,
    ...(type === 'integer' ? { maximum: MAX_DELAY_MS } : { exclusiveMaximum: MAX_DELAY_MS + 1 }),
    description: `Up to 366 days: milliseconds, or the due time, such as ${EXAMPLE}; a past time means now`,
    ...options,
  })

/** A fraction of a millisecond is cut off. */
export function givenDelay(delayTime: number | string | undefined, delayMs: number | undefined): Delay {
  if (delayTime !== undefined && delayMs !== undefined && delayTime !== delayMs) {
    throw invalid('The fields delay_time and delay_ms mean the same, and must not differ.')
  }
  const given = delayTime ?? delayMs
  return typeof given === 'string' ? { dueAtMs: timeOf(given) } : { delayMs: given && Math.trunc(given) }
}

function timeOf(text: string): number {
  try {
    return Math.max(0, Temporal.Instant.from(text).epochMilliseconds)
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    throw invalid(`The field delay_time must be a number of milliseconds, or a time with its zone, such as ${EXAMPLE}.`)
  }
}

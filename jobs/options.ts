// Checks what callers pass. An unknown option is refused, because its caller would believe that it is in effect.

import { types } from 'node:util'

const OF_QUEUE = 'it is a setting of the whole queue: see Queue.create, or milena queues update'
const NO_RETENTION = "jobs are kept for the queue's retention"
const NO_REDIS = 'Milena is reached over HTTP: give urls, accessKey and secretKey'

/** For the options of BullMQ and of its connections. */
const ADVICE = new Map(
  Object.entries({
    attempts: `use maxAttempts; ${OF_QUEUE}`,
    backoff: `use backoffMs; ${OF_QUEUE}`,
    defaultJobOptions: 'set attempts, back-off and delay on the queue, with milena queues update',
    delay: 'use delayMs, or runAt for a time',
    jobId: 'Milena chooses the id; to send a job only once, use deduplicationId',
    deduplication: 'use deduplicationId',
    priority: 'give it to each send, in a queue that has priorities: true',
    lifo: 'the oldest job is delivered first',
    repeat: 'use Queue.setSchedule',
    parent: 'a job cannot wait for another',
    removeOnComplete: NO_RETENTION,
    removeOnFail: NO_RETENTION,
    timeout: 'use timeoutMs, of the worker or of wait',
    limiter: 'use Queue.setLimits, which holds for all workers together',
    lockDuration: 'use lockSeconds',
    host: NO_REDIS,
    port: NO_REDIS,
    url: NO_REDIS,
  }),
)

/** Returns a description of the valid values if it refuses this one. */
type Check = (value: unknown) => string | null

export const text: Check = (value) => (typeof value === 'string' && value !== '' ? null : 'a string that is not empty')

export const texts: Check = (value) =>
  Array.isArray(value) && !value.some((one) => text(one)) ? null : 'an array of strings that are not empty'

/** Of a group or a schedule. It becomes part of a path, where a name such as `..` could mean another route. */
export const plainName: Check = (value) =>
  typeof value === 'string' && /^[\w-]{1,64}$/.test(value) ? null : 'a name of 1 to 64 letters, digits, _ and -'

export type Priority = 'high' | 'normal' | 'low'

export const priority: Check = (value) =>
  value === 'high' || value === 'normal' || value === 'low' ? null : "'high', 'normal' or 'low'"

export const boolean: Check = (value) => (typeof value === 'boolean' ? null : 'true or false')

export const object: Check = (value) =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? null : 'an object'

export const integer =
  (min: number, max: number): Check =>
  (value) =>
    Number.isInteger(value) && Number(value) >= min && Number(value) <= max ? null : `an integer from ${min} to ${max}`

export const DAY_MS = 86_400_000

/** A time that is computed may have a fraction, or may have passed. */
export const wholeMs = (timeMs: number): number => Math.max(0, Math.round(timeMs))

/** For a value that goes through `wholeMs`. */
export const duration =
  (minMs: number, maxMs: number): Check =>
  (value) =>
    typeof value === 'number' && wholeMs(value) >= minMs && wholeMs(value) <= maxMs
      ? null
      : `a number of milliseconds from ${minMs} to ${maxMs}`

export const delay = duration(0, 366 * DAY_MS)
export const postponement = duration(0, 7 * DAY_MS)

/** A Date of another realm, such as Jest's, is no instance of this one's. */
export const time: Check = (value) =>
  (typeof value === 'number' || types.isDate(value)) && !Number.isNaN(new Date(value).getTime())
    ? null
    : 'a valid Date, or milliseconds since the Unix epoch'

export const abortSignal: Check = (value) =>
  typeof Object(value).throwIfAborted === 'function' ? null : 'an AbortSignal'

export function checkValue(name: string, value: unknown, check: Check): void {
  const expected = check(value)
  if (expected !== null) throw new TypeError(`${name} must be ${expected}`)
}

/** An option whose value is undefined counts as absent. */
export function checkOptions<Options extends object>(options: Options, checks: Record<keyof Options, Check>): void {
  checkValue('The options', options, object)
  const known: Record<string, Check> = checks
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined) continue
    if (!Object.hasOwn(known, name)) {
      const advice = ADVICE.get(name) ?? `the options are ${Object.keys(known).join(', ')}`
      throw new TypeError(`Unknown option ${name}: ${advice}`)
    }
    checkValue(`The option ${name}`, value, known[name]!)
  }
}

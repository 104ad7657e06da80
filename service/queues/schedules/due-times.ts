// The due times of a cron expression in a time zone. The library only calculates: every call names its time, and no
// timer is started.

import { Cron } from 'croner'
import type { Timing } from './entries.ts'

export const DEFAULT_TIME_ZONE = 'UTC'

/** The library would take a text with a colon for a date, and a plus sign for a conjunction of the two day fields. */
const CHARACTERS = /^[\w \t*?,/#@-]+$/
const SINGLE_VALUE = /^\d+$/
/** Intl gives the others meanings that few expect: BST is Bangladesh, and EST has no daylight saving time. */
const CLEAR_ABBREVIATIONS = ['UTC', 'UCT', 'GMT', 'CET', 'EET', 'MET', 'WET']

const fieldsOf = (cron: string): string[] => cron.trim().split(/\s+/)

/** Returns the function that finds the first due time after a time, or Infinity. */
export function dueTimes({ cron, timeZone }: Timing): (afterMs: number) => number {
  // The library keeps a formatter for each spelling of a zone. With `no-wildcard`, a list of hours is a fixed time too.
  const timezone = timeZone.toLowerCase()
  const parsed = new Cron(cron.trim(), { timezone, mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' })
  return (afterMs) => parsed.nextRun(new Date(afterMs))?.getTime() ?? Number.POSITIVE_INFINITY
}

/** The last due time up to `nowMs`, given an earlier one. Bisection keeps this short after a long outage. */
export function latestDueMs(timing: Timing, dueMs: number, nowMs: number): number {
  const next = dueTimes(timing)
  let [latestMs, limitMs] = [dueMs, nowMs]
  while (next(latestMs) <= limitMs) {
    const middleMs = Math.floor((latestMs + limitMs) / 2)
    const foundMs = next(middleMs)
    if (foundMs <= limitMs) latestMs = foundMs
    else limitMs = middleMs
  }
  return latestMs
}

/** Whether the expression can be due more than once in a minute. */
export function isFrequent({ cron }: Timing): boolean {
  const fields = fieldsOf(cron)
  return fields.length === 6 && !SINGLE_VALUE.test(fields[0]!)
}

export function timeZoneMistake(timeZone: string): string | null {
  if (/^[a-z]{3}$/i.test(timeZone) && !CLEAR_ABBREVIATIONS.includes(timeZone.toUpperCase())) {
    return `${timeZone} does not name one time zone; write a name such as Europe/London or UTC`
  }
  try {
    new Intl.DateTimeFormat('en-US', { timeZone })
    return null
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    return `there is no time zone ${timeZone}; write a name such as Europe/Berlin or UTC`
  }
}

/** The time zone must be valid. */
export function cronMistake(timing: Timing, nowMs: number): string | null {
  const fields = fieldsOf(timing.cron)
  const hasFields = fields[0]!.startsWith('@') ? fields.length === 1 : fields.length === 5 || fields.length === 6
  if (!hasFields || !CHARACTERS.test(timing.cron)) {
    return 'a cron expression has the fields [SECOND] MINUTE HOUR DAY MONTH WEEKDAY, as in "30 2 * * MON-FRI"'
  }
  // Each expression of AWS has a question mark as its third or fifth field, where we have the hour and the month.
  const [day, weekday] = [fields.length - 3, fields.length - 1]
  if (fields.some((field, at) => field.includes('?') && at !== day && at !== weekday)) {
    return '? can stand only for the day or the weekday. If the expression is from AWS, remove its last field, the year'
  }
  if (fields[day] === '?' && /(^|[,-])\d/.test(fields[weekday]!)) {
    return 'write the weekday as a name, such as MON, because 1 is Sunday in AWS and Quartz, but Monday in cron'
  }
  // Such a weekday can name the hour that daylight saving time skips every year. The library would try each of that
  // hour's times for 400 years, which blocks the node for many seconds.
  if (/[#L]/i.test(fields.at(-1)!) && !fields.slice(0, -4).every((field) => SINGLE_VALUE.test(field))) {
    return 'a weekday with # or L needs a single number as the minute, and as the second'
  }
  try {
    return Number.isFinite(dueTimes(timing)(nowMs)) ? null : 'the cron expression is never due'
  } catch (error) {
    if (!(error instanceof Error)) throw error
    return `the cron expression cannot be read: ${error.message.replace(/^CronPattern: |\.$/g, '')}`
  }
}

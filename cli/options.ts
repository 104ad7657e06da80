// Options and parsers of values that commands share. A parser is the third argument of commander's `option`.

import { type Command, InvalidArgumentError, Option } from 'commander'
import { parseDuration } from '../protocol/quantities.ts'
import { MAX_DELAY_MS } from '../protocol/records/queue-headers.ts'

/** Adds `--dry-run` and `--yes`. The action must honour `context.isDryRun`, and call `context.confirm`. */
export function destructive(command: Command): Command {
  return command
    .option('--dry-run', 'Show what would change, and change nothing')
    .option('-y, --yes', 'Do not ask for confirmation on a terminal')
}

/** Adds command lines to the end of the help. */
export function examples(command: Command, ...lines: readonly string[]): Command {
  return command.addHelpText('after', `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`)
}

export function integer(min: number, max = 2 ** 31 - 1): (text: string) => number {
  return (text) => {
    if (/^-?\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
    throw new InvalidArgumentError(`Write a whole number from ${min} to ${max}.`)
  }
}

/** For an option that may be given several times. */
export function repeated<T>(parse: (text: string) => T): (text: string, earlier?: T[]) => T[] {
  return (text, earlier = []) => [...earlier, parse(text)]
}

/** For an option that selects what is changed. Otherwise its last value would replace the others in silence. */
export function once<T>(parse: (text: string) => T): (text: string, earlier?: T) => T {
  return (text, earlier) => {
    if (earlier !== undefined) throw new InvalidArgumentError('Give it once, and run the command again for the others.')
    return parse(text)
  }
}

export function keyValue(text: string): [key: string, value: string] {
  const equals = text.indexOf('=')
  if (equals < 1) throw new InvalidArgumentError('Write key=value.')
  return [text.slice(0, equals), text.slice(equals + 1)]
}

/** `500ms`, `30s` or `1h30m`, in milliseconds. */
export function duration(text: string): number {
  const ms = parseDuration(text)
  if (Number.isNaN(ms))
    throw new InvalidArgumentError('Write a duration with its unit, such as 500ms, 30s, 5m, 1h or 7d.')
  return ms
}

const DATE_TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:?\d\d)?)?$/i

/** Like `time`, but null for other text. */
export function timeOrNull(text: string): number | null {
  if (text === 'now') return Date.now()
  if (/^@\d{1,15}$/.test(text)) return Number(text.slice(1))
  const agoMs = text.startsWith('-') ? parseDuration(text.slice(1)) : Number.NaN
  if (agoMs >= 0) return Math.max(0, Date.now() - agoMs)
  const [, date, clock = '00:00', zone = ''] = DATE_TIME.exec(text) ?? []
  // Date.parse takes February 30 for a day in March.
  if (date === undefined || !new Date(Date.parse(date) || 0).toISOString().startsWith(date)) return null
  const ms = Date.parse(`${date}T${clock}${zone.toUpperCase()}`)
  return Number.isNaN(ms) ? null : Math.max(0, ms)
}

export const TIME_FORMS = '2026-05-01T12:00:00Z, 2026-05-01 (local time), -1h, now, or @ and epoch milliseconds'

/** One of TIME_FORMS, in milliseconds since the Unix epoch. */
export function time(text: string): number {
  const ms = timeOrNull(text)
  if (ms === null) throw new InvalidArgumentError(`Write a time: ${TIME_FORMS}.`)
  return ms
}

/** For `--delay`. */
export function delay(text: string): number {
  const ms = duration(text)
  if (ms > MAX_DELAY_MS) throw new InvalidArgumentError('A delay is at most 366d.')
  return ms
}

/** The cluster checks the limit, because its clock counts. */
export const dueTimeOption = (): Option =>
  new Option('--at <time>', 'Deliver at this time, such as 2030-05-01T12:00:00Z; a past time means now')
    .argParser(time)
    .conflicts('delay')

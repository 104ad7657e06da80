// The limits of a group, as a table. Its group configs, the fields of REST and of resource files, the options of the
// command line and the console's form are derived from it. The console bundles this file.

import { exactDuration, parseDuration } from './quantities.ts'

export const MAX_LIMIT = 1_000_000_000
/** A shorter window would be mostly used up by the calls that grant its permits. */
const MIN_PERIOD_MS = 1000
const MAX_PERIOD_MS = 31 * 86_400_000
export const MAX_PAUSE_MS = 86_400_000

export const LIMITS = {
  rate: {
    config: 'milena.limit.rate',
    label: 'Rate',
    doc: 'The most messages that start in any period, such as 10/s or 500/15m',
  },
  concurrency: {
    config: 'milena.limit.concurrency',
    label: 'Concurrency',
    doc: 'The most messages that are locked at once',
  },
  key_rate: {
    config: 'milena.limit.key.rate',
    label: 'Rate per key',
    doc: 'The most messages of one key that start in any period',
  },
  key_concurrency: {
    config: 'milena.limit.key.concurrency',
    label: 'Concurrency per key',
    doc: 'The most messages of one key that are locked at once',
  },
} as const

export type LimitName = keyof typeof LIMITS
export const LIMIT_NAMES = Object.keys(LIMITS) as LimitName[]
export const isRate = (name: LimitName): name is 'rate' | 'key_rate' => name.endsWith('rate')

/** As REST shows them and the catalog stores them. A rate is a text that `parseRate` takes. */
export interface GroupLimits {
  readonly rate?: string
  readonly concurrency?: number
  readonly key_rate?: string
  readonly key_concurrency?: number
}

export interface Rate {
  readonly count: number
  readonly periodMs: number
}

/** Reads `10/s` or `500/15m`. Returns what is wrong with any other text, as a clause. */
export function parseRate(text: string): Rate | string {
  const [, digits, period = ''] = /^(\d+) ?\/ ?(.+)$/.exec(text.trim()) ?? []
  const [count, periodMs] = [Number(digits), parseDuration(/^\d/.test(period) ? period : `1${period}`)]
  if (Number.isNaN(count + periodMs)) return 'a rate is a count and a period, such as 10/s, 100/m, 500/15m or 2000/d'
  if (count < 1 || count > MAX_LIMIT) return `the count of a rate must be from 1 to ${MAX_LIMIT}`
  if (periodMs < MIN_PERIOD_MS || periodMs > MAX_PERIOD_MS) return 'the period of a rate must be from 1s to 31d'
  return { count, periodMs }
}

export function rateMistake(text: string): string | null {
  const rate = parseRate(text)
  return typeof rate === 'string' ? rate : null
}

/** With each rate in its shortest form, and in the order of the table. Returns the first mistake instead. */
export function normalLimits(limits: GroupLimits): GroupLimits | string {
  const normal: Record<string, string | number> = {}
  for (const name of LIMIT_NAMES) {
    const value = limits[name]
    if (value === undefined) continue
    const rate = isRate(name) ? parseRate(String(value)) : null
    if (typeof rate === 'string') return `${name}: ${rate}`
    normal[name] = rate === null ? value : `${rate.count}/${exactDuration(rate.periodMs).replace(/^1(?=\D)/, '')}`
  }
  return normal
}

/** For people, such as `rate 10/s, concurrency per key 2`. Empty without limits. */
export function describeLimits(limits: GroupLimits = {}): string {
  return LIMIT_NAMES.flatMap((name) =>
    limits[name] ? `${LIMITS[name].label.toLowerCase()} ${limits[name]}` : [],
  ).join(', ')
}

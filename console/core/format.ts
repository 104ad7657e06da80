// Numbers, sizes, durations and times as text. A missing value is a dash.

type Numeric = number | bigint | string | null | undefined

export const NONE = '–'

const whole = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 })
const compact = new Intl.NumberFormat('en-US', { notation: 'compact', maximumSignificantDigits: 3 })
const threeDigits = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 })

/** 1,234,567. A decimal string keeps all its digits. */
export function formatNumber(value: Numeric): string {
  if (value === null || value === undefined) return NONE
  return whole.format(typeof value === 'string' && /^-?\d+$/.test(value) ? BigInt(value) : (value as number))
}

/** 1.23M */
export const formatCompact = (value: Numeric): string =>
  value === null || value === undefined ? NONE : compact.format(Number(value))

/** 1 topic, 2 topics */
export const formatCount = (count: number | bigint | string, noun: string): string =>
  `${formatNumber(count)} ${Number(count) === 1 ? noun : `${noun}s`}`

/** A sum that may leave something out: 1,234 if it is complete, otherwise ≥ 1,234, or a dash in place of 0. */
export function formatSum(value: Numeric, isComplete: boolean, format = formatNumber): string {
  if (isComplete) return format(value)
  return Number(value) > 0 ? `≥ ${format(value)}` : NONE
}

const BYTE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB']

/** 1.5 MiB */
export function formatBytes(value: Numeric): string {
  if (value === null || value === undefined) return NONE
  let size = Number(value)
  let unit = 0
  for (; Math.abs(size) >= 1000 && unit < BYTE_UNITS.length - 1; unit++) size /= 1024
  return `${(unit === 0 ? whole : threeDigits).format(size)} ${BYTE_UNITS[unit]}`
}

const TIME_UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const

/** The two largest units of a duration in milliseconds: 2 h 5 min. */
export function formatDuration(value: Numeric, unitCount: 1 | 2 = 2): string {
  if (value === null || value === undefined) return NONE
  const ms = Math.abs(Number(value))
  const first = TIME_UNITS.findIndex(([, size]) => ms >= size)
  if (first === -1) return ms === 0 ? '0 s' : `${Math.round(ms)} ms`
  const [name, size] = TIME_UNITS[first]!
  const next = TIME_UNITS[first + 1]
  const rest = next === undefined || unitCount === 1 ? 0 : Math.floor((ms % size) / next[1])
  return `${whole.format(Math.floor(ms / size))} ${name}${rest === 0 ? '' : ` ${rest} ${next![0]}`}`
}

/** Milliseconds since the epoch, as a number or a decimal string, or an ISO 8601 time. */
const toDate = (time: number | string): Date => new Date(/^-?\d+$/.test(String(time)) ? Number(time) : time)

/** 2026-03-01 14:05:09, in the browser's time zone. */
export function formatTime(time: number | string | null | undefined, { millis = false } = {}): string {
  if (time === null || time === undefined) return NONE
  const date = toDate(time)
  const local = new Date(date.getTime() - date.getTimezoneOffset() * 60_000)
  if (Number.isNaN(local.getTime())) return String(time)
  return local
    .toISOString()
    .replace('T', ' ')
    .slice(0, millis ? -1 : -5)
}

/** 5 min ago, in 30 s */
export function formatRelative(time: number | string, nowMs = Date.now()): string {
  const ms = toDate(time).getTime() - nowMs
  if (Number.isNaN(ms)) return String(time)
  if (Math.abs(ms) < 1000) return 'now'
  return ms < 0 ? `${formatDuration(ms, 1)} ago` : `in ${formatDuration(ms, 1)}`
}

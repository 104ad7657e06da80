// A duration that is typed with its unit, as on the command line.

import { TextField } from '../../ui/fields.tsx'

const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 }

/** In milliseconds; NaN unless the text is 0 or a number with one unit. */
export function parseDuration(text: string): number {
  const [, count, unit] = /^(\d+(?:\.\d+)?) ?(ms|[smhd])$/.exec(text.trim()) ?? []
  if (text.trim() === '0') return 0
  return unit === undefined ? Number.NaN : Math.round(Number(count) * UNIT_MS[unit as keyof typeof UNIT_MS])
}

/** In the largest unit that is exact. */
export function durationInput(ms: number): string {
  const [unit, unitMs] = Object.entries(UNIT_MS).find(([, size]) => ms % size === 0) ?? ['ms', 1]
  return ms === 0 ? '0' : `${ms / unitMs}${unit}`
}

export type DurationRange = readonly [min: string, max: string]

export function durationFault(text: string, [min, max]: DurationRange): string | null {
  const ms = parseDuration(text)
  return ms >= parseDuration(min) && ms <= parseDuration(max) ? null : `From ${min} to ${max}, with ms, s, m, h or d`
}

interface DurationFieldProps {
  label: string
  range: DurationRange
  hint: string
  /** The field may be empty, and then shows this. */
  placeholder?: string
  value: string
  onChange(value: string): void
}

export function DurationField({ range, ...field }: DurationFieldProps) {
  const isOmitted = field.value === '' && field.placeholder !== undefined
  return <TextField {...field} error={!isOmitted && durationFault(field.value, range)} />
}

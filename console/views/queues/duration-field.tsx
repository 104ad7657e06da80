// A duration that is typed with its unit, as on the command line.

import { parseDuration } from '../../../protocol/quantities.ts'
import { TextField } from '../../ui/fields.tsx'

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

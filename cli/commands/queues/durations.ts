// Durations within the ranges that the service accepts, and durations as the options take them.

import { InvalidArgumentError } from 'commander'
import { duration } from '../../options.ts'

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1000],
  ['ms', 1],
] as const

/** Parses a duration and rounds it up to a count of `unitMs`. */
const within = (unitMs: number) => (min: string, max: string) => (text: string) => {
  const count = Math.ceil(duration(text) / unitMs)
  if (count * unitMs >= duration(min) && count * unitMs <= duration(max)) return count
  throw new InvalidArgumentError(`Write a duration from ${min} to ${max}.`)
}

export const milliseconds = within(1)
export const seconds = within(1000)

/** `1h30m` */
export function durationText(ms: number): string {
  let text = ''
  let left = ms
  for (const [unit, unitMs] of UNITS) {
    if (left >= unitMs) text += `${Math.floor(left / unitMs)}${unit}`
    left %= unitMs
  }
  return text || '0s'
}

// Reads numbers, quantities and truth values in the spellings of people and of the tools that write YAML.

import { parseDuration, parseSize } from '../../../protocol/quantities.ts'
import { parseField, rangeText, UNITS } from '../../../protocol/queue-settings.ts'

/** Helm writes 604800000 as 6.048e+08. */
const NUMBER = /^([-+]?(\d+(_\d+)*(\.\d*)?|\.\d+)(e[-+]?\d+)?|0x[\da-f]+|0o[0-7]+)$/i

export const numberOf = (text: string): number | null =>
  NUMBER.test(text.trim()) ? Number(text.replaceAll('_', '')) : null

export const booleanOf = (text: string): boolean | null =>
  /^(true|yes|on|false|no|off)$/i.test(text) ? /^(true|yes|on)$/i.test(text) : null

/** The bounds, a plain number and the result are all in `unit`. A string says what the value must be. */
export function quantityOf(unit: keyof typeof UNITS, minimum: number, maximum: number, text: string): number | string {
  const { scale, kind } = UNITS[unit]
  const range = { unit, min: minimum * scale, max: maximum * scale }
  const value = numberOf(text) ?? parseField(range, text)
  if (value !== null && Number.isInteger(value) && value >= minimum && value <= maximum) return value
  return `a ${kind} from ${rangeText(range)}, with its unit or as a whole number of ${unit}`
}

/** A topic config as Kafka spells it. The end of its name tells its unit. The broker judges other text. */
export function configText(name: string, text: string): string {
  const ending = name.slice(name.lastIndexOf('.') + 1)
  if (['enable', 'disable', 'preallocate'].includes(ending)) return String(booleanOf(text) ?? text)
  if (!['ms', 'bytes', 'messages', 'replicas'].includes(ending)) return text
  const value = numberOf(text) ?? (ending === 'ms' ? parseDuration(text) : ending === 'bytes' ? parseSize(text) : null)
  return Number.isSafeInteger(value) ? String(value) : text
}

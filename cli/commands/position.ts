// Parses a position in a partition, as `groups reset --to` and `topics trim --before` take it.

import { InvalidArgumentError } from 'commander'
import type { ResetTarget } from '../../client/admin/reset.ts'
import { TIME_FORMS, timeOrNull } from '../options.ts'

export type Position = Exclude<ResetTarget, { to: 'shift' }>

export function position(text: string): Position {
  if (['beginning', 'earliest', 'start'].includes(text)) return { to: 'earliest' }
  if (['end', 'latest'].includes(text)) return { to: 'latest' }
  if (/^\d{1,18}$/.test(text)) return { to: 'offset', offset: BigInt(text) }
  const timestamp = timeOrNull(text)
  if (timestamp !== null) return { to: 'time', timestamp }
  throw new InvalidArgumentError(`Write beginning, end, an offset, or a time: ${TIME_FORMS}.`)
}

/** `0,2,5`. The option may also be repeated. */
export function numberList(text: string, earlier: readonly number[] = []): number[] {
  if (!/^\d{1,9}(,\d{1,9})*$/.test(text)) throw new InvalidArgumentError('Write numbers with commas, such as 0,2.')
  return [...earlier, ...text.split(',').map(Number)]
}

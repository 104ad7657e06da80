// A group's limits, as its group configs give them.

import { LIMIT_NAMES, LIMITS, type LimitName, parseRate, type Rate } from '../../../protocol/group-limits.ts'
import { groupText } from '../../config/group-configs.ts'

export interface Limits {
  readonly rate: Rate | null
  readonly keyRate: Rate | null
  /** Both are Infinity without such a limit. */
  readonly concurrency: number
  readonly keyConcurrency: number
  readonly countsStarts: boolean
  /** The time that a job is allowed for the way from its leader to its start, unless its worker confirms that. */
  readonly marginMs: number
  readonly countsLocks: boolean
  /**
   * The records are chosen by their keys. So are those of any FIFO group, which gets one record of a key at a time: a
   * second one would start late, and take a permit while it waits in its worker.
   */
  readonly isByKey: boolean
  /** Equal for equal limits. */
  readonly signature: string
}

/** Of the shortest period. */
const MARGIN_SHARE = 1 / 25
const MAX_MARGIN_MS = 1000

/** null for a group without limits. */
export function limitsOf(own: ReadonlyMap<string, string>, isFifo: boolean): Limits | null {
  const text = (name: LimitName) => groupText(own, LIMITS[name].config)
  const texts = LIMIT_NAMES.map(text)
  if (texts.join('') === '') return null
  const rateOf = (name: LimitName) => {
    const rate = parseRate(text(name))
    return typeof rate === 'string' ? null : rate
  }
  const countOf = (name: LimitName) => Number(text(name)) || Number.POSITIVE_INFINITY
  const [rate, keyRate] = [rateOf('rate'), rateOf('key_rate')]
  const periodMs = Math.min(...[rate, keyRate].flatMap((one) => one?.periodMs ?? []))
  return {
    rate,
    keyRate,
    concurrency: countOf('concurrency'),
    keyConcurrency: countOf('key_concurrency'),
    countsStarts: text('rate') + text('key_rate') !== '',
    marginMs: Math.min(Math.ceil(periodMs * MARGIN_SHARE), MAX_MARGIN_MS),
    countsLocks: text('concurrency') + text('key_concurrency') !== '',
    isByKey: isFifo || text('key_rate') + text('key_concurrency') !== '',
    signature: [...texts, isFifo].join(),
  }
}

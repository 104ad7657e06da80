// A subscription to metrics of clients: a config resource of the kind client-metrics (KIP-714). `match` says of which
// clients, as patterns of what is known of them; all must match, and none is everyone.

import { splitList } from '../config-row.ts'
import { MAX_PROGRAM_SIZE, programSize } from '../regex-size.ts'
import { clientMetricsConfigs } from './configs.ts'

const MATCH_ATTRIBUTES = [
  'client_instance_id',
  'client_id',
  'client_software_name',
  'client_software_version',
  'client_source_address',
  'client_source_port',
] as const
export type MatchAttribute = (typeof MATCH_ATTRIBUTES)[number]

/** What is known of a client. */
export type ClientAttributes = Readonly<Record<MatchAttribute, string>>

const FLAGS = /\(\?[a-zA-Z-]+\)/g
/** Looking around and back, which Java and JavaScript can, and RE2 cannot, for it would not be linear. */
const NOT_LINEAR = /\(\?<?[=!]|(?<!\\)(?:\\\\)*\\[1-9k]/

/** Instead of names: all metrics. */
export const ALL_METRICS = '*'

export interface Subscription {
  /** Prefixes of names, or ALL_METRICS. */
  readonly metrics: readonly string[]
  readonly intervalMs: number
  /** null: one that cannot be read, which matches nobody. */
  readonly match: readonly (Pattern | null)[]
}

export interface Pattern {
  readonly attribute: MatchAttribute
  readonly expression: string
}

export function subscriptionOf(values: ReadonlyMap<string, string>): Subscription {
  const text = (name: keyof typeof clientMetricsConfigs): string =>
    values.get(name) ?? clientMetricsConfigs[name].default ?? ''
  const match = splitList(text('match')).map(parsePattern)
  return { metrics: splitList(text('metrics')), intervalMs: Number(text('interval.ms')), match }
}

/** `attribute=expression`; null when it is not of that form. */
export function parsePattern(text: string): Pattern | null {
  const [name, expression, ...rest] = text.split('=')
  const attribute = MATCH_ATTRIBUTES.find((one) => one === name?.trim())
  if (attribute === undefined || expression === undefined || expression === '' || rest.length > 0) return null
  if (NOT_LINEAR.test(expression) || programSize(expression) > MAX_PROGRAM_SIZE) return null
  try {
    // For its syntax alone; flags within an expression, such as (?i), are Java's and RE2's, and not JavaScript's.
    new RegExp(expression.trim().replace(FLAGS, ''))
    return { attribute, expression: expression.trim() }
  } catch {
    return null
  }
}

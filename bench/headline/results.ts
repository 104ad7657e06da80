// The headline cases and their stored results. Each case keeps its own machine and length, so that it can be measured
// again without the others.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import type { Results } from '../compare/table.ts'

/** Names of ../compare/cases.ts. Only these are also measured on a slow disk. */
export const PRODUCER_CASES = [
  'one/produce/java/fsync',
  'one/produce/java/no-fsync',
  'one/produce/java/defaults',
] as const

/** Names of ../compare/cases.ts. The consumer comes first, because the producers evict its records from the cache. */
export const ONE_NODE_CASES = ['one/start', 'one/consume/java', ...PRODUCER_CASES] as const

/** Names of ../cluster/cases.ts. */
export const FAILOVER_CASES = ['kill9/broker', 'sigstop/broker'] as const

export type HeadlineCase = (typeof ONE_NODE_CASES | typeof FAILOVER_CASES)[number]

/** By the case's name. */
export type Headline = Readonly<Record<string, Results>>

export function readHeadline(file: string): Headline {
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
}

export function storeCase(file: string, name: string, results: Results): void {
  writeFileSync(file, `${JSON.stringify({ ...readHeadline(file), [name]: results }, null, 1)}\n`)
}

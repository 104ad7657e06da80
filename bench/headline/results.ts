// The headline cases and their stored results. Each case keeps its own machine and length, so that it can be measured
// again without the others.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import type { Results } from '../compare/table.ts'

/** By the name on the command line. `name` is that of ../compare/cases.ts. */
export const HEADLINE_CASES = {
  // Latency comes before the producers, whose gigabytes slow the disk's fsyncs for a while.
  latency: { name: 'one/latency', label: '5,000 records/s' },
  java: { name: 'one/produce/java/defaults', label: 'Java' },
  librdkafka: { name: 'one/produce/librdkafka/defaults', label: 'librdkafka' },
  'franz-go-16k': { name: 'one/produce/franz-go-16k/defaults', label: 'franz-go, 16 KiB batches' },
  'franz-go-128k': { name: 'one/produce/franz-go-128k/defaults', label: 'franz-go, 128 KiB batches' },
} as const

/** By the case's `name`. */
export type Headline = Readonly<Record<string, Results>>

export function readHeadline(file: string): Headline {
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : {}
}

export function storeCase(file: string, name: string, results: Results): void {
  writeFileSync(file, `${JSON.stringify({ ...readHeadline(file), [name]: results }, null, 1)}\n`)
}

// Writes the parts of the manual that come from the code or from the benchmark results: `node
// scripts/generate-docs.ts`. test/tidy fails when one of them is out of date.

import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { benchmarkSections } from './doc-generators/benchmarks.ts'
import { clientSections } from './doc-generators/clients.ts'
import { commandSections } from './doc-generators/commands.ts'
import { type Sections, withSections } from './doc-generators/markdown.ts'
import { memorySections } from './doc-generators/memory-sum.ts'
import { metricSections } from './doc-generators/metrics.ts'
import { propertySections } from './doc-generators/properties.ts'
import { protocolSections } from './doc-generators/protocol.ts'
import { queueSettingSections } from './doc-generators/queue-settings.ts'
import { restRouteSections } from './doc-generators/rest-routes.ts'
import { runbookSections } from './doc-generators/runbook.ts'
import { startRuleSections } from './doc-generators/start-rule.ts'

const fileOf = (page: string): URL => new URL(`../${page}`, import.meta.url)

/** The up-to-date text of every page that has generated sections, by its path in the repository. */
export async function generatedPages(): Promise<Map<string, string>> {
  const benchmarks = benchmarkSections()
  const pages: Readonly<Record<string, Sections>> = {
    'README.md': benchmarks.readme,
    'docs/guides/alerts.md': runbookSections(),
    'docs/guides/sizing.md': benchmarks.sizing,
    'docs/reference/limits.md': memorySections(),
    'docs/reference/metrics.md': await metricSections(),
    'docs/reference/performance.md': benchmarks.performance,
    'docs/reference/properties.md': propertySections(),
    'docs/reference/queues.md': queueSettingSections(),
    'docs/reference/start.md': startRuleSections(),
    'docs/reference/kafka-apis.md': protocolSections(),
    'docs/reference/clients.md': clientSections(),
    'docs/reference/rest-routes.md': await restRouteSections(),
    'docs/reference/commands.md': await commandSections(),
  }
  return new Map(
    Object.entries(pages).map(([page, sections]) => [page, withSections(readFileSync(fileOf(page), 'utf8'), sections)]),
  )
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [page, text] of await generatedPages()) writeFileSync(fileOf(page), text)
}

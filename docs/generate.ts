// Writes the parts of the manual that come from the code or from the benchmark results: `node docs/generate.ts`.
// test/tidy fails when one of them is out of date.

import { readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { comparisonSections } from './generators/comparison.ts'
import { figureSections } from './generators/figures.ts'
import { type Sections, withSections } from './generators/markdown.ts'
import { metricSections } from './generators/metrics.ts'
import { propertySections } from './generators/properties.ts'
import { protocolSections } from './generators/protocol.ts'

const fileOf = (page: string): URL => new URL(`../${page}`, import.meta.url)

/** The up-to-date text of every page that has generated sections, by its path in the repository. */
export async function generatedPages(): Promise<Map<string, string>> {
  const { headline, comparison } = comparisonSections()
  const pages: Readonly<Record<string, Sections>> = {
    'README.md': { headline },
    'docs/METRICS.md': await metricSections(),
    'docs/PERFORMANCE.md': { ...figureSections(), comparison },
    'docs/PROPERTIES.md': propertySections(),
    'docs/PROTOCOL.md': protocolSections(),
  }
  return new Map(
    Object.entries(pages).map(([page, sections]) => [page, withSections(readFileSync(fileOf(page), 'utf8'), sections)]),
  )
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [page, text] of await generatedPages()) writeFileSync(fileOf(page), text)
}

// The table of `npm run bench -- compare` for docs/PERFORMANCE.md, from bench/results/compare.json.

import { existsSync, readFileSync } from 'node:fs'
import { caption, comparisonTable, type Results } from '../../bench/compare/table.ts'
import { table } from './markdown.ts'

export function comparisonSection(): string {
  const file = new URL('../../bench/results/compare.json', import.meta.url)
  if (!existsSync(file)) return 'No results are saved.'
  const results: Results = JSON.parse(readFileSync(file, 'utf8'))
  const { columns, rows } = comparisonTable(results)
  const cells = rows.map((row) => row.map(String))
  return `${table(columns, cells)}\n\n${caption(results)}`
}

// The results of `npm run bench -- headline` and `compare` for README.md and docs/reference/performance.md.

import { readFileSync } from 'node:fs'
import { type Rounds, roundsOf, stableDigits, stableRatio } from '../../bench/compare/digits.ts'
import { measuredSections, type Results } from '../../bench/compare/table.ts'
import { headlineChart } from '../../bench/headline/chart.ts'
import { panelsOf } from '../../bench/headline/panels.ts'
import { readHeadline } from '../../bench/headline/results.ts'
import { describe } from '../../bench/machine.ts'
import { resultFile } from '../../bench/result-file.ts'
import { format } from '../../bench/table.ts'
import { table } from './markdown.ts'

const README_ROWS = [
  ['Start to first response', 'one/start', 'start to Metadata ms', 'ms'],
  ['Idle memory', 'one/start', 'idle MB', 'MB'],
  ['franz-go producer, three replicas', 'three/produce/franz-go/defaults', 'MB/s', 'MB/s'],
  ['Java consumer', 'one/consume/java', 'MB/s', 'MB/s'],
] as const

const COLUMNS = ['Case', 'Unit', 'Kafka', 'Milena', 'Milena ÷ Kafka']

const heading = (title: string) => COLUMNS.map((_, index) => (index === 0 ? `**${title}**` : ''))

function cells(label: string, unit: string, rounds: Rounds): string[] {
  return [label, unit, stableDigits(rounds.kafka), stableDigits(rounds.milena), stableRatio(rounds)]
}

export function comparisonSections(): Readonly<Record<'chart' | 'summary' | 'headline' | 'comparison', string>> {
  const headline = readHeadline(resultFile('headline.json'))
  const panels = panelsOf(headline)
  const headlineRows = panels.flatMap(({ title, unit, rows }) => [
    heading(title),
    ...rows.map((row) => cells(row.label, unit, row)),
  ])
  const captions = new Set(Object.values(headline).map((results) => caption(results, 'of')))

  const survey: Results = JSON.parse(readFileSync(resultFile('compare.json'), 'utf8'))
  // The manual has one value for each case.
  const runs = survey.runs.filter(({ name }) => !(name in headline))
  const surveyRows = measuredSections(runs).flatMap(([title, rows]) => [
    heading(title),
    ...rows.map(({ label, unit, name, figure }) => cells(label, unit, roundsOf(runs, name, figure))),
  ])
  const summary = README_ROWS.map(([label, name, figure, unit]) => cells(label, unit, roundsOf(runs, name, figure)))
  return {
    chart: headlineChart(panels),
    summary: table(COLUMNS, summary),
    headline: [table(COLUMNS, headlineRows), ...captions].join('\n\n'),
    comparison: `${table(COLUMNS, surveyRows)}\n\n${caption(survey, 'of at most')}`,
  }
}

function caption({ machine, seconds, scale, runs }: Results, bound: 'of' | 'of at most'): string {
  const rounds = Math.max(...runs.map(({ round }) => round))
  const method = rounds === 1 ? 'One round' : `Medians of ${rounds} alternating rounds`
  return `${method} ${bound} ${format(seconds * scale)} s, on ${describe(machine)}; Apache Kafka ${machine.kafka}.`
}

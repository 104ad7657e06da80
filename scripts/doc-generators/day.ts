// The results of `npm run bench -- day` for docs/reference/performance.md.

import { readFileSync } from 'node:fs'
import { stableDigits, stableRatio } from '../../bench/compare/digits.ts'
import { CASES, PARTS, type Part, type Results } from '../../bench/day/cases.ts'
import { describe } from '../../bench/machine.ts'
import { resultFile } from '../../bench/result-file.ts'
import { type Sections, table } from './markdown.ts'

const FIGURES = { p50: 'Median latency, ms', p99: 'p99 latency, ms', cpu: 'CPU time, ms' }

const read = (name: string): Results => JSON.parse(readFileSync(resultFile(`day-${name}.json`), 'utf8'))

function cells({ sides }: Results, part: Part, figure: string): [first: string, second: string, ratio: string] {
  const [first = [], second = []] = sides.map(({ rounds }) => rounds.map((round) => round[part]![figure]!))
  return [stableDigits(first), stableDigits(second), stableRatio({ kafka: first, milena: second })]
}

function loadTable(results: Results, parts: readonly Part[]): string {
  const columns = [
    'Load beside the client',
    'p99 on Kafka, ms',
    'On Milena',
    'p99 ÷ Kafka',
    'Median ÷ Kafka',
    'CPU time ÷ Kafka',
  ]
  const ratios = (part: Part) => ['p50', 'cpu'].map((figure) => cells(results, part, figure)[2])
  const rows = parts.map((part) => [PARTS[part], ...cells(results, part, 'p99'), ...ratios(part)])
  return table(columns, rows)
}

function quietTable(title: string, results: Results): string {
  const rows = Object.entries(FIGURES).map(([figure, label]) => [label, ...cells(results, 'quiet', figure)])
  return table([title, ...results.sides.map(({ label }) => label), 'Ratio'], rows)
}

/** Gives only ratios, because the table of three nodes has Milena's figures for 100 partitions from another run. */
function growthSentence(results: Results): string {
  const [few, many] = results.sides.map(({ label }) => label)
  const [p50, p99, cpu] = Object.keys(FIGURES).map((figure) => cells(results, 'quiet', figure)[2])
  return `Milena with ${many} ÷ with ${few}: median latency ${p50}, p99 ${p99}, CPU time ${cpu}.`
}

function caption({ machine, seconds, sides }: Results): string {
  const method = `Medians of ${sides[0]!.rounds.length} alternating rounds of ${seconds} s`
  return `${method}, on ${describe(machine)}; Apache Kafka ${machine.kafka}.`
}

export function daySections(): Sections {
  const [one, three, idle] = [read('one'), read('three'), read('idle')] as const
  const blocks = [
    loadTable(one, CASES['one']!.parts),
    caption(one),
    quietTable('Three nodes, 100 partitions', three),
    growthSentence(idle),
    ...new Set([three, idle].map(caption)),
  ]
  return { day: blocks.join('\n\n') }
}

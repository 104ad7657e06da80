// The results of the benchmarks `summary`, `sustained`, `cold-consumers` and `headline` for README.md,
// docs/guides/sizing.md and docs/reference/performance.md.

import { fileURLToPath } from 'node:url'
import { CLIENTS } from '../../bench/compare/cases.ts'
import { NOT_MEASURED, type Rounds, stableDigits, stableRatio } from '../../bench/compare/digits.ts'
import { producerCase } from '../../bench/headline/cases.ts'
import { kinds } from '../../bench/load/broker.ts'
import { describe } from '../../bench/machine.ts'
import { median } from '../../bench/statistics.ts'
import { readCases, type StoredCases, storedRounds } from '../../bench/stored-cases.ts'
import { SUMMARY_CASES, type SummaryCase } from '../../bench/summary/cases.ts'
import { coldTable } from '../../bench/sustained/cold-cases.ts'
import { sustainedTable } from '../../bench/sustained/table.ts'
import { table } from './markdown.ts'

/** The last word of a figure's name is its unit. */
type Figure = readonly [caseName: string, figure: string]

const START: Figure = ['one/start', 'start to Metadata ms']
const IDLE_MEMORY: Figure = ['one/start', 'idle MB']
const PEAK_MEMORY: Figure = [producerCase('franz-go'), 'peak MB']
const MEDIAN_LATENCY: Figure = ['one/latency', 'ack p50 ms']
const P99_LATENCY: Figure = ['one/latency', 'ack p99 ms']
const KILLED: Figure = ['kill9/broker', 'gap s']
const FROZEN: Figure = ['sigstop/broker', 'gap s']

const read = (file: string) => readCases(fileURLToPath(new URL(`../../bench/results/${file}`, import.meta.url)))

export function benchmarkSections(
  readme = read('fsync-1ms-summary.json'),
  headline = read('headline.json'),
  sustained = read('fsync-1ms-sustained.json'),
  cold = read('fsync-1ms-cold-consumers.json'),
) {
  const captioned = ({ columns, rows }: { columns: string[]; rows: string[][] }, cases: StoredCases) =>
    [table(columns, rows), ...captions(cases)].join('\n\n')
  return {
    readme: { summary: summary(readme) },
    sizing: { sustained: captioned(sustainedTable(sustained), sustained) },
    performance: {
      machine: captions(headline).join('\n\n'),
      clients: clientTable(headline),
      latency: figureTable(headline, 'Time until the acknowledgement', { Median: MEDIAN_LATENCY, p99: P99_LATENCY }),
      cold: captioned(coldTable(cold), cold),
      failover: figureTable(headline, 'The leader', { 'Is killed with kill -9': KILLED, 'Is frozen': FROZEN }),
      start: figureTable(headline, 'One node', {
        'Time to start': START,
        'Memory when idle': IDLE_MEMORY,
        'Peak memory under load': PEAK_MEMORY,
      }),
    },
  }
}

/** Kafka's median and Milena's, each with its unit. */
function cells(cases: StoredCases, [name, figure]: Figure): string[] {
  const rounds = storedRounds(cases, name, figure)
  return kinds.map((kind) => (rounds ? `${stableDigits(rounds[kind])} ${figure.split(' ').at(-1)}` : NOT_MEASURED))
}

function figureTable(cases: StoredCases, title: string, figures: Readonly<Record<string, Figure>>): string {
  const rows = Object.entries(figures).map(([label, figure]) => [label, ...cells(cases, figure)])
  return table([title, 'Kafka', 'Milena'], rows)
}

function clientTable(cases: StoredCases): string {
  const rows = CLIENTS.map((client) => {
    const figure: Figure = [producerCase(client), 'MB/s']
    const rounds = storedRounds(cases, ...figure)
    return [client === 'java' ? 'Java' : client, ...cells(cases, figure), rounds ? stableRatio(rounds) : '']
  })
  return table(['Client', 'Kafka', 'Milena', 'Milena ÷ Kafka'], rows)
}

/** The README's table, what it says about the fsync, and its machine. */
function summary(cases: StoredCases): string {
  const rows = Object.entries(SUMMARY_CASES).map(([name, row]) => {
    const [theirs, own] = cells(cases, [name, row.figure])
    return [row.title, `${row.nodes}`, 'peer' in row ? `${row.peer}: ${theirs}` : theirs!, own!]
  })
  return [table(['Case', 'Nodes', 'Kafka', 'Milena'], rows), ...priceOfFsync(cases), ...captions(cases)].join('\n\n')
}

/** One paragraph, or none until its cases have been measured. */
function priceOfFsync(cases: StoredCases): string[] {
  const roundsOf = (name: SummaryCase) => storedRounds(cases, name, SUMMARY_CASES[name].figure)
  const [large, small] = [roundsOf('largeBatches'), roundsOf('smallBatches')]
  if (large === undefined || small === undefined) return []
  const percent = ({ kafka, milena }: Rounds) => Math.round((100 * median(milena)) / median(kafka))
  return [
    `**The price of the fsync:** one node reaches ${percent(small)} % of Kafka's throughput with small batches, ` +
      `and ${percent(large)} % with large ones.\nEvery write also waits for the disk, which the latency shows.`,
  ]
}

/** One sentence for each machine and method among the cases. */
function captions(cases: StoredCases): string[] {
  const sentences = Object.values(cases).map(({ machine, runs }) => {
    const rounds = Math.max(...runs.map(({ round }) => round))
    return `Each figure is the median of ${rounds} rounds on ${describe(machine)}; Apache Kafka ${machine.kafka}.`
  })
  return [...new Set(sentences)]
}

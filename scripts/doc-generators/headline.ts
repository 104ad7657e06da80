// The results of `npm run bench -- headline` for README.md and docs/reference/performance.md.

import { readFileSync } from 'node:fs'
import { isTie, type Rounds, roundsOf, stableDigits, stableRatio } from '../../bench/compare/digits.ts'
import type { Headline, HeadlineCase } from '../../bench/headline/results.ts'
import { describe } from '../../bench/machine.ts'
import { median } from '../../bench/statistics.ts'
import { table } from './markdown.ts'

interface Row {
  readonly label: string
  readonly results: Headline
  readonly name: HeadlineCase
  readonly figure: string
}

const read = (file: string): Headline =>
  JSON.parse(readFileSync(new URL(`../../bench/results/${file}`, import.meta.url), 'utf8'))

function rowsOf(usual: Headline, slow: Headline): Row[] {
  const row = (label: string, name: HeadlineCase, figure: string, results = usual) => ({ label, results, name, figure })
  const producers = (results: Headline, suffix: string) => [
    row(`Produce${suffix}, both fsync`, 'one/produce/java/fsync', 'MB/s', results),
    row(`Produce${suffix}, neither fsyncs`, 'one/produce/java/no-fsync', 'MB/s', results),
    row(`Produce${suffix}, at the defaults`, 'one/produce/java/defaults', 'MB/s', results),
  ]
  return [
    row('Start', 'one/start', 'start to Metadata ms'),
    row('Idle memory', 'one/start', 'idle MB'),
    row('Failover after kill -9', 'kill9/broker', 'gap s'),
    row('Failover from a frozen broker', 'sigstop/broker', 'gap s'),
    ...producers(usual, ''),
    ...producers(slow, ' on a 3 ms disk'),
    row('Consume', 'one/consume/java', 'MB/s'),
  ]
}

/** The broker that is ahead, and by which factor. More is better for a throughput, and less for everything else. */
function winner(rounds: Rounds, unit: string): string {
  if (isTie(rounds)) return 'Tie'
  const ratio = median(rounds.milena) / median(rounds.kafka)
  const isMilenaAhead = unit === 'MB/s' ? ratio > 1 : ratio < 1
  const [more, less] = ratio > 1 ? [rounds.milena, rounds.kafka] : [rounds.kafka, rounds.milena]
  const factors = more.map((value, index) => value / less[index]!)
  return `${isMilenaAhead ? 'Milena' : 'Kafka'}, ${stableDigits(factors, median(more) / median(less))} ×`
}

export function headlineSections(): Readonly<Record<'summary' | 'headline', string>> {
  const usual = read('headline.json')
  const rows = rowsOf(usual, read('fsync-3ms-headline.json')).map(({ label, results, name, figure }) => {
    const rounds = roundsOf(results[name]?.runs ?? [], name, figure)
    const unit = figure.split(' ').at(-1)!
    const values = [rounds.kafka, rounds.milena].map((ofKind) => `${stableDigits(ofKind)} ${unit}`)
    return { short: [label, ...values, winner(rounds, unit)], full: [label, ...values, stableRatio(rounds)] }
  })
  const captions = Object.values(usual).map(({ machine, seconds, runs }) => {
    const method = `Medians of ${runs.at(-1)!.round} alternating rounds, of ${seconds} s for a producer`
    return `${method}, on ${describe(machine)}; Apache Kafka ${machine.kafka}.`
  })
  const full = table(
    ['Case', 'Kafka', 'Milena', 'Milena ÷ Kafka'],
    rows.map((row) => row.full),
  )
  return {
    summary: table(
      ['Case', 'Kafka', 'Milena', 'Ahead'],
      rows.map((row) => row.short),
    ),
    headline: [full, ...new Set(captions)].join('\n\n'),
  }
}

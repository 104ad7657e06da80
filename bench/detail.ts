// The detailed cases on one Milena and one Apache Kafka: npm run bench -- detail [options]
//
//   --cases GLOB,GLOB   of cases.ts; all by default
//   --rounds N          3 by default; in each round every case runs on both, which take turns at being first
//   --quick             a third of the load, one round, nothing of very many partitions or connections
//   --continue          resumes an interrupted run: keeps the results in its file and runs the missing ones
//
// Needs Java 25, and Maven for the first time; Linux. Both brokers stand all the while; cases about starting, memory
// and connections start their own. A run of all cases replaces bench/results/detail.*; a quick run, or one of some
// cases, goes to bench/results/partial-detail.*, which git ignores. The files are saved after every case.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { run } from '../test/clients/harness.ts'
import { allCases, limitMs } from './cases.ts'
import { matches, type Run } from './goals.ts'
import { BrokerProcess, type Kind, kafkaVersion, kinds, type Subject } from './load/broker.ts'
import { describe, machine } from './machine.ts'
import { awaitQuietDisk, touchFreeMemory, writeBackDirtyPages } from './prepare.ts'
import { type Comparison, page, picture, reason } from './report.ts'
import { resultFile } from './result-file.ts'
import { format } from './table.ts'

const quickScale = 0.3
const tooLong = ['parts/5000', 'parts/10000', 'parts/20000', 'conns/10000', 'many-groups/1000']
/** Half a minute: both run on virtual machines that compile what they run often. */
const warmUps = [
  'raw-produce/1024/acks1/p12/none/b16k',
  'raw-produce/100/acksall/p12/none/b128k',
  'raw-consume/1024/p12/none',
  'lat/1000/1024/acksall/p1',
]
/** For the end of a case that was too long. */
const endLimitMs = 60_000
/** Cases that take pages from the kernel by the GB, and how much at most. */
const appending = /^(raw-produce|sync-produce|stalls)\//
const appendedSize = 4e9
/** Cases that time single syncs. */
const timing = /^(lat|sync-lat|lat-beside)\//

export async function detail(args: readonly string[]): Promise<void> {
  const options = {
    cases: { type: 'string', default: '*' },
    rounds: { type: 'string' },
    quick: { type: 'boolean', default: false },
    continue: { type: 'boolean', default: false },
  } as const
  const { values } = parseArgs({ args: [...args], options })
  await run('java', ['-version']).catch(() => {
    throw new Error('Apache Kafka needs Java 25, and Maven to be fetched: neither is here')
  })
  const names = chosen(values.cases).filter((name) => !values.quick || !tooLong.includes(name))
  const rounds = Number(values.rounds ?? (values.quick ? 1 : 3))
  const scale = values.quick ? quickScale : 1

  const isPartial = values.quick || !allCases.every((name) => names.includes(name))
  const file = resultFile('detail.json', { isPartial })
  const before = values.continue && existsSync(file) ? readRuns(file) : []
  const runs: Run[] = [...before]
  const done = (name: string, kind: Kind, round: number) =>
    runs.some((each) => each.name === name && each.kind === kind && each.round === round && each.error === undefined)
  /** What has failed is not tried again in this run. */
  const hopeless = (name: string, kind: Kind) =>
    runs.slice(before.length).some((each) => each.name === name && each.kind === kind && each.error !== undefined)
  const brokers = new Map<Kind, BrokerProcess>()
  try {
    for (const kind of kinds) {
      const broker = await BrokerProcess.started(kind)
      brokers.set(kind, broker)
      if (names.every((name) => name.startsWith('tls/'))) continue // these start and warm up their own brokers
      for (const name of warmUps) await runOnce(name, scale, broker.subject)
    }
    for (const name of names) {
      for (let round = 1; round <= rounds; round++) {
        // Who is always the second inherits what the first has left, which was 20 % between a broker and itself.
        for (const [kind, broker] of round % 2 === 1 ? brokers : [...brokers].reverse()) {
          if (done(name, kind, round) || hopeless(name, kind)) continue
          if (kind === 'kafka' && name.startsWith('stalls')) continue
          const outcome = await runOnce(name, scale, broker.subject)
          runs.push({ name, kind, round, ...outcome })
          print(`${name} ${kind} ${round}/${rounds}: ${inShort(outcome)}`)
          save(file, runs)
        }
      }
    }
  } finally {
    for (const broker of brokers.values()) await broker.dispose()
  }
}

/** A name that is no pattern may be any that cases.ts understands. */
function chosen(globs: string): string[] {
  const patterns = globs.split(',')
  const names = allCases.filter((name) => patterns.some((pattern) => matches(name, pattern)))
  const exact = patterns.filter((pattern) => !pattern.includes('*') && !names.includes(pattern))
  return [...names, ...exact]
}

const print = (line: string) => process.stdout.write(`${line}\n`)

export type Outcome = Pick<Run, 'figures'> | Pick<Run, 'error'>

export async function prepareMachine(name: string): Promise<void> {
  await writeBackDirtyPages()
  if (appending.test(name)) touchFreeMemory(appendedSize)
  if (timing.test(name)) await awaitQuietDisk()
}

/** In a process of its own. */
export async function runOnce(name: string, scale: number, { kind, bootstrap, pid }: Subject): Promise<Outcome> {
  try {
    await prepareMachine(name)
    const main = new URL('load/main.ts', import.meta.url).pathname
    const args = ['--conditions=milena-source', main, name, String(scale), kind, bootstrap, String(pid)]
    const printed = await run(process.execPath, args, { timeoutMs: limitMs(name) + endLimitMs })
    return { figures: JSON.parse(printed.split('\n').findLast((line) => line.startsWith('{')) ?? '{}') }
  } catch (error) {
    return { error: error instanceof Error ? error.message : String(error) }
  }
}

export function inShort(outcome: Outcome): string {
  if ('error' in outcome) return `ERROR ${reason(outcome.error)}`
  const figures = Object.entries('figures' in outcome ? (outcome.figures ?? {}) : {})
  return figures.map(([name, value]) => `${name} ${format(value)}`).join(', ')
}

function readRuns(file: string): readonly Run[] {
  const comparison: Comparison = JSON.parse(readFileSync(file, 'utf8'))
  const measuredOn = describe(comparison.machine)
  if (measuredOn !== describe(machine())) throw new Error(`cannot continue ${file}: it was measured on ${measuredOn}`)
  return comparison.runs
}

function save(file: string, runs: readonly Run[]): void {
  const comparison: Comparison = { machine: { ...machine(), kafka: kafkaVersion }, runs }
  const rows = runs.map((each) => `  ${JSON.stringify(each)}`).join(',\n')
  writeFileSync(file, `{"machine": ${JSON.stringify(comparison.machine)},\n"runs": [\n${rows}\n]}\n`)
  const svg = file.replace('.json', '.svg')
  writeFileSync(svg, picture(comparison))
  writeFileSync(file.replace('.json', '.md'), page(comparison, svg.split('/').at(-1) ?? ''))
}

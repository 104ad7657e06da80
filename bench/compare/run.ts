// One table of Milena beside Apache Kafka: npm run bench -- compare [options]
//
//   --cases GLOB,GLOB   of cases.ts, such as 'one/produce/*,tls/*'; all by default
//   --rounds N          3 by default; the brokers take turns at being first
//   --quick             one round of shorter measurements, after the same warm-up
//   --continue          keeps the saved results, and runs only what is missing or has failed
//   --scale X           multiplies every time and size, also of the warm-up; below 1 it only tests the benchmark
//
// Needs Linux, JDK 25, Maven, Go and Python 3. A run of all cases at scale 1 replaces bench/results/compare.*;
// another goes to bench/results/partial-compare.*, which git ignores. The files are saved after every measurement.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { inShort } from '../detail.ts'
import { matches, type Run } from '../goals.ts'
import { fsyncLimits } from '../limits.ts'
import { type Kind, kafkaVersion } from '../load/broker.ts'
import { describe, machine } from '../machine.ts'
import { writeBackDirtyPages } from '../prepare.ts'
import { resultFile } from '../result-file.ts'
import { markdown } from '../table.ts'
import { type Case, cases, isDurable } from './cases.ts'
import { buildClients, log, misuse, readRoundsAndScale, schedule, withSessions } from './rounds.ts'
import type { Session, Sizes } from './session.ts'
import { caption, comparisonTable, type Results } from './table.ts'

const SECONDS = { quick: 3, full: 8 }
const DISK_PROBE_MS = 400
/** The JVM needs longer for the paths that filling the backlog has not run. */
const KAFKA_WARM_UP_RUNS: Readonly<Record<string, number>> = { queue: 3, 'produce over TLS': 3 }

const print = (line: string) => process.stdout.write(`${line}\n`)

export async function compare(args: readonly string[]): Promise<void> {
  const { chosen, rounds, sizes, isContinued } = readOptions(args)
  const file = resultFile('compare.json', { isPartial: chosen.length < cases.length || sizes.scale !== 1 })
  const runs = isContinued && existsSync(file) ? successfulRuns(file, sizes) : []
  const results: Results = { machine: { ...machine(), kafka: kafkaVersion }, ...sizes, runs }
  const missing = (each: Case) =>
    schedule(cases.indexOf(each), rounds).filter(
      ({ kind, round }) => !runs.some((run) => run.name === each.name && run.kind === kind && run.round === round),
    )
  const pending = chosen.filter((each) => missing(each).length > 0)
  const commands = await buildClients(pending)
  for (const nodes of [1, 3] as const) {
    const group = pending.filter((each) => each.nodes === nodes)
    if (group.length === 0) continue
    await withSessions(nodes, commands, sizes, async (sessions) => {
      const warmPaths = new Set<string>()
      for (const each of group) {
        if (each.action !== 'start' && !warmPaths.has(pathOf(each))) await warmUp(each, sessions)
        warmPaths.add(pathOf(each))
        for (const { kind, round } of missing(each)) {
          const outcome = await measure(each, sessions.get(kind)!, sizes)
          runs.push({ name: each.name, kind, round, ...outcome })
          log(`${each.name}, ${kind}, round ${round}: ${inShort(outcome)}`)
          save(file, results)
        }
      }
    })
  }
  print(`\n${page(results)}\nSaved in ${file.replace(/json$/, 'md')}`)
  if (runs.some(({ error }) => error !== undefined)) process.exitCode = 1
}

/** Cases with the same path run the same code in the broker. */
function pathOf(each: Case): string {
  if (each.action === 'large-batches') return 'produce'
  if (each.action === 'fetch') return 'consume'
  return 'isTls' in each && each.isTls ? `${each.action} over TLS` : each.action
}

/** Runs the case on both and discards the figures. An error shows again in the measurement. */
async function warmUp(each: Case, sessions: ReadonlyMap<Kind, Session>): Promise<void> {
  for (const [kind, session] of sessions) {
    const count = kind === 'kafka' ? (KAFKA_WARM_UP_RUNS[pathOf(each)] ?? 1) : 1
    for (let index = 0; index < count; index++) {
      log(`${each.name}, ${kind}, warm-up: ${inShort(await session.measure(each))}`)
    }
  }
}

async function measure(each: Case, session: Session, { scale }: Sizes): Promise<Pick<Run, 'figures' | 'error'>> {
  const outcome: Pick<Run, 'figures' | 'error'> = await session.measure(each)
  if (outcome.figures === undefined || session.deployment.kind !== 'milena' || !isDurable(each)) return outcome
  await writeBackDirtyPages()
  return { figures: { ...outcome.figures, ...(await fsyncLimits(DISK_PROBE_MS * scale)) } }
}

function readOptions(args: readonly string[]) {
  const options = {
    cases: { type: 'string', default: '*' },
    rounds: { type: 'string' },
    scale: { type: 'string' },
    quick: { type: 'boolean', default: false },
    continue: { type: 'boolean', default: false },
  } as const
  const { values } = parseArgs({ args: [...args], options })
  const { rounds, scale } = readRoundsAndScale(values, values.quick ? 1 : 3)
  const globs = values.cases.split(',')
  const unknown = globs.find((glob) => !cases.some(({ name }) => matches(name, glob)))
  if (unknown !== undefined) {
    throw misuse(`no case matches ${unknown}; there are:\n${cases.map(({ name }) => name).join('\n')}`)
  }
  return {
    chosen: cases.filter(({ name }) => globs.some((glob) => matches(name, glob))),
    rounds,
    sizes: { seconds: values.quick ? SECONDS.quick : SECONDS.full, scale },
    isContinued: values.continue,
  }
}

function successfulRuns(file: string, { seconds, scale }: Sizes): Run[] {
  const saved: Results = JSON.parse(readFileSync(file, 'utf8'))
  const measuredOn = describe(saved.machine)
  if (measuredOn !== describe(machine())) throw misuse(`cannot continue ${file}: it was measured on ${measuredOn}`)
  if (saved.seconds !== seconds || saved.scale !== scale) {
    throw misuse(`cannot continue ${file}: it was measured with another --quick or --scale`)
  }
  return saved.runs.filter(({ error }) => error === undefined)
}

function page(results: Results): string {
  const failures = results.runs.flatMap(({ name, kind, round, error }) =>
    error === undefined ? [] : [`- ${name}, ${kind}, round ${round}: ${inShort({ error })}\n`],
  )
  return [markdown(comparisonTable(results)), `${caption(results)}\n`, ...failures].join('\n')
}

function save(file: string, results: Results): void {
  writeFileSync(file, `${JSON.stringify(results, null, 1)}\n`)
  writeFileSync(file.replace(/json$/, 'md'), page(results))
}

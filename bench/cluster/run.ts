// Three Milena voters beside three Apache Kafka nodes: npm run bench -- cluster [options]
//
//   --cases GLOB,GLOB   of cases.ts, such as 'kill9/*,produce/*'; all by default
//   --rounds N          3 by default. A round starts a fresh cluster of each kind; they take turns at being first
//   --quick             one round, shorter throughput runs, and SIGSTOP and the clean stop only of the controller
//   --only KIND         kafka or milena
//   --seconds N, --partitions N   the length of a throughput run, and the size of the `partitions` case
//
// Needs Linux, Go, JDK 25 and Maven. A full run replaces bench/results/cluster.md; any other goes to
// bench/results/partial-cluster.md, which git ignores. The file is saved after every case.

import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { matches } from '../goals.ts'
import { type Kind, kinds } from '../load/broker.ts'
import { describe, machine } from '../machine.ts'
import { reason } from '../report.ts'
import { resultFile } from '../result-file.ts'
import { type Figures, median } from '../statistics.ts'
import { format, markdown } from '../table.ts'
import { cases } from './cases.ts'
import { ThreeNodes } from './three-nodes.ts'

interface Result {
  readonly kind: Kind
  readonly name: string
  readonly figures: Figures
}

const QUICK_CASES = 'produce/*,kill9/*,*/controller,partitions'

const print = (line: string) => process.stdout.write(`${line}\n`)

export async function cluster(args: readonly string[]): Promise<void> {
  const { names, rounds, chosenKinds, sizes } = readOptions(args)
  const file = resultFile(args.length === 0 ? 'cluster.md' : 'partial-cluster.md')
  const head = `${describe(machine())}; Apache Kafka 4.4.0. Medians of ${rounds} round(s)`
  const results: Result[] = []
  const failures: string[] = []
  const size = `${sizes.seconds} s of load and ${sizes.partitions} partitions`
  const page = () => `# Cluster\n\n${head}, with ${size}.\n\n${table(names, results)}${failures.join('')}`
  for (let round = 0; round < rounds; round++) {
    for (const kind of round % 2 === 0 ? chosenKinds : chosenKinds.toReversed()) {
      const nodes = await ThreeNodes.create(kind)
      try {
        for (const name of names) {
          const label = `${Math.round(performance.now() / 1000)} s, round ${round + 1}, ${kind}, ${name}`
          try {
            await nodes.start()
            const figures = await cases[name]!(nodes, sizes)
            results.push({ kind, name, figures })
            print(
              `${label}: ${Object.entries(figures)
                .map(([figure, value]) => `${figure} ${format(value)}`)
                .join(', ')}`,
            )
          } catch (error) {
            print(`${label}: FAILED: ${error}`)
            failures.push(`\n- ${name} has failed on ${kind} in round ${round + 1}: ${reason(String(error))}\n`)
            process.exitCode = 1
          }
          writeFileSync(file, page())
        }
      } finally {
        await nodes.dispose()
      }
    }
  }
  print(`\n${page()}`)
}

function readOptions(args: readonly string[]) {
  const text = { type: 'string' } as const
  const options = {
    cases: text,
    rounds: text,
    only: text,
    seconds: text,
    partitions: text,
    quick: { type: 'boolean' },
  } as const
  const { values } = parseArgs({ args: [...args], options })
  const misuse = (message: string) => Object.assign(new Error(message), { code: 'ERR_PARSE_ARGS_INVALID_OPTION_VALUE' })
  const positive = (name: 'rounds' | 'seconds' | 'partitions', fallback: number) => {
    const value = Number(values[name] ?? fallback)
    if (Number.isInteger(value) && value > 0) return value
    throw misuse(`--${name} needs a positive whole number`)
  }
  const globs = (values.cases ?? (values.quick ? QUICK_CASES : '*')).split(',')
  const unknown = globs.find((glob) => !Object.keys(cases).some((name) => matches(name, glob)))
  if (unknown !== undefined) throw misuse(`no case matches ${unknown}; there are ${Object.keys(cases).join(', ')}`)
  const chosenKinds = kinds.filter((kind) => kind === (values.only ?? kind))
  if (chosenKinds.length === 0) throw misuse(`--only takes ${kinds.join(' or ')}`)
  return {
    names: Object.keys(cases).filter((name) => globs.some((glob) => matches(name, glob))),
    rounds: positive('rounds', values.quick ? 1 : 3),
    chosenKinds,
    sizes: { seconds: positive('seconds', values.quick ? 4 : 15), partitions: positive('partitions', 10_000) },
  }
}

function table(names: readonly string[], results: readonly Result[]): string {
  const rows = names.flatMap((name) => {
    const ofCase = results.filter((result) => result.name === name)
    return Object.keys(ofCase[0]?.figures ?? {}).map((figure) => {
      const medianOf = (kind: Kind) =>
        median(ofCase.filter((one) => one.kind === kind).map((one) => one.figures[figure]!))
      return [name, figure, medianOf('kafka'), medianOf('milena'), medianOf('milena') / medianOf('kafka')]
    })
  })
  return markdown({ title: 'Three nodes', columns: ['case', 'figure', 'Kafka', 'Milena', 'Milena ÷ Kafka'], rows })
}

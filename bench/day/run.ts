// An ordinary day, well below saturation: npm run bench -- day [CASE …] [options]
//
//   CASE           of cases.ts; all by default
//   --parts A,B    other loads than the case's own
//   --against DIR  another checkout takes the place of Kafka
//   --rounds N     3 by default; the sides take turns at being first
//   --scale X      multiplies the time of each load
//
// A case replaces bench/results/day-CASE.json. With other loads or sides, or with fewer or shorter rounds, it goes to
// partial-day-CASE.json, which git ignores.

import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { buildGoProgram } from '../compare/clients.ts'
import { log, misuse, readRoundsAndScale } from '../compare/rounds.ts'
import { inShort } from '../detail.ts'
import { kafkaVersion } from '../load/broker.ts'
import { machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import { type Figures, median } from '../statistics.ts'
import { markdown, type Table } from '../table.ts'
import { CASES, type Case, PARTS, type Part, type Results, type Round } from './cases.ts'
import { Stage } from './stage.ts'
import { warmUp } from './warm-up.ts'

const ROUNDS = 3
const SECONDS = 5

export async function day(args: readonly string[]): Promise<void> {
  const { chosen, rounds, seconds, isPartial } = readOptions(args)
  for (const [name, each] of chosen) {
    const sides = await measureCase(each, rounds, seconds)
    const results: Results = { machine: { ...machine(), kafka: kafkaVersion }, seconds, sides }
    const file = resultFile(`day-${name}.json`, { isPartial })
    writeFileSync(file, `${JSON.stringify(results, null, 1)}\n`)
    log(`saved in ${file}\n\n${markdown(tableOf(each.parts, results))}`)
  }
}

async function measureCase(each: Case, roundCount: number, seconds: number): Promise<Results['sides']> {
  const program = await buildGoProgram('day')
  const stages: Stage[] = []
  const play = async (index: number): Promise<Round> => {
    const round: Record<string, Figures> = {}
    for (const part of each.parts) {
      round[part] = await stages[index]!.measure(part)
      log(`${each.sides[index]!.label}, ${part}: ${inShort({ figures: round[part] })}`)
    }
    return round
  }
  try {
    for (const side of each.sides) {
      stages.push(await Stage.start(program, each, side, seconds))
      await stages.at(-1)!.setUp(each.parts)
    }
    // One at a time, because a CPU time that is bounded by busy cores would look level.
    const warmUps = [await warmUp(() => play(0)), await warmUp(() => play(1))]
    const sides = each.sides.map(({ label }, index) => ({ label, warmUpCpuMs: warmUps[index]!, rounds: [] as Round[] }))
    for (let round = 1; round <= roundCount; round++) {
      log(`round ${round}`)
      for (const index of round % 2 === 1 ? [0, 1] : [1, 0]) sides[index]!.rounds.push(await play(index))
    }
    for (const [index, { label, kind }] of each.sides.entries()) {
      if (each.nodes === 3 && kind === 'milena') log(`${label}: ${stages[index]!.countFencings()} fenced brokers`)
    }
    return sides
  } finally {
    for (const { deployment } of stages) await deployment.dispose()
  }
}

function tableOf(parts: readonly Part[], { sides }: Results): Table {
  const figures = ['p50', 'p99', 'max', 'count', 'cpu', 'load p50', 'load max', 'load count']
  const rows = parts.flatMap((part) => {
    const medians = sides.map(({ rounds }) =>
      figures.map((figure) => median(rounds.map((round) => round[part]![figure] ?? Number.NaN))),
    )
    const ratios = medians[1]!.map((value, index) => value / medians[0]![index]!)
    return [
      ...sides.map(({ label }, index) => [`${part}, ${label}`, ...medians[index]!]),
      [`${part}, ratio`, ...ratios],
    ]
  })
  return { title: 'Medians, with times in ms', columns: ['Load', ...figures], rows }
}

function readOptions(args: readonly string[]) {
  const text = { type: 'string' } as const
  const options = { rounds: text, scale: text, parts: text, against: text }
  const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true })
  const { rounds, scale } = readRoundsAndScale(values, ROUNDS)
  const parts = values.parts?.split(',').map((name) => keyOf(PARTS, name))
  const chosen = (positionals.length > 0 ? positionals : Object.keys(CASES)).map((name): [string, Case] => {
    const each = CASES[keyOf(CASES, name)]!
    const [usual, own] = each.sides
    const other = values.against === undefined ? usual : { ...own, label: 'Other checkout', checkout: values.against }
    return [name, { ...each, parts: parts ?? each.parts, sides: [other, own] }]
  })
  const isPartial = rounds < ROUNDS || scale < 1 || parts !== undefined || values.against !== undefined
  return { chosen, rounds, seconds: Math.ceil(SECONDS * scale), isPartial }
}

function keyOf<Key extends string>(table: Readonly<Record<Key, unknown>>, name: string): Key {
  if (!Object.hasOwn(table, name)) throw misuse(`${name} is not one of ${Object.keys(table).join(', ')}`)
  return name as Key
}

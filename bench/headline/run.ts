// The figures of the README's chart, in long rounds: npm run bench -- headline [CASE …] [options]
//
//   CASE         of results.ts; all by default
//   --rounds N   5 by default; the brokers take turns at being first
//   --scale X    multiplies every time and size; below 1 it only tests the benchmark
//
// A case replaces its entry in bench/results/headline.json once all of its rounds have succeeded. With fewer or shorter
// rounds it goes to bench/results/partial-headline.json, which git ignores.

import { parseArgs } from 'node:util'
import { type Case, cases } from '../compare/cases.ts'
import { buildClients, log, misuse, readRoundsAndScale, schedule, withSessions } from '../compare/rounds.ts'
import type { Session } from '../compare/session.ts'
import { comparisonTable } from '../compare/table.ts'
import { inShort } from '../detail.ts'
import type { Run } from '../goals.ts'
import { type Kind, kafkaVersion } from '../load/broker.ts'
import { machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import { markdown } from '../table.ts'
import { HEADLINE_CASES, storeCase } from './results.ts'

const ROUNDS = 5
const SECONDS = 30
const WARM_UP_SECONDS = 8

export async function headline(args: readonly string[]): Promise<void> {
  const { chosen, rounds, scale } = readOptions(args)
  const file = resultFile('headline.json', { isPartial: rounds < ROUNDS || scale < 1 })
  const sizes = { seconds: SECONDS, scale }
  await withSessions(1, await buildClients(chosen), { ...sizes, hasRetention: true }, async (sessions) => {
    for (const each of chosen) {
      const runs = await measureRounds(each, rounds, sessions)
      if (runs === null) {
        log(`${each.name} has failed, so its stored results are unchanged`)
        process.exitCode = 1
        continue
      }
      const results = { machine: { ...machine(), kafka: kafkaVersion }, ...sizes, runs }
      storeCase(file, each.name, results)
      log(`saved in ${file}\n\n${markdown(comparisonTable(results))}`)
    }
  })
}

/** Returns null at the first round that fails. */
async function measureRounds(each: Case, rounds: number, sessions: ReadonlyMap<Kind, Session>): Promise<Run[] | null> {
  for (const [kind, session] of sessions) {
    log(`${each.name}, ${kind}, warm-up: ${inShort(await session.measure(each, WARM_UP_SECONDS))}`)
  }
  const runs: Run[] = []
  for (const { kind, round } of schedule(each, rounds)) {
    const outcome = await sessions.get(kind)!.measure(each)
    log(`${each.name}, ${kind}, round ${round}: ${inShort(outcome)}`)
    if ('error' in outcome) return null
    runs.push({ name: each.name, kind, round, ...outcome })
  }
  return runs
}

function readOptions(args: readonly string[]) {
  const options = { rounds: { type: 'string' }, scale: { type: 'string' } } as const
  const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true })
  const unknown = positionals.find((key) => !Object.hasOwn(HEADLINE_CASES, key))
  if (unknown !== undefined) throw misuse(`${unknown} is not one of ${Object.keys(HEADLINE_CASES).join(', ')}`)
  const chosen = Object.entries(HEADLINE_CASES)
    .filter(([key]) => positionals.length === 0 || positionals.includes(key))
    .map(([, { name }]) => cases.find((each) => each.name === name)!)
  return { chosen, ...readRoundsAndScale(values, ROUNDS) }
}

// The figures of the manual's page on performance: npm run bench -- headline [GLOB …] [options]
//
//   GLOB         of the cases in cases.ts; all by default
//   --rounds N   5 by default; the brokers take turns at being first
//   --scale X    multiplies every time and size; below 1 it only tests the benchmark
//
// A case replaces its entry in bench/results/headline.json once all of its rounds have succeeded. With fewer or shorter
// rounds it goes to bench/results/partial-headline.json, which git ignores.

import { parseArgs } from 'node:util'
import { cases as clusterCases } from '../cluster/cases.ts'
import { ThreeNodes } from '../cluster/three-nodes.ts'
import { cases } from '../compare/cases.ts'
import { buildClients, log, misuse, readRoundsAndScale, schedule, withSessions } from '../compare/rounds.ts'
import { inShort, type Outcome } from '../detail.ts'
import { matches, type Run } from '../goals.ts'
import { type Kind, kafkaVersion, kinds } from '../load/broker.ts'
import { machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import { storeCase } from '../stored-cases.ts'
import { FAILOVER_CASES, ONE_NODE_CASES } from './cases.ts'

const ROUNDS = 5
const SECONDS = 10
const WARM_UP_SECONDS = 8

interface Options {
  readonly names: readonly string[]
  readonly rounds: number
  readonly scale: number
}

export async function headline(args: readonly string[]): Promise<void> {
  const options = readOptions(args)
  await measureOneNode(options)
  await measureFailover(options)
}

async function measureOneNode(options: Options): Promise<void> {
  const chosen = options.names.flatMap((name) => cases.filter((each) => each.name === name))
  if (chosen.length === 0) return
  const sizes = { seconds: SECONDS, scale: options.scale, hasRetention: true }
  await withSessions(1, await buildClients(chosen), sizes, async (sessions) => {
    for (const each of chosen) {
      for (const [kind, session] of each.action === 'start' ? [] : sessions) {
        log(`${each.name}, ${kind}, warm-up: ${inShort(await session.measure(each, WARM_UP_SECONDS))}`)
      }
      await measureAndStore(each.name, options, (kind) => sessions.get(kind)!.measure(each))
    }
  })
}

async function measureFailover(options: Options): Promise<void> {
  const names = options.names.filter((name) => Object.hasOwn(clusterCases, name))
  if (names.length === 0) return
  const clusters = new Map<Kind, ThreeNodes>()
  try {
    for (const kind of kinds) clusters.set(kind, await ThreeNodes.create(kind))
    for (const name of names) {
      await measureAndStore(name, options, async (kind) => {
        // A node that is still starting would take CPU time from the other cluster's round.
        for (const cluster of clusters.values()) await cluster.start()
        return { figures: await clusterCases[name]!(clusters.get(kind)!, { seconds: SECONDS, partitions: 0 }) }
      })
    }
  } finally {
    for (const cluster of clusters.values()) await cluster.dispose()
  }
}

/** Stores nothing if a round fails. */
async function measureAndStore(
  name: string,
  { names, rounds, scale }: Options,
  measure: (kind: Kind) => Promise<Outcome>,
): Promise<void> {
  const runs: Run[] = []
  for (const { kind, round } of schedule(names.indexOf(name), rounds)) {
    const outcome = await measure(kind)
    log(`${name}, ${kind}, round ${round}: ${inShort(outcome)}`)
    if ('error' in outcome) {
      log(`${name} has failed, so its stored results are unchanged`)
      process.exitCode = 1
      return
    }
    runs.push({ name, kind, round, ...outcome })
  }
  const file = resultFile('headline.json', { isPartial: rounds < ROUNDS || scale < 1 })
  storeCase(file, name, { machine: { ...machine(), kafka: kafkaVersion }, seconds: SECONDS, scale, runs })
  log(`${name} is saved in ${file}`)
}

function readOptions(args: readonly string[]): Options {
  const options = { rounds: { type: 'string' }, scale: { type: 'string' } } as const
  const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true })
  const all = [...ONE_NODE_CASES, ...FAILOVER_CASES]
  const unknown = positionals.find((glob) => !all.some((name) => matches(name, glob)))
  if (unknown !== undefined) throw misuse(`no case matches ${unknown}; there are ${all.join(', ')}`)
  const names = all.filter((name) => positionals.length === 0 || positionals.some((glob) => matches(name, glob)))
  return { names, ...readRoundsAndScale(values, ROUNDS) }
}

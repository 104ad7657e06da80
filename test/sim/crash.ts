// Crash simulations over many seeds, for as long as one likes; `npm test` runs a few seeds of each kind.
//
//   node --conditions=milena-source test/sim/crash.ts --seeds 1000             seeds 1 to 1000, of logs and of brokers
//   node --conditions=milena-source test/sim/crash.ts --seeds 500 --from 1001
//   node --conditions=milena-source test/sim/crash.ts --seed 42                one again, with what the broker logged
//   … --seconds 600                              new seeds for that long, unless --from or --seeds says otherwise
//   … --bail                                     no more seeds of a kind after one has failed
//   … --kind log|compaction|swap|broker|txn|cluster|recovery|combined|strikes|voters     without it, the first six
//   … --only share,rot,blackout                  only these workloads and faults of the last five kinds
//   … --only withinModel|beyondModel             only the runs on that side of the model of faults (model.ts)
//   … --verbose                                  a line for each seed that passes, too
//   … --faults all                               writes fail on any file of a broker, not on the logs of topics alone

import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { runBrokerCrash } from './broker-crash.ts'
import { onlyRows, runCampaign } from './cluster/campaign.ts'
import { runCombined } from './combined/campaign.ts'
import { Meetings } from './combined/meetings.ts'
import { runCompactionCrash } from './compaction-crash.ts'
import { runLogCrash } from './log-crash.ts'
import { runRecovery } from './recovery/campaign.ts'
import { runStrikes } from './strikes/campaign.ts'
import { runSwapCrash } from './swap-crash.ts'
import { runTransactionCrash } from './transaction-crash.ts'
import { runVoterChanges } from './voters/campaign.ts'

const { values } = parseArgs({
  options: {
    seeds: { type: 'string' },
    from: { type: 'string' },
    seconds: { type: 'string' },
    bail: { type: 'boolean', default: false },
    seed: { type: 'string' },
    kind: { type: 'string' },
    only: { type: 'string' },
    verbose: { type: 'boolean', default: false },
    faults: { type: 'string', default: 'logs' },
  },
})

/** Failures shown in full; of the rest a line says enough. */
const maxShown = 5
const defaultKinds = ['log', 'compaction', 'swap', 'broker', 'txn', 'cluster']

const print = (line: string) => process.stdout.write(`${line}\n`)
type Run = (seed: number, onLog?: (line: string) => void) => Promise<object>
const faults = values.faults === 'all' ? 'all' : 'logs'
const only = values.only?.split(',') ?? []
const meetings = new Meetings()
const kinds: Record<string, Run> = {
  log: runLogCrash,
  compaction: runCompactionCrash,
  broker: (seed, onLog) => runBrokerCrash(seed, onLog, faults),
  swap: runSwapCrash,
  txn: runTransactionCrash,
  cluster: (seed, onLog) => runCampaign(seed, { onLog, ...onlyRows(only) }),
  recovery: (seed, onLog) => runRecovery(seed, only, onLog),
  combined: (seed, onLog) => runCombined(seed, { only, onLog, meetings }),
  strikes: (seed, onLog) => runStrikes(seed, only, onLog),
  voters: (seed, onLog) => runVoterChanges(seed, only, onLog),
}
const isTimed = values.seconds !== undefined
const first = Number(values.seed ?? values.from ?? (isTimed ? randomInt(1, 1e9) : 1))
const seedCount = values.seed === undefined ? Number(values.seeds ?? (isTimed ? Infinity : 100)) : 1
const chosen = values.kind === undefined ? defaultKinds : [values.kind]
const budgetOfKindMs = (1000 * Number(values.seconds ?? Infinity)) / chosen.length
if (values.kind !== undefined && !Object.hasOwn(kinds, values.kind)) {
  throw new Error(`--kind ${values.kind}: one of ${Object.keys(kinds).join(', ')}`)
}
if (faults !== values.faults) throw new Error(`--faults ${values.faults}: all or logs`)
if (!Number.isSafeInteger(first) || !(seedCount > 0)) throw new Error('--seed, --seeds and --from are whole numbers')
if (!(budgetOfKindMs >= 0)) throw new Error('--seconds is a number')
let passed = 0
let failed = 0

/** A promise that nobody handles ends a real broker: the run has failed too. */
let onUnhandled: (error: unknown) => void = () => {}
process.on('unhandledRejection', (error) => onUnhandled(error))

/** A run with an unhandled rejection cannot be stopped, and its further failures would be blamed on the next seeds. */
let hasAbandonedRun = false

function orUnhandled<T>(run: Promise<T>): Promise<T> {
  const unhandled = new Promise<never>((_, reject) => {
    onUnhandled = (error) => {
      hasAbandonedRun = true
      reject(error)
    }
  })
  return Promise.race([run, unhandled])
}

for (const kind of chosen) {
  if (hasAbandonedRun) break
  // A run that is killed must still say which seeds it had.
  if (isTimed) print(`${kind}: seeds from ${first}`)
  const run = kinds[kind]!
  const start = performance.now()
  const sums: Record<string, number> = {}
  let failedOfKind = 0
  let count = 0
  const isOver = () =>
    performance.now() - start >= budgetOfKindMs || (values.bail && failedOfKind > 0) || hasAbandonedRun
  do {
    const seed = first + count++
    try {
      const report = await orUnhandled(run(seed, values.seed === undefined ? undefined : print))
      if (values.verbose) print(`${kind}, seed ${seed}: ok ${JSON.stringify(report)}`)
      for (const [name, value] of Object.entries(report)) sums[name] = (sums[name] ?? 0) + value
    } catch (error) {
      failedOfKind++
      const text = error instanceof Error && failedOfKind <= maxShown ? error.stack : String(error).split('\n')[0]
      print(`FAILED ${kind}, seed ${seed}: ${text}`)
    }
  } while (count < seedCount && !isOver())
  passed += count - failedOfKind
  failed += failedOfKind
  const totals = Object.entries(sums).map(([name, value]) => `${value} ${name}`)
  const seconds = ((performance.now() - start) / 1000).toFixed(1)
  print(`${kind}: ${count} seeds from ${first}, ${failedOfKind} failed; ${totals.join(', ')}; ${seconds} s`)
}
if (values.kind === 'combined' && seedCount > 1 && only.length === 0) {
  print(meetings.table())
  for (const pair of meetings.missing()) print(`combined: ${pair} never met`)
  failed += meetings.missing().length
}
print(`seeds: ${passed} passed, ${failed} failed`)
process.exitCode = failed > 0 ? 1 : 0

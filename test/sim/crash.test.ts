// A few seeds of each crash simulation of one broker, and of the recovery campaign. More of them: test/sim/crash.ts.

import t from 'tap'
import { seed } from '../host/implementations.ts'
import { runBrokerCrash } from './broker-crash.ts'
import { runCompactionCrash } from './compaction-crash.ts'
import { runLogCrash } from './log-crash.ts'
import { runRecovery } from './recovery/campaign.ts'
import { runSwapCrash } from './swap-crash.ts'
import { runTransactionCrash } from './transaction-crash.ts'

t.setTimeout(300_000)

const isReplay = process.env['SEED'] !== undefined

async function holds(name: string, count: number, run: (seed: number) => Promise<unknown>): Promise<void> {
  await t.test(name, async (t) => {
    for (let at = seed; at < seed + (isReplay ? 1 : count); at++) {
      try {
        await run(at)
        t.pass(`seed ${at}`)
      } catch (error) {
        t.fail(`seed ${at}: ${error instanceof Error ? error.stack : String(error)}`)
      }
    }
  })
}

await holds('a log keeps what was durable through every crash', 30, runLogCrash)
await holds('a compacted log keeps the last value of each key through every crash', 1, runCompactionCrash)
await holds('a segment swap changes no record, whatever fails or happens beside it', 10, runSwapCrash)
await holds('a broker keeps what was acknowledged through every crash', 1, runBrokerCrash)
await holds('what is consumed, transformed and produced in transactions is there exactly once', 2, runTransactionCrash)
await holds('a committed record stays on some disk while replicas recover', 2, runRecovery)

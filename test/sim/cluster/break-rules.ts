// Breaks one safety rule at a time (mutations.ts), and runs the cluster campaign until a seed fails. That seed must
// pass with the rule intact. A module hook changes the source as it loads, so no file is written. A rule that names
// a test file must make that fail instead.
//
//   node --conditions=milena-source test/sim/cluster/break-rules.ts [--since REVISION] [--seeds 3000] [--seconds N]
//     [words of a rule …]
//
// With --since, only the rules run whose code or checker has changed since that revision (changed-rules.ts).
// With --seconds, the rules come in a random order, and those for which the time does not suffice are left out.

import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { registerHooks } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { changedFiles, rulesAffectedBy } from './changed-rules.ts'
import { MUTATIONS, type Mutation, mutate } from './mutations.ts'

/** Names the rule to break in the process that runs its test. */
const BROKEN_RULE = 'BROKEN_RULE'

interface Search {
  readonly mutation: Mutation
  readonly isBroken: boolean
  readonly firstSeed: number
  readonly lastSeed: number
}

type Failure = { readonly seed: number; readonly message: string } | null

function breakOnLoad(mutation: Mutation): void {
  const mutatedUrl = new URL(`../../../${mutation.file}`, import.meta.url).href
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      if (url !== mutatedUrl) return loaded
      return { ...loaded, source: mutate(Buffer.from(loaded.source as Uint8Array).toString(), mutation) }
    },
  })
}

async function firstFailure({ mutation, isBroken, firstSeed, lastSeed }: Search): Promise<Failure> {
  if (isBroken) breakOnLoad(mutation)
  const { onlyRows, runCampaign } = await import('./campaign.ts')
  const { runRecovery } = await import('../recovery/campaign.ts')
  const { runCombined } = await import('../combined/campaign.ts')
  const combined = (seed: number, only: string[]) => runCombined(seed, { only })
  const runOther = mutation.campaign && { recovery: runRecovery, combined }[mutation.campaign]
  const names = [...mutation.workloads, ...mutation.faults, ...(mutation.isBalanced ? ['balanced'] : [])]
  // A broker's assertion may fail in a promise that nobody awaits.
  const crash = new Promise((_resolve, reject) => process.on('unhandledRejection', reject))
  for (let seed = firstSeed; seed <= lastSeed; seed++) {
    try {
      await Promise.race([crash, runOther?.(seed, names) ?? runCampaign(seed, onlyRows(names))])
    } catch (error) {
      return { seed, message: String(error).split('\n')[0]! }
    }
  }
  return null
}

/** Each search needs its own copy of all modules. */
function inWorker(search: Search): Promise<Failure> {
  const worker = new Worker(new URL(import.meta.url), { workerData: search })
  const failure = new Promise<Failure>((resolve, reject) => worker.once('message', resolve).once('error', reject))
  return failure.finally(() => worker.terminate())
}

async function verdictOn(mutation: Mutation, lastSeed: number): Promise<{ isCaught: boolean; text: string }> {
  const failure = await inWorker({ mutation, isBroken: true, firstSeed: 1, lastSeed })
  if (failure === null) return { isCaught: false, text: `NOT CAUGHT by ${lastSeed} seeds` }
  const { seed, message } = failure
  const intact = await inWorker({ mutation, isBroken: false, firstSeed: seed, lastSeed: seed })
  if (intact !== null) return { isCaught: false, text: `seed ${seed} FAILS WITH THE RULE INTACT: ${intact.message}` }
  return { isCaught: true, text: `caught by seed ${seed}: ${message}` }
}

/** CI shows that the test passes with the rule intact. */
function verdictOfTest(rule: string): { isCaught: boolean; text: string } {
  const env = { ...process.env, [BROKEN_RULE]: rule }
  const { stdout } = spawnSync(process.execPath, [...process.execArgv, import.meta.filename], { env, encoding: 'utf8' })
  const failed = /^not ok \d+ - (.*)/m.exec(stdout)?.[1]
  return {
    isCaught: failed !== undefined,
    text: failed === undefined ? 'NOT CAUGHT by its test' : `caught by: ${failed}`,
  }
}

const testedRule = MUTATIONS[process.env[BROKEN_RULE] ?? '']
if (testedRule !== undefined) {
  breakOnLoad(testedRule)
  await import(`../../../${testedRule.test}`)
} else if (isMainThread) {
  const text = { type: 'string' } as const
  const options = { seeds: { ...text, default: '3000' }, seconds: text, since: text }
  const { values, positionals } = parseArgs({ options, allowPositionals: true })
  const counts = { passed: 0, failed: 0 }
  const isNamed = (rule: string) => positionals.length === 0 || positionals.some((words) => rule.includes(words))
  const named = Object.keys(MUTATIONS).filter(isNamed)
  const affected = values.since === undefined ? named : rulesAffectedBy(changedFiles(values.since))
  const waiting = named.filter((rule) => affected.includes(rule))
  if (values.since !== undefined) {
    process.stdout.write(`${waiting.length} of ${named.length} rules have changed since ${values.since}\n`)
  }
  const finish = () => {
    if (waiting.length > 0) process.stdout.write(`there was no time for ${waiting.length} rules\n`)
    process.stdout.write(`broken-rules: ${counts.passed} passed, ${counts.failed} failed\n`)
    process.exit(counts.failed > 0 || named.length === 0 ? 1 : 0)
  }
  if (values.seconds !== undefined) setTimeout(finish, 1000 * Number(values.seconds))
  while (waiting.length > 0) {
    const index = values.seconds === undefined ? 0 : randomInt(waiting.length)
    const rule = waiting[index]!
    const mutation = MUTATIONS[rule]!
    process.stdout.write(`${rule}\n`)
    const { isCaught, text } =
      mutation.test === undefined ? await verdictOn(mutation, Number(values.seeds)) : verdictOfTest(rule)
    counts[isCaught ? 'passed' : 'failed']++
    waiting.splice(index, 1)
    process.stdout.write(`  ${text}\n`)
    // The timer cannot fire between rules whose tests block this thread.
    await setImmediate()
  }
  finish()
} else parentPort!.postMessage(await firstFailure(workerData))

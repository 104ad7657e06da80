// Whether a queue with the default settings keeps its rate: the jobs per second of the whole run, divided by those of
// its first ten seconds. Callers send through milena/jobs, and a worker finishes the jobs.
//
//   node --conditions=milena-source bench/queues/sustained.ts [--seconds 600] [--callers 1000]

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Queue, Worker } from 'milena/jobs'
import { describe, machine } from '../machine.ts'
import { markdown } from '../table.ts'
import { Service } from './service.ts'

const FLOOR = 0.9
const PERIOD_MS = 10_000
/** Without it, the first period would be slow for the compiler's sake, and the ratio too good. */
const WARM_UP_MS = 5000
const BODY = { text: 'x'.repeat(100) }

const options = { seconds: { type: 'string', default: '600' }, callers: { type: 'string', default: '1000' } } as const
const { values } = parseArgs({ options })
const [periodCount, callerCount] = [Math.ceil((1000 * Number(values.seconds)) / PERIOD_MS), Number(values.callers)]
if (!(periodCount >= 1 && callerCount >= 1)) throw new Error('--seconds and --callers take positive numbers')

const service = await Service.start()
try {
  const rates = await measure()
  const mean = rates.reduce((sum, rate) => sum + rate) / rates.length
  const ratio = mean / rates[0]!
  const columns = ['first 10 s', 'whole run', 'slowest 10 s', 'whole ÷ first', 'floor']
  const rows = [[...[rates[0]!, mean, Math.min(...rates)].map(Math.round), ratio, FLOOR]]
  process.stdout.write(`${describe(machine())}\n\n${markdown({ title: 'Finished jobs per second', columns, rows })}`)
  if (!(ratio >= FLOOR)) process.exitCode = 1
} finally {
  await service.broker.dispose()
}

/** Resolves to the rate of each period. Rejects if a send or the worker fails. */
async function measure(): Promise<number[]> {
  const { access: accessKey, secret: secretKey } = await service.session.createAccessKey()
  const connection = { urls: `http://${service.address}`, accessKey, secretKey }
  await using queue = new Queue('jobs', { connection })
  await queue.create()
  const failure = Promise.withResolvers<never>()
  const wait = (ms: number) => Promise.race([sleep(ms), failure.promise])
  let [sentCount, doneCount, isOver] = [0, 0, false]
  await using worker = new Worker('jobs', () => {}, { concurrency: Math.min(1000, callerCount), connection })
  worker.on('completed', () => doneCount++).on('error', failure.reject)
  const call = async () => {
    for (; !isOver; sentCount++) await queue.send(BODY)
  }
  for (let caller = 0; caller < callerCount; caller++) call().catch(failure.reject)
  const rates: number[] = []
  try {
    await wait(WARM_UP_MS)
    while (rates.length < periodCount) {
      const [startMs, startCount] = [performance.now(), doneCount]
      await wait(PERIOD_MS)
      rates.push((1000 * (doneCount - startCount)) / (performance.now() - startMs))
      process.stderr.write(`${Math.round(rates.at(-1)!)} jobs/s; ${sentCount} sent, ${doneCount} finished\n`)
    }
    return rates
  } finally {
    isOver = true
  }
}

// Works for the queues in its arguments until SIGTERM, and prints each job that it runs and each that is confirmed.
//
//   node --conditions=milena-source test/clients/voters/worker-process.ts LOCK_SECONDS QUEUE…

import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'milena/jobs'

const [lockSeconds, ...names] = process.argv.slice(2)
const print = (line: string) => process.stdout.write(`${line}\n`)

async function work({ id, body }) {
  print(`ran ${body} as ${id}`)
  // The first job of each key 0 needs its lock renewed, and some others outlast a change of leader.
  await sleep(body.endsWith(' 0 0') ? 12_000 : / 1 \d*0$/.test(body) ? 1000 : 30)
}

const options = { concurrency: 10, lockSeconds: Number(lockSeconds) }
const workers = names.map((name) =>
  new Worker(name, work, options).on('completed', ({ body }) => print(`done ${body}`)),
)
process.once('SIGTERM', () => Promise.all(workers.map((worker) => worker.close())))

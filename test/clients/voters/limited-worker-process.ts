// Works for a queue until SIGTERM, and prints when each job starts. All processes of a machine share that clock.
//
//   node --conditions=milena-source test/clients/voters/limited-worker-process.ts QUEUE JOB_MS

import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'milena/jobs'

const [queueName, jobMs] = process.argv.slice(2)

async function work({ priority, attempt }) {
  process.stdout.write(`started ${process.hrtime.bigint() / 1000n} ${priority} ${attempt}\n`)
  await sleep(Number(jobMs))
}

const worker = new Worker(queueName!, work, { concurrency: 2, lockSeconds: 10 })
process.once('SIGTERM', () => worker.close())

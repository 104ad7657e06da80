// One round of run.ts, in a process of its own. It prints the jobs per second, from the first send to the last
// confirmed completion.
//
//   load.ts JOBS milena                 the environment has the variables of `milena jobs-env`
//   load.ts JOBS bullmq MODULES PORT

import { createRequire } from 'node:module'
import { Queue, Worker } from 'milena/jobs'

const CONCURRENCY = 100
const BODY = { text: 'x'.repeat(100) }

const [count, kind, modules, port] = process.argv.slice(2)
const jobCount = Number(count)
const finished = Promise.withResolvers<void>()
let [sentCount, doneCount] = [0, 0]
const onDone = () => ++doneCount === jobCount && finished.resolve()

async function milena(): Promise<() => Promise<unknown>> {
  const queue = new Queue('jobs')
  await queue.create()
  new Worker('jobs', async () => {}, { concurrency: CONCURRENCY }).on('completed', onDone).on('error', finished.reject)
  return () => queue.send(BODY)
}

function bullmq(): () => Promise<unknown> {
  const peer = createRequire(`${modules}/`)('bullmq')
  const connection = { host: '127.0.0.1', port: Number(port) }
  const queue = new peer.Queue('jobs', { connection, defaultJobOptions: { removeOnComplete: true } })
  const worker = new peer.Worker('jobs', async () => {}, { connection, concurrency: CONCURRENCY })
  worker.on('completed', onDone).on('error', finished.reject)
  return () => queue.add('job', BODY)
}

const send = kind === 'milena' ? await milena() : bullmq()
const call = async () => {
  while (sentCount++ < jobCount) await send()
}
const startMs = performance.now()
await Promise.all([finished.promise, ...Array.from({ length: CONCURRENCY }, call)])
process.stdout.write(`${(jobCount / (performance.now() - startMs)) * 1000}\n`, () => process.exit(0))

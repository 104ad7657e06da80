// The JavaScript application of restarts.ts. With the argument `send` it sends jobs until SIGTERM, and else runs them.

import { setTimeout as sleep } from 'node:timers/promises'
import { SQS } from '@aws-sdk/client-sqs'
import { Consumer } from 'sqs-consumer'

const CONCURRENCY = 4
const MAX_JOBS = 100_000

// A retry would hide a failed call.
const sqs = new SQS({ maxAttempts: 1 })
const { QueueUrl } = await sqs.getQueueUrl({ QueueName: 'sqs-consumer' })
const say = (line) => process.stdout.write(`${line}\n`)
let jobCount = 0

async function send() {
  let isStopped = false
  process.on('SIGTERM', () => {
    isStopped = true
  })
  while (!isStopped && jobCount < MAX_JOBS) {
    const MessageBody = String(jobCount++)
    await sqs.sendMessage({ QueueUrl, MessageBody })
    say(`sent ${MessageBody}`)
    await sleep(40)
  }
}

async function handleMessage(message) {
  await sleep(50)
  say(`ran ${message.Body}`)
  return message
}

function work() {
  Consumer.create({ sqs, queueUrl: QueueUrl, batchSize: 10, handleMessage })
    .on('error', (error) => say(`ERROR ${error.message}`))
    .start()
}

await Promise.all(Array.from({ length: CONCURRENCY }, process.argv[2] === 'send' ? send : work))

// The AWS SDK for JavaScript, which verifies the digest of every body, and workers of sqs-consumer.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { QueueDoesNotExist, SQS } from '@aws-sdk/client-sqs'
import { Consumer } from 'sqs-consumer'
import { check, eventually } from './checks.mjs'

const sqs = new SQS()
const COUNTERS = ['ApproximateNumberOfMessages', 'ApproximateNumberOfMessagesNotVisible']

const create = async (name, Attributes) => (await sqs.createQueue({ QueueName: `js-${name}`, Attributes })).QueueUrl
const attributesOf = async (QueueUrl, AttributeNames) =>
  (await sqs.getQueueAttributes({ QueueUrl, AttributeNames })).Attributes
const sizeOf = async (url) => Object.values(await attributesOf(url, COUNTERS)).reduce((sum, one) => sum + +one, 0)
const numbers = (length) => Array.from({ length }, (_, index) => index)

async function sendAll(QueueUrl, entries) {
  for (let first = 0; first < entries.length; first += 10) {
    const Entries = entries.slice(first, first + 10).map((entry, index) => ({ Id: `m${index}`, ...entry }))
    assert.equal((await sqs.sendMessageBatch({ QueueUrl, Entries })).Successful.length, Entries.length)
  }
}

/** Runs workers until `work` has ended. They must have had no error from the broker. */
async function withWorkers(count, options, work) {
  const errors = []
  const workers = numbers(count).map(() => {
    const defaults = { messageSystemAttributeNames: ['All'], waitTimeSeconds: 1 }
    return Consumer.create({ ...defaults, pollingCompleteWaitTimeMs: 60_000, ...options })
  })
  for (const worker of workers) worker.on('error', (error) => errors.push(error.message)).start()
  try {
    await work()
  } finally {
    const stopped = workers.map((worker) => once(worker, 'stopped'))
    for (const worker of workers) worker.stop()
    await Promise.all(stopped)
  }
  assert.deepEqual(errors, [])
}

await check('bodies and attributes return unchanged', async () => {
  const QueueUrl = await create('text')
  const MessageAttributes = {
    kind: { DataType: 'String.label', StringValue: 'žluťoučký' },
    bytes: { DataType: 'Binary', BinaryValue: Uint8Array.of(0, 255, 30) },
  }
  for (const MessageBody of ['"<a>&amp;\\\r\n\t', '\u{1f4e8} \u2028\ufffd', '\ufeff{ "a": 1.0 }']) {
    const sent = await sqs.sendMessage({ QueueUrl, MessageBody, MessageAttributes })
    const asked = { QueueUrl, WaitTimeSeconds: 20, MessageAttributeNames: ['All'] }
    const [message] = (await sqs.receiveMessage(asked)).Messages
    assert.deepEqual([message.MessageId, message.Body], [sent.MessageId, MessageBody])
    assert.deepEqual(message.MessageAttributes, MessageAttributes)
    await sqs.deleteMessage({ QueueUrl, ReceiptHandle: message.ReceiptHandle })
  }
})

await check('an error has its class and its code', async () => {
  await assert.rejects(sqs.getQueueUrl({ QueueName: 'js-absent' }), (error) => {
    assert.ok(error instanceof QueueDoesNotExist)
    assert.equal(error.Code, 'AWS.SimpleQueueService.NonExistentQueue')
    return true
  })
})

await check('three workers handle 200 messages in batches, each once', async () => {
  const queueUrl = await create('batches', { VisibilityTimeout: '600' })
  const handled = []
  const handleMessageBatch = async (messages) => {
    handled.push(...messages.map(({ Body }) => +Body))
    return messages
  }
  await withWorkers(3, { queueUrl, batchSize: 10, handleMessageBatch }, async () => {
    const entries = numbers(200).map((number) => ({ MessageBody: `${number}` }))
    await sendAll(queueUrl, entries)
    await eventually(() => sizeOf(queueUrl), 0)
  })
  handled.sort((a, b) => a - b)
  assert.deepEqual(handled, numbers(200))
})

await check('four workers keep the order of each message group', async () => {
  const queueUrl = await create('groups.fifo', {
    FifoQueue: 'true',
    ContentBasedDeduplication: 'true',
    VisibilityTimeout: '600',
  })
  const entries = numbers(60).map((number) => ({ MessageBody: `${number}`, MessageGroupId: `${number % 6}` }))
  await sendAll(queueUrl, entries)
  const handled = []
  const handleMessageBatch = async (messages) => {
    await sleep(+messages[0].Body % 7)
    handled.push(...messages.map(({ Body }) => +Body))
    return messages
  }
  const options = { queueUrl, batchSize: 3, handleMessageBatch, suppressFifoWarning: true }
  await withWorkers(4, options, () => eventually(() => sizeOf(queueUrl), 0))
  const byGroup = (all) => Object.groupBy(all, (number) => number % 6)
  assert.deepEqual(byGroup(handled), byGroup(numbers(60)))
})

await check('a job that keeps failing is retried, and then moves to the dead-letter queue', async () => {
  const deadUrl = await create('dead')
  const { QueueArn } = await attributesOf(deadUrl, ['QueueArn'])
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: QueueArn, maxReceiveCount: 3 })
  const queueUrl = await create('failing', { RedrivePolicy, VisibilityTimeout: '600' })
  await sqs.sendMessage({ QueueUrl: queueUrl, MessageBody: 'poison' })
  const counts = []
  const handleMessage = async ({ Attributes }) => {
    counts.push(Attributes.ApproximateReceiveCount)
    throw new Error('the job has failed')
  }
  const options = { queueUrl, handleMessage, terminateVisibilityTimeout: true }
  await withWorkers(1, options, () => eventually(() => sizeOf(deadUrl), 1))
  assert.deepEqual(counts, ['1', '2', '3'])
})

for (const batchSize of [1, 2]) {
  await check(`heartbeats keep a batch of ${batchSize} locked beyond the timeout of its receive`, async () => {
    const queueUrl = await create(`slow-${batchSize}`)
    await sendAll(queueUrl, Array(batchSize).fill({ MessageBody: 'slow' }))
    // A busy machine may delay a heartbeat by seconds. So only the receive asks for a short lock, and nobody competes
    // for the messages until a heartbeat has replaced it.
    const client = new SQS()
    let beats = 0
    const observe =
      (next, { commandName }) =>
      async (call) => {
        const isReceive = commandName === 'ReceiveMessageCommand'
        const result = await next(isReceive ? { ...call, input: { ...call.input, VisibilityTimeout: 1 } } : call)
        if (commandName.startsWith('ChangeMessageVisibility') && !result.output.Failed?.length) beats++
        return result
      }
    client.middlewareStack.add(observe, { step: 'initialize' })
    const seen = []
    const work = async (handled) => {
      await eventually(() => beats > 0, true)
      seen.push((await sqs.receiveMessage({ QueueUrl: queueUrl, WaitTimeSeconds: 2 })).Messages)
      return handled
    }
    const handler = batchSize === 1 ? { handleMessage: work } : { handleMessageBatch: work }
    const options = { queueUrl, sqs: client, batchSize, visibilityTimeout: 600, heartbeatInterval: 0.3, ...handler }
    // A heartbeat that overlaps the deletion rightly fails, so errors are not counted here.
    const worker = Consumer.create({ ...options, waitTimeSeconds: 1 }).on('error', () => {})
    worker.start()
    await eventually(() => sizeOf(queueUrl), 0).finally(() => worker.stop())
    assert.deepEqual(seen, [undefined])
  })
}

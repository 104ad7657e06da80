// An application's SQS code under test, against a broker in the same process.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { SQS } from '@aws-sdk/client-sqs'
import { Broker } from 'milena'
import { Consumer } from 'sqs-consumer'
import { check } from './checks.mjs'

await check('the variables of Broker.start are all that a worker needs', async () => {
  for (const name of ['ENDPOINT_URL_SQS', 'ACCESS_KEY_ID', 'SECRET_ACCESS_KEY', 'REGION', 'DEFAULT_REGION']) {
    delete process.env[`AWS_${name}`]
  }
  await using broker = await Broker.start({ sqs: true })
  Object.assign(process.env, broker.sqsEnvironment)

  const sqs = new SQS()
  const { QueueUrl } = await sqs.createQueue({ QueueName: 'embedded' })
  await sqs.sendMessage({ QueueUrl, MessageBody: 'hello' })
  const worker = Consumer.create({ queueUrl: QueueUrl, handleMessage: async (message) => message })
  const processed = once(worker, 'message_processed')
  worker.start()
  const [message] = await processed.finally(() => worker.stop({ abort: true }))
  assert.equal(message.Body, 'hello')
})

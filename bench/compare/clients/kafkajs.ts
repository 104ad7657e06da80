// kafkajs with its default settings; ../clients.ts has the program's contract. A rejection ends the process.

import { randomBytes } from 'node:crypto'
import { Kafka, logLevel } from 'kafkajs'

/** kafkajs leaves batching to the application. */
const MESSAGES_PER_SEND = 500
const SENDS_IN_FLIGHT = 5

const [action, bootstrap = '', topic = '', groupId = ''] = process.argv.slice(2)
const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
let count = 0
setInterval(() => process.stdout.write(`progress ${performance.now()} ${count}\n`), 20)

async function produce(): Promise<void> {
  const producer = kafka.producer()
  await producer.connect()
  const messages = Array.from({ length: MESSAGES_PER_SEND }, () => ({ value: randomBytes(1024) }))
  const send = async () => {
    for (;;) {
      await producer.send({ topic, messages })
      count += messages.length
    }
  }
  await Promise.all(Array.from({ length: SENDS_IN_FLIGHT }, send))
}

async function consume(): Promise<void> {
  const consumer = kafka.consumer({ groupId })
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    process.stderr.write(`${payload.error}\n`)
    process.exit(1)
  })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachBatch: async ({ batch }) => {
      count += batch.messages.length
    },
  })
}

await (action === 'produce' ? produce() : consume())

// A kafkajs load client that keeps its producer and its consumer through every error. ../cluster/history.ts has its
// contract.

import { setTimeout as sleep } from 'node:timers/promises'
import { Partitioners } from 'kafkajs'
import { kafkajs } from '../cluster/access.ts'

const [bootstrap = '', topic = '', partitions] = process.argv.slice(2)
const print = (line: string) => process.stdout.write(`${line}\n`)
const client = kafkajs({ addresses: [bootstrap] })

const consumer = client.consumer({ groupId: topic })
consumer.on(consumer.events.CRASH, ({ payload }) => print(`error: consumer: ${payload.error}`))
consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
  for (const { partition, offset } of payload.topics[0]?.partitions ?? []) print(`commit ${partition} ${offset}`)
})
await consumer.subscribe({ topic, fromBeginning: true })
await consumer.run({
  eachMessage: async ({ partition, message }) => void print(`read ${partition} ${message.offset} ${message.value}`),
})

const producer = client.producer({ createPartitioner: Partitioners.DefaultPartitioner })
await producer.connect()
for (let number = 1; ; number++) {
  const partition = number % Number(partitions)
  await producer.send({ topic, messages: [{ partition, value: String(number) }] }).then(
    ([result]) => print(`ack ${partition} ${result!.baseOffset} ${number}`),
    (error) => print(`error: producer: ${error}`),
  )
  await sleep(100)
}

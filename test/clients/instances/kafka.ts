// KafkaJS, unchanged, at the address that the API shows for an instance.

import { setTimeout as sleep } from 'node:timers/promises'
import {
  Kafka,
  type KafkaConfig,
  type KafkaJSProtocolError,
  logLevel,
  type Message,
  Partitioners,
  type Producer,
} from 'kafkajs'
import { eventually } from '../../harness/until.ts'
import type { Json } from './service.ts'

export const PASSWORD = 'Odd,pass]"$x=1'

const LEADER_MOVED = ['NOT_LEADER_FOR_PARTITION', 'LEADER_NOT_AVAILABLE']
const PATIENT = { connectionTimeout: 30_000, authenticationTimeout: 30_000, retry: { retries: 12 } }

export function kafkaOf({ connect_address, port }: Json, config: Partial<KafkaConfig> = {}): Kafka {
  const brokers = connect_address.split(',').map((host: string) => `${host}:${port}`)
  return new Kafka({ brokers, logLevel: logLevel.NOTHING, ...PATIENT, ...config })
}

/** Connects, runs `use` and disconnects. */
export async function connected<Client extends { connect(): Promise<void>; disconnect(): Promise<void> }, Result>(
  client: Client,
  use: (client: Client) => Promise<Result>,
): Promise<Result> {
  try {
    await client.connect()
    return await use(client)
  } finally {
    await client.disconnect()
  }
}

export const producerOf = (kafka: Kafka): Producer =>
  kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })

export async function createTopic(kafka: Kafka, topic: string, numPartitions = 1, more = {}): Promise<void> {
  const topics = [{ topic, numPartitions, ...more }]
  await connected(kafka.admin(), (admin) => admin.createTopics({ topics, timeout: 60_000 }))
}

export async function produce(kafka: Kafka, topic: string, values: readonly Message['value'][]): Promise<void> {
  const messages = values.map((value) => ({ value, partition: 0 }))
  await connected(producerOf(kafka), (producer) => producer.send({ topic, messages }))
}

/** KafkaJS does not repeat this request when a leader has moved. */
async function offsetsOf(kafka: Kafka, topic: string, attemptsLeft = 20) {
  try {
    return await connected(kafka.admin(), (admin) => admin.fetchTopicOffsets(topic))
  } catch (error) {
    if (attemptsLeft === 1 || !LEADER_MOVED.includes((error as KafkaJSProtocolError).type)) throw error
    await sleep(500)
    return await offsetsOf(kafka, topic, attemptsLeft - 1)
  }
}

let groupCount = 0

/** All values of the topic, through a new consumer group. `knownCount` is for a topic with transaction markers. */
export async function consume(kafka: Kafka, topic: string, knownCount?: number): Promise<string[]> {
  const offsets = await offsetsOf(kafka, topic)
  const count = knownCount ?? offsets.reduce((sum, { low, high }) => sum + Number(high) - Number(low), 0)
  // After a change of leader, KafkaJS can deliver a record again.
  const values = new Map<string, string>()
  await connected(kafka.consumer({ groupId: `readers-${groupCount++}`, maxWaitTimeInMs: 100 }), async (consumer) => {
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) =>
        void values.set(`${partition}/${message.offset}`, String(message.value)),
    })
    await eventually(`${count} records`, () => values.size >= count)
  })
  return [...values.values()]
}

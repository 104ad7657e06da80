// Writes that must neither fail nor be lost while a suite changes the cluster.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { eventually } from '../../harness/until.ts'
import { type Site, WAIT } from './site.ts'

const TOPIC = 'load'
const PARTITION_COUNT = 3

export class Load {
  readonly #site: Site
  readonly #acknowledged: string[] = []
  #isStopped = false
  #ended: Promise<void> = Promise.resolve()
  #failure: unknown = null

  constructor(site: Site) {
    this.#site = site
  }

  async createTopic(): Promise<void> {
    await this.#site.admin((admin) =>
      admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: PARTITION_COUNT }] }),
    )
  }

  /** Writes with acks=all and a producer's usual retries. */
  async start(ports: readonly number[], login = {}): Promise<void> {
    const brokers = ports.map((port) => `127.0.0.1:${port}`)
    const retry = { retries: 60, initialRetryTime: 50, maxRetryTime: 500 }
    const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING, retry, ...login }).producer({ retry })
    await producer.connect()
    this.#isStopped = false
    const write = async () => {
      // One record at a time: KafkaJS does not repeat a request's records for a broker that has taken its other ones.
      while (!this.#isStopped) {
        const count = this.#acknowledged.length
        const message = { value: String(count), partition: count % PARTITION_COUNT }
        await producer.send({ topic: TOPIC, acks: -1, messages: [message] })
        this.#acknowledged.push(message.value)
        await sleep(5)
      }
      await producer.disconnect()
    }
    this.#ended = write().catch((error) => {
      this.#failure = error
    })
  }

  /** Rejects if a write has failed. */
  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#ended
    assert.ifError(this.#failure)
  }

  /** Waits until each partition has three replicas in sync, and has taken another write. */
  async checkGoesOn(): Promise<void> {
    await this.#site.admin(async (admin) => {
      const [{ partitions }] = (await admin.fetchTopicMetadata({ topics: [TOPIC] })).topics
      assert.ok(partitions.every(({ isr }) => isr.length === 3))
    })
    const wanted = this.#acknowledged.length + PARTITION_COUNT
    await eventually('the load goes on', () => this.#acknowledged.length >= wanted || this.#failure, WAIT)
    assert.ifError(this.#failure)
  }

  async checkNoneIsLost(): Promise<void> {
    const missing = new Set(this.#acknowledged)
    await this.#site.withClient(
      (kafka) => kafka.consumer({ groupId: 'reader', maxWaitTimeInMs: 100 }),
      async (consumer) => {
        await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
        await consumer.run({ eachMessage: async ({ message }) => missing.delete(String(message.value)) })
        await eventually('every acknowledged record is read', () => missing.size === 0, WAIT)
      },
    )
  }
}

// Keeps deleting a partition's records up to the last one acknowledged, so that a follower that was away finds the
// leader's log start beyond its own end, and often inside a batch.

import { type ClientSetting, LastingClient } from '../lasting-client.ts'
import type { LastingProducer } from '../producer.ts'
import type { Requester } from '../routing-client.ts'

export class RecordDeleter extends LastingClient {
  /** No request has asked to delete this offset or a later one. */
  keptOffset = 0
  readonly #topic: string
  readonly #producer: LastingProducer

  constructor(setting: ClientSetting & { readonly topic: string }, producer: LastingProducer) {
    super(setting)
    this.#topic = setting.topic
    this.#producer = producer
  }

  protected onConnected(client: Requester): void {
    if (this.isStopped) return
    const last = this.#producer.acknowledged.at(-1)
    this.keptOffset = last === undefined ? 0 : last.baseOffset + last.values.length - 1
    const partitions = [{ partitionIndex: this.#producer.partition, offset: BigInt(this.keptOffset) }]
    this.ask(client, 'DeleteRecords', 2, { topics: [{ name: this.#topic, partitions }], timeoutMs: 100 }, () => {
      this.reconnect(client)
    })
  }
}

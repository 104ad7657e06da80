// A project's client, which writes with acks=all and commits offsets. It also reaches a node that is cut off.

import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { ClientError } from '../../../client/errors.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { GROUP, type Service, TOPIC } from './service.ts'

export const PARTITIONS = 3
const INTERVAL_MS = 500

export class Writer {
  readonly acknowledged: string[] = []
  /** The highest that was acknowledged, in the last partition. */
  committedOffset = 0n
  readonly #simulation: Service['simulation']
  readonly #ended: Promise<unknown>
  #isStopped = false

  constructor({ simulation, instance }: Service) {
    this.#simulation = simulation
    const bootstrap = instance.brokers.map(({ nodeId, port }) => ({ host: `node${nodeId}`, port }))
    const client = new WireClient(simulation.node('client').host, { bootstrap })
    const writing = this.#repeat(async (count) => {
      const record = { partition: count % PARTITIONS, key: null, value: Buffer.from(String(count)) }
      await produceRecords(client, TOPIC, [record])
      this.acknowledged.push(String(count))
    })
    const committing = this.#repeat(async (count) => {
      await setGroupOffsets(client, GROUP, [{ topic: TOPIC, partition: PARTITIONS - 1, offset: BigInt(count) }])
      this.committedOffset = BigInt(count)
    })
    this.#ended = Promise.all([writing, committing]).finally(() => client.close())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#simulation.complete(this.#ended)
  }

  async #repeat(attempt: (count: number) => Promise<void>): Promise<void> {
    for (let count = 1; !this.#isStopped; count++) {
      await attempt(count).catch((error) => {
        if (!(error instanceof ClientError)) throw error
      })
      await sleep(this.#simulation.node('client').host.timers, INTERVAL_MS)
    }
  }
}

// Decides when a broker that serves may stop for a restart of its instance. The brokers go in the order of their ids,
// and each waits until the earlier ones serve again and have caught up. A cause that keeps brokers from starting
// therefore takes down only one of them.

import { listReassignments } from '../../../client/admin/reassignments.ts'
import { listTopics } from '../../../client/admin/topics.ts'
import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { partitionKey } from '../../../client/partitions.ts'
import type { Host } from '../../../host/host.ts'
import type { InstanceClients } from '../clients.ts'
import type { Instance } from '../definition.ts'
import { hasSettled } from '../status.ts'
import type { BrokerView } from '../store.ts'

/** A replica on a full disk never catches up. A clean stop without it refuses some writes, but loses none. */
export const MAX_CATCH_UP_MS = 300_000
export const CATCH_UP_POLL_MS = 500

export class RestartOrder {
  readonly #host: Host
  readonly #clients: Pick<InstanceClients, 'service'>
  /** Since when the earlier brokers have served in this generation. */
  #wait: { readonly generation: number; readonly sinceMs: number } | null = null

  constructor(host: Host, clients: Pick<InstanceClients, 'service'>) {
    this.#host = host
    this.#clients = clients
  }

  /** Nothing reports that a replica has caught up, so the caller has to ask again. */
  get needsPolling(): boolean {
    return this.#wait !== null
  }

  async mayStop(instance: Instance, brokers: readonly BrokerView[], brokerId: number): Promise<boolean> {
    const { clock, logger } = this.#host
    const { generation } = instance
    const earlier = brokers.filter(({ id, state }) => id < brokerId && state !== 'unreachable')
    const sinceMs = this.#wait?.generation === generation ? this.#wait.sinceMs : clock.monotonic()
    this.#wait = null
    if (!earlier.every((one) => one.state === 'running' && hasSettled(instance, one))) return false
    if (earlier.length === 0) return true
    if (clock.monotonic() - sinceMs >= MAX_CATCH_UP_MS) {
      logger.warn('instances: a restart goes on, although replicas have not caught up', { instance: instance.id })
      return true
    }
    this.#wait = { generation, sinceMs }
    try {
      const earlierIds = earlier.map(({ id }) => id)
      if (await isCatchingUp(await this.#clients.service(instance), earlierIds)) return false
    } catch (error) {
      if (error instanceof ClientError) return false
      throw error
    }
    this.#wait = null
    return true
  }
}

/** As at /in-sync, neither a partition without a leader counts, nor a replica that a reassignment is still adding. */
async function isCatchingUp(client: KafkaClient, brokerIds: readonly number[]): Promise<boolean> {
  const added = new Map((await listReassignments(client)).map((one) => [partitionKey(one), one.adding]))
  const partitions = (await listTopics(client, { includeInternal: true })).flatMap((topic) => topic.partitions)
  return partitions.some((one) => {
    const isBehind = (id: number) => !one.isr.includes(id) && !added.get(partitionKey(one))?.includes(id)
    return one.leader !== null && one.replicas.some((id) => brokerIds.includes(id) && isBehind(id))
  })
}

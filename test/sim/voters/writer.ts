// Clients that keep the voters' log growing: one sets quotas through the controller, and one writes keys at a member,
// as the brokers of a dedicated instance do.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Refusal } from '../../broker/controller/backends/etcd/model-store.ts'
import { sendOnce } from '../../harness/send-once.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'

const entityType = 'client-id'

export class MetadataWriter {
  readonly acknowledged: string[] = []
  readonly #keys: string[] = []
  readonly #cluster: FaultyCluster
  #count = 0

  constructor(cluster: FaultyCluster) {
    this.#cluster = cluster
  }

  /** Resolves to whether the change was acknowledged. */
  async write(viaId: number): Promise<boolean> {
    const entityName = `client-${this.#count++}`
    const entry = {
      entity: [{ entityType, entityName }],
      ops: [{ key: 'producer_byte_rate', value: 1e6, remove: false }],
    }
    const response = await sendOnce(this.#cluster, viaId, 'AlterClientQuotas', 1, {
      entries: [entry],
      validateOnly: false,
    })
    const isDone = response?.entries[0]?.errorCode === ErrorCode.NONE
    if (isDone) this.acknowledged.push(entityName)
    return isDone
  }

  async put(viaId: number): Promise<void> {
    const key = `/other/${this.#count++}`
    try {
      const member = this.#cluster.voters!.members.get(viaId)
      if (await member?.propose('/v3/kv/put', { key: btoa(key), value: '' })) this.#keys.push(key)
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
    }
  }

  /** The acknowledged changes that the node or its member lacks. */
  async missingAt(id: number): Promise<string[]> {
    const response = await sendOnce(this.#cluster, id, 'DescribeClientQuotas', 1, { components: [], strict: false })
    assert.ok(response?.entries, `node ${id} lists its quotas`)
    const found = response.entries.map(({ entity }) => entity[0]!.entityName)
    const stored = this.#cluster.voters!.members.get(id)?.machine.store.keys ?? this.#keys
    return [
      ...this.acknowledged.filter((name) => !found.includes(name)),
      ...this.#keys.filter((key) => !stored.includes(key)),
    ]
  }
}

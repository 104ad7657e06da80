// A node with an empty or old disk cannot tell that etcd has lost metadata, and serves what it finds. A node that then
// refuses to start leaves a stale-metadata report in etcd, and the first one fails /readyz while it runs alone.

import { countNodes, nodeOf } from '../../../../protocol/broker-ids.ts'
import type { BrokersImage } from '../../../metadata/image.ts'
import { RECOVER } from '../seen-metadata.ts'
import type { EtcdClient } from './client.ts'
import type { Keys } from './layout.ts'

const TTL_SECONDS = 10

/** Rejects with EtcdError. */
export async function reportStale(client: EtcdClient, keys: Keys, brokerId: number, clusterId: string): Promise<void> {
  const lease = await client.grant(TTL_SECONDS)
  await client.txn([], [{ put: keys.staleReport, value: `${brokerId} ${clusterId}`, lease }])
}

interface OwnNode {
  readonly nodeId: number
  readonly clusterId: string
  /** It had seen no metadata before this start. */
  readonly wasEmpty: boolean
}

export class StaleReports {
  /** For /readyz. */
  staleReason: string | null = null
  readonly #own: OwnNode

  constructor(own: OwnNode) {
    this.#own = own
  }

  /** To be called with the key's value at each poll of etcd. */
  review(staleReport: string | null, brokers: BrokersImage): void {
    if (staleReport === null && this.staleReason === null) return
    const { nodeId, clusterId, wasEmpty } = this.#own
    const [, reporterId, theirClusterId] = /^(\d+) (.+)$/.exec(staleReport ?? '') ?? []
    // A node with a wrong address must not harm a cluster that has been in use.
    const isCredible = reporterId !== undefined && (wasEmpty || theirClusterId === clusterId)
    if (isCredible && nodeOf(Number(reporterId)) !== nodeId) {
      this.staleReason = `broker ${reporterId} says that etcd has lost metadata: stop this node, and ${RECOVER}`
    }
    if (countNodes([...brokers.values()].flatMap(({ id, fenced }) => (fenced ? [] : id))) > 1) this.staleReason = null
  }
}

// The nodes that still serve a cluster which etcd has lost. They say so in etcd, because a node with an empty directory
// would otherwise create a second cluster beside them.

import type { Host, Timer } from '../../../../host/host.ts'
import { every } from '../../../../host/scheduling/every.ts'
import type { EtcdClient } from './client.ts'
import { EtcdError } from './etcd-error.ts'
import { endOf, type Keys } from './layout.ts'

const INTERVAL_MS = 1000
const TTL_SECONDS = 4
const PAGE_SIZE = 1000

export function announceSurvivor({ timers, logger }: Host, client: EtcdClient, keys: Keys, nodeId: number): Timer {
  const announce = async (): Promise<void> => {
    try {
      await client.txn([], [{ put: `${keys.survivors}${nodeId}`, value: '', lease: await client.grant(TTL_SECONDS) }])
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      logger.debug('etcd cannot be told that this node still runs', { error: error.message })
    }
  }
  return every(timers, INTERVAL_MS, () => void announce(), 0)
}

/** Rejects with EtcdError. */
export async function survivorIds(client: EtcdClient, keys: Keys): Promise<string[]> {
  const found = await client.range(keys.survivors, endOf(keys.survivors), PAGE_SIZE)
  return found.map(({ key }) => key.slice(keys.survivors.length))
}

// What a node does for the queues, mostly as the catalog's leader. It also runs on nodes without a service listener.

import { type LocalClient, loadOnDemand, type ServicePort } from '../../broker/api/service-port.ts'
import { QueueAccess } from './access.ts'
import type { QueueNode } from './context.ts'
import { Reconciler } from './reconcile/reconciler.ts'
import { serveQueueNames } from './resource-names.ts'
import { serveStorageHolders } from './retention/storage-holders.ts'
import { Trimmer } from './retention/trimmer.ts'
import { SCHEDULES } from './schedules/entries.ts'
import { followLockDurations } from './share-locks.ts'
import { QueueStore } from './store.ts'
import { Transfers } from './transfer/transfers.ts'

export function startBackground(services: ServicePort, localClient: LocalClient): QueueNode & { stop(): void } {
  serveQueueNames(services)
  const store = new QueueStore(services)
  const node = { services, localClient, store, access: new QueueAccess(services, store) }
  serveStorageHolders(node)
  const scheduler = loadOnDemand(services, {
    kinds: [SCHEDULES],
    load: async () => {
      const { Scheduler } = await import('./schedules/scheduler.ts')
      return () => new Scheduler(node)
    },
    failure: 'queues: the scheduler cannot be loaded',
  })
  const parts = [
    new Reconciler(services, localClient),
    new Transfers(node),
    new Trimmer(node),
    scheduler,
    followLockDurations(services),
  ]
  const stop = (): void => {
    for (const part of parts) void part.stop()
  }
  return { ...node, stop }
}

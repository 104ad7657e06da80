// Any node can lead the catalog, and then has to reconcile the queues. A node without a service listener loads the
// reconciler when it first sees a queue.

import type { LocalClient, ServicePort } from '../../../broker/api/service-port.ts'
import { loadOnDemand } from '../../../broker/api/service-port.ts'
import { QUEUES } from '../definition.ts'

/** Returns the function that stops it. */
export function reconcileOnDemand(services: ServicePort, client: LocalClient): () => Promise<void> {
  return loadOnDemand(services, {
    kinds: [QUEUES],
    load: async () => {
      const { startBackground } = await import('../background.ts')
      return () => startBackground(services, client)
    },
    failure: 'queues: the reconciler cannot be loaded',
  }).stop
}

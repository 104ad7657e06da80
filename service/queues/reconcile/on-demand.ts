// Any node can lead the catalog, and then has to reconcile the queues. A node without a service listener loads the
// reconciler when it first sees a queue.

import type { LocalClient, ServicePort } from '../../../broker/api/service-port.ts'
import { loadOnDemand } from '../../../broker/api/service-port.ts'
import { QUEUES } from '../definition.ts'

const NOT_SERVED =
  'this node has queues, but neither SQS nor the REST API is served; ' +
  'add --service 127.0.0.1:9292, or set milena.service.listeners'

/** Returns the function that stops it. In a cluster, other nodes may serve the queues, so only a single node warns. */
export function reconcileOnDemand(
  services: ServicePort,
  client: LocalClient,
  isOnlyNode: () => boolean,
): () => Promise<void> {
  return loadOnDemand(services, {
    kinds: [QUEUES],
    load: async () => {
      if (isOnlyNode()) services.host.logger.warn(NOT_SERVED)
      const { startBackground } = await import('../background.ts')
      return () => startBackground(services, client)
    },
    failure: 'queues: the reconciler cannot be loaded',
  }).stop
}

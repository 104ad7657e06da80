// Any node can lead the catalog, and then has to reconcile the queues. A node without a service listener loads the
// reconciler when it first sees a queue.

import type { LocalClient, ServicePort } from '../../../broker/api/service-port.ts'
import { QUEUES } from '../definition.ts'

/** Returns the function that stops it. */
export function reconcileOnDemand(services: ServicePort, client: LocalClient): () => void {
  const { catalog, host } = services
  let reconciler: { stop(): void } | null = null
  let isRequested = false
  let isStopped = false
  const load = async (): Promise<void> => {
    try {
      const { Reconciler } = await import('./reconciler.ts')
      if (!isStopped) reconciler = new Reconciler(services, client)
    } catch (error) {
      host.logger.error('queues: the reconciler cannot be loaded', { error: String(error) })
    }
  }
  const loadOnce = (): void => {
    if (!isRequested) void load()
    isRequested = true
  }
  catalog.subscribe(QUEUES, loadOnce)
  if (catalog.list(QUEUES).length > 0) loadOnce()
  return () => {
    isStopped = true
    reconciler?.stop()
  }
}

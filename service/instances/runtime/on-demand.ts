// Any node may have to run a broker of an instance, or lead the catalog. It loads what that takes when it first sees an
// instance.

import { INSTANCES } from '../definition.ts'
import type { InstanceNode } from './node.ts'

/** Returns the function that stops this node's brokers of all instances. */
export function runInstancesOnDemand(node: InstanceNode): () => Promise<void> {
  const { catalog, host } = node.services
  let runtime: { stop(): Promise<void> } | null = null
  let isRequested = false
  let isStopped = false
  const load = async (): Promise<void> => {
    try {
      const { InstanceRuntime } = await import('./runtime.ts')
      if (!isStopped) runtime = new InstanceRuntime(node)
    } catch (error) {
      isRequested = false
      host.logger.error('instances: their supervisor cannot be loaded', { error: String(error) })
    }
  }
  const loadOnce = (): void => {
    if (isRequested) return
    isRequested = true
    void load()
  }
  catalog.subscribe(INSTANCES, loadOnce)
  if (catalog.list(INSTANCES).length > 0) loadOnce()
  return async () => {
    isStopped = true
    await runtime?.stop()
  }
}

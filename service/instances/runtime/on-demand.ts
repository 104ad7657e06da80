// Any node may have to run a broker of an instance, or lead the catalog. It loads what that takes when it first sees an
// instance.

import { loadOnDemand } from '../../../broker/api/service-port.ts'
import { INSTANCES } from '../definition.ts'
import type { InstanceNode } from './node.ts'

/** Returns the function that stops this node's brokers of all instances. */
export function runInstancesOnDemand(node: InstanceNode): () => Promise<void> {
  return loadOnDemand(node.services, {
    kinds: [INSTANCES],
    load: async () => {
      const { InstanceRuntime } = await import('./runtime.ts')
      return () => new InstanceRuntime(node)
    },
    failure: 'instances: their supervisor cannot be loaded',
  }).stop
}

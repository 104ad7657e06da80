// Stops a broker whose last log directory has failed, if it is still starting or belongs to a dedicated instance. The
// directory stays offline until a restart, so the start could wait for ever, and an instance has no operator.

import type { ControlPlane } from '../controller/backends/control-plane.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

/**
 * To be called once the replicas exist. Aborts `diskLoss` with the disk's error, which ends a start. Resolves if a
 * running broker of an instance has to stop. The only broker of an instance keeps running, because it can serve reads.
 */
export function watchDisks(
  { config }: NodeSetup,
  { directories }: LogStorage,
  { metadata }: ControlPlane,
  diskLoss: AbortController,
): Promise<Error> {
  const failure = Promise.withResolvers<Error>()
  for (const directory of directories) {
    const { onOffline } = directory
    directory.onOffline = (_, error) => {
      onOffline?.(directory, error)
      if (directories.some(({ isOffline }) => !isOffline)) return
      diskLoss.abort(error)
      if (config.role.isInstanceBroker && metadata.image.brokers.size > 1) failure.resolve(error)
    }
  }
  return failure.promise
}

// Ends a broker whose last log directory has failed, where nothing else would. Such a directory stays offline until the
// next process. A start would wait for it for ever, and a dedicated instance has no operator who restarts the broker.

import type { ControlPlane } from '../controller/backends/control-plane.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

/**
 * To be called once the replicas exist. Aborts `diskLoss` with the disk's error, and resolves if the broker has to stop
 * even after its start. An instance's node then tests the disk. Its only broker goes on, because it can serve reads.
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
      if (config.get('milena.operator.listener') !== null && metadata.image.brokers.size > 1) failure.resolve(error)
    }
  }
  return failure.promise
}

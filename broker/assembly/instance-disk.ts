// Ends the broker of a dedicated instance when its log directory fails. A failed directory stays offline until the next
// start, and an instance has no operator for that. Its node starts it again, and reports the disk if that still fails.

import type { ControlPlane } from '../controller/backends/control-plane.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

/** To be called once the replicas exist. The only broker of an instance goes on, because it can still serve reads. */
export function watchInstanceDisk({ config }: NodeSetup, storage: LogStorage, control: ControlPlane): Promise<Error> {
  const failure = Promise.withResolvers<Error>()
  for (const directory of config.get('milena.operator.listener') === null ? [] : storage.directories) {
    const { onOffline } = directory
    directory.onOffline = (_, error) => {
      onOffline?.(directory, error)
      if (control.metadata.image.brokers.size > 1) failure.resolve(error)
    }
  }
  return failure.promise
}

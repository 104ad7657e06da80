// Keeps release 0.8 from serving what this release has written, which it would misread or drop.
//
// A broker lists the level of this release only once its directories are marked so that 0.8 refuses them, and whatever
// 0.8 cannot read waits until every registered broker lists that level. From then on the controller refuses a broker of
// 0.8 too, which could come with new directories (controller/brokers/brokers.ts).
//
// A node that 0.8 has registered marks its directories at the end of its start, so it can go back if that fails.

import { asDiskError } from '../../host/disk.ts'
import { markUpgraded } from '../../storage/directory/meta-properties.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { OLDEST_PEER, predates } from '../metadata/features.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

/** Needs a current image, and must precede the registration. Returns the step that ends the start. */
export function beginUpgrade(node: NodeSetup, storage: LogStorage, control: ControlPlane): () => Promise<void> {
  const { lifecycle, metadata } = control
  const previous = metadata.image.brokers.get(node.nodeId)
  if (previous === undefined || !predates(previous, 'upgradedDirectories')) {
    markDirectories(storage)
    return async () => {}
  }
  lifecycle.isUpgrading = true
  storage.environment.usesJournal = false
  return async () => {
    markDirectories(storage)
    // `milena servers` looks for this line.
    node.host.logger.info(`this node is upgraded, and cannot go back to ${OLDEST_PEER}`)
    storage.environment.usesJournal = true
    await control.endUpgrade()
  }
}

/** Throws DiskError if no directory could be marked. One is enough to stop a start of 0.8. */
export function markDirectories({ environment, directories }: LogStorage): void {
  const errors = directories.flatMap(({ path }) => {
    try {
      environment.space.spendOn(path, 'checkpoint', () => markUpgraded(environment.host.disk, path))
      return []
    } catch (error) {
      return asDiskError(error)
    }
  })
  if (errors.length === directories.length) throw errors[0]
}

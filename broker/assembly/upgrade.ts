// Keeps release 0.8 from serving what this release has written, which it would misread or drop.
//
// A node marks its directories before it registers or opens a log, so that 0.8 refuses them. Whatever 0.8 cannot read
// waits until every broker has registered with this release. From then on the controller refuses a broker of 0.8 too,
// which could come with new directories (controller/brokers/brokers.ts).

import { asDiskError } from '../../host/disk.ts'
import { markUpgraded, UPGRADED_NOTICE } from '../../storage/directory/meta-properties.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { OLDEST_PEER, predates } from '../metadata/features.ts'
import type { NodeSetup } from './setup.ts'
import type { LogStorage } from './storage.ts'

/** Throws DiskError if no directory could be marked. One is enough to stop a start of 0.8. */
export function markDirectories(
  node: NodeSetup,
  { environment, directories }: LogStorage,
  control: ControlPlane,
): void {
  const previous = control.metadata.image.brokers.get(node.nodeId)
  // Such a broker's directories may have the mark already: they are new, or a start has ended before it logged.
  let isUpgraded = previous !== undefined && predates(previous, 'upgradedDirectories')
  const errors = directories.flatMap(({ path }) => {
    try {
      const mark = () => markUpgraded(environment.host.disk, path)
      if (environment.space.spendOn(path, 'checkpoint', mark)) isUpgraded = true
      return []
    } catch (error) {
      return asDiskError(error)
    }
  })
  if (errors.length === directories.length) throw errors[0]
  if (isUpgraded) node.host.logger.info(`${UPGRADED_NOTICE}, and cannot go back to ${OLDEST_PEER}`)
}

// Keeps a node out of a cluster in which a broker of a release before 0.8 is running. The controller keeps such a
// broker out in turn (controller/brokers/brokers.ts).
//
// After a power failure the metadata still shows the brokers as running. Only one that responds is, so a stopped
// cluster of any release can start.

import { nodeOf } from '../../protocol/broker-ids.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { RegistrationError } from '../metadata/broker-lifecycle.ts'
import { isTooOld, OLDEST_PEER } from '../metadata/features.ts'
import type { PeerRouter } from '../network/peers/router.ts'
import { probe } from '../replication/health/path-checks.ts'
import type { NodeSetup } from './setup.ts'
import { until } from './until.ts'

const TIMEOUT_MS = 3000

/** To be called before this node registers. @throws {RegistrationError} */
export async function refuseOldBrokers(node: NodeSetup, { metadata }: ControlPlane, router: PeerRouter): Promise<void> {
  const oldIds = () =>
    [...metadata.image.brokers.values()]
      .filter((broker) => !broker.fenced && isTooOld(broker) && nodeOf(broker.id) !== nodeOf(node.nodeId))
      .map(({ id }) => id)
  const askedIds = oldIds()
  const responses = await Promise.all(askedIds.map((id) => probe(router, id, TIMEOUT_MS)))
  const runningIds = askedIds.filter((_, index) => responses[index])
  if (runningIds.length === 0) return
  // A broker that has been upgraded registers before it responds.
  await until(node, 'the latest metadata', () => metadata.catchUp(TIMEOUT_MS))
  const ids = oldIds().filter((id) => runningIds.includes(id))
  if (ids.length === 0) return
  const advice = `upgrade every node to ${OLDEST_PEER} first, or stop them all before you start this release`
  throw new RegistrationError(`broker ${ids.join(', ')} runs a release before ${OLDEST_PEER}: ${advice}`)
}

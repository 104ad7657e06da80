// Keeps a node out of a cluster in which a broker of a release before 0.8 is running. The controller keeps such a
// broker out in turn (controller/brokers/brokers.ts).
//
// After a power failure the metadata still shows the brokers as running. Only one that stays unfenced for longer than a
// session is sending heartbeats, so a stopped cluster of any release can start.

import { nodeOf } from '../../protocol/broker-ids.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { RegistrationError } from '../metadata/broker-lifecycle.ts'
import { isTooOld, OLDEST_PEER } from '../metadata/features.ts'
import type { NodeSetup } from './setup.ts'
import { until } from './until.ts'

/** A new controller grants each broker a whole session again. */
const MAX_SESSIONS = 3
const CATCH_UP_MS = 3000

/** This node's controller, if any, must hear the other brokers' heartbeats by now. @throws {RegistrationError} */
export async function refuseOldBrokers(node: NodeSetup, { metadata }: ControlPlane): Promise<void> {
  const { clock } = node.host
  const runningIds = () =>
    [...metadata.image.brokers.values()]
      .filter((broker) => !broker.fenced && isTooOld(broker) && nodeOf(broker.id) !== nodeOf(node.nodeId))
      .map(({ id }) => id)
  if (runningIds().length === 0) return
  const limitMs = MAX_SESSIONS * node.config.get('broker.session.timeout.ms')
  let sinceMs = clock.monotonic()
  await until(node, `the sessions of brokers older than release ${OLDEST_PEER} to end`, async () => {
    // No session ends without a controller.
    if (!(await metadata.catchUp(CATCH_UP_MS))) sinceMs = clock.monotonic()
    const ids = runningIds()
    if (ids.length === 0 || clock.monotonic() - sinceMs < limitMs) return ids.length === 0
    const advice = `upgrade every node to ${OLDEST_PEER} first, or stop them all before you start this release`
    throw new RegistrationError(`broker ${ids.join(', ')} runs a release before ${OLDEST_PEER}: ${advice}`)
  })
}

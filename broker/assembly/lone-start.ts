// A node that starts as its own controller cannot tell whether the other nodes have seen newer metadata, such as a
// longer retention. They would refuse its metadata then, so it deletes no records until one of them runs on it.

import { every } from '../../host/scheduling/every.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import type { NodeSetup } from './setup.ts'

const CHECK_INTERVAL_MS = 1000
/** The others may be gone for good, and the disk must not fill. An objection keeps the hold beyond this time. */
const MAX_HOLD_MS = 3_600_000

/** To be called once the metadata is loaded, and before the logs are opened. */
export function holdWhileAlone({ host, config, nodeId, shutdownHooks }: NodeSetup, control: ControlPlane): void {
  const startedMs = host.clock.monotonic()
  const startOffset = control.metadata.image.offset
  const isOther = (brokerId: number) => brokerId >= 0 && nodeOf(brokerId) !== nodeOf(nodeId)
  const isAlone = (elapsedMs: number): boolean => {
    const others = [...control.metadata.image.brokers.values()].filter(({ id }) => isOther(id))
    if (others.length === 0 || isOther(control.channel.controllerId)) return false
    // A broker that is down stays unfenced until the session from before this start has expired.
    const haveSessionsExpired = elapsedMs > 2 * config.get('broker.session.timeout.ms')
    return !others.some(({ fenced, epoch }) => !fenced && (epoch > startOffset || haveSessionsExpired))
  }
  if (!isAlone(0)) return
  config.setAlone(true)
  const timer = every(host.timers, CHECK_INTERVAL_MS, () => {
    const elapsedMs = host.clock.monotonic() - startedMs
    if (isAlone(elapsedMs) && (elapsedMs < MAX_HOLD_MS || control.doubt !== null)) return
    timer.cancel()
    config.setAlone(false)
  })
  shutdownHooks.push(() => timer.cancel())
}

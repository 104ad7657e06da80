// The first nodes that start cannot tell whether the absent ones have seen newer metadata, such as a longer retention
// or a revoked ACL. A node that has would refuse this metadata, so every other node that runs on it is a witness.
//
//   alone ── one witness ──▶ incomplete ── all nodes are witnesses, or one has ended its own wait ──▶ confirmed
//
// A node pauses retention and compaction until it is confirmed, and the operator can confirm it at any time. With
// milena.lone.start.wait it admits only brokers and super users while it is alone, and with milena.lone.start.wait.all
// until it is confirmed. Without either, one witness confirms.

import { every } from '../../host/scheduling/every.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import { bool, versions } from '../../protocol/schema.ts'
import type { StartState } from '../config/broker-config.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { isKafka } from '../metadata/features.ts'
import { directCall, type PrivateCalls, UNKNOWN_CALL } from '../network/peers/private-calls.ts'
import type { NodeSetup } from './setup.ts'

const CHECK_INTERVAL_MS = 500
/** An incomplete cluster may wait for days, and all of its brokers ask each other. */
const REPEAT_INTERVAL_MS = 5000
const CALL_TIMEOUT_MS = 2000
/** By default, a node must not fill its disk if the others are gone for good. An objection lifts the limit. */
const MAX_HOLD_MS = 3_600_000

/** A broker responds only if its metadata has the caller's registration, so any response makes its node a witness. */
const AwaitsNodes = directCall('AwaitsNodes', versions(0, 0, { flexible: 0 }), {}, { awaitsNodes: bool() })

/** To be called once the metadata is loaded, and before the broker registers. */
export function holdWhileAlone(node: NodeSetup, control: ControlPlane, calls: PrivateCalls): void {
  const { host, config, nodeId, shutdownHooks } = node
  const { metadata, channel } = control
  const isStrict = config.get('milena.lone.start.wait') || config.get('milena.lone.start.wait.all')
  const startedMs = host.clock.monotonic()
  const startOffset = metadata.image.offset
  const witnesses = new Set<number>()
  const respondedMs = new Map<number, number>()
  const isOther = (brokerId: number) => brokerId >= 0 && nodeOf(brokerId) !== nodeOf(nodeId)
  const hasRegisteredAnew = (brokerId: number) => (metadata.image.brokers.get(brokerId)?.epoch ?? -1) > startOffset
  const currentState = (): StartState => {
    const others = [...metadata.image.brokers.values()].filter((one) => isOther(one.id) && !isKafka(one))
    if (isOther(channel.controllerId)) witnesses.add(nodeOf(channel.controllerId))
    for (const { id, fenced } of others) if (!fenced && hasRegisteredAnew(id)) witnesses.add(nodeOf(id))
    if (others.every(({ id }) => witnesses.has(nodeOf(id)))) return 'confirmed'
    if (witnesses.size === 0) return 'alone'
    return isStrict && channel.isKafka !== true ? 'incomplete' : 'confirmed'
  }
  calls.serve(AwaitsNodes, () => ({ awaitsNodes: config.awaitsNodes }))
  config.setStartState(currentState())
  if (!config.awaitsNodes) return
  const review = (): void => {
    if (!config.awaitsNodes) return
    const givesUp = !isStrict && control.doubt === null && host.clock.monotonic() - startedMs >= MAX_HOLD_MS
    config.setStartState(givesUp ? 'confirmed' : currentState())
  }
  const ask = async (brokerId: number): Promise<void> => {
    if (host.clock.monotonic() < (respondedMs.get(brokerId) ?? Number.NEGATIVE_INFINITY) + REPEAT_INTERVAL_MS) return
    const response = await calls.attempt(brokerId, AwaitsNodes, {}, CALL_TIMEOUT_MS)
    if (response === null) return
    if (isOther(brokerId)) {
      witnesses.add(nodeOf(brokerId))
      respondedMs.set(brokerId, host.clock.monotonic())
    }
    // This is also how the operator's confirmation spreads from the one broker that it reaches. A node of 0.4 lacks the
    // call, and never waits.
    if (response === UNKNOWN_CALL || !response.awaitsNodes) config.setStartState('confirmed')
    else review()
  }
  metadata.subscribe(review)
  const timer = every(host.timers, CHECK_INTERVAL_MS, () => {
    review()
    if (!config.awaitsNodes) timer.cancel()
    else if (hasRegisteredAnew(nodeId)) {
      for (const { id, fenced } of metadata.image.brokers.values()) if (id !== nodeId && !fenced) void ask(id)
    }
  })
  shutdownHooks.push(() => timer.cancel())
}

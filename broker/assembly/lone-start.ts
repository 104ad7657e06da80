// The first nodes that start cannot tell whether the absent ones have seen newer metadata, such as a longer retention
// or a revoked ACL. A node that has would refuse this metadata. So each node that runs on it votes for it, provided
// that the node has its own copy to compare it with. The brokers of one node share a vote.
//
//   alone ── two votes ──▶ incomplete ── a majority votes, no node is absent, or one has ended its wait ──▶ confirmed
//
// A node deletes nothing until it is confirmed (config/confirmation.ts), and the operator can confirm it at any time.
// While it is alone, it admits only brokers and super users. With milena.lone.start.wait.all it does so until it is
// confirmed, and a majority is not enough.

import { every } from '../../host/scheduling/every.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { nodeOf } from '../../protocol/broker-ids.ts'
import { bool, int8, versions } from '../../protocol/schema.ts'
import type { StartState } from '../config/confirmation.ts'
import type { ControlPlane } from '../controller/backends/control-plane.ts'
import { isKafka } from '../metadata/features.ts'
import { directCall, type PrivateCalls } from '../network/peers/private-calls.ts'
import type { NodeSetup } from './setup.ts'

const CHECK_INTERVAL_MS = 500
const START_INTERVAL_MS = 10
/** An incomplete cluster may wait for days, and all of its brokers ask each other. */
const REPEAT_INTERVAL_MS = 5000
const CALL_TIMEOUT_MS = 2000

/**
 * A controller that is no broker does not say whether it has a copy. It lets clients in as a second node, but is no
 * part of a majority.
 */
const VOTE = { none: 0, unknown: 1, given: 2 } as const

/** A broker responds only if its metadata has the caller's registration, so any response shows that it runs on it. */
const AwaitsNodes = directCall(
  'AwaitsNodes',
  versions(1, 1, { flexible: 1 }),
  {},
  { awaitsNodes: bool(), vote: int8() },
)

/**
 * To be called once the metadata is loaded, and before the broker registers. The returned function gives the running
 * brokers a moment to vote, so that a node which restarts in a running cluster admits clients when its start has ended.
 */
export function holdWhileAlone(node: NodeSetup, control: ControlPlane, calls: PrivateCalls): () => Promise<void> {
  const { host, config, nodeId, shutdownHooks } = node
  const { metadata, channel, seen } = control
  const { confirmation } = config
  const waitsForAll = config.get('milena.lone.start.wait.all')
  const { offset: startOffset, topics: startTopics } = metadata.image
  /** By node id, for the nodes that are known to run on this metadata. */
  const votes = new Map<number, number>()
  /** By broker epoch, so that a broker that has restarted is asked at once. */
  const nextCallMs = new Map<bigint, number>()
  /** A node has refused this metadata, which outweighs this node's copy. */
  let isRefused = false
  const ownVote = () => (seen.hasOwnCopy && !isRefused ? VOTE.given : VOTE.none)
  const note = (brokerId: number, vote: number) =>
    votes.set(nodeOf(brokerId), Math.max(vote, votes.get(nodeOf(brokerId)) ?? vote))
  const hasRegisteredAnew = (brokerId: number) => (metadata.image.brokers.get(brokerId)?.epoch ?? -1) > startOffset

  const currentState = (): StartState => {
    const { brokers } = metadata.image
    const { controllerId } = channel
    isRefused ||= control.staleReason !== null
    if (channel.isKafka === true) return 'confirmed'
    const members = [...brokers.values()].filter((one) => !isKafka(one))
    const nodeIds = [...new Set([nodeId, ...members.map(({ id }) => id)].map(nodeOf))]
    note(nodeId, ownVote())
    if (isRefused) votes.set(nodeOf(nodeId), VOTE.none)
    if (controllerId >= 0) note(controllerId, nodeIds.includes(nodeOf(controllerId)) ? VOTE.none : VOTE.unknown)
    for (const { id, fenced } of members) if (!fenced && hasRegisteredAnew(id)) note(id, VOTE.none)
    if (nodeIds.every((id) => votes.has(id))) return 'confirmed'
    const voterCount = nodeIds.filter((id) => votes.get(id) === VOTE.given).length
    if (!waitsForAll && 2 * voterCount > nodeIds.length) return 'confirmed'
    return [...votes.values()].filter((vote) => vote !== VOTE.none).length < 2 ? 'alone' : 'incomplete'
  }

  const ask = async (brokerId: number, epoch: bigint): Promise<void> => {
    if (host.clock.monotonic() < (nextCallMs.get(epoch) ?? Number.NEGATIVE_INFINITY)) return
    nextCallMs.set(epoch, Number.POSITIVE_INFINITY)
    const response = await calls.toBroker(brokerId, AwaitsNodes, {}, CALL_TIMEOUT_MS)
    nextCallMs.set(epoch, host.clock.monotonic() + (response === null ? 0 : REPEAT_INTERVAL_MS))
    if (response === null) return
    // This is also how the operator's confirmation spreads from the one broker that it reaches.
    if (!response.awaitsNodes) confirmation.setStartState('confirmed')
    else note(brokerId, response.vote)
    review()
  }

  const review = (): void => {
    if (confirmation.awaitsNodes) confirmation.setStartState(currentState())
    if (!confirmation.awaitsNodes) {
      timer.cancel()
      seen.confirm()
    } else if (hasRegisteredAnew(nodeId)) {
      for (const { id, epoch, fenced } of metadata.image.brokers.values()) {
        if (id !== nodeId && !fenced) void ask(id, epoch)
      }
    }
  }

  calls.serve(AwaitsNodes, () => ({ awaitsNodes: confirmation.awaitsNodes, vote: ownVote() }))
  confirmation.setStartState(currentState(), (name) => startTopics.byName(name) !== undefined)
  if (!confirmation.awaitsNodes) {
    seen.confirm()
    return async () => {}
  }
  const timer = every(host.timers, CHECK_INTERVAL_MS, review)
  metadata.subscribe(review)
  shutdownHooks.push(() => timer.cancel())
  return async () => {
    const endMs = host.clock.monotonic() + CALL_TIMEOUT_MS
    const mayBeAnswered = () =>
      [...metadata.image.brokers.values()].some(({ id, fenced }) => !fenced && nodeOf(id) !== nodeOf(nodeId))
    while (confirmation.startState === 'alone' && mayBeAnswered() && host.clock.monotonic() < endMs) {
      review()
      await sleep(host.timers, START_INTERVAL_MS)
    }
  }
}

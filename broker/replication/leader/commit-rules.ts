// Assertions for the simulation (Host.verify): a committed record is on enough disks, and on that of every replica that
// could be elected. Followers note what they hold in a ledger that all machines share, so a leader is checked against
// their logs, and not against its own idea of them. docs/internals/safety-rules.md lists all such rules.

import type { Host } from '../../../host/host.ts'
import type { Inspection } from '../../../host/inspection.ts'
import { countNodes } from '../../../protocol/broker-ids.ts'
import { restoredMinimum } from '../../controller/balance/restored-replicas.ts'
import type { ClusterState } from '../../controller/partitions/partition-change.ts'
import { nameOf, type Replica, type ReplicaRules } from '../role.ts'
import type { Assignment } from './isr.ts'

class Ledger {
  /** By `keyOf`: the highest offset up to which the follower has had the log when it fetched. */
  readonly heldOffsets = new Map<string, number>()
  /** By the `keyOf` a leader: its high watermark, once that has risen in its epoch. */
  readonly committedOffsets = new Map<string, number>()
  /** Any other follower is a test that sends fetches itself, and has no log. */
  readonly brokerIds = new Set<number>()
}

export class CommitRules implements ReplicaRules {
  readonly #verify: NonNullable<Host['verify']>
  readonly #state: () => ClusterState

  constructor(verify: NonNullable<Host['verify']>, nodeId: number, state: () => ClusterState) {
    this.#verify = verify
    this.#state = state
    verify((inspection) => void inspection.shared(Ledger).brokerIds.add(nodeId))
  }

  /** A follower acknowledges only what it has fsynced. `offset` is null for a fetch that continues a copy. */
  onFetch(replica: Replica, leaderEpoch: number, offset: number | null): void {
    this.#verify((inspection) => {
      const heldOffset = heldOffsetOf(replica)
      if (offset !== null && offset > heldOffset) fail(replica, `acknowledges ${offset}, and holds ${heldOffset}`)
      const { heldOffsets } = inspection.shared(Ledger)
      const key = keyOf(replica, leaderEpoch)
      heldOffsets.set(key, Math.max(heldOffset, heldOffsets.get(key) ?? 0))
    })
  }

  /** A leader confirms a write with acks=all only once it is visible, and on the leader's own disk. */
  onAcknowledged(replica: Replica, offset: number): void {
    this.#verify(() => {
      const limit = Math.min(heldOffsetOf(replica), replica.log.highWatermark)
      if (offset > limit) fail(replica, `confirms ${offset}, and has committed only ${limit}`)
    })
  }

  /** The high watermark has risen. Each in-sync replica has the records, and there are enough of them. */
  onCommitted(replica: Replica, assignment: Assignment): void {
    this.#verify((inspection) => {
      const committedOffset = replica.log.highWatermark
      inspection.shared(Ledger).committedOffsets.set(keyOf(replica, assignment.leaderEpoch), committedOffset)
      const holds = (id: number) => holdsOffset(inspection, replica, assignment, id, committedOffset)
      const lacking = assignment.isr.filter((id) => !holds(id))
      if (lacking.length > 0) fail(replica, `commits ${committedOffset} without its in-sync replicas ${lacking}`)
      const copyCount = countNodes(assignment.replicas.filter(holds))
      const settled = assignment.replicas.filter((id) => !assignment.addingReplicas?.includes(id))
      // A restored partition begins with one replica, and is meant to have more.
      const factor = Math.max(countNodes(settled), restoredMinimum(this.#state(), replica.topic))
      const needed = Math.min(replica.log.config.minInsyncReplicas, factor)
      if (copyCount < needed) fail(replica, `commits ${committedOffset} on ${copyCount} of ${needed} disks`)
    })
  }

  /** Whichever replica the metadata lists as electable has all that is committed, also by earlier leaders. */
  onAssignment(replica: Replica, assignment: Assignment, former: Assignment, epochStartOffset: number): void {
    this.#verify((inspection) => {
      const { leaderEpoch, isr, eligibleLeaderReplicas = [], lastKnownElr = [] } = assignment
      const committedOffset = inspection.shared(Ledger).committedOffsets.get(keyOf(replica, leaderEpoch)) ?? 0
      for (const id of [...isr, ...eligibleLeaderReplicas, ...lastKnownElr]) {
        const hasJoined = leaderEpoch === former.leaderEpoch && isr.includes(id) && !former.isr.includes(id)
        const offset = hasJoined ? Math.max(epochStartOffset, committedOffset) : committedOffset
        if (holdsOffset(inspection, replica, assignment, id, offset)) continue
        fail(replica, `may elect broker ${id}, which lacks records below ${offset}`)
      }
    })
  }
}

function holdsOffset(inspection: Inspection, leader: Replica, state: Assignment, id: number, offset: number): boolean {
  const { heldOffsets, brokerIds } = inspection.shared(Ledger)
  if (id === leader.broker.nodeId || !brokerIds.has(id)) return true
  return (heldOffsets.get(keyOf(leader, state.leaderEpoch, id)) ?? 0) >= offset
}

/** Storage checks the durable end offset against the medium (storage/durability/sync-rules.ts). */
const heldOffsetOf = ({ log }: Replica): number =>
  log.config.flushOnAcksAll ? log.durableEndOffset : log.writtenEndOffset

const keyOf = ({ topicId, index, broker }: Replica, leaderEpoch: number, brokerId = broker.nodeId): string =>
  `${topicId}-${index} ${leaderEpoch} ${brokerId}`

function fail(replica: Replica, fact: string): never {
  throw new Error(`assertion: ${nameOf(replica)} on broker ${replica.broker.nodeId} ${fact}`)
}

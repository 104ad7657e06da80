// One state of the exploration: the replicas, the controller, and the messages that have been held up.

import type { LossReason } from '../../../broker/replication/elections/log-comparison.ts'
import { NODE_IDS } from './layout.ts'
import { type Acknowledgement, Leadership } from './leadership.ts'
import { Log } from './logs.ts'
import { type Decided, type IsrRequest, Metadata } from './metadata.ts'

/** What a node with late metadata has missed. It applies all of that as one delta. */
export interface Backlog extends Pick<Decided, 'newLeaderEpochs' | 'newPartitionEpochs'> {
  /** A broker's id for each of its registrations. */
  readonly registeredIds: readonly number[]
}

/** A response to DescribeLogEnds. */
export interface Description {
  readonly log: Log
  readonly highWatermark: number
  readonly isSuperset: boolean
  readonly hasLoss: boolean
}

/** The fields of the product's `Election`. Each set has the bit `1 << id` for its brokers. */
export interface Election {
  /** By broker id. */
  readonly responses: readonly (Description | 'silent' | undefined)[]
  /** The replica that is being copied, or 0. */
  readonly sourceId: number
  readonly copiedFromOffset: number
  readonly sources: number
  readonly failures: number
  readonly copied: number
}

export interface Fetch extends Acknowledgement {
  /** It is no fetch, but a ReportDurable call. */
  readonly isReport: boolean
  readonly leaderId: number
  readonly leaderEpoch: number
  /** The follower's log when it sent the fetch. */
  readonly log: Log
}

/** A node and its replica. All fields hold immutable values, so that a shallow copy is a whole one. */
export function newNode(id: number, log: Log, durableEndOffset: number, highWatermark: number) {
  return {
    id,
    log,
    durableEndOffset,
    highWatermark,
    isRunning: false,
    hasStoppedCleanly: false,
    metadata: Metadata.initial,
    leaderEpoch: 0,
    /** New metadata goes into `backlog` instead of being applied at once. */
    isLate: false,
    backlog: null as Backlog | null,
    /** The node has a new disk, and does not begin an empty log until another replica is elected. */
    isLogMissing: false,
    lossReason: null as LossReason | null,
    knownEndOffset: 0,
    election: null as Election | null,
    leadership: null as Leadership | null,
  }
}

export type Node = ReturnType<typeof newNode>

export class World {
  nodes: Node[]
  metadata = Metadata.initial
  leaderEpoch = 0
  /** The records below any leader's high watermark, now or earlier. Producers may have been told of all of them. */
  acknowledged = Log.empty
  lateFetch: Fetch | null = null
  lateRequest: IsrRequest | null = null
  /** The node whose disk has lost records, until it is in sync again; otherwise 0. */
  lossId = 0
  isLossSilent = false
  /** The leader whose proposal has made it the only copy, as min.insync.replicas=1 allows; otherwise 0. */
  onlyCopyId = 0
  /** Set by a step that has done something forbidden. */
  violation: string | null = null

  constructor(nodes: Node[]) {
    this.nodes = nodes
  }

  /** All replicas run, and are empty and in sync. */
  static initial(): World {
    const world = new World(NODE_IDS.map((id) => ({ ...newNode(id, Log.empty, 0, 0), isRunning: true })))
    const { leader } = world.metadata.partition
    world.node(leader).leadership = Leadership.begin(leader, world.metadata, 0)
    return world
  }

  node(id: number): Node {
    return this.nodes[id - 1]!
  }

  copy(): World {
    const copy = new World(this.nodes.map((node) => ({ ...node })))
    copy.metadata = this.metadata
    copy.leaderEpoch = this.leaderEpoch
    copy.acknowledged = this.acknowledged
    copy.lateFetch = this.lateFetch
    copy.lateRequest = this.lateRequest
    copy.lossId = this.lossId
    copy.isLossSilent = this.isLossSilent
    copy.onlyCopyId = this.onlyCopyId
    return copy
  }

  /** The number of different records in the logs. */
  get recordCount(): number {
    const [first, second, third = Log.empty] = this.nodes.map(({ log }) => log)
    const shared = first.sharedCount(second) + Math.max(third.sharedCount(first), third.sharedCount(second))
    return first.endOffset + second.endOffset + third.endOffset - shared
  }

  toString(): string {
    const controller = `epoch ${this.leaderEpoch}, ${this.metadata}; acknowledged ${this.acknowledged}`
    return `${controller}\n${this.nodes.map(describe).join('; ')}`
  }
}

function describe({ id, log, durableEndOffset, highWatermark, isRunning, ...node }: Node): string {
  const proposal = node.leadership?.isr.proposal
  const facts = [
    `${id}: ${log}`,
    durableEndOffset < log.endOffset && `durable ${durableEndOffset}`,
    highWatermark > 0 && `high watermark ${highWatermark}`,
    !isRunning && 'down',
    node.isLogMissing ? 'missing' : node.lossReason,
    node.election && 'elected',
    node.leadership && `leads in epoch ${node.leaderEpoch}`,
    proposal && `proposes [${proposal.members.map(({ brokerId }) => brokerId)}]`,
    node.backlog && `still sees ${node.metadata.roles}`,
  ]
  return facts.filter(Boolean).join(', ')
}

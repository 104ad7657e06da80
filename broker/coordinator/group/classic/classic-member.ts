// A member of a classic group. The fields up to `assignment` are in the log, and the others exist only in memory.

import { heapSizeOf, textSize } from '../../../../host/memory/heap-size.ts'
import type { ResponseInputOf } from '../../../../protocol/apis.ts'
import type { Reply } from '../../runtime/reply.ts'

export type JoinReply = Reply<ResponseInputOf<'JoinGroup'>>
export type SyncReply = Reply<ResponseInputOf<'SyncGroup'>>

/** An assignment protocol that a member supports, with the metadata that the leader gets if it is selected. */
export interface MemberProtocol {
  readonly name: string
  readonly metadata: Uint8Array
}

export interface MemberInput {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: number
  readonly sessionTimeoutMs: number
  readonly protocols: readonly MemberProtocol[]
}

export const EMPTY_BYTES = new Uint8Array(0)

export class ClassicMember {
  readonly memberId: string
  /** Only a static member has this id. It keeps its assignment if it returns within its session timeout. */
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  /** The protocols are in the member's order of preference. After a load, only the group's protocol is known. */
  protocols: readonly MemberProtocol[]
  assignment: Uint8Array = EMPTY_BYTES

  /** The member has not completed a rebalance yet, so it can expire even while its JoinGroup is parked. */
  isNew = false
  /** The member's parked JoinGroup, while the group waits for the other members. */
  join: JoinReply | null = null
  /** The member's parked SyncGroup, while the leader computes the assignment. */
  sync: SyncReply | null = null

  constructor(input: MemberInput) {
    this.memberId = input.memberId
    this.groupInstanceId = input.groupInstanceId
    this.clientId = input.clientId
    this.clientHost = input.clientHost
    this.rebalanceTimeoutMs = input.rebalanceTimeoutMs
    this.sessionTimeoutMs = input.sessionTimeoutMs
    this.protocols = input.protocols
  }

  /** What the member's join has left in the heap. The member id counts with the session's timer. */
  get joinedSize(): number {
    const idsSize = textSize(this.clientId) + textSize(this.groupInstanceId ?? '')
    return idsSize + heapSizeOf(this.protocols)
  }

  get isStatic(): boolean {
    return this.groupInstanceId !== null
  }

  /** A member whose request is parked need not send heartbeats meanwhile: its next request proves that it is alive. */
  get isExcusedFromHeartbeat(): boolean {
    return !this.isNew && (this.join !== null || this.sync !== null)
  }

  metadata(protocolName: string): Uint8Array {
    const protocol = this.protocols.find(({ name }) => name === protocolName)
    if (protocol === undefined) throw new Error(`assertion: member ${this.memberId} does not support ${protocolName}`)
    return protocol.metadata
  }

  supports(protocolName: string): boolean {
    return this.protocols.some(({ name }) => name === protocolName)
  }

  /** Whether the member has exactly these protocols, in this order and with this metadata. */
  matches(protocols: readonly MemberProtocol[]): boolean {
    if (protocols.length !== this.protocols.length) return false
    return this.protocols.every((own, index) => {
      const other = protocols[index]!
      return own.name === other.name && Buffer.compare(own.metadata, other.metadata) === 0
    })
  }
}

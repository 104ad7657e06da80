// A member with the classic protocol. It gives up all its partitions before it joins again.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
} from '../../../../protocol/messages/groups/consumer-protocol.ts'
import type { Requester } from '../../routing-client.ts'
import { shuffled } from '../faults.ts'
import {
  isAccepted,
  Member,
  PARTITIONS,
  REBALANCE_TIMEOUT_MS,
  SESSION_TIMEOUT_MS,
  TOPIC,
  UNKNOWN_MEMBER,
} from './member.ts'

const VERSION_0 = Uint8Array.of(0, 0)
const SUBSCRIPTION = Buffer.concat([
  VERSION_0,
  ConsumerProtocolSubscription.encodeBytes({ topics: [TOPIC], userData: null }, 0),
])

function encodeAssignment(partitions: number[]): Uint8Array {
  const assignment = { assignedPartitions: [{ topic: TOPIC, partitions }], userData: null }
  return Buffer.concat([VERSION_0, ConsumerProtocolAssignment.encodeBytes(assignment, 0)])
}

function decodeAssignment(bytes: Uint8Array): readonly number[] {
  if (bytes.length === 0) return []
  return ConsumerProtocolAssignment.decode(bytes.subarray(VERSION_0.length), 0).assignedPartitions[0]?.partitions ?? []
}

export class ClassicMember extends Member {
  #memberId = ''

  get #identity() {
    return { groupId: this.history.groupId, memberId: this.#memberId, groupInstanceId: this.instanceId }
  }

  protected async participate(client: Requester): Promise<void> {
    if (this.claim !== null) {
      const request = { ...this.#identity, generationId: this.claim.generation }
      if (this.#isAccepted('Heartbeat', await this.responseOf(client, 'Heartbeat', 4, request))) return
      this.dropClaim()
    }
    await this.#join(client)
  }

  async #join(client: Requester): Promise<void> {
    const joined = await this.responseOf(client, 'JoinGroup', 9, {
      ...this.#identity,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: SUBSCRIPTION }],
    })
    const isIdGiven = joined.errorCode === ErrorCode.MEMBER_ID_REQUIRED
    if (!isIdGiven && !this.#isAccepted('JoinGroup', joined)) return
    this.#memberId = joined.memberId
    if (isIdGiven) return await this.#join(client)
    // Only the leader is told the members. Its random order makes two assignments of one generation differ.
    const members = joined.skipAssignment ? [] : shuffled(joined.members, this.random)
    const assignments = members.map(({ memberId }, index) => {
      return { memberId, assignment: encodeAssignment(PARTITIONS.filter((one) => one % members.length === index)) }
    })
    const { generationId: generation, memberId, protocolType, protocolName } = joined
    const request = { ...this.#identity, generationId: generation, protocolType, protocolName, assignments }
    const synced = await this.responseOf(client, 'SyncGroup', 5, request)
    if (!this.#isAccepted('SyncGroup', synced)) return
    this.assign({ memberId, instanceId: this.instanceId, generation, partitions: decodeAssignment(synced.assignment) })
  }

  #isAccepted(api: string, { errorCode }: { errorCode: number }): boolean {
    if (UNKNOWN_MEMBER.includes(errorCode)) this.restart()
    return isAccepted(api, errorCode)
  }

  protected async leave(client: Requester): Promise<void> {
    const { groupId, ...member } = this.#identity
    const { errorCode } = await this.responseOf(client, 'LeaveGroup', 5, { groupId, members: [member] })
    isAccepted('LeaveGroup', errorCode)
  }

  protected restart(): void {
    this.#memberId = ''
  }
}

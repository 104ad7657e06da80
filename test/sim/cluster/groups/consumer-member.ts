// A member with the protocol of KIP-848. It gives up a partition at once, and reports that in its next heartbeat.

import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { Requester } from '../../routing-client.ts'
import { isAccepted, Member, REBALANCE_TIMEOUT_MS, TOPIC } from './member.ts'

const LEAVE_EPOCH = -1
const LEAVE_STATIC_EPOCH = -2

export class ConsumerMember extends Member {
  #memberId = randomUuid(this.random)
  #topicId = ''
  /** All that the member has owned in its epoch. */
  #everOwned: readonly number[] = []
  /** What each heartbeat of this epoch has listed whose outcome is unknown. */
  #lostReports: (readonly number[])[] = []

  get #identity() {
    return { groupId: this.history.groupId, memberId: this.#memberId, instanceId: this.instanceId }
  }

  protected async participate(client: Requester): Promise<void> {
    const { claim, instanceId } = this
    const owned = claim?.partitions ?? []
    this.#lostReports.push(owned)
    const response = await this.responseOf(client, 'ConsumerGroupHeartbeat', 1, {
      ...this.#identity,
      memberEpoch: claim?.generation ?? 0,
      rebalanceTimeoutMs: REBALANCE_TIMEOUT_MS,
      subscribedTopicNames: [TOPIC],
      serverAssignor: claim === null ? this.random.pick([null, 'uniform', 'range']) : null,
      topicPartitions: owned.length > 0 ? [{ topicId: this.#topicId, partitions: [...owned] }] : [],
    })
    // A static member that has crashed keeps its instance id until its session ends.
    const { errorCode, memberEpoch: generation, assignment } = response
    const isMember = errorCode !== ErrorCode.UNRELEASED_INSTANCE_ID && isAccepted('ConsumerGroupHeartbeat', errorCode)
    this.#lostReports.pop()
    if (!isMember) return this.dropClaim()
    if (claim !== null && generation !== claim.generation) {
      this.dropClaim({ ...claim, partitions: this.#everOwned, unreported: [] })
      this.#lostReports = []
    }
    const [topic] = assignment!.topicPartitions
    const partitions = topic?.partitions ?? []
    this.#topicId = topic?.topicId ?? this.#topicId
    this.#everOwned = [...new Set([...(this.claim === null ? [] : this.#everOwned), ...partitions])]
    const unreported = partitions.filter((one) => this.#lostReports.some((report) => !report.includes(one)))
    this.assign({ memberId: this.#memberId, instanceId, generation, partitions, unreported })
  }

  protected async leave(client: Requester): Promise<void> {
    const willReturn = this.instanceId !== null && this.mood !== 'leaving'
    const request = { ...this.#identity, memberEpoch: willReturn ? LEAVE_STATIC_EPOCH : LEAVE_EPOCH }
    const { errorCode } = await this.responseOf(client, 'ConsumerGroupHeartbeat', 1, request)
    isAccepted('ConsumerGroupHeartbeat', errorCode)
  }

  protected restart(): void {
    this.#memberId = randomUuid(this.random)
    this.#lostReports = []
  }
}

// A consumer in a group, of either protocol. It reads no records: it keeps its membership, commits its partitions and
// fetches the group's offsets. While it is restless, it also stalls, leaves, or restarts without leaving. It keeps
// committing with the generations that it has had before, as a zombie would.

import { strict as assert } from 'node:assert'
import type { SeededRandom } from '../../../../host/simulated/random.ts'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import { type ClientSetting, LastingClient, Setback } from '../../lasting-client.ts'
import type { Requester } from '../../routing-client.ts'
import type { Claim, GroupHistory } from './history.ts'

export const TOPIC = 'consumed'
export const PARTITIONS = [0, 1, 2, 3, 4, 5]
export const SESSION_TIMEOUT_MS = 3000
/** A JoinGroup waits this long, so it must be below the client's request timeout. */
export const REBALANCE_TIMEOUT_MS = 2500
const MAX_FORMER_CLAIMS = 3

const RETRIABLE: readonly number[] = [
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.REQUEST_TIMED_OUT,
]

/** The coordinator does not know the member's id, or no longer does. */
export const UNKNOWN_MEMBER: readonly number[] = [
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_INSTANCE_ID,
  ErrorCode.GROUP_ID_NOT_FOUND,
]

export const OTHER_GENERATION: readonly number[] = [
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.STALE_MEMBER_EPOCH,
  ErrorCode.FENCED_MEMBER_EPOCH,
]

/** Returns false for one of the refusals. Throws a Setback if the outcome is unknown, and fails on any other error. */
export function isAccepted(api: string, errorCode: number, refusals = [...UNKNOWN_MEMBER, ...OTHER_GENERATION]) {
  if (RETRIABLE.includes(errorCode)) throw new Setback(errorName(errorCode))
  assert.ok(errorCode === ErrorCode.NONE || refusals.includes(errorCode), `${api} fails with ${errorName(errorCode)}`)
  return errorCode === ErrorCode.NONE
}

export interface MemberSetting extends ClientSetting {
  readonly history: GroupHistory
  readonly random: SeededRandom
  readonly isStatic: boolean
}

export abstract class Member extends LastingClient {
  mood: 'restless' | 'steady' | 'leaving' = 'restless'
  /** null while the member has no assignment. */
  claim: Claim | null = null
  /** The claim of the member's last acknowledged commit. */
  committed: Claim | null = null
  hasLeft = false
  protected readonly history: GroupHistory
  protected readonly random: SeededRandom
  protected readonly instanceId: string | null
  #formerClaims: Claim[] = []

  constructor(setting: MemberSetting) {
    super(setting)
    this.history = setting.history
    this.random = setting.random
    this.instanceId = setting.isStatic ? setting.name : null
  }

  /** Joins the group, or sends a heartbeat. */
  protected abstract participate(client: Requester): Promise<void>
  protected abstract leave(client: Requester): Promise<void>
  /** Forgets the member id, as a new process would. */
  protected abstract restart(): void

  protected assign(claim: Claim): void {
    this.history.onAssigned(claim)
    const isSame = ({ memberId, generation }: Claim) => memberId === claim.memberId && generation === claim.generation
    this.#formerClaims = this.#formerClaims.filter((former) => !isSame(former))
    this.claim = claim
  }

  /** `former` is what a zombie goes on to commit. */
  protected dropClaim(former = this.claim): void {
    if (former !== null) this.#formerClaims = [former, ...this.#formerClaims].slice(0, MAX_FORMER_CLAIMS)
    this.claim = null
  }

  protected onConnected(client: Requester): void {
    this.#work(client).catch((error: unknown) => {
      if (error instanceof Setback) this.reconnect(client)
      else this.fault ??= error
    })
  }

  async #work(client: Requester): Promise<void> {
    const { random } = this
    // A new commit would hide the loss of an earlier one, so a new connection begins with a fetch.
    await this.#fetchOffsets(client)
    while (this.mood !== 'leaving' && !this.isStopped) {
      await this.participate(client)
      await new Promise<void>((resolve) => this.later(resolve))
      if (this.mood === 'restless' && this.claim !== null && random.chance(0.1)) await this.#misbehave(client)
      if (random.chance(0.2)) await this.#fetchOffsets(client)
      if (this.#formerClaims.length > 0 && random.chance(0.4))
        await this.#commit(client, random.pick(this.#formerClaims))
      if (this.claim !== null) await this.#commit(client, this.claim)
    }
    await this.leave(client)
    this.hasLeft = true
    this.stop()
  }

  async #misbehave(client: Requester): Promise<void> {
    const how = this.random.pick(['stall', 'crash', 'leave', 'leave', 'leave'])
    const stallMs = 1.5 * SESSION_TIMEOUT_MS * this.random.fraction()
    if (how === 'stall') return await new Promise<void>((resolve) => this.host.timers.after(stallMs, resolve))
    try {
      if (how === 'leave') await this.leave(client)
    } finally {
      this.dropClaim()
      this.restart()
    }
  }

  async #commit(client: Requester, claim: Claim): Promise<void> {
    if (claim.partitions.length === 0) return
    const commit = this.history.beginCommit(claim)
    const { topics } = await this.responseOf(
      client,
      'OffsetCommit',
      9,
      commitRequest(this.history, claim, commit.offset),
    )
    const [errorCode, ...others] = new Set(topics[0]!.partitions.map((partition) => partition.errorCode))
    assert.deepEqual(others, [], 'the partitions of a commit have the same outcome')
    if (!isAccepted('OffsetCommit', errorCode!)) return this.history.onRefused(commit)
    this.history.onAcknowledged(commit)
    if (claim === this.claim) this.committed = claim
  }

  #fetchOffsets(client: Requester): Promise<void> {
    return fetchOffsets(client, this.history)
  }
}

export function commitRequest({ groupId }: GroupHistory, claim: Claim, offset: number) {
  const committed = { committedOffset: BigInt(offset), committedMetadata: null }
  const partitions = claim.partitions.map((partitionIndex) => ({ partitionIndex, ...committed }))
  const { memberId, instanceId: groupInstanceId, generation: generationIdOrMemberEpoch } = claim
  return { groupId, memberId, groupInstanceId, generationIdOrMemberEpoch, topics: [{ name: TOPIC, partitions }] }
}

/** Checks the offsets of all partitions, or throws a Setback. */
export async function fetchOffsets(client: Requester, history: GroupHistory): Promise<void> {
  const groups = [{ groupId: history.groupId, topics: [{ name: TOPIC, partitionIndexes: PARTITIONS }] }]
  const check = history.beginFetch()
  const group = (await client.send('OffsetFetch', 8, { groups, requireStable: false }))?.groups[0]
  if (group === undefined) throw new Setback('the connection is lost')
  isAccepted('OffsetFetch', group.errorCode, [])
  for (const { partitionIndex, committedOffset, errorCode } of group.topics[0]!.partitions) {
    if (isAccepted('OffsetFetch', errorCode, [])) check(partitionIndex, Number(committedOffset))
  }
}

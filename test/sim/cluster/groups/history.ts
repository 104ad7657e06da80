// What the members of one consumer group were told, and the checks of it:
//
//   - No partition has two owners in one generation. With the protocol of KIP-848, the member epoch is the generation.
//   - Once a partition has another owner in a later generation, its former owner cannot commit it.
//   - A fetched offset is never that of a refused commit, or of one that an acknowledged commit has replaced.

import { strict as assert } from 'node:assert'

/** The partitions that a member believes to own. */
export interface Claim {
  readonly memberId: string
  readonly instanceId: string | null
  readonly generation: number
  readonly partitions: readonly number[]
  /** A lost heartbeat that does not list these may still arrive, and hand them over without a new epoch. */
  readonly unreported?: readonly number[]
}

export interface Commit {
  /** Each commit of the group has a higher offset than those sent before it. */
  readonly offset: number
  readonly partitions: readonly number[]
  /** Why the commit must be refused, if it must. */
  readonly fencing: string | undefined
  isRefused: boolean
  /** The last offset that was sent before the acknowledgement. Without one, the commit may take effect at any time. */
  acknowledgedAfter: number
}

export class GroupHistory {
  readonly counts = { generations: 0, memberCommits: 0, fencedCommits: 0, offsetFetches: 0 }
  readonly groupId: string
  readonly #hasOrderedGenerations: boolean
  /** By generation, and then by partition. */
  readonly #owners = new Map<number, Map<number, Claim>>()
  /** By offset. */
  readonly #commits: Commit[] = []
  /** By partition, the highest offset whose commit was acknowledged. */
  readonly #acknowledged = new Map<number, number>()

  /** A group that is empty when it changes its protocol counts its generations from the start again. */
  constructor(groupId: string, hasOrderedGenerations: boolean) {
    this.groupId = groupId
    this.#hasOrderedGenerations = hasOrderedGenerations
  }

  onAssigned(claim: Claim): void {
    if (!this.#hasOrderedGenerations) return
    const owners = this.#owners.get(claim.generation) ?? new Map<number, Claim>()
    this.counts.generations = this.#owners.set(claim.generation, owners).size
    for (const partition of claim.partitions) {
      const [owner, other] = [claim, owners.get(partition) ?? claim].map((one) => one.instanceId ?? one.memberId)
      const place = `partition ${partition} in generation ${claim.generation} of ${this.groupId}`
      assert.ok(owner === other, `both ${other} and ${owner} own ${place}`)
      owners.set(partition, claim)
    }
  }

  /** Call it just before the request is sent. */
  beginCommit(claim: Claim): Commit {
    const [offset, { partitions }] = [this.#commits.length, claim]
    const commit = {
      offset,
      partitions,
      fencing: this.#fencingOf(claim),
      isRefused: false,
      acknowledgedAfter: Infinity,
    }
    this.#commits.push(commit)
    return commit
  }

  #fencingOf({ memberId, generation, partitions, unreported = [] }: Claim): string | undefined {
    for (const [later, owners] of this.#owners) {
      for (const [partition, owner] of later > generation ? owners : []) {
        if (!partitions.includes(partition) || unreported.includes(partition) || owner.memberId === memberId) continue
        const successor = `${owner.memberId} has got it in generation ${later}`
        return `${memberId} commits partition ${partition} in generation ${generation}, after ${successor}`
      }
    }
    return undefined
  }

  onAcknowledged(commit: Commit): void {
    assert.ok(commit.fencing === undefined, `a fenced member of ${this.groupId} is not refused: ${commit.fencing}`)
    this.counts.memberCommits++
    commit.acknowledgedAfter = this.#commits.length - 1
    for (const partition of commit.partitions) {
      this.#acknowledged.set(partition, Math.max(commit.offset, this.#acknowledged.get(partition) ?? -1))
    }
  }

  onRefused(commit: Commit): void {
    commit.isRefused = true
    if (commit.fencing !== undefined) this.counts.fencedCommits++
  }

  /** Call it just before the request is sent. The result checks each partition of the response. */
  beginFetch(): (partition: number, offset: number) => void {
    const floors = new Map(this.#acknowledged)
    return (partition, offset) => {
      const [commit, floor = -1] = [this.#commits[offset], floors.get(partition)]
      const found = `${this.groupId} has offset ${offset} for partition ${partition}`
      const isCurrent = (commit?.acknowledgedAfter ?? -1) >= floor
      assert.ok(isCurrent, `an acknowledged commit is lost: ${found}, after the commit of ${floor}`)
      const isAllowed = commit?.partitions.includes(partition) && !commit.isRefused && commit.fencing === undefined
      assert.ok(offset === -1 || isAllowed, `${found}, which no owner has committed`)
      this.counts.offsetFetches++
    }
  }
}

// The groups that keep losing members to timeouts, for the list of problems.
//
// Consumers that are killed one after another must not count as such a loop. So after an eviction, the next one counts
// only if its member has joined since.

import type { Clock } from '../../../../host/host.ts'
import { heapSizeOf } from '../../../../host/memory/heap-size.ts'
import { keyPart } from '../../../../host/memory/text-key.ts'
import { type Pace, Streak } from '../../../../host/metrics/streak.ts'
import { clientOf, type GroupRequestContext } from './request-context.ts'

/** The pause is three times the default of max.poll.interval.ms. */
export const EVICTION_PACE: Pace = { lastingPeriods: 3, maxPauseMs: 900_000 }
/** While this many groups are tracked, the evictions of further groups are ignored. */
const MAX_GROUPS = 1000
/** So they are while the ids of the tracked groups and of their members take this many bytes. */
const MAX_SIZE = 8 * 1024 * 1024
/** At this limit, the connection that joined first is forgotten. */
const MAX_CONNECTIONS = 10_000
/** The reason with which Java's consumer leaves (KIP-800). */
const POLL_TIMEOUT = /poll timeout has expired/

export const EVICTION_REASONS = {
  session: 'it sent no heartbeat within its session timeout',
  rebalance: 'it did not finish a rebalance within max.poll.interval.ms',
  poll: 'it did not poll within max.poll.interval.ms',
  rejoin: 'it left and joined again, as a consumer does that exceeds max.poll.interval.ms',
} as const

export interface Eviction {
  readonly groupId: string
  readonly clientId: string
  readonly clientHost: string
  readonly reason: keyof typeof EVICTION_REASONS
}

interface Entry {
  readonly streak: Streak
  readonly last: Eviction
  /** The ids of the group's other members at that eviction. */
  readonly bystanders: Set<string>
  readonly size: number
}

interface Membership {
  /** Before this monotonic time, the member cannot have exceeded its poll interval. */
  readonly firstDeadlineMs: number
  hasLeft: boolean
}

type Connection = GroupRequestContext & { readonly connectionId: number }

const keyOf = ({ connectionId }: Connection, groupId: string): string => `${connectionId} ${keyPart(groupId)}`

export class Evictions {
  readonly #clock: Clock
  readonly #byGroup = new Map<string, Entry>()
  readonly #memberships = new Map<string, Membership>()
  #size = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Called when the coordinator removes a member after a timeout. */
  onTimeout(
    { groupId, members }: { readonly groupId: string; readonly members: { keys(): Iterable<string> } },
    { memberId, clientId, clientHost }: { memberId: string; clientId: string; clientHost: string },
    reason: Eviction['reason'],
  ): void {
    if (this.#byGroup.get(keyPart(groupId))?.bystanders.delete(memberId)) return
    this.#add({ groupId, clientId, clientHost, reason }, members.keys())?.bystanders.delete(memberId)
  }

  /** A consumer's rebalance timeout is its max.poll.interval.ms. */
  onJoin(connection: Connection, groupId: string, rebalanceTimeoutMs: number): void {
    const key = keyOf(connection, groupId)
    const memberships = this.#memberships
    const known = memberships.get(key)
    if (rebalanceTimeoutMs <= 0 || known?.hasLeft === false) return
    if (known !== undefined) this.#add({ groupId, ...clientOf(connection), reason: 'rejoin' })
    memberships.delete(key)
    if (memberships.size >= MAX_CONNECTIONS) memberships.delete(memberships.keys().next().value!)
    memberships.set(key, { firstDeadlineMs: this.#clock.monotonic() + rebalanceTimeoutMs, hasLeft: false })
  }

  /**
   * A consumer that exceeds its poll interval leaves by itself, and most give no reason. Unlike one that closes, it
   * joins again on the same connection at its next poll.
   */
  onLeave(connection: Connection, groupId: string, reason: string | null): void {
    const key = keyOf(connection, groupId)
    const known = this.#memberships.get(key)
    if (reason && POLL_TIMEOUT.test(reason)) this.#add({ groupId, ...clientOf(connection), reason: 'poll' })
    if (!reason && known !== undefined && this.#clock.monotonic() >= known.firstDeadlineMs) known.hasLeft = true
    else this.#memberships.delete(key)
  }

  /** The members of consumer and streams groups join with the epoch 0, and leave with a negative one. */
  onHeartbeat(connection: Connection, request: { groupId: string; memberEpoch: number; rebalanceTimeoutMs: number }) {
    if (request.memberEpoch === 0) this.onJoin(connection, request.groupId, request.rebalanceTimeoutMs)
    else if (request.memberEpoch < 0) this.onLeave(connection, request.groupId, null)
  }

  /** This must be called regularly, because it also removes the streaks that have ended. */
  *lasting(): Generator<Pick<Entry, 'streak' | 'last'>> {
    const nowMs = this.#clock.monotonic()
    for (const [key, entry] of this.#byGroup) {
      if (entry.streak.hasEnded(nowMs)) {
        this.#byGroup.delete(key)
        this.#size -= entry.size
      } else if (entry.streak.isLasting) yield entry
    }
  }

  #add(last: Eviction, memberIds: Iterable<string> = []): Entry | undefined {
    const [key, nowMs] = [keyPart(last.groupId), this.#clock.monotonic()]
    const { streak: known, size: knownSize = 0 } = this.#byGroup.get(key) ?? {}
    const bystanders = new Set(memberIds)
    const size = heapSizeOf(last) + heapSizeOf(bystanders)
    if (known === undefined && this.#byGroup.size >= MAX_GROUPS) return undefined
    if (this.#size + size - knownSize > MAX_SIZE) return undefined
    this.#size += size - knownSize
    const streak = known === undefined || known.hasEnded(nowMs) ? new Streak(EVICTION_PACE, nowMs) : known
    const entry = { streak, last, bystanders, size }
    streak.extend(nowMs)
    this.#byGroup.set(key, entry)
    return entry
  }
}

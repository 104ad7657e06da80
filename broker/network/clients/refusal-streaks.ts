// The one place that counts what a node keeps refusing, whatever the protocol. A streak is the refusals of one owner,
// which is a user or else an address, for one reason. The client id is no part of it, since many clients draw a new one
// at each start. A refusal that names something also counts in a streak for that name.
//
// A burst does not last, however large it is, and a client that fails once a minute does.

import type { Clock } from '../../../host/host.ts'
import { type Pace, Streak } from '../../../host/metrics/streak.ts'
import { isMarkedReason, PROBE_MARK } from '../../../host/probe-mark.ts'
import { type ClientIdentity, isLoggedIn, truncated } from './client.ts'

const PRUNE_MS = 10_000
/** It is below the five minutes at which clients refresh their metadata, also that of topics which are gone. */
export const MAX_PAUSE_MS = 150_000
const PACE: Pace = { lastingPeriods: 5, maxPauseMs: MAX_PAUSE_MS }
/** Users and addresses each. Further ones wait for room, because a fleet that took turns would never last. */
export const MAX_OWNERS = 200
export const MAX_STREAKS_OF_OWNER = 32

export interface Refusal {
  readonly of: 'connection' | 'request' | 'http' | 'node' | 'producer'
  /** It names no resource. */
  readonly reason: string
  /** `other` is an account, a path or a transactional id. */
  readonly subject?: { readonly type: 'topic' | 'group' | 'other'; readonly name: string } | undefined
  /** The subject does not exist. It is normal to ask for such things, so only the same one counts. */
  readonly isMissing?: boolean
  /** What the client was told. It can name anything. */
  readonly message?: string | undefined
}

export class RefusalStreak extends Streak {
  readonly key: string
  /** Both are the latest. */
  client: ClientIdentity
  refusal: Refusal

  constructor(key: string, client: ClientIdentity, refusal: Refusal, nowMs: number) {
    super(PACE, nowMs)
    this.key = key
    this.client = client
    this.refusal = refusal
  }

  add(client: ClientIdentity, refusal: Refusal, nowMs: number): void {
    this.client = client
    this.refusal = refusal
    this.extend(nowMs)
  }
}

/** By owner, and then by key. */
type Owners = Map<string, Map<string, RefusalStreak>>

export class RefusalStreaks {
  readonly #clock: Clock
  /** Two tables, so that those who have not logged in cannot keep out those who have. */
  readonly #ofUsers: Owners = new Map()
  readonly #ofStrangers: Owners = new Map()
  #prunedAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(client: ClientIdentity, { of, reason, subject, isMissing, message }: Refusal): void {
    if (client.clientId === PROBE_MARK || isMarkedReason(reason)) return
    const nowMs = this.#clock.monotonic()
    if (nowMs - this.#prunedAtMs >= PRUNE_MS) this.#prune(nowMs)
    const [owners, owner] = isLoggedIn(client) ? [this.#ofUsers, client.user!] : [this.#ofStrangers, client.address]
    if (owners.size >= MAX_OWNERS && !owners.has(owner)) return
    const streaks = owners.get(owner) ?? new Map<string, RefusalStreak>()
    owners.set(owner, streaks)
    const general = { of, reason: truncated(reason), message: message && truncated(message) }
    const key = reasonKey(general)
    // A restart of a fleet may fence each of its producers once, so only the same transactional id counts.
    const needsSameName = isMissing || of === 'producer'
    if (!needsSameName || subject === undefined) extend(streaks, key, client, general, nowMs)
    if (subject === undefined) return
    const { type, name } = subject
    // The rights on a name that is cut off are not those on the resource.
    if (type !== 'other' && name !== truncated(name)) return
    const named = { ...general, subject: { type, name: truncated(name) } }
    extend(streaks, `${key}\0${type}\0${named.subject.name}`, client, named, nowMs)
  }

  /** The lasting streaks of each owner. One without a subject is left out if another tells the subject. */
  lasting(): RefusalStreak[][] {
    this.#prune(this.#clock.monotonic())
    return [...this.#ofUsers.values(), ...this.#ofStrangers.values()].flatMap((streaks) => {
      const lasting = [...streaks.values()].filter(({ isLasting }) => isLasting)
      const told = new Set(lasting.flatMap(({ refusal }) => (refusal.subject ? reasonKey(refusal) : [])))
      return lasting.length === 0 ? [] : [lasting.filter(({ key }) => !told.has(key))]
    })
  }

  #prune(nowMs: number): void {
    this.#prunedAtMs = nowMs
    for (const owners of [this.#ofUsers, this.#ofStrangers]) {
      for (const [owner, streaks] of owners) {
        for (const [key, streak] of streaks) if (streak.hasEnded(nowMs)) streaks.delete(key)
        if (streaks.size === 0) owners.delete(owner)
      }
    }
  }
}

/** The numbers in the reason for closing a connection are sizes and times, which vary. */
export const reasonKey = ({ of, reason }: Refusal): string =>
  `${of} ${of === 'connection' ? reason.replace(/-?\d+/g, '') : reason}`

function extend(
  streaks: Map<string, RefusalStreak>,
  key: string,
  client: ClientIdentity,
  refusal: Refusal,
  nowMs: number,
) {
  let streak = streaks.get(key)
  if (streak === undefined || streak.hasEnded(nowMs)) {
    if (streak === undefined && streaks.size >= MAX_STREAKS_OF_OWNER) streaks.delete(weakestOf(streaks).key)
    streak = new RefusalStreak(key, client, refusal, nowMs)
    streaks.set(key, streak)
  }
  streak.add(client, refusal, nowMs)
}

/**
 * Clients share an owner, so the one with the most streaks gives way: with its smallest, and of those its oldest. This
 * runs for each of the names in a request that is denied, so it makes no lists.
 */
function weakestOf(streaks: ReadonlyMap<string, RefusalStreak>): RefusalStreak {
  const countsByClient = new Map<string | null, number>()
  let most = 0
  for (const { client } of streaks.values()) {
    const count = (countsByClient.get(client.clientId) ?? 0) + 1
    countsByClient.set(client.clientId, count)
    most = Math.max(most, count)
  }
  let weakest: RefusalStreak | undefined
  for (const streak of streaks.values()) {
    if (weakest !== undefined && weakest.count <= streak.count) continue
    // Any client may have two: one for a subject, and one for the reason alone.
    if (most <= 2 || countsByClient.get(streak.client.clientId) === most) weakest = streak
  }
  return weakest!
}

// Since when the groups that this broker coordinates have stood still in a partition, and whether there is anything for
// them to read. The overview and the metrics share it, and it works only while one of them is asked for.

import { mapConcurrently } from '../../client/admin/batches.ts'
import { type NextRecord, nextRecord } from '../../client/admin/next-record.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Host } from '../../host/host.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { PeerRouter } from '../network/peers/router.ts'
import { lag, type Position } from './position.ts'

/** A group that advances more often than this causes no reads. */
export const STILL_MS = 30_000
/** The default of transaction.max.timeout.ms. To wait for a younger transaction is normal. */
const HELD_BACK_MS = 900_000
/** A waiting record is rarely deleted, so the searches for an abandoned group become as rare as this. */
const MAX_SEARCH_INTERVAL_MS = 3_600_000
/** A round starts no search after this time. The next round begins with those that are left. */
const ROUND_MS = 1000

interface Standstill {
  position: Position
  /** When the group last advanced, or when what it waits for last changed. */
  sinceMs: number
  searchAtMs: number
  next: NextRecord | null
}

const keyOf = ({ labels }: Position) => `${labels.topic}/${labels.partition}/${labels.consumergroup}`
const doneOf = ({ offset, doneCount }: Position) => offset + doneCount
/** A partition that cannot be searched must not hide a stalled group. */
const mayBeReadable = (next: NextRecord | null | undefined) => next?.kind === 'readable' || next?.kind === 'unknown'

export class GroupStalls {
  readonly #host: Host
  readonly #router: Pick<PeerRouter, 'leaderOf'>
  readonly #client: () => KafkaClient
  #standstills = new Map<string, Standstill>()
  #isBusy = false

  constructor(host: Host, router: Pick<PeerRouter, 'leaderOf'>, client: () => KafkaClient) {
    this.#host = host
    this.#router = router
    this.#client = client
  }

  /** For how long the group has left a record unread. */
  stalledForMs(position: Position): number {
    const found = this.#find(position)
    return found && mayBeReadable(found.next) ? this.#host.clock.now() - found.sinceMs : 0
  }

  /** Whether the group has stood before one open transaction for too long. */
  isHeldBack(position: Position): boolean {
    const found = this.#find(position)
    return found?.next?.kind === 'uncommitted' && this.#host.clock.now() - found.sinceMs > HELD_BACK_MS
  }

  /** Takes all positions. A report does not wait for the searches; the next one shows their results. */
  observe(positions: Iterable<Position>): void {
    if (this.#isBusy) return
    this.#isBusy = true
    void this.#round(positions)
      .catch((error: unknown) => this.#host.logger.warn('cannot tell whether groups are stalled', { error }))
      .finally(() => {
        this.#isBusy = false
      })
  }

  #find(position: Position): Standstill | undefined {
    const found = lag(position) === 0 ? undefined : this.#standstills.get(keyOf(position))
    return found && doneOf(found.position) === doneOf(position) ? found : undefined
  }

  async #round(positions: Iterable<Position>): Promise<void> {
    const { clock } = this.#host
    const nowMs = clock.now()
    const current = new Map<string, Standstill>()
    const due: Standstill[] = []
    const slices = new TimeBudget(this.#host, 'background', 'search for stalled groups')
    for (const position of positions) {
      if (slices.isOver) await slices.next()
      if (lag(position) === 0) continue
      const sinceMs = position.abandonedAtMs ?? nowMs
      const one = this.#find(position) ?? { position, sinceMs, searchAtMs: sinceMs + STILL_MS, next: null }
      one.position = position
      current.set(keyOf(position), one)
      const isAtEnd = one.next?.kind === 'none' && one.next.offset >= position.endOffset
      if (!isAtEnd && one.searchAtMs <= nowMs) due.push(one)
    }
    this.#standstills = current
    due.sort((a, b) => a.searchAtMs - b.searchAtMs)
    const endMs = clock.monotonic() + ROUND_MS
    await mapConcurrently(due, async (one) => (clock.monotonic() < endMs ? await this.#search(one) : undefined))
  }

  async #search(one: Standstill): Promise<void> {
    const { topic, partition } = one.position.labels
    const last = one.next
    const from = last?.offset ?? BigInt(one.position.offset)
    const next = await nextRecord(this.#client(), this.#router.leaderOf(topic, partition), { topic, partition }, from)
    const nowMs = this.#host.clock.now()
    const hasMoved = next.offset > from
    // A search that is still skipping aborted records has found nothing so far.
    one.next = next.kind === 'unknown' && hasMoved ? { ...next, kind: 'none' } : next
    const isSame = mayBeReadable(last) ? mayBeReadable(one.next) : last?.kind === next.kind && !hasMoved
    if (last === null ? next.kind === 'uncommitted' : !isSame) one.sinceMs = nowMs
    const intervalMs = Math.min(Math.max((nowMs - one.sinceMs) / 4, STILL_MS), MAX_SEARCH_INTERVAL_MS)
    // A first failure may come from a change of the leader, so it is not believed for long.
    const isSettled = next.kind === 'readable' || (one.next.kind === 'unknown' && last?.kind === 'unknown')
    one.searchAtMs = nowMs + (isSettled ? intervalMs : 0)
  }
}

// Since when the groups that this broker coordinates have stood still in a partition, and whether there is anything for
// them to read. The list of problems and the metrics share it.

import { mapConcurrently } from '../../client/admin/batches.ts'
import { type NextRecord, nextRecord } from '../../client/admin/next-record.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Host } from '../../host/host.ts'
import { keyPart } from '../../host/memory/text-key.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import { isQueueGroup, isQueueTopic } from '../metadata/derived-topics.ts'
import { mirrorOf } from '../metadata/mirrored-topics.ts'
import type { PeerRouter } from '../network/peers/router.ts'
import { lag, type Position } from './position.ts'
import { firstFreeOffset, type ShareSearchParts, serveShareSearches, wantedBy } from './share-search.ts'

/** A group that advances more often than this causes no reads. */
export const STILL_MS = 30_000
/** The default of transaction.max.timeout.ms. The metrics count only a transaction that is older. */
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
  /** Where the last search of the log began. A share group's moves while its start offset stands still. */
  freeOffset: number
  /** When a share group's leader is asked for that offset again. */
  askAtMs: number
  next: NextRecord | null
}

const keyOf = ({ labels }: Position) => `${labels.topic}/${labels.partition}/${keyPart(labels.consumergroup)}`
const doneOf = ({ offset, doneCount }: Position) => offset + doneCount
/** A partition that cannot be searched must not hide a stalled group. */
const mayBeReadable = (next: NextRecord | null | undefined) => next?.kind === 'readable' || next?.kind === 'unknown'

const isAtEnd = ({ next, freeOffset, position: { endOffset } }: Standstill) =>
  next?.kind === 'none' && (next.offset >= endOffset || freeOffset >= endOffset)
const dueAtMs = (one: Standstill) => (isAtEnd(one) ? one.askAtMs : Math.min(one.askAtMs, one.searchAtMs))

export interface GroupStallsParts extends ShareSearchParts {
  readonly router: Pick<PeerRouter, 'leaderOf'>
  /** The topics of the queues that take the dead letters of other queues. */
  readonly deadLetterTargets: () => ReadonlySet<string>
}

export class GroupStalls {
  readonly #host: Host
  readonly #parts: GroupStallsParts
  #standstills = new Map<string, Standstill>()
  /** It is read when a round first needs it. */
  #deadLetterTargets: ReadonlySet<string> | null = null
  #lastRoundMs = 0
  #isBusy = false

  constructor(parts: GroupStallsParts) {
    this.#host = parts.host
    this.#parts = parts
    serveShareSearches(parts)
  }

  /** It acts as the broker. */
  get client(): KafkaClient {
    return this.#parts.client()
  }

  /** Those with a lag, as the last round has seen them. */
  *positions(): Generator<Position> {
    for (const { position } of this.#standstills.values()) yield position
  }

  /** False if an operator has paused the group, or if a mirror only keeps its offsets for a later switch. */
  isMeantToRead({ labels: { consumergroup, type, topic }, abandonedAtMs }: Position): boolean {
    if (type === 'share') return !this.#parts.shares.settingsOf(consumergroup).isPaused
    return abandonedAtMs === null || mirrorOf(this.#parts.metadata.image.configs, topic) === null
  }

  /** Whether the records are failed jobs, which wait for an operator and not for a consumer. */
  areDeadLetters({ labels: { consumergroup, topic } }: Position): boolean {
    if (!isQueueTopic(topic)) return consumergroup === topic && isQueueGroup(topic)
    this.#deadLetterTargets ??= this.#parts.deadLetterTargets()
    return this.#deadLetterTargets.has(topic)
  }

  /** False if the group has no lag, or if a search has found nothing in it that the group could take. */
  mayHaveRecords(position: Position): boolean {
    return lag(position) > 0 && this.#find(position)?.next?.kind !== 'none'
  }

  /** What the last search has found from the group's offset on; null if there was none. */
  nextOf(position: Position): NextRecord | null {
    return this.#find(position)?.next ?? null
  }

  /** For how long the group has left a record unread. */
  stalledForMs(position: Position): number {
    const found = this.#find(position)
    const isStalled =
      found && mayBeReadable(found.next) && this.isMeantToRead(position) && !this.areDeadLetters(position)
    return isStalled ? this.#host.clock.now() - found.sinceMs : 0
  }

  /** For how long the group has stood before one open transaction. */
  heldBackForMs(position: Position): number {
    const found = this.#find(position)
    return found?.next?.kind === 'uncommitted' ? this.#host.clock.now() - found.sinceMs : 0
  }

  isHeldBack(position: Position): boolean {
    return this.heldBackForMs(position) > HELD_BACK_MS
  }

  /** Takes all positions. A report does not wait for the searches; the next one shows their results. */
  observe(positions: Iterable<Position>): void {
    this.#deadLetterTargets = null
    if (this.#isBusy) return
    this.#isBusy = true
    void this.#round(positions)
      .catch((error: unknown) => {
        this.#host.logger.warn('cannot tell whether groups are stalled', { error })
        this.#host.failures?.repeated('looking for stalled groups', error, STILL_MS)
      })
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
      if (lag(position) === 0 || !position.isSubscribed) continue
      // A consumer that assigns its own partitions is no member, and has no reason to commit while its topic is idle.
      const sinceMs = Math.max(position.abandonedAtMs ?? nowMs, Math.min(this.#lastRoundMs, nowMs))
      const searchAtMs = sinceMs + STILL_MS
      const askAtMs = position.labels.type === 'share' ? searchAtMs : Number.POSITIVE_INFINITY
      const freeOffset = position.offset
      const one = this.#find(position) ?? { position, sinceMs, searchAtMs, askAtMs, freeOffset, next: null }
      one.position = position
      // The wait begins when the group is meant to read again.
      if (!this.isMeantToRead(position)) one.sinceMs = nowMs
      current.set(keyOf(position), one)
      if (dueAtMs(one) <= nowMs) due.push(one)
    }
    this.#standstills = current
    this.#lastRoundMs = nowMs
    due.sort((a, b) => dueAtMs(a) - dueAtMs(b))
    const endMs = clock.monotonic() + ROUND_MS
    await mapConcurrently(due, async (one) => (clock.monotonic() < endMs ? await this.#examine(one) : undefined))
  }

  async #examine(one: Standstill): Promise<void> {
    if (one.position.labels.type === 'share') await this.#followDeliveries(one)
    if (!isAtEnd(one) && one.searchAtMs <= this.#host.clock.now()) await this.#search(one)
  }

  async #followDeliveries(one: Standstill): Promise<void> {
    const freeOffset = await firstFreeOffset(this.#parts, one.position)
    const nowMs = this.#host.clock.now()
    one.askAtMs = nowMs + STILL_MS
    if (freeOffset === one.freeOffset) return
    // The group has taken a record or given one back, so the wait begins again.
    one.freeOffset = freeOffset
    one.next = { kind: 'none', offset: BigInt(Math.min(freeOffset, one.position.endOffset)) }
    one.searchAtMs = nowMs
  }

  async #search(one: Standstill): Promise<void> {
    const { topic, partition } = one.position.labels
    const last = one.next
    const from = last?.offset ?? BigInt(one.position.offset)
    const { client, router } = this.#parts
    const isWanted = wantedBy(this.#parts, one.position)
    const next = await nextRecord(client(), router.leaderOf(topic, partition), { topic, partition }, from, isWanted)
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

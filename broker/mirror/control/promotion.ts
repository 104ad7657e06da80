// Promotes mirrored topics. Each step starts from the catalog and the metadata, so any broker can go on after a crash.
//
//   planned   mirroring ─▶ draining ── all records and groups have arrived ──▶ stopped ──▶ promoted
//                             ▲                                                   │
//                             └────────────── the source has grown ───────────────┘
//   forced    any state ─▶ stopped ── open transactions listed ──▶ promoted, and the leaders abort those
//
// The topics of a planned request are promoted together, so a transaction that spans them stays whole. They all
// keep draining while any of them, or of their groups, has an obstacle that the operator has not accepted.

import { Retries } from '../../../client/retries.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { MirrorObstacle } from '../../../protocol/mirrors.ts'
import { ANY_REVISION, put } from '../../coordinator/catalog/entries.ts'
import type { PartitionReport } from '../calls.ts'
import type { MirrorContext } from '../context.ts'
import { type Definition, PROMOTIONS, promotionKey } from '../entries.ts'
import type { LastCopy } from '../groups/follower.ts'
import { changeLinks, isUnpromoted, type LinkedTopic, linkedTopics } from '../links.ts'
import { problemOf } from '../problems.ts'
import type { Source } from '../source.ts'
import { topicObstacles, unaccepted } from './obstacles.ts'
import { type ReportOf, readReports, readSourceRanges, type SourceRange } from './positions.ts'

/** Nothing fences the source. Its ends have to stand still for this long, which shows most producers that still run. */
const QUIET_MS = 500
/** This many transactions of a topic fit into an entry of the catalog. The leaders log all of them. */
const MAX_LISTED_ABORTS = 5000
const PROPAGATION_MS = 3000
const STILL_WRITTEN = 'the source still receives records: stop its producers'
export const FORCED = 'forced'
export const ALL = 'all'

/** Copies what belongs to these topics besides their records, one last time. Rejects if the copy is incomplete. */
export type FinalCopy = (topics: readonly LinkedTopic[], isWholeMirror: boolean) => Promise<LastCopy>

/** What a promotion waits for, or the obstacles at which it has stopped. */
type Delay = string | readonly MirrorObstacle[]

/** The promotion that a topic belongs to, or null. */
export function requestOf({ catalog }: MirrorContext, { name, promotion }: Definition, topic: string): string | null {
  const own = catalog.get(PROMOTIONS, promotionKey(name, topic))?.value
  if (promotion === 'forced' || own?.isForced) return FORCED
  return promotion === 'planned' ? ALL : (own?.requestId ?? null)
}

export class Promotion {
  /** By topic name. */
  readonly waitingFor = new Map<string, string>()
  /** By the id of the request, as its last round has found them. */
  readonly obstacles = new Map<string | null, readonly MirrorObstacle[]>()
  readonly #context: MirrorContext
  readonly #source: Source
  readonly #copyRest: FinalCopy

  constructor(context: MirrorContext, source: Source, copyRest: FinalCopy) {
    this.#context = context
    this.#source = source
    this.#copyRest = copyRest
  }

  /** There are planned promotions, and all of them have stopped at obstacles. */
  get hasStopped(): boolean {
    return this.obstacles.size > 0 && [...this.obstacles.values()].every(({ length }) => length > 0)
  }

  /** Resolves to whether any topic was due. It never waits for the source. */
  async advanceForced(): Promise<boolean> {
    const requests = this.#requests()
    await this.#enter('mirroring', requests.get(null) ?? [])
    const topics = await this.#enter('stopped', requests.get(FORCED) ?? [])
    if (topics.length === 0) return false
    const reportOf = await readReports(this.#context, this.#source.definition.name)
    const ready = topics.filter((topic) => {
      const reason = firstReason([topic], (_, index) => unsettled(topic, reportOf(topic, index)))
      this.#wait([topic], reason)
      return reason === null
    })
    for (const topic of ready) await this.#listAborted(topic, reportOf)
    await this.#open(ready, reportOf, true)
    return true
  }

  /** Resolves to whether any topic was due. */
  async advancePlanned(): Promise<boolean> {
    const requests = [...this.#requests()].filter(([id]) => id !== null && id !== FORCED)
    const ids = new Set(requests.map(([id]) => id))
    for (const id of this.obstacles.keys()) if (!ids.has(id)) this.obstacles.delete(id)
    for (const [id, topics] of requests) {
      const delay = await this.#promote(id, topics).catch((error) => problemOf(this.#context.host.logger, error))
      const isStopped = delay !== null && typeof delay !== 'string'
      this.obstacles.set(id, isStopped ? delay : [])
      this.#wait(topics, isStopped ? null : delay)
    }
    return requests.length > 0
  }

  #requests(): Map<string | null, LinkedTopic[]> {
    const { definition, isDefined } = this.#source
    const topics = isDefined ? linkedTopics(this.#context.metadata.image, definition).filter(isUnpromoted) : []
    return Map.groupBy(topics, ({ name }) => requestOf(this.#context, definition, name))
  }

  /** Resolves to null when the promotion has ended. */
  async #promote(id: string | null, requested: readonly LinkedTopic[]): Promise<Delay | null> {
    const draining = await this.#enter('draining', requested)
    const before = await this.#readPositions(draining)
    // A leader stores its notes before it appends, and the steps below end the round if it appends any more.
    await this.#context.catalog.sync()
    const positions = { ...before, definition: this.#source.definition }
    const ofTopics = draining.flatMap((topic) => topicObstacles(this.#context, positions, topic))
    if (unaccepted(positions.definition, id, ofTopics).length > 0) return ofTopics
    if (before.reason !== null) return before.reason
    await sleep(this.#context.host.timers, QUIET_MS)
    const hasGrown = (now: ReportOf) => (topic: LinkedTopic, index: number) =>
      now(topic, index)?.endOffset === before.reportOf(topic, index)?.endOffset ? null : STILL_WRITTEN
    const grown = firstReason(draining, hasGrown(await readReports(this.#context, this.#source.definition.name)))
    if (grown !== null) return grown
    const lastCopy = await this.#copyRest(draining, id === ALL)
    if (unaccepted(this.#source.definition, id, lastCopy.obstacles).length > 0) return lastCopy.obstacles
    const stopped = await this.#enter('stopped', draining)
    await lastCopy.end(stopped)
    const after = await this.#readPositions(stopped)
    const reason = after.reason ?? firstReason(stopped, hasGrown(after.reportOf))
    if (reason !== null) return reason
    if (shapeOf(this.#requests().get(id) ?? []) !== shapeOf(stopped)) return 'the topics have changed'
    await this.#open(stopped, after.reportOf, false)
    return null
  }

  async #readPositions(topics: readonly LinkedTopic[]) {
    const rangeOf = await readSourceRanges(this.#source, topics)
    const reportOf = await this.#currentReports(topics)
    const reason = firstReason(topics, (topic, index) => {
      const report = reportOf(topic, index)
      return report?.problem ?? undrained(report, rangeOf(topic, index)) ?? unsettled(topic, report)
    })
    return { reportOf, rangeOf, reason }
  }

  /** Gives the leaders a moment to learn of a new state, because a round that failed for that would be repeated. */
  async #currentReports(topics: readonly LinkedTopic[]): Promise<ReportOf> {
    const retries = new Retries(this.#context.host, PROPAGATION_MS)
    for (;;) {
      const reportOf = await readReports(this.#context, this.#source.definition.name)
      const isBehind = (topic: LinkedTopic) =>
        topic.partitions.some(
          (_, index) => (reportOf(topic, index)?.linkVersion ?? topic.link.version) < topic.link.version,
        )
      if (!topics.some(isBehind) || !(await retries.wait())) return reportOf
    }
  }

  async #enter(state: LinkedTopic['link']['state'], topics: readonly LinkedTopic[]): Promise<LinkedTopic[]> {
    const changed = await changeLinks(
      this.#context,
      topics.filter(({ link }) => link.state !== state),
      { state },
    )
    return [...topics.filter(({ link }) => link.state === state), ...changed]
  }

  async #listAborted(topic: LinkedTopic, reportOf: ReportOf): Promise<void> {
    const aborted = topic.partitions
      .flatMap((_, partition) => reportOf(topic, partition)!.open.map((open) => ({ partition, ...open })))
      .slice(0, MAX_LISTED_ABORTS)
    if (aborted.length === 0) return
    const key = promotionKey(this.#source.definition.name, topic.name)
    await this.#context.catalog.write([
      put(PROMOTIONS, key, { requestId: FORCED, isForced: true, aborted }, ANY_REVISION),
    ])
  }

  async #open(topics: readonly LinkedTopic[], reportOf: ReportOf, isForced: boolean): Promise<void> {
    if (topics.length === 0) return
    const withOffsets = topics.map((topic) => ({
      ...topic,
      promotionOffsets: topic.partitions.map((_, index) => promotionOffset(topic, reportOf(topic, index)!, isForced)),
    }))
    await changeLinks(this.#context, withOffsets, { state: 'promoted', isForced })
    const fields = { mirror: this.#source.definition.name, topics: topics.length, isForced }
    this.#context.host.logger.info('mirrored topics are promoted, and take writes', fields)
  }

  #wait(topics: readonly LinkedTopic[], reason: string | null): void {
    for (const { name } of topics) {
      if (reason === null) this.waitingFor.delete(name)
      else this.waitingFor.set(name, reason)
    }
  }
}

/** A promotion cannot be undone, so this asserts what the steps before it have waited for. */
function promotionOffset({ name, link }: LinkedTopic, report: PartitionReport, isForced: boolean): number {
  const { linkVersion, committedOffset, endOffset, isVerified, open } = report
  const isFinal = link.state === 'stopped' && linkVersion === link.version && committedOffset === endOffset
  if (isFinal && (isForced || (isVerified && open.length === 0))) return endOffset
  const found = JSON.stringify({ linkVersion, committedOffset, endOffset, isVerified, open: open.length, isForced })
  throw new Error(`assertion: ${name} is promoted while ${link.state} at version ${link.version}: ${found}`)
}

const shapeOf = (topics: readonly LinkedTopic[]): string =>
  topics
    .map(({ id, partitions }) => `${id} ${partitions.length}`)
    .sort()
    .join()

function firstReason(topics: readonly LinkedTopic[], reasonOf: (topic: LinkedTopic, index: number) => string | null) {
  for (const topic of topics) {
    for (const index of topic.partitions.keys()) {
      const reason = reasonOf(topic, index)
      if (reason !== null) return `${topic.name}-${index}: ${reason}`
    }
  }
  return null
}

function unsettled({ link }: LinkedTopic, report: PartitionReport | undefined): string | null {
  if (report === undefined) return 'it has no leader that responds in this cluster'
  if (report.linkVersion !== link.version) return 'its leader has yet to learn of the promotion'
  return report.unsettled
}

function undrained(report: PartitionReport | undefined, range: SourceRange | undefined): string | null {
  if (report === undefined) return null
  if (range === undefined) return 'the source does not tell where it ends'
  const { committedOffset, endOffset, open, isVerified } = report
  if (endOffset > range.endOffset) return STILL_WRITTEN
  if (committedOffset < range.endOffset) return `${range.endOffset - committedOffset} offsets have yet to arrive`
  if (open[0] !== undefined) {
    return `a transaction of producer ${open[0].producerId} is open at the source, from offset ${open[0].firstOffset}`
  }
  return isVerified ? null : 'it is being compared with the source'
}

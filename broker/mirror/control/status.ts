// Puts together what an operator sees of a mirror.

import type {
  MirroredPartitionStatus,
  MirroredTopicStatus,
  MirrorFinding,
  MirrorObstacle,
  MirrorState,
  MirrorStatus,
} from '../../../protocol/mirrors.ts'
import type { MirrorContext } from '../context.ts'
import {
  type Definition,
  notesKey,
  PARTITION_NOTES,
  type PartitionNotes,
  PROMOTIONS,
  promotionKey,
} from '../entries.ts'
import { isUnpromoted, type LinkedTopic, linkedTopics } from '../links.ts'
import { DEFAULT_SETTINGS } from '../settings.ts'
import { MISSED_TOMBSTONES, tombstoneRemedy } from './obstacles.ts'
import type { RangeOf, ReportOf } from './positions.ts'
import { FORCED, requestOf } from './promotion.ts'

/** The time left follows from how the lag has changed within about this time. */
const TREND_MS = 30_000
const SAMPLE_MS = 1000
const MAX_LISTED_OBSTACLES = 1000

export interface Observed {
  readonly definition: Definition
  readonly reportOf: ReportOf
  readonly rangeOf: RangeOf
  readonly waitingFor: ReadonlyMap<string, string>
  /** By the id of the request, without the accepted ones. */
  readonly obstacles: ReadonlyMap<string | null, readonly MirrorObstacle[]>
  readonly findings: readonly MirrorFinding[]
  readonly groups: readonly string[]
}

export class LagTrend {
  #samples: { readonly atMs: number; readonly lag: number }[] = []

  /** Takes a sample too. */
  timeLeftMs(lag: number | null, nowMs: number): number | null {
    if (lag === null) return null
    // A lag that has grown, as by a new topic, begins a new trend.
    this.#samples = this.#samples.filter((sample) => nowMs - sample.atMs <= TREND_MS && sample.lag >= lag)
    const [first, last] = [this.#samples[0], this.#samples.at(-1)]
    if (last === undefined || nowMs - last.atMs >= SAMPLE_MS) this.#samples.push({ atMs: nowMs, lag })
    if (lag === 0) return 0
    return first === undefined || first.lag === lag ? null : Math.ceil((lag * (nowMs - first.atMs)) / (first.lag - lag))
  }
}

export function statusOf(context: MirrorContext, observed: Observed, trend: LagTrend): MirrorStatus {
  const { definition, findings, groups } = observed
  const { name, login, sourceClusterId, createdAtMs } = definition
  const settings = { ...DEFAULT_SETTINGS, ...definition.settings }
  const topics = linkedTopics(context.metadata.image, definition).map((topic) => topicStatus(context, observed, topic))
  const partitions = topics.flatMap((topic) => topic.partitions)
  const isKnown = partitions.every(({ lag }) => lag !== null)
  const lag = isKnown ? partitions.reduce((sum, one) => sum + one.lag!, 0) : null
  const total = partitions.reduce((sum, one) => sum + (one.sourceEndOffset ?? 0) - (one.sourceStartOffset ?? 0), 0)
  const progress = lag === null ? null : 1 - lag / Math.max(1, total)
  const state = stateOf(definition, topics)
  const timeLeftMs = trend.timeLeftMs(state === 'paused' ? null : lag, context.host.clock.monotonic())
  const isPaused = definition.isPaused && !definition.isPromoted
  const figures = { lag, progress, timeLeftMs }
  const stopped = new Set(topics.flatMap((one) => (one.hasObstacles ? requestOf(context, definition, one.name) : [])))
  const obstacles = [...stopped].flatMap((id) => observed.obstacles.get(id) ?? []).slice(0, MAX_LISTED_OBSTACLES)
  const lists = { findings, topics, groups, obstacles }
  return { name, state, isPaused, settings, login, sourceClusterId, createdAtMs, ...figures, ...lists }
}

function stateOf(definition: Definition, topics: readonly MirroredTopicStatus[]): MirrorStatus['state'] {
  const has = (state: MirrorState) => topics.some((topic) => topic.state === state)
  if (definition.isDeleting) return 'deleting'
  if (has('failed')) return 'failed'
  if (has('promoting')) return 'promoting'
  if (definition.promotion !== null) return definition.isPromoted ? 'promoted' : 'promoting'
  return definition.isPaused ? 'paused' : 'mirroring'
}

function topicStatus(context: MirrorContext, observed: Observed, topic: LinkedTopic): MirroredTopicStatus {
  const { definition, reportOf } = observed
  const { name, link } = topic
  const remedy = tombstoneRemedy(context, observed, topic)
  const partitions = topic.partitions.map((_, index) => partitionStatus(context, observed, topic, index, remedy))
  const request = isUnpromoted(topic) ? requestOf(context, definition, name) : null
  const [obstacle] = observed.obstacles.get(request) ?? []
  const { aborted = [] } = context.catalog.get(PROMOTIONS, promotionKey(definition.name, name))?.value ?? {}
  const status = (state: MirrorState, waitingFor: string | null = null) => ({
    name,
    state,
    waitingFor,
    hasObstacles: obstacle !== undefined,
    aborted,
    partitions,
  })
  if (link.state === 'promoted') {
    const reports = topic.partitions.flatMap((_, index) => reportOf(topic, index) ?? [])
    const isOpen = reports.every(({ linkVersion, open }) => linkVersion === link.version && open.length === 0)
    return isOpen ? status('promoted') : status('promoting', `${name}: its leaders are opening it`)
  }
  const reason = obstacle ? `${obstacle.type} ${obstacle.name}: ${obstacle.message}` : observed.waitingFor.get(name)
  const waitingFor = request === null ? null : (reason ?? null)
  if (request !== FORCED && partitions.some(({ isFailed }) => isFailed)) return status('failed', waitingFor)
  return status(request !== null ? 'promoting' : definition.isPaused ? 'paused' : 'mirroring', waitingFor)
}

function partitionStatus(
  { catalog }: MirrorContext,
  { definition, reportOf, rangeOf }: Observed,
  topic: LinkedTopic,
  partition: number,
  remedy: string,
): MirroredPartitionStatus {
  const [report, range] = [reportOf(topic, partition), rangeOf(topic, partition)]
  const notes = catalog.get(PARTITION_NOTES, notesKey(definition.name, topic.id, partition))?.value ?? {}
  const cutOffset = topic.promotionOffsets[partition] ?? null
  const known = {
    partition,
    endOffset: report?.committedOffset ?? null,
    sourceStartOffset: range?.startOffset ?? null,
    sourceEndOffset: range?.endOffset ?? null,
    cutOffset,
    lostCount: notes.lost?.totalCount ?? 0,
    mayLackTombstones: notes.purgedOffset !== undefined,
    warnings: warningsOf(notes, remedy),
  }
  if (!isUnpromoted(topic)) {
    const lateCount = Math.max(0, (range?.endOffset ?? 0) - (cutOffset ?? 0))
    return { ...known, lag: 0, lateCount, isFailed: false, problem: null }
  }
  const isFailed = notes.divergence !== undefined || report?.isFailed === true
  const lag =
    report && range ? Math.max(0, range.endOffset - Math.max(report.committedOffset, range.startOffset)) : null
  const problem = notes.divergence ?? (report ? report.problem : 'it has no leader that responds in this cluster')
  return { ...known, lag, lateCount: 0, isFailed, problem }
}

function warningsOf({ lost, purgedOffset }: PartitionNotes, remedy: string): string[] {
  const warnings: string[] = []
  if (lost)
    warnings.push(`the source deleted the offsets ${lost.fromOffset} to ${lost.toOffset - 1} before they were copied`)
  if (purgedOffset !== undefined) warnings.push(`from offset ${purgedOffset} on, ${MISSED_TOMBSTONES}: ${remedy}`)
  return warnings
}

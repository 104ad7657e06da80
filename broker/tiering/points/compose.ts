// Makes the next snapshot from a barrier and the snapshot before it. If the barrier lacks a partition, everything that
// does not depend on that partition is saved all the same, and the rest stays as it was:
//
//   a partition is missing ──▶ partitions with new transactions stay, because those may have records or offsets there
//   some records stay      ──▶ all positions stay, because a group's output may be among those records
//   the positions stay     ──▶ partitions stay that have since dropped records which would be read again,
//                              and so do views, which must not be ahead of their sources
//   no forwarder's progress    ──▶ a partition stays if its saved inlet has records, which would be released again
//
// So every snapshot has the transactions of one complete barrier, and no position that is ahead of its records.
// Cancellations are no positions: a partition with newer records also gets those that the barrier has read.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { isKafkaInternalTopic, MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import { type Manifest, partitionKey } from '../../../storage/remote/manifest.ts'
import { targetKeyOf } from '../../coordinator/moves/progress.ts'
import { delayTargetOf, hasInlet, inletName, viewSourceOf } from '../../metadata/derived-topics.ts'
import { hasBucket } from '../../metadata/features.ts'
import type { MetadataImage, PartitionImage, TopicImage } from '../../metadata/image.ts'
import { downloadOf } from '../../metadata/restore-progress.ts'
import type { ClusterBarrier } from './cluster-barrier.ts'
import { mergedPositions, type Positions, settledPositions } from './positions.ts'
import { asTexts, offsetsIn, type SavedGroup } from './saved-groups.ts'
import { isPosition, type SavedPartition, type SavedShare, type Snapshot, tierAlone } from './snapshot.ts'
import { longestKeeping, type TopicDefaults } from './topic-defaults.ts'

const BEING_RESTORED = 'it is still being restored'

export interface Composed {
  readonly snapshot: Snapshot
  readonly isComplete: boolean
  /** For each partition that has failed, its name and the reason. */
  readonly problems: readonly string[]
  /** Those of them that are served, but could not be saved. */
  readonly faults: readonly string[]
  /** The barrier lacks only partitions that a restore has yet to download. */
  readonly awaitsRestore: boolean
}

interface Part {
  readonly topic: string
  readonly index: number
  readonly key: string
  readonly isMissing: boolean
  readonly saved?: SavedPartition | undefined
  readonly problem?: string | undefined
  /** It is missing because it is not served, which is no fault of the backup. */
  readonly isUnserved?: true
}

export interface Known {
  readonly previous: Snapshot | null
  /** The catalog's present manifest of a tiered partition. */
  readonly tierOf: (key: string) => Manifest | undefined
  /** The topic has a retention time or size, or is a queue's, whose finished messages go with age. */
  readonly expires: (topic: string) => boolean
  readonly defaults: TopicDefaults
  readonly schemaTopic: string
}

export function* compose(barrier: ClusterBarrier, known: Known): Coroutine<Composed> {
  const { image, scope, state } = barrier
  const { previous, schemaTopic } = known
  const logs = yield* withMoves(barrier, yield* partsOf(barrier, [...scope.copied, ...scope.tiered]))
  const coordinators = yield* partsOf(
    barrier,
    [...image.topics.values()].filter(({ name }) => isKafkaInternalTopic(name)),
  )
  const missing = [...logs, ...coordinators].filter(({ isMissing }) => isMissing)
  const saved = yield* missing.length === 0 ? complete(barrier, logs) : partial(barrier, logs, known)
  const hasSchemas = logs.every(({ topic, key }) => topic !== schemaTopic || key in saved.partitions)
  const schemas = hasSchemas ? null : (previous?.schemas ?? null)
  return {
    snapshot: { ...state, ...saved, ...defaultsOf(barrier, known), schemaTopic, schemas },
    isComplete: missing.length === 0,
    problems: problemsOf(missing),
    faults: problemsOf(missing.filter(({ isUnserved }) => !isUnserved)),
    awaitsRestore: missing.length > 0 && missing.every(({ problem }) => problem === BEING_RESTORED),
  }
}

const problemsOf = (parts: readonly Part[]): string[] =>
  parts.flatMap(({ topic, index, problem }) => (problem ? `${topic}-${index}: ${problem}` : []))

function* partsOf(barrier: ClusterBarrier, topics: readonly TopicImage[]): Coroutine<Part[]> {
  const parts: Part[] = []
  for (const topic of topics) {
    for (const [index, partition] of topic.partitions.entries()) {
      parts.push(partOf(barrier, topic, index, partition))
      yield
    }
  }
  return parts
}

function partOf(barrier: ClusterBarrier, { id, name: topic }: TopicImage, index: number, state: PartitionImage): Part {
  const key = partitionKey(id, index)
  const failed = (problem: string | undefined): Part => ({ topic, index, key, isMissing: true, problem })
  const unserved = (problem: string): Part => ({ ...failed(problem), isUnserved: true })
  if (downloadOf(barrier.image.configs, topic, index) !== undefined) return unserved(BEING_RESTORED)
  const broker = barrier.image.brokers.get(state.leader)
  if (broker === undefined) return unserved('it has no leader')
  if (!hasBucket(broker)) return failed(`broker ${broker.id} has no bucket`)
  const report = barrier.reports.get(broker.id)?.partitions.get(key)
  if (report?.leaderEpoch !== state.leaderEpoch) return unserved(`broker ${broker.id} has not responded for it`)
  const { saved, revisions, problem } = report
  if (saved === undefined && !isKafkaInternalTopic(topic)) return failed(problem)
  const isOutdated = (kind: 'tier' | 'copy') =>
    saved?.[kind] && revisions![kind] < (barrier.minRevisions[kind].get(key) ?? 0)
  if (isOutdated('tier') || isOutdated('copy')) return failed(`broker ${broker.id} lags behind the catalog`)
  return { topic, index, key, isMissing: false, saved }
}

/** A forwarder's progress is saved with its target's records. So a restore has both of the same barrier, or neither. */
function* withMoves({ image: { topics, configs, brokers }, reports }: ClusterBarrier, logs: Part[]): Coroutine<Part[]> {
  const store = topics.byName(MOVES_TOPIC)
  const state = store?.partitions[0]
  const leader = brokers.get(state?.leader ?? -1)
  if (store === undefined || state === undefined || (leader && !hasBucket(leader))) return logs
  const reported = reports.get(state.leader)?.positions.moves
  const byTarget = Map.groupBy(Object.entries(reported?.table ?? {}), ([key]) => targetKeyOf(topics, key))
  const parts: Part[] = []
  for (const part of logs) {
    const { topic, key, saved } = part
    const isTarget = hasInlet(configs, topic) || viewSourceOf(configs, topic) !== null
    if (isTarget && reported?.leaderEpoch !== state.leaderEpoch) {
      const problem = 'no leader has reported it'
      const missing = { topic: MOVES_TOPIC, index: 0, key: partitionKey(store.id, 0), isMissing: true, problem }
      return [...logs.filter((one) => one.topic !== MOVES_TOPIC), { ...missing, isUnserved: true }]
    }
    if (!isTarget || saved === undefined) parts.push(part)
    else parts.push({ ...part, saved: { ...saved, moves: Object.fromEntries(byTarget.get(key) ?? []) } })
    yield
  }
  return parts
}

type Saved = Positions & Pick<Snapshot, 'partitions'>

function* complete({ reports }: ClusterBarrier, logs: readonly Part[]): Coroutine<Saved> {
  const positions = Array.from(reports.values(), (report) => report.positions)
  const decided = Map.groupBy(
    positions.flatMap(({ commits }) => commits),
    ([, topic, index]) => `${topic}/${index}`,
  )
  const partitions: Record<string, SavedPartition> = {}
  for (const { topic, index, key, saved } of logs) {
    const commits = decided.get(`${topic}/${index}`)?.map(([producerId]) => producerId)
    partitions[key] = commits === undefined ? saved! : { ...saved!, commits }
    yield
  }
  return { partitions, ...(yield* settledPositions(positions)) }
}

function* partial({ image, reports }: ClusterBarrier, logs: readonly Part[], known: Known): Coroutine<Saved> {
  const { previous, tierOf } = known
  const partitions: Record<string, SavedPartition> = {}
  let hasAllRecords = true
  // An inlet drops the records that have moved on, so its start is a position too.
  const isPosition = ({ topic }: Part) => topic === MOVES_TOPIC || delayTargetOf(image.configs, topic) !== null
  const candidates = []
  for (const part of logs) {
    const before = previous?.partitions[part.key]
    const tier = tierOf(part.key)
    const newer = part.saved ?? (tier && tier.endOffset >= (before?.endOffset ?? 0) ? tierAlone(tier) : undefined)
    const transactionalEnd = Math.max(
      ...[newer?.tier, newer?.copy, newer?.tail].map((one) => one?.transactionalEnd ?? 0),
    )
    const hasTransactions = before?.hasOpenTransaction || transactionalEnd > (before?.endOffset ?? 0)
    const isNewer = newer !== undefined && !hasTransactions
    hasAllRecords &&= isNewer && !part.isMissing
    candidates.push({ part, before, isNewer, next: isNewer ? newer : before })
    yield
  }
  const renewedKeys = new Set<string>()
  const dropsUnread = yield* unreadTest(known)
  for (const { part, before, isNewer, next } of candidates) {
    const isView = viewSourceOf(image.configs, part.topic) !== null
    const lacksProgress = next?.moves === undefined && hasSavedDelays(image, previous, part)
    const needsPositions = isView || lacksProgress || (before !== undefined && dropsUnread(part, before, next!))
    const isAhead = isPosition(part) || needsPositions
    const chosen = hasAllRecords || !isAhead ? next : before
    // The earlier progress belongs to the inlet that stays.
    const moves = hasAllRecords || chosen?.moves ? undefined : before?.moves
    if (chosen !== undefined) partitions[part.key] = moves ? { ...chosen, moves } : chosen
    if (isNewer && !isAhead) renewedKeys.add(part.key)
    yield
  }
  const isSame = new Set(
    previous?.topics.filter(({ id }) => image.topics.byId(id)).flatMap(({ id, name }) => [id, name]),
  )
  const groups: SavedGroup[] = []
  for (const group of previous?.groups ?? []) {
    const all = offsetsIn(group)
    const offsets = all.filter(([name]) => isSame.has(name))
    groups.push(offsets.length === all.length ? group : { ...group, offsets: asTexts(offsets) })
    yield
  }
  const earlier: Positions = { groups, shares: (previous?.shares ?? []).filter(({ topicId }) => isSame.has(topicId)) }
  const reported = Array.from(reports.values(), ({ positions }) => positions)
  const later = hasAllRecords ? reported : reported.map((positions) => cancellationsIn(positions, renewedKeys))
  return { partitions, ...(yield* mergedPositions([earlier, ...later])) }
}

function cancellationsIn({ shares }: Positions, keys: ReadonlySet<string>): Positions {
  const isWanted = (share: SavedShare) => !isPosition(share) && keys.has(partitionKey(share.topicId, share.partition))
  return { groups: [], shares: shares.filter(isWanted) }
}

function hasSavedDelays(
  { topics, configs }: MetadataImage,
  previous: Snapshot | null,
  { topic, index }: Part,
): boolean {
  const inlet = hasInlet(configs, topic) ? topics.byName(inletName(topic)) : undefined
  const saved = inlet && previous?.partitions[partitionKey(inlet.id, index)]
  return saved !== undefined && saved.startOffset < saved.endOffset
}

/**
 * Whether a partition's start has passed a position of the previous snapshot. An application deletes what it has
 * processed, as Kafka Streams does in a repartition topic, and its output may be among the records that stay. Without
 * retention only an application moves the start, so that counts even if its group had no position yet.
 */
function* unreadTest({ previous, expires }: Known) {
  const offsets = new Map<string, Set<number>>()
  for (const group of previous?.groups ?? []) {
    for (const [topic, index, offset] of offsetsIn(group)) {
      const name = `${topic}/${index}`
      offsets.set(name, (offsets.get(name) ?? new Set<number>()).add(offset))
    }
    yield
  }
  const shares = Map.groupBy(previous?.shares.filter(isPosition) ?? [], ({ topicId, partition }) =>
    partitionKey(topicId, partition),
  )
  return ({ topic, index, key }: Part, before: SavedPartition, next: SavedPartition): boolean => {
    const [from, to] = [(before.tier ?? before).startOffset, (next.tier ?? next).startOffset]
    if (to <= from) return false
    const positions = [
      ...(offsets.get(`${topic}/${index}`) ?? []),
      ...(shares.get(key) ?? []).map(({ startOffset }) => startOffset),
    ]
    return !expires(topic) || positions.some((offset) => offset >= from && offset < to)
  }
}

function defaultsOf({ image, reports, state }: ClusterBarrier, known: Known): Pick<Snapshot, 'defaults'> {
  const earlier = new Map(
    known.previous?.defaults.flatMap(({ topicIds, values }) => topicIds.map((id) => [id, values])),
  )
  const texts = new Map<TopicDefaults, string>()
  const textOf = ({ id }: { id: string }): string => {
    const leaders = new Set(image.topics.byId(id)!.partitions.map(({ leader }) => leader))
    const all = [...leaders].map((leader) => reports.get(leader)?.defaults ?? earlier.get(id) ?? known.defaults)
    const values = longestKeeping(all) ?? known.defaults
    if (!texts.has(values)) texts.set(values, JSON.stringify(values))
    return texts.get(values)!
  }
  const groups = [...Map.groupBy(state.topics, textOf)]
  return {
    defaults: groups.map(([text, topics]) => ({ values: JSON.parse(text), topicIds: topics.map(({ id }) => id) })),
  }
}

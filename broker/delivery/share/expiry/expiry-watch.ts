// Sees to it that a queue's messages do not expire unnoticed while nobody receives. Each replica regularly asks the
// share coordinators for the first open record of each group, and retention deletes nothing from there on. The leader
// loads the groups whose first open record has expired, so that removal-tracker.ts ends it. It also finds the groups
// that are about to lose messages.

import type { Host } from '../../../../host/host.ts'
import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../../host/scheduling/in-windows.ts'
import { array, bool, float64, int32, string, uuid, versions } from '../../../../protocol/schema.ts'
import { UNDECIDED } from '../../../../protocol/share-removals.ts'
import { isSubscriber } from '../../../../protocol/subscribers.ts'
import type { LogPlace } from '../../../../storage/environment.ts'
import { lastTime } from '../../../../storage/log/removal/retention.ts'
import { firstOpenOffset } from '../../../coordinator/share/share-state.ts'
import { hasExpiringRecords, isQueueGroup, isQueueTopic } from '../../../metadata/derived-topics.ts'
import { type Body, privateCall } from '../../../network/peers/private-calls.ts'
import type { Partition } from '../../../replication/partition.ts'
import { findSkipped } from '../find-skipped.ts'
import { CALL_TIMEOUT_MS, GroupWatch, INTERVAL_MS, NO_HOLD, type WatchParts } from '../group-watch.ts'
import type { SharePartitions } from '../share-partitions.ts'
import { AgeLimit } from './age-limit.ts'
import { EXPIRY_JOB, isReadFailure } from './expiry.ts'

/** While a coordinator is being elected or loaded. */
const RETRY_MS = 2000
/** A group is warned of once a message has waited for this share of the retention. */
const WARNING_AGE = 0.5
/** In each round, for a group that skips most records. */
const MAX_SEARCH_READS = 64

const position = {
  groupId: string(),
  topicId: uuid(),
  partition: int32(),
  openOffset: float64(),
  /** The first open record that nobody holds. */
  freeOffset: float64(),
  isUndecided: bool(),
}
type Position = Body<typeof position>

const ListOpenOffsets = privateCall(
  'ListOpenOffsets',
  versions(0, 0, { flexible: 0 }),
  { topicIds: array(uuid()), indexes: array(int32()) },
  { unknown: array(int32()), positions: array(position) },
)

/** How far a group's free records were searched for one that it would get. */
interface Search {
  readonly freeOffset: number
  offset: number
  isFound: boolean
}

/** What the leader keeps of a partition between the rounds. */
interface Watched {
  readonly warning: AgeLimit
  readonly expiry: AgeLimit
  searches: Map<string, Search>
}

export interface GroupAtRisk {
  readonly groupId: string
  readonly topic: string
}

export class ExpiryWatch {
  /** Set once they exist. Retention begins before that. */
  shares: SharePartitions | null = null
  /** Once for each partition that is led here. */
  atRisk: readonly GroupAtRisk[] = []
  readonly #parts: WatchParts
  /** The lowest open offset of each replica. One without an entry deletes nothing. */
  readonly #openOffsets = new WeakMap<Partition, number>()
  readonly #watched = new WeakMap<Partition, Watched>()
  readonly #watch: GroupWatch

  constructor(parts: WatchParts) {
    this.#parts = parts
    this.#watch = new GroupWatch(parts, {
      job: 'looking for expired messages',
      isWatched: (groupId, configs) => isQueueGroup(groupId) && configs.size > 0,
      round: () => this.#round(),
    })
    parts.calls.serve(ListOpenOffsets, ({ topicIds, indexes }) => this.#list(new Set(topicIds), indexes))
  }

  stop(): void {
    this.#watch.task.stop()
  }

  /** The records of the log from this offset on have to stay, although retention may want to delete them. */
  heldOffset({ topic, partition: index }: LogPlace): number {
    if (this.#watch.groupIds.size === 0 || !hasExpiringRecords(topic)) return NO_HOLD
    const partition = this.#parts.replicas.partition(topic, index)
    if (partition === undefined) return 0
    const offset = this.#openOffsets.get(partition) ?? 0
    const { config, segments, logEndOffset } = partition.log
    if (offset >= logEndOffset || config.retentionMs < 0) return NO_HOLD
    // Operators see a hold, so an ordinary backlog has none. The age of what is in the bucket is not known here.
    const segment = segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? segments[0]!
    // Retention checks the time of a segment before it deletes it, so the disk need not be read here.
    const isTimeKnown = segment.inheritedSize === 0 || segment.isMaxTimestampChecked
    const isOld = isTimeKnown && this.#parts.host.clock.now() - lastTime(segment) >= config.retentionMs
    return isOld || config.isTiered ? offset : NO_HOLD
  }

  /** Where the groups and subscribers stand in these topics. `isComplete`: every coordinator has responded. */
  async positions(topicIds: string[]): Promise<{ positions: Position[]; isComplete: boolean }> {
    const { responses, unknown } = await this.#watch.askCoordinators((leaderId, indexes) =>
      this.#parts.calls.toBroker(leaderId, ListOpenOffsets, { topicIds, indexes }, CALL_TIMEOUT_MS),
    )
    return { positions: responses.flatMap((response) => response.positions), isComplete: unknown.size === 0 }
  }

  #list(topicIds: ReadonlySet<string>, indexes: readonly number[]) {
    const { states, unknown } = this.#watch.localStates(indexes)
    const nowMs = this.#parts.host.clock.now()
    const positions = states
      .filter(({ key }) => topicIds.has(key.topicId))
      .map(({ key, state }) => ({
        ...key,
        openOffset: firstOpenOffset(state),
        freeOffset: firstOpenOffset(state, ({ attempt }) => !!attempt?.holderId && attempt.untilMs > nowMs),
        isUndecided: state.removals?.exemptOffset === UNDECIDED,
      }))
    return { unknown, positions }
  }

  async #round(): Promise<number | null> {
    const { replicas } = this.#parts
    if (this.#watch.groupIds.size === 0) {
      this.atRisk = []
      return null
    }
    const partitions = [...replicas.partitions()].filter(({ topic }) => hasExpiringRecords(topic))
    const topicIds = [...new Set(partitions.map(({ topicId }) => topicId))]
    const { positions: listed, isComplete } = await this.positions(topicIds)
    const { shares } = this
    if (this.#watch.task.isStopped || shares === null) return RETRY_MS
    const positions = listed.filter(({ groupId }) => {
      const { isQueue, isBroadcast } = shares.settingsOf(groupId)
      return isQueue && (!isBroadcast || isSubscriber(groupId))
    })
    const byPartition = Map.groupBy(positions, ({ topicId, partition }) => replicas.partitionById(topicId, partition))
    const all = partitions.map((partition) => ({ partition, own: byPartition.get(partition) ?? [] }))
    if (isComplete) for (const { partition, own } of all) this.#openOffsets.set(partition, lowest(own))
    const led = all.filter(({ partition, own }) => partition.isLeader && own.length > 0)
    const found = await mapInWindows(
      led,
      ({ partition, own }) => this.#visit(shares, partition, own),
      OUTER_WINDOW_SIZE,
    )
    this.atRisk = found.flat()
    return isComplete ? INTERVAL_MS : RETRY_MS
  }

  async #visit(shares: SharePartitions, partition: Partition, positions: readonly Position[]): Promise<GroupAtRisk[]> {
    const { host } = this.#parts
    const watched = this.#watched.get(partition) ?? newWatched(host, partition)
    this.#watched.set(partition, watched)
    const { retentionMs } = partition.log.config
    const neededOffset = lowest(positions)
    this.#watch.task.advance()
    try {
      const warningEnd = retentionMs < 0 ? 0 : await watched.warning.endOffset(retentionMs * WARNING_AGE, neededOffset)
      const expiredEnd = warningEnd > neededOffset ? await watched.expiry.endOffset(retentionMs, neededOffset) : 0
      if (!partition.isLeader || this.#watch.task.isStopped) return []
      const endOffset = Math.max(expiredEnd, partition.log.earliestOffset)
      for (const { groupId, openOffset, isUndecided } of positions) {
        if (openOffset < endOffset || isUndecided) shares.resume(groupId, partition)
      }
      // Waiting dead letters have a problem of their own.
      if (!isQueueTopic(partition.topic)) return []
      return await groupsAtRisk(shares, partition, watched, positions, warningEnd)
    } catch (error) {
      if (!isReadFailure(error)) throw error
      host.failures?.repeated(EXPIRY_JOB, error, INTERVAL_MS, partition.topic)
      return []
    }
  }
}

const lowest = (positions: readonly Position[]): number =>
  positions.reduce((offset, { openOffset }) => Math.min(offset, openOffset), Number.POSITIVE_INFINITY)

function newWatched({ clock }: Host, partition: Partition): Watched {
  return { warning: new AgeLimit(clock, partition), expiry: new AgeLimit(clock, partition), searches: new Map() }
}

/** The groups for which a message below `endOffset` waits. */
async function groupsAtRisk(
  shares: SharePartitions,
  partition: Partition,
  watched: Watched,
  positions: readonly Position[],
  endOffset: number,
): Promise<GroupAtRisk[]> {
  const earlier = watched.searches
  watched.searches = new Map()
  const found: GroupAtRisk[] = []
  for (const { groupId, freeOffset } of positions.filter(({ freeOffset }) => freeOffset < endOffset)) {
    const last = earlier.get(groupId)
    const isUsable = last !== undefined && last.freeOffset <= freeOffset && freeOffset <= last.offset
    const search = isUsable ? { ...last, freeOffset } : { freeOffset, offset: freeOffset, isFound: false }
    watched.searches.set(groupId, search)
    search.offset = Math.max(search.offset, partition.log.earliestOffset)
    for (let reads = 0; !search.isFound && search.offset < endOffset && reads < MAX_SEARCH_READS; reads++) {
      const examined = await findSkipped(partition, shares.settingsOf(groupId), search.offset)
      const [skipped] = examined?.skipped ?? []
      if (skipped?.firstOffset === search.offset) search.offset = skipped.lastOffset + 1
      // A partition that cannot be read must not hide the warning.
      search.isFound = examined === null || search.offset < examined.endOffset
    }
    if (search.isFound && search.offset < endOffset) found.push({ groupId, topic: partition.topic })
  }
  return found
}

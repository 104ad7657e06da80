// Repairs replicas in which the scrub, a read or a recovery has found damaged or missing batches, one at a time, from
// the other replicas. The first way that works is taken:
//
//   1. Patch: the batches are fetched and written in place.
//   2. Rewrite: a new segment is written and swapped in (storage/scrub/segment-rewrite.ts).
//   3. Rebuild: a whole new log is written and swapped in (log-rebuild.ts). A compacted log takes this way in place of
//      the second, and from one replica if possible, because two may not fit together.
//
// The replica keeps its role, except for a leader that holds the others up: its followers cannot fetch past the damage,
// or it cannot upload. A repair that fails is tried again, with a growing delay. Tiered storage asks what the last
// attempt has found, before it gives records up.

import type { PeerClient } from '../../../client/connection/peer-client.ts'
import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { LogRateLimiter } from '../../../host/logging/log-rate-limiter.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { checkSegment } from '../../../storage/cleaner/checked-cleaning.ts'
import { CleaningAborted, Pace } from '../../../storage/cleaner/pace.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { SegmentDamage } from '../../../storage/log/repair/segment-patch.ts'
import type { OpenTransaction } from '../../../storage/producers/producer-state.ts'
import { type BatchSource, fillDamage } from '../../../storage/scrub/segment-rewrite.ts'
import type { Segment } from '../../../storage/segment/segment.ts'
import type { Damage } from '../../../storage/segment/segment-damage.ts'
import { isMilena } from '../../metadata/features.ts'
import type { MetadataImage, PartitionImage } from '../../metadata/image.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import { ReadLogEnd } from '../elections/log-ends.ts'
import type { FollowerProgress } from '../leader/isr.ts'
import type { LogPlacement } from '../log-dirs/log-placement.ts'
import type { Partition } from '../partition.ts'
import type { LogCopies } from './log-copy.ts'
import { rebuildLog } from './log-rebuild.ts'
import type { PurgeHolds } from './purge-holds.ts'
import { type OffsetRange, ReplicaUnavailable, readReplica } from './read-replica.ts'

/** A patch is held in memory, and written on the event loop. */
const MAX_PATCH_SIZE = 16 * 1024 * 1024
const RETRY = { firstMs: 1000, maxMs: 16_000 }

export interface ReplicaRepairsOptions {
  readonly nodeId: number
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly router: Pick<PeerRouter, 'newClient' | 'proofs'>
  readonly calls: PrivateCalls
  readonly placement: LogPlacement
  readonly copies: LogCopies
  readonly holds: PurgeHolds
  readonly maxBytesPerSecond: () => number
}

/** One attempt at one damaged range. */
interface Repair {
  readonly partition: Partition
  readonly log: Log
  readonly found: SegmentDamage
  readonly pace: Pace
  /** Why each replica has been of no use, for the operator. */
  readonly reasons: Map<number, string>
  /** The replicas that have served at least one batch. */
  readonly served: Set<number>
  readonly refusals: Map<number, ReplicaUnavailable>
}

/**
 * What the other replicas have of a damaged range. `sound`: one of them serves it, and the repair has failed here.
 * `doubtful`: one of them cannot be asked, or has only a part. `none`: each of them is known to lack it.
 */
export type Copies = 'sound' | 'doubtful' | 'none'

type Outcome = 'repaired' | 'does not fit' | 'unavailable'

export class ReplicaRepairs {
  readonly #options: ReplicaRepairsOptions
  readonly #damaged = new Set<Partition>()
  /** The damage for which a log has been rolled: a repair that keeps failing must not roll it each time. */
  readonly #rolledFor = new WeakSet<Damage>()
  readonly #copies = new WeakMap<Damage, Copies>()
  readonly #warnings: LogRateLimiter
  readonly #backoff = new Backoff(RETRY)
  readonly #task: Task
  #client: PeerClient | undefined

  constructor(options: ReplicaRepairsOptions) {
    this.#options = options
    this.#task = new Task(options.host, () => this.#repairAll(), 'repairing replicas')
    this.#warnings = new LogRateLimiter(options.host.clock)
  }

  /** Does nothing unless the replica is damaged and has other replicas. */
  consider(partition: Partition): void {
    if (this.#task.isStopped || this.#damaged.has(partition) || !this.#needsRepair(partition)) return
    this.#damaged.add(partition)
    this.#backoff.reset()
    this.#task.reschedule(0)
  }

  /** The finding of the last attempt, which is made only by a tiered leader. Undefined before the first. */
  copiesOf(partition: Partition, damage: Damage): Copies | undefined {
    return this.#stateOf(partition)?.replicas.length === 1 ? 'none' : this.#copies.get(damage)
  }

  /** Runs the scrub's check of one segment now. What it finds is repaired as usual. Rejects with DiskError. */
  async check(partition: Partition, segment: Segment): Promise<void> {
    const work = this.#workOn(partition)
    try {
      if (work?.log.segments.includes(segment)) await checkSegment(work.log, segment, work.pace, () => {})
    } catch (error) {
      if (!(error instanceof CleaningAborted)) throw error
    }
  }

  /** The transactions whose marker may be lost in the damage; null if the log has changed. Rejects with DiskError. */
  async transactionsOpenAt(partition: Partition, found: SegmentDamage): Promise<OpenTransaction[] | null> {
    return (await this.#workOn(partition)?.log.integrity.transactionsOpenAt(found.segment, found.damage.offset)) ?? null
  }

  stop(): void {
    this.#task.stop()
    this.#client?.close()
    this.#options.holds.stop()
  }

  async #repairAll(): Promise<number | null> {
    let hasAdvanced = false
    for (const partition of this.#damaged) {
      for (const found of partition.log.damage) {
        // Each step waits, and the log may be truncated or rewritten meanwhile.
        if (this.#needsRepair(partition) && isCurrent(partition, found) && (await this.#attempt(partition, found))) {
          hasAdvanced = true
        }
      }
      if (!this.#needsRepair(partition)) this.#damaged.delete(partition)
    }
    if (this.#damaged.size === 0) return null
    if (hasAdvanced) this.#backoff.reset()
    return hasAdvanced ? 0 : this.#backoff.next()
  }

  #needsRepair(partition: Partition): boolean {
    if (this.#task.isStopped || partition.isClosed || partition.log.damage.length === 0) return false
    return (this.#stateOf(partition)?.replicas.length ?? 0) > 1
  }

  #workOn({ topic, index, log: shown }: Partition): Pick<Repair, 'log' | 'pace'> | null {
    const { host, placement, maxBytesPerSecond } = this.#options
    const log = placement.directoryHolding(shown)?.log(topic, index)
    if (!log) return null
    return { log, pace: new Pace(host, maxBytesPerSecond, () => this.#task.isStopped || log.isEnding, this.#task) }
  }

  /** Resolves to true if the damage's first offset can be read again. */
  async #attempt(partition: Partition, found: SegmentDamage): Promise<boolean> {
    const { host } = this.#options
    const work = this.#workOn(partition)
    if (work === null) return false
    this.#task.advance()
    const { log } = work
    const answers = { reasons: new Map(), served: new Set<number>(), refusals: new Map() }
    const repair: Repair = { partition, found, ...work, ...answers }
    const { offset: firstOffset, nextOffset } = found.damage
    try {
      await this.#repair(repair).catch((error: unknown) => {
        // This disk has failed a second attempt. If it is full, only uploads free it, and they wait for the repair.
        if (!(error instanceof DiskError && this.#copies.get(found.damage) === 'sound')) throw error
        repair.reasons.set(this.#options.nodeId, error.message)
        return this.#stepDown(repair)
      })
    } catch (error) {
      if (!(error instanceof DiskError || error instanceof CleaningAborted)) throw error
      if (error instanceof DiskError) repair.reasons.set(this.#options.nodeId, error.message)
    }
    if (this.#task.isStopped || log.isEnding) return false
    const left = log.damage.find(({ damage }) => damage.offset === firstOffset)?.damage
    if (left === undefined) return true
    if (log.remote !== null && left.nextOffset === nextOffset) this.#copies.set(left, await this.#copiesAfter(repair))
    else this.#copies.delete(left)
    if (this.#backoff.failureCount > 0 && this.#warnings.take()) {
      const error = Array.from(repair.reasons, ([id, reason]) => `broker ${id}: ${reason}`).join('; ')
      const fields = { ...about(partition), firstOffset, lastOffset: nextOffset - 1, error }
      host.logger.warn('a damaged replica cannot be repaired', fields)
    }
    return false
  }

  /** A broker that the operator has unregistered is not expected back. */
  async #copiesAfter(repair: Repair): Promise<Copies> {
    const { partition, served, refusals } = repair
    const { nodeId, metadata } = this.#options
    if ([...served].some((id) => !refusals.has(id))) return 'sound'
    if (served.size > 0) return 'doubtful'
    for (const id of this.#stateOf(partition)?.replicas ?? []) {
      if (id !== nodeId && metadata.image.brokers.has(id) && !(await this.#lacks(id, repair))) return 'doubtful'
    }
    return 'none'
  }

  /** Whether the replica has neither the first batch of the range, which the attempt has asked for, nor the last. */
  async #lacks(id: number, repair: Repair): Promise<boolean> {
    const { offset, nextOffset } = repair.found.damage
    const endOffset = repair.partition.leader?.isr.followers.find(({ brokerId }) => brokerId === id)?.endOffset ?? -1
    // A follower that has stopped may have stored the response to its last fetch.
    if (this.#isUp(id) && endOffset >= 0 && endOffset <= offset) return true
    if (repair.refusals.get(id)?.isLacking !== true) return false
    try {
      for await (const _batches of this.#read(id, repair, { fromOffset: nextOffset - 1, toOffset: nextOffset }));
      repair.reasons.set(id, 'it has only a part of the records')
      return false
    } catch (error) {
      if (!(error instanceof ReplicaUnavailable || error instanceof CleaningAborted)) throw error
      return error instanceof ReplicaUnavailable && error.isLacking
    }
  }

  async #repair(repair: Repair): Promise<void> {
    const { partition, found } = repair
    if (this.#dropIfDeleted(repair)) return
    const serving: number[] = []
    for (const sourceId of this.#sourcesOf(repair)) {
      const outcome = await this.#from(sourceId, repair, (source) => patch(repair, source))
      if (outcome === 'repaired') return
      if (outcome === 'does not fit') serving.push(sourceId)
    }
    if (serving.length === 0) {
      const lacksIt = ({ brokerId, endOffset }: FollowerProgress) =>
        endOffset >= 0 && endOffset < found.damage.nextOffset && this.#inSyncOthers(partition).includes(brokerId)
      if (partition.leader?.isr.followers.some(lacksIt)) await this.#stepDown(repair)
      return
    }
    if (!(await this.#closeSegment(repair))) return
    const isCompacted = repair.log.integrity.mayHaveGaps
    for (const sourceId of serving) {
      const outcome = isCompacted ? 'does not fit' : await this.#rewrite(repair, sourceId)
      if (outcome === 'repaired') return
      if (outcome === 'does not fit' && (await this.#rebuild(repair, sourceId, isCompacted))) return
    }
    for (const sourceId of isCompacted ? serving : []) {
      if (repair.refusals.get(sourceId)?.isLacking && (await this.#rebuild(repair, sourceId, false))) return
    }
  }

  /** As a follower, the replica sets aside what its successor lacks, and gets the rest by a later attempt. */
  async #stepDown({ partition }: Repair): Promise<void> {
    if (partition.isLeader) await this.#options.placement.incomplete.withdraw(partition)
  }

  /** Records at the start of a leader's log that all its followers have deleted are not missing. */
  #dropIfDeleted({ partition, found: { damage } }: Repair): boolean {
    const starts = partition.leader?.isr.followers.map(({ logStartOffset }) => logStartOffset) ?? []
    const offset = Math.min(...starts, damage.nextOffset, partition.highWatermark)
    const { logStartOffset } = partition.log
    if (starts.length === 0 || damage.offset > logStartOffset || offset <= logStartOffset) return false
    partition.deleteRecordsBefore(offset, 'endOffset')
    return offset === damage.nextOffset
  }

  /** A replica that is out of sync may hold other records at the same offsets, which only their epochs reveal. */
  #sourcesOf({ partition, log, found }: Repair): number[] {
    const inSync = this.#inSyncOthers(partition)
    const firstOffset = Math.max(found.damage.offset, log.logStartOffset)
    const hasEpochs = !found.segment.areEpochsUnknown && log.epochForOffset(firstOffset) >= 0
    const others = hasEpochs && !log.integrity.mayHaveGaps ? (this.#stateOf(partition)?.replicas ?? []) : []
    return [...new Set([...inSync, ...others.filter((id) => id !== this.#options.nodeId && this.#isUp(id))])]
  }

  #isUp(id: number): boolean {
    return this.#options.metadata.image.brokers.get(id)?.fenced === false
  }

  /** The controller elects in the order of the replicas, so the first of these is the leader or its successor. */
  #inSyncOthers(partition: Partition): number[] {
    const state = this.#stateOf(partition)
    if (state === undefined) return []
    const { leader, replicas, isr } = state
    return [...new Set([leader, ...replicas])].filter((id) => id !== this.#options.nodeId && isr.includes(id))
  }

  /** Only closed and durable segments can be swapped. In a compacted log, all that may have gaps must be closed. */
  async #closeSegment({ log, found }: Repair): Promise<boolean> {
    if (!log.isCleanable) return false
    const isOpen = found.segment === log.segments.at(-1)
    if (isOpen || (log.integrity.mayHaveGaps && !this.#rolledFor.has(found.damage))) log.roll()
    this.#rolledFor.add(found.damage)
    // Recovery takes a gap above the checkpointed recovery point for the end of the log.
    await this.#options.copies.syncClosedSegments(log)
    return true
  }

  async #rewrite(repair: Repair, sourceId: number): Promise<Outcome> {
    const { log, pace } = repair
    // An attempt with another source may have given the damage a segment of its own.
    const found = log.damage.find(({ damage }) => damage.offset === repair.found.damage.offset)
    if (found === undefined || found.segment === log.segments.at(-1) || !log.isCleanable) return 'unavailable'
    const rewrite = (source: BatchSource) => fillDamage(log, found, source, pace)
    return (await log.integrity.exclusively(() => this.#from(sourceId, repair, rewrite))) ?? 'unavailable'
  }

  /** The source supplies all closed segments if `isWhole`, and otherwise the damaged ranges. */
  async #rebuild(repair: Repair, sourceId: number, isWhole: boolean): Promise<boolean> {
    const { nodeId, metadata, copies, holds } = this.#options
    const { partition, log } = repair
    const isr = this.#stateOf(partition)?.isr ?? []
    const broker = metadata.image.brokers.get(sourceId)
    const damaged = log.damage.map(({ damage }) => damage)
    if (broker === undefined || !isr.includes(nodeId) || !isr.includes(sourceId) || damaged.length === 0) return false
    const nextOffset = Math.max(log.segments.at(-1)!.baseOffset, damaged.at(-1)!.nextOffset)
    const ranges = isWhole ? [{ offset: log.logStartOffset, nextOffset }] : damaged
    const rebuild = (source: BatchSource): Promise<boolean> => {
      const run = async (isUnpurged: () => Promise<boolean>) => {
        const purgedOffset = isWhole || !log.integrity.mayHaveGaps ? 0 : await this.#purgedOffset(repair, sourceId)
        return await rebuildLog(copies, { ...repair, source, ranges, isUnpurged, purgedOffset })
      }
      // Kafka grants no hold, so a copy from it has to end within delete.retention.ms, as a follower's must.
      return isMilena(broker) ? holds.during(sourceId, partition, run) : run(async () => true)
    }
    return (await log.integrity.exclusively(() => this.#from(sourceId, repair, rebuild))) === 'repaired'
  }

  async #purgedOffset({ partition: { topicId, index }, log }: Repair, sourceId: number): Promise<number> {
    const other = await this.#options.calls.toBroker(sourceId, ReadLogEnd, {
      topicId,
      index,
      lastEpoch: -1,
      endOffset: -1,
    })
    return Math.max(log.purgedOffset, other?.errorCode === ErrorCode.NONE ? other.purgedOffset : log.logEndOffset)
  }

  /** Runs one way of repair with one source, and reports its success. */
  async #from(sourceId: number, repair: Repair, restore: (source: BatchSource) => Promise<boolean>): Promise<Outcome> {
    const { partition, log, found, reasons } = repair
    const source: BatchSource = (fromOffset, toOffset) => this.#read(sourceId, repair, { fromOffset, toOffset })
    try {
      if (!(await restore(source))) {
        reasons.set(sourceId, 'its batches differ')
        return 'does not fit'
      }
    } catch (error) {
      if (!(error instanceof ReplicaUnavailable)) throw error
      reasons.set(sourceId, error.message)
      repair.refusals.set(sourceId, error)
      return 'unavailable'
    }
    const { offset: firstOffset, nextOffset } = found.damage
    if (partition.log.damage.some(({ damage }) => damage.offset === firstOffset)) return 'does not fit'
    log.integrity.environment.damage.repaired++
    const fields = { ...about(partition), firstOffset, lastOffset: nextOffset - 1, sourceId }
    this.#options.host.logger.warn('damaged batches were replaced from another replica', fields)
    return 'repaired'
  }

  /** Throws ReplicaUnavailable and CleaningAborted. */
  async *#read(sourceId: number, { partition, pace, served }: Repair, range: Omit<OffsetRange, 'topicId' | 'index'>) {
    const { router, nodeId } = this.#options
    pace.check()
    const client = router.newClient(sourceId, `broker-${nodeId}-repair`)
    if (client === undefined) throw new ReplicaUnavailable('it has no inter-broker listener')
    this.#client = client
    try {
      for await (const batches of readReplica(client, router.proofs.proofFor(sourceId), {
        ...range,
        topicId: partition.topicId,
        index: partition.index,
      })) {
        served.add(sourceId)
        await pace.throttle(batches.length)
        pace.check()
        yield batches
      }
    } finally {
      client.close()
    }
  }

  #stateOf({ topicId, index }: Partition): PartitionImage | undefined {
    return this.#options.metadata.image.topics.byId(topicId)?.partitions[index]
  }
}

/** Reads even for damage that cannot be patched, to learn whether the source has the records. */
async function patch({ log, found }: Repair, source: BatchSource): Promise<boolean> {
  const { position, endPosition, offset, nextOffset } = found.damage
  const maxSize = endPosition - position > MAX_PATCH_SIZE ? 0 : endPosition - position
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const batches of source(Math.max(offset, log.logStartOffset), nextOffset)) {
    size += batches.length
    if (size > maxSize) return false
    chunks.push(batches)
  }
  return await log.integrity.patch(found, Buffer.concat(chunks))
}

function isCurrent({ log }: Partition, found: SegmentDamage): boolean {
  return log.damage.some(({ damage }) => damage === found.damage)
}

const about = ({ topic, index }: Partition) => ({ partition: `${topic}-${index}` })

// Repairs replicas in which a read or a recovery has found damaged batches, one at a time, from the other replicas.
//
//   1. Patch: the damaged batches are fetched and written in place. The replica keeps its role.
//   2. If they do not fit, the log is copied again from the damaged segment on:
//
//        the leader, or its successor, ──▶ leave leadership, ──▶ truncate, ──▶ become eligible,
//        serves all of that range          ISR and ELR           fetch         rejoin the ISR
//
// Nothing is discarded unless another in-sync replica has just served it with valid checksums. A repair that fails is
// tried again, with a growing delay.

import { DiskError } from '../../host/disk.ts'
import type { Host, Timer } from '../../host/host.ts'
import type { SegmentDamage } from '../../storage/log/segment-patch.ts'
import type { IncompleteReplicas } from '../log-dirs/incomplete-replicas.ts'
import type { MetadataImage, PartitionImage } from '../metadata/image.ts'
import type { PeerClient } from '../peers/client.ts'
import type { Router } from '../peers/router.ts'
import type { Partition } from './partition.ts'
import { type OffsetRange, readReplica } from './read-replica.ts'

/** A patch is held in memory, and written on the event loop. */
const MAX_PATCH_SIZE = 16 * 1024 * 1024
const FIRST_RETRY_MS = 1000
const MAX_RETRY_MS = 60_000
const POLL_MS = 50
/** For the metadata to show that the replica has left the ISR. */
const WITHDRAWAL_POLLS = 100
/** A coordinator that has failed to load its log stays failed, so such a replica must give up its leadership. */
const INTERNAL_PREFIX = '__'

export interface ReplicaRepairsOptions {
  readonly nodeId: number
  readonly host: Host
  readonly metadata: { readonly image: MetadataImage }
  readonly router: Pick<Router, 'newClient'>
  readonly incomplete: IncompleteReplicas
}

export class ReplicaRepairs {
  readonly #options: ReplicaRepairsOptions
  readonly #damaged = new Set<Partition>()
  #retryMs = FIRST_RETRY_MS
  #isRunning = false
  #timer: Timer | null = null
  #client: PeerClient | undefined
  #isStopped = false

  constructor(options: ReplicaRepairsOptions) {
    this.#options = options
  }

  /** Does nothing unless the replica is damaged and has other replicas. */
  consider(partition: Partition): void {
    if (this.#isStopped || this.#damaged.has(partition) || !this.#needsRepair(partition)) return
    this.#damaged.add(partition)
    this.#retryMs = FIRST_RETRY_MS
    if (!this.#isRunning) this.#schedule(0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#client?.close()
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#options.host.timers.after(delayMs, () => void this.#repairAll())
  }

  async #repairAll(): Promise<void> {
    this.#isRunning = true
    for (const partition of this.#damaged) {
      try {
        await this.#repair(partition)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.#options.host.logger.warn('a damaged replica cannot be repaired', {
          ...about(partition),
          error: error.message,
        })
      }
      if (!this.#needsRepair(partition)) this.#damaged.delete(partition)
    }
    this.#isRunning = false
    if (this.#damaged.size === 0 || this.#isStopped) return
    this.#schedule(this.#retryMs)
    this.#retryMs = Math.min(MAX_RETRY_MS, this.#retryMs * 2)
  }

  #needsRepair(partition: Partition): boolean {
    if (this.#isStopped || partition.isClosed || partition.log.damage.length === 0) return false
    return (this.#stateOf(partition)?.replicas.length ?? 0) > 1
  }

  async #repair(partition: Partition): Promise<void> {
    for (const found of partition.log.damage) {
      if (!this.#needsRepair(partition)) return
      // Each step waits, and the log may be truncated meanwhile.
      if (!isCurrent(partition, found) || (await this.#patch(partition, found)) !== 'must be copied') continue
      const [sourceId] = this.#sourcesOf(partition)
      if (sourceId !== undefined && isCurrent(partition, found)) await this.#copyAgain(partition, found, sourceId)
    }
  }

  /** The controller elects in the order of the replicas, so the first of these is the leader or its successor. */
  #sourcesOf(partition: Partition): number[] {
    const state = this.#stateOf(partition)
    if (state === undefined) return []
    const { leader, replicas, isr } = state
    return [...new Set([leader, ...replicas])].filter((id) => id !== this.#options.nodeId && isr.includes(id))
  }

  async #patch(partition: Partition, found: SegmentDamage): Promise<'patched' | 'unavailable' | 'must be copied'> {
    const { offset: fromOffset, nextOffset: toOffset } = found.damage
    if (partition.topic.startsWith(INTERNAL_PREFIX) || fromOffset < partition.log.logStartOffset)
      return 'must be copied'
    let isServed = false
    for (const sourceId of this.#sourcesOf(partition)) {
      const batches = await this.#fetchPatch(sourceId, { ...idOf(partition), fromOffset, toOffset })
      if (batches === null || this.#isStopped) continue
      isServed = true
      if (!(await partition.patch(found, batches))) continue
      const fields = { ...about(partition), firstOffset: fromOffset, lastOffset: toOffset - 1, sourceId }
      this.#options.host.logger.warn('damaged batches were replaced from another replica', fields)
      return 'patched'
    }
    // Damage above the high watermark may be in no other replica, and keeps the followers from advancing.
    return isServed || toOffset > partition.highWatermark ? 'must be copied' : 'unavailable'
  }

  /** null if the replica cannot serve the range. A range that is too large is cut short, and will not fit. */
  async #fetchPatch(sourceId: number, range: OffsetRange): Promise<Uint8Array | null> {
    const batches: Uint8Array[] = []
    let size = 0
    const isRead = await this.#read(sourceId, range, (batch) => {
      size += batch.length
      if (size <= MAX_PATCH_SIZE) batches.push(batch)
      return size <= MAX_PATCH_SIZE
    })
    return isRead ? Buffer.concat(batches) : null
  }

  async #copyAgain(partition: Partition, { segment }: SegmentDamage, sourceId: number): Promise<void> {
    const { nodeId, host, incomplete } = this.#options
    const { log, highWatermark: toOffset } = partition
    const fromOffset = Math.max(segment.baseOffset, log.logStartOffset)
    if (!incomplete.canWithdraw) return
    if (!(await this.#read(sourceId, { ...idOf(partition), fromOffset, toOffset }, () => true))) return
    try {
      if (!this.#needsRepair(partition) || !(await incomplete.withdraw(partition))) return
      for (let count = 0; !incomplete.isWithdrawn(this.#stateOf(partition)); count++) {
        if (count === WITHDRAWAL_POLLS) return
        await this.#pause()
      }
      const { follower } = partition
      if (follower?.leaderId !== sourceId || partition.log !== log || segment.isReleased) return
      if (this.#stateOf(partition)?.isr.includes(nodeId) !== false) return
      const fields = { ...about(partition), fromOffset, leaderId: sourceId }
      host.logger.warn('a damaged replica has left the ISR, and is copied again from the leader', fields)
      follower.discardFrom(segment.baseOffset)
      // Until the leader has seen the shorter log, it could take the replica back into the ISR.
      while (follower.isDiscarding && !log.isOffline) await this.#pause()
    } finally {
      incomplete.restore(partition, this.#stateOf(partition))
    }
  }

  async #read(sourceId: number, range: OffsetRange, onBatch: (batch: Uint8Array) => boolean): Promise<boolean> {
    const { router, nodeId } = this.#options
    const client = this.#isStopped ? undefined : router.newClient(sourceId, `broker-${nodeId}-repair`)
    this.#client = client
    try {
      return client !== undefined && (await readReplica(client, range, onBatch))
    } finally {
      client?.close()
    }
  }

  /** Never resolves after `stop`. */
  #pause(): Promise<void> {
    return new Promise((resolve) => {
      if (!this.#isStopped) this.#timer = this.#options.host.timers.after(POLL_MS, resolve)
    })
  }

  #stateOf({ topicId, index }: Partition): PartitionImage | undefined {
    return this.#options.metadata.image.topics.byId(topicId)?.partitions[index]
  }
}

function isCurrent({ log }: Partition, found: SegmentDamage): boolean {
  return log.damage.some(({ damage }) => damage === found.damage)
}

const idOf = ({ topicId, index }: Partition) => ({ topicId, index })

const about = ({ topic, index }: Partition) => ({ partition: `${topic}-${index}` })

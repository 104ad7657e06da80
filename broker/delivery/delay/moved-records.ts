// Tells each replica's retention and compaction how far its forwarders have come. The source of a view keeps what is
// not copied yet, and an inlet drops what is released.
//
// A leader hears that from its forwarders. Any other replica reads it from `__milena_moves` when its log asks, and has
// it for the next question. A record that is moved stays moved, so an outdated answer only keeps more records.

import { DiskError } from '../../../host/disk.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MOVES_TOPIC } from '../../../protocol/internal-topics.ts'
import type { IsReleased, LogMoves, LogPlace } from '../../../storage/environment.ts'
import { ReadMoves } from '../../coordinator/moves/calls.ts'
import type { MovesParts } from '../../coordinator/moves/moves-store.ts'
import {
  decodeProgress,
  moveKey,
  NO_PROGRESS,
  PROGRESS_FORMAT,
  type Progress,
  uncopiedOffsetOf,
  withinLog,
} from '../../coordinator/moves/progress.ts'
import { DELAY_TARGET_ID, VIEW_SOURCE_ID } from '../../metadata/derived-topics.ts'
import { RESOURCE } from '../../metadata/image.ts'
import { restoreProgress } from '../../metadata/restore-progress.ts'
import type { Partition } from '../../replication/partition.ts'
import { signedIdRetentionMs } from '../cancel/configs.ts'
import { isMoved } from './due-heap.ts'

/** The questions of one pass over the logs share their calls. */
const GATHER_MS = 100
/** An entry with a full intent has about 30 KB. */
const KEYS_PER_CALL = 100
const CALL_TIMEOUT_MS = 7000

type Parts = Pick<MovesParts, 'host' | 'metadata' | 'replicas' | 'calls'>

export class MovedRecords implements LogMoves {
  readonly #parts: Parts
  /** The ids of the views, by the id of their source. */
  readonly #viewIds = new Map<string, Set<string>>()
  /** These two are by `moveKey`. */
  readonly #known = new WeakMap<Partition, Map<string, Progress>>()
  readonly #wanted = new Map<string, Partition>()
  readonly #task: Task

  constructor(parts: Parts) {
    const { host, metadata } = parts
    this.#parts = parts
    this.#task = new Task(host, () => this.#readWanted(), 'reading the progress of delayed records')
    for (const [resource] of metadata.image.configs) this.#notice(resource)
    metadata.subscribe((_image, { changedConfigs, createdTopics, deletedTopics }) => {
      for (const { id } of deletedTopics) {
        this.#viewIds.delete(id)
        for (const ids of this.#viewIds.values()) ids.delete(id)
      }
      for (const { name } of createdTopics) this.#notice({ type: RESOURCE.topic, name })
      for (const resource of changedConfigs) this.#notice(resource)
    })
  }

  stop(): void {
    this.#task.stop()
  }

  /** The progress must be committed. */
  note(source: Partition, key: string, progress: Progress): void {
    this.#known.set(source, (this.#known.get(source) ?? new Map<string, Progress>()).set(key, progress))
  }

  uncopiedOffset({ topic, partition: index }: LogPlace): number {
    const { metadata, replicas } = this.#parts
    const viewIds = this.#viewIds.get(metadata.image.topics.byName(topic)?.id ?? '')
    if (!viewIds?.size) return Number.POSITIVE_INFINITY
    const source = replicas.partition(topic, index)
    if (source === undefined) return 0
    // A follower deletes what its leader has deleted, but compacts by itself.
    if (source.follower !== null && !source.log.config.cleanupPolicy.includes('compact'))
      return Number.POSITIVE_INFINITY
    return Math.min(...Array.from(viewIds, (id) => uncopiedOffsetOf(this.#progressOf(source, id))))
  }

  releasedTest({ topic, partition: index }: LogPlace): IsReleased {
    const { metadata, replicas } = this.#parts
    const inlet = replicas.partition(topic, index)
    const targetId = metadata.image.configs.of(RESOURCE.topic, topic).get(DELAY_TARGET_ID)
    if (inlet === undefined || targetId === undefined) return () => false
    const { cursor, intent, cursorEpoch } = this.#progressOf(inlet, targetId)
    // After an unclean election, a log that has not reached the cursor's epoch may have other records at its offsets.
    if (inlet.log.endOffsetForEpoch(cursorEpoch).endOffset < 0) return () => false
    const inFlight = new Set(intent?.offsets)
    // A follower does not know which records were cancelled, so the cleaner keeps all recent ones.
    const keptMs = signedIdRetentionMs(metadata.image, topic)
    const lastDue = keptMs > 0 ? this.#parts.host.clock.now() - keptMs : Number.POSITIVE_INFINITY
    return (record) => isMoved(cursor, record) && !inFlight.has(record.offset) && record.due <= lastDue
  }

  #notice({ type, name }: { readonly type: number; readonly name: string }): void {
    const { configs, topics } = this.#parts.metadata.image
    const view = type === RESOURCE.topic ? topics.byName(name) : undefined
    const sourceId = configs.of(type, name).get(VIEW_SOURCE_ID)
    if (view === undefined || sourceId === undefined) return
    this.#viewIds.set(sourceId, (this.#viewIds.get(sourceId) ?? new Set<string>()).add(view.id))
  }

  #progressOf(source: Partition, targetId: string): Progress {
    const key = moveKey(source.topicId, source.index, targetId)
    if (!this.#hasForwarder(source, key)) {
      this.#wanted.set(key, source)
      this.#task.schedule(GATHER_MS)
    }
    const progress = this.#known.get(source)?.get(key)
    try {
      return progress?.format === PROGRESS_FORMAT ? withinLog(progress, source) : NO_PROGRESS
    } catch (error) {
      // A log whose leader epochs cannot be read keeps everything.
      if (error instanceof DiskError) return NO_PROGRESS
      throw error
    }
  }

  #hasForwarder(source: Partition, key: string): boolean {
    return source.isLeader && this.#known.get(source)?.get(key)?.leaderEpoch === source.leaderEpoch
  }

  /** After a failure the logs ask again. */
  async #readWanted(): Promise<null> {
    const wanted = [...this.#wanted]
    this.#wanted.clear()
    if (restoreProgress(this.#parts.metadata.image) !== null) return null
    while (wanted.length > 0 && !this.#task.isStopped) {
      const asked = wanted.splice(0, KEYS_PER_CALL)
      const request = { keys: asked.map(([key]) => key) }
      const response = await this.#parts.calls.toLeader(MOVES_TOPIC, 0, ReadMoves, request, CALL_TIMEOUT_MS)
      if (response?.errorCode !== ErrorCode.NONE) break
      for (const [at, [key, source]] of asked.entries()) {
        if (!this.#hasForwarder(source, key)) this.note(source, key, decodeProgress(response.entries[at]!.progress))
      }
    }
    return null
  }
}

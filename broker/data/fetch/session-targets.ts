// The partitions of one fetch session. A fetch visits only the active ones, so its cost follows what has changed.
//
//   active ── a fetch has checked it, does not list it, and finds it up to date ──▶ idle
//      ▲                                                                             │
//      └────── its partition changes, a request lists it, or the reader changes ─────┘
//
// An idle target is as if every request had checked it. So it joins a fetch that is under way without another check,
// and each request of a follower counts as a fetch from the end of its log (isr.ts).

import { textSize } from '../../../host/memory/heap-size.ts'
import { textKey } from '../../../host/memory/text-key.ts'
import { queueMicrotask } from '../../../host/scheduling/microtask.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { LiveSession } from '../../replication/leader/isr.ts'
import type { DelayedFetch } from './delayed-fetch.ts'
import { progressOf } from './fetch-read.ts'
import { type AskedTopic, FetchTarget } from './fetch-target.ts'
import { isSameReader, isUpToDate, type SessionReader } from './session-reader.ts'

export interface ForgottenTopic {
  readonly topic: string
  readonly topicId: string
  readonly partitions: readonly number[]
}

/** What a target takes in the heap. Each can have its own copy of the name, and be the only one of its topic. */
export const targetSize = (topic: string): number => 576 + textSize(topic)
/** A session keeps a digest in place of a longer rack. */
const MAX_RACK_LENGTH = 256

export class SessionTargets implements LiveSession {
  readonly usesTopicIds: boolean
  /** The fetch under way shares this array, which only grows until that fetch has ended. */
  active: FetchTarget[] = []
  count = 0
  /** What the targets take in the heap, in bytes. */
  size = 0
  /** A fetch is using the targets. */
  isBusy = false
  lastFetchMs = Number.NEGATIVE_INFINITY
  /** By topic name or id, then by partition index. */
  readonly #byTopic = new Map<string, Map<number, FetchTarget>>()
  #nextRank = 0
  /** The sum of the idle targets' size limits. */
  #idleSize = 0
  #reader: SessionReader | null = null
  #fetch: DelayedFetch | null = null

  constructor(usesTopicIds: boolean) {
    this.usesTopicIds = usesTopicIds
  }

  get hasIdle(): boolean {
    return this.active.length < this.count
  }

  ask(topics: readonly AskedTopic[]): void {
    for (const { topic, topicId, partitions } of topics) {
      const key = this.usesTopicIds ? topicId : topic
      for (const asked of partitions) {
        const known = this.#byTopic.get(key)?.get(asked.partition)
        const target = known ?? this.#add(new FetchTarget(topic, topicId, asked.partition))
        this.wake(target)
        target.ask(asked)
      }
    }
    sortByRank(this.active)
  }

  forget(topics: readonly ForgottenTopic[]): void {
    const gone = new Set<FetchTarget>()
    for (const { topic, topicId, partitions } of topics) {
      const key = this.usesTopicIds ? topicId : topic
      const byIndex = this.#byTopic.get(key)
      if (byIndex === undefined) continue
      for (const index of partitions) {
        const target = byIndex.get(index)
        if (target === undefined) continue
        this.wake(target)
        byIndex.delete(index)
        gone.add(target)
        this.size -= targetSize(target.topic)
      }
      if (byIndex.size === 0) this.#byTopic.delete(key)
    }
    this.count -= gone.size
    if (gone.size > 0) this.active = this.active.filter((target) => !gone.has(target))
  }

  /**
   * Leaves the targets to the fetch that is using them, if any. No limit counts them any more, so the partitions must
   * not keep them, and that fetch stops waiting.
   */
  abandon(): void {
    this.wakeAll()
    const fetch = this.#fetch
    if (fetch !== null) queueMicrotask(() => fetch.respondEarly())
  }

  /** Abandons the originals. */
  copy(): SessionTargets {
    this.abandon()
    const copy = new SessionTargets(this.usesTopicIds)
    for (const target of sortByRank([...this.active])) copy.#add(target.copy())
    return copy
  }

  /** To be called before the active targets are checked. */
  setReader(given: SessionReader): void {
    const reader = given.rack.length > MAX_RACK_LENGTH ? { ...given, rack: textKey(given.rack, 0) } : given
    if (this.#reader !== null && !isSameReader(this.#reader, reader)) {
      this.wakeAll()
      sortByRank(this.active)
    }
    this.#reader = reader
  }

  /** To be called when the active targets have been checked, before the fetch starts. */
  leaveOutIdle(fetch: DelayedFetch): void {
    const { active } = this
    let keptCount = 0
    for (const target of active) {
      if (mayIdle(target) && isUpToDate(target, this.#reader!)) this.#makeIdle(target)
      else active[keptCount++] = target
      target.isListed = false
    }
    if (keptCount < active.length) active.length = keptCount
    this.#fetch = fetch
    if (this.hasIdle) fetch.includeIdle(this.#idleSize)
  }

  /**
   * Targets that had records in an incremental fetch move to the end of the read order, so that none starves under a
   * byte limit. After a full fetch the unknown ones do, as in Kafka.
   */
  endFetch(isFull: boolean): void {
    this.isBusy = false
    this.#fetch = null
    const moved = this.active.filter((target) => (isFull ? target.partition === null : target.recordsSize > 0))
    for (const target of sortByRank(moved)) target.rank = this.#nextRank++
  }

  wake(target: FetchTarget): void {
    if (target.idleIn === null) return
    const partition = target.partition!
    const { follower } = this.#reader!
    target.idleIn = null
    partition.idleWatchers.remove(target)
    if (follower !== null) partition.leader?.setSession(follower.replicaId, null)
    this.#idleSize -= Math.max(0, target.maxSize)
    this.active.push(target)
    this.#fetch?.onWoken(target)
  }

  wakeAll(): void {
    if (this.hasIdle) for (const target of this.#all()) this.wake(target)
  }

  /** Compares the active targets with a scan of all (Host.verify). */
  verify(): void {
    const active = new Set(this.active)
    for (const target of this.#all()) {
      if (target.idleIn === null ? active.has(target) : isUpToDate(target, this.#reader!)) continue
      throw new Error(`assertion: a fetch session has missed a change of ${target.partition?.log.directory}`)
    }
  }

  #makeIdle(target: FetchTarget): void {
    const partition = target.partition!
    const { limits, follower } = this.#reader!
    target.idleIn = this
    target.seenProgress = progressOf(partition, limits.reader)
    target.setUnchanged()
    partition.idleWatchers.add(target)
    if (follower !== null) partition.leader!.setSession(follower.replicaId, this)
    this.#idleSize += Math.max(0, target.maxSize)
  }

  #add(target: FetchTarget): FetchTarget {
    const key = this.usesTopicIds ? target.topicId : target.topic
    const byIndex = this.#byTopic.get(key) ?? new Map<number, FetchTarget>()
    this.#byTopic.set(key, byIndex.set(target.partitionIndex, target))
    target.rank = this.#nextRank++
    this.active.push(target)
    this.count++
    this.size += targetSize(target.topic)
    return target
  }

  *#all(): Generator<FetchTarget> {
    for (const byIndex of this.#byTopic.values()) yield* byIndex.values()
  }
}

/** A partition that the request lists is probably busy, and would be woken at once. */
function mayIdle({ isListed, errorCode, divergingEpoch, preferredReadReplica }: FetchTarget): boolean {
  return !isListed && errorCode === ErrorCode.NONE && divergingEpoch === undefined && preferredReadReplica < 0
}

/** Sorts in place. The targets are usually in order already, and then nothing is allocated. */
export function sortByRank(targets: FetchTarget[]): FetchTarget[] {
  for (let index = 1; index < targets.length; index++) {
    if (targets[index - 1]!.rank > targets[index]!.rank) return targets.sort((one, other) => one.rank - other.rank)
  }
  return targets
}

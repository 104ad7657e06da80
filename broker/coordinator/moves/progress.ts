// How far a forwarder has come, as it is stored in `__milena_moves` and sent between nodes: UTF-8 JSON.

import { partitionKey } from '../../../storage/remote/manifest.ts'
import type { TopicsImage } from '../../metadata/image.ts'
import type { Partition } from '../../replication/partition.ts'

export const PROGRESS_FORMAT = 1

/**
 * Which records of a source partition have been moved: those below `floor`, and those below `seen` whose pair of due
 * time and offset is not above (`due`, `offset`). A time alone would skip records that are overdue when they are read.
 */
export interface Cursor {
  readonly floor: number
  readonly seen: number
  readonly due: number
  readonly offset: number
}

/** A batch that is about to be appended to the target. The cursor that is stored with it already counts it. */
export interface Intent {
  /** In decimal. */
  readonly producerId: string
  readonly sequence: number
  /** The source offsets, in the order of the batch. */
  readonly offsets: readonly number[]
  /** The batch lies at or after this offset of the target. Absent if a node of release 0.4 has taken part. */
  readonly targetOffset?: number
}

export interface Progress {
  readonly format: number
  /** The source's leader epoch at the last claim, and a random id of the forwarder that made it. */
  readonly leaderEpoch: number
  readonly owner: string
  /** Counts writes, so that one that was delayed in the network cannot replace a later one. */
  readonly step: number
  /** The leader epoch in which the cursor was written. */
  readonly cursorEpoch: number
  readonly cursor: Cursor
  readonly intent: Intent | null
}

/** By `moveKey`. */
export type ProgressTable = Readonly<Record<string, Progress>>

export const NO_PROGRESS: Progress = {
  format: PROGRESS_FORMAT,
  leaderEpoch: -1,
  owner: '',
  step: 0,
  cursorEpoch: -1,
  cursor: { floor: 0, seen: 0, due: -1, offset: -1 },
  intent: null,
}

export function encodeProgress(progress: Progress): Uint8Array {
  return Buffer.from(JSON.stringify(progress))
}

/** Callers compare `format` before they use any other field. */
export function decodeProgress(bytes: Uint8Array): Progress {
  return JSON.parse(new TextDecoder().decode(bytes))
}

/** A view has every record of its source partition below this offset. */
export const uncopiedOffsetOf = ({ format, cursor, intent }: Progress): number =>
  format === PROGRESS_FORMAT ? (intent?.offsets[0] ?? cursor.seen) : 0

export function moveKey(sourceId: string, index: number, targetId: string): string {
  return `${sourceId}:${index}:${targetId}`
}

export function topicIdsOf(key: string): string[] {
  return key.split(':').filter((_part, index) => index !== 1)
}

/** The `partitionKey` of the partition that gets the records; null if its topic is deleted. */
export function targetKeyOf(topics: TopicsImage, key: string): string | null {
  const [, index, targetId = ''] = key.split(':')
  const target = topics.byId(targetId)
  return target === undefined ? null : partitionKey(targetId, Number(index) % target.partitions.length)
}

/** An unclean election or a restore may have cut the log below the cursor, and later records reuse those offsets. */
export function withinLog(progress: Progress, { log }: Partition): Progress {
  const { cursor, intent, cursorEpoch } = progress
  const { endOffset } = log.endOffsetForEpoch(cursorEpoch)
  const end = endOffset < 0 ? log.logEndOffset : endOffset
  const clamp = (offset: number): number => Math.max(log.earliestOffset, Math.min(offset, end))
  return {
    ...progress,
    cursor: { ...cursor, floor: clamp(cursor.floor), seen: clamp(cursor.seen) },
    intent: intent && { ...intent, offsets: intent.offsets.filter((offset) => offset < end) },
  }
}

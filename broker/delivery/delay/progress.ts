// How far a mover has come, as it is stored in `__milena_moves` and sent between nodes: UTF-8 JSON.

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
  /** The source's leader epoch at the last claim, and a random id of the mover that made it. */
  readonly leaderEpoch: number
  readonly owner: string
  /** Counts writes, so that one that was delayed in the network cannot replace a later one. */
  readonly step: number
  /** The leader epoch in which the cursor was written. */
  readonly cursorEpoch: number
  readonly cursor: Cursor
  readonly intent: Intent | null
}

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

export function moveKey(sourceId: string, index: number, targetId: string): string {
  return `${sourceId}:${index}:${targetId}`
}

export function topicIdsOf(key: string): string[] {
  return key.split(':').filter((_part, index) => index !== 1)
}

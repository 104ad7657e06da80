// Where the segments of a compacted log are meant to end. In other logs each segment ends where the next begins, so a
// gap between two proves a loss. Compaction leaves such gaps too, and this list tells them from a loss.
//
//   milena-segments    1 3735928559        the format version, and the CRC-32C of the lines below
//                      1200                compaction has changed nothing from this offset on
//                      0 52133 700         a segment's base offset and size, and the base offset of the next
//                      purged below 400    no tombstone or marker from this offset on has been removed
//                      horizon at 17…      the earliest delete horizon of a tombstone that compaction has kept
//
// A line is durable before the segment that it describes joins the log. Kafka and older releases do not keep the list,
// so it is void once the log is compacted further than it says. Without a list, every gap passes for compaction.

import { DiskError } from '../../../host/disk.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import { readTextFile, TMP_SUFFIX, writeFile } from '../../checkpoint.ts'
import { syncOfPath } from '../../durability/sync-files.ts'
import type { StorageEnvironment } from '../../environment.ts'
import { join } from '../../file-names.ts'
import type { Segment } from '../../segment/segment.ts'
import { isHole } from '../../segment/segment-damage.ts'
import { segmentAfter } from '../../segment/segment-search.ts'

export const SEGMENT_LIST = 'milena-segments'
const VERSION = 1
/** The lists of release 0.3 lack both lines, and those of 0.4 the second. */
const PURGED = 'purged below'
const HORIZON = 'horizon at'

export interface ListedLog {
  readonly environment: StorageEnvironment
  readonly directory: string
  readonly segments: readonly Segment[]
  readonly mayHaveGaps: boolean
  readonly cleanedOffset: number | null
}

interface Contents {
  readonly cleanedOffset: number
  /** The base offset of the next segment, by `keyOf`. */
  readonly ends: ReadonlyMap<string, number>
}

export class SegmentList {
  readonly #log: ListedLog
  /** undefined until the file is read; null if there is no sound one. */
  #contents: Contents | null | undefined

  constructor(log: ListedLog) {
    this.#log = log
  }

  /** Whether the segment's last batch may end below the next segment without a loss. Throws DiskError. */
  allowsGapAfter(segment: Segment): boolean {
    const next = segmentAfter(this.#log.segments, segment)
    if (next === undefined) return true
    if (segment.damage.some(isHole)) return false
    if (isListed(this.#read(), keyOf(segment), next.baseOffset)) return true
    return this.#log.mayHaveGaps && this.#current() === null
  }

  /** As Log.purgedOffset. Infinity unless the list has it and knows all compacted segments. Throws DiskError. */
  get purgedOffset(): number {
    const current = this.#current()
    const isKnown = ([key, end]: readonly [string, number]) =>
      end > current!.cleanedOffset || isListed(current, key, end)
    const offset = current?.ends.get(PURGED)
    return offset !== undefined && this.#presentEnds().every(isKnown) ? offset : Number.POSITIVE_INFINITY
  }

  /** The log reached at least this far when it was compacted; 0 if that is unknown. Throws DiskError. */
  get cleanedOffset(): number {
    return this.#read()?.cleanedOffset ?? 0
  }

  /** No tombstone in the compacted part may be removed before this time; 0 if that is unknown. Throws DiskError. */
  get horizonMs(): number {
    return this.#current()?.ends.get(HORIZON) ?? 0
  }

  /** Lists the segments as they are, if the log needs a list and has none. A failure is logged, and loses nothing. */
  begin(): void {
    const { mayHaveGaps, segments, environment } = this.#log
    if (!mayHaveGaps || segments.length < 2) return
    try {
      if (this.#current() !== null) return
      const contents = { cleanedOffset: this.#log.cleanedOffset ?? 0, ends: new Map(this.#presentEnds()) }
      writeFile(environment.host.disk, this.#path, textOf(contents))
      this.#contents = contents
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      environment.host.logger.warn('the list of segments cannot be written', { path: this.#path, error: error.message })
    }
  }

  /** Adds a segment that is about to replace `old`. The caller must fsync the directory. Throws DiskError. */
  *add(replacement: Segment, old: readonly Segment[], purgedOffset: number, horizonMs: number): Coroutine {
    const { mayHaveGaps, segments, environment } = this.#log
    const next = segmentAfter(segments, old.at(-1)!)
    if (!mayHaveGaps || next === undefined) return
    const current = this.#current()
    const kept = this.#presentEnds().filter(([key, end]) => current === null || isListed(current, key, end))
    const cleanedOffset = Math.max(current?.cleanedOffset ?? 0, this.#log.cleanedOffset ?? 0, next.baseOffset)
    const ends = new Map(kept).set(keyOf(replacement), next.baseOffset).set(PURGED, purgedOffset)
    if (horizonMs > 0) ends.set(HORIZON, horizonMs)
    const contents = { cleanedOffset, ends }
    const { disk } = environment.host
    writeFile(disk, this.#path + TMP_SUFFIX, textOf(contents))
    yield syncOfPath(disk, this.#path + TMP_SUFFIX)
    // The directory of a log that was deleted meanwhile may belong to another log.
    if (next.isReleased) return
    disk.rename(this.#path + TMP_SUFFIX, this.#path)
    this.#contents = contents
  }

  #presentEnds(): (readonly [key: string, nextBaseOffset: number])[] {
    const { segments } = this.#log
    return segments.slice(1).flatMap((next, index) => {
      const segment = segments[index]!
      return segment.damage.some(isHole) ? [] : [[keyOf(segment), next.baseOffset] as const]
    })
  }

  #current(): Contents | null {
    const contents = this.#read()
    return contents !== null && contents.cleanedOffset >= (this.#log.cleanedOffset ?? 0) ? contents : null
  }

  #read(): Contents | null {
    if (this.#contents !== undefined) return this.#contents
    const text = readTextFile(this.#log.environment.host.disk, this.#path) ?? ''
    const [, cleanedOffset, ...lines] = text.split('\n').slice(0, -1)
    const ends = lines
      .map((line) => line.split(' '))
      .map(([base, size, end]) => [`${base} ${size}`, Number(end)] as const)
    const contents = { cleanedOffset: Number(cleanedOffset), ends: new Map(ends) }
    this.#contents = textOf(contents) === text ? contents : null
    return this.#contents
  }

  get #path(): string {
    return join(this.#log.directory, SEGMENT_LIST)
  }
}

const keyOf = ({ baseOffset, size }: Segment): string => `${baseOffset} ${size}`

/** The next segment may begin earlier than listed: after a crash in a swap, some of the replaced segments remain. */
function isListed(contents: Contents | null, key: string, nextBaseOffset: number): boolean {
  return nextBaseOffset <= (contents?.ends.get(key) ?? -1)
}

function textOf({ cleanedOffset, ends }: Contents): string {
  const lines = Array.from(ends, ([key, end]) => `${key} ${end}`)
  const body = [cleanedOffset, ...lines, ''].join('\n')
  return `${VERSION} ${crc32c(Buffer.from(body))}\n${body}`
}

// The snapshot files of one partition. The producer state is rebuilt from the latest valid snapshot and the batches
// after it. No snapshot is written beyond a batch that was not replayed and may yet be repaired.

import { withFile } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { isControl, statedBaseOffset } from '../../protocol/records/batch.ts'
import { readFile } from '../checkpoint.ts'
import { syncOfPath } from '../durability/sync-files.ts'
import type { StorageEnvironment } from '../environment.ts'
import { join, offsetOfFileName, SNAPSHOT_SUFFIX, segmentFileName } from '../file-names.ts'
import { type Boundary, findSound, type ScanEnd, scanSound } from '../segment/batch-checks.ts'
import { checkEntry } from '../segment/index-checks.ts'
import type { Segment } from '../segment/segment.ts'
import { SegmentScanner } from '../segment/segment-scanner.ts'
import { segmentIndexFor } from '../segment/segment-search.ts'
import { decodeSnapshot, encodeSnapshot } from './producer-snapshot.ts'
import { ProducerState } from './producer-state.ts'

/**
 * Scanning this much takes some milliseconds. It happens at most once per opened log, when a batch comes out of order.
 */
const MAX_RECALLED_SIZE = 16 * 1024 * 1024

/** Shared by the many logs without snapshots, and never modified. */
const NO_OFFSETS: number[] = []
const WHOLE_LOG = { logStartOffset: 0 }

export class ProducerSnapshots {
  /** Damage below the log's start is not repaired. */
  range: { readonly logStartOffset: number } = WHOLE_LOG
  /** Without another replica damaged batches never return, and a replay from them would grow with the log. */
  readonly #isReplicated: boolean
  readonly #environment: StorageEnvironment
  #directory: string
  /** Offsets of the files, ascending. */
  #offsets: number[] = NO_OFFSETS

  constructor(environment: StorageEnvironment, directory: string, isReplicated = false) {
    this.#isReplicated = isReplicated
    this.#environment = environment
    this.#directory = directory
  }

  get offsets(): readonly number[] {
    return this.#offsets
  }

  /** Registers the snapshots among the file names of the partition's directory. */
  found(names: readonly string[]): void {
    const offsets = names.map((name) => offsetOfFileName(name, SNAPSHOT_SUFFIX)).filter((offset) => offset >= 0)
    this.#offsets = offsets.length === 0 ? NO_OFFSETS : offsets.sort((a, b) => a - b)
  }

  /** Whether the state was derived without batches that a repair may restore. */
  isIncomplete({ skippedEndOffset }: ProducerState): boolean {
    return this.#isReplicated && skippedEndOffset > this.range.logStartOffset
  }

  /** Does nothing if the state is incomplete. */
  write(producers: ProducerState, offset: number): void {
    if (!this.isIncomplete(producers)) this.writeEncoded(encodeSnapshot(producers.snapshotEntries()), offset)
  }

  /** Does not fsync: the fsync of the segment that ends at `offset` covers the file. */
  writeEncoded(bytes: Uint8Array, offset: number): void {
    if (offset === 0 || this.#offsets.includes(offset)) return
    withFile(this.#environment.host.disk, this.#path(offset), 'write', (file) => {
      file.truncate(bytes.length)
      file.writeSync([bytes], 0)
    })
    this.#offsets = [...this.#offsets, offset].sort((a, b) => a - b)
  }

  *sync(offset: number): Coroutine {
    if (this.#offsets.includes(offset)) yield syncOfPath(this.#environment.host.disk, this.#path(offset))
  }

  isSound(offset: number): boolean {
    return this.at(offset) !== null
  }

  /** The state just before `offset`, if there is a sound snapshot of it. */
  at(offset: number): ProducerState | null {
    const found = this.#offsets.includes(offset) ? this.#read(offset) : null
    return typeof found === 'string' ? null : found
  }

  /** Returns the state, or why the snapshot is unusable. */
  #read(offset: number): ProducerState | string {
    const bytes = readFile(this.#environment.host.disk, this.#path(offset))
    const entries = bytes === null ? 'is missing' : decodeSnapshot(bytes)
    if (typeof entries === 'string') return entries
    const producers = new ProducerState(this.#environment.producerLimit)
    producers.load(entries)
    return producers
  }

  /** Snapshots above `offset` describe what is not in the log any more. */
  truncateTo(offset: number): void {
    while (this.#offsets.length > 0 && this.#offsets[this.#offsets.length - 1]! > offset)
      this.#remove(this.#offsets.pop()!)
  }

  /** Removes the snapshots of deleted segments. */
  removeBelow(baseOffset: number): void {
    while (this.#offsets.length > 0 && this.#offsets[0]! < baseOffset) this.#remove(this.#offsets.shift()!)
  }

  removeAt(offsets: readonly number[]): void {
    const gone = this.#offsets.filter((offset) => offsets.includes(offset))
    if (gone.length === 0) return
    this.#offsets = this.#offsets.filter((offset) => !gone.includes(offset))
    for (const offset of gone) this.#remove(offset)
  }

  /**
   * Keeps the snapshots at segment starts, and the latest one past the last segment's start, which a clean shutdown
   * wrote.
   */
  removeStray(segments: readonly Segment[]): void {
    const lastBase = segments[segments.length - 1]!.baseOffset
    const latest = this.#offsets.at(-1)
    for (const offset of [...this.#offsets]) {
      if (segments.some((segment) => segment.baseOffset === offset)) continue
      if (offset === latest && offset > lastBase) continue
      this.#offsets.splice(this.#offsets.indexOf(offset), 1)
      this.#remove(offset)
    }
  }

  /**
   * The state just before `endOffset`. All batches up to there must be in the segment files. Unlike Kafka, the replay
   * starts at the first segment and not at the log start offset: what DeleteRecords hides may belong to an open
   * transaction.
   */
  *rebuild(segments: readonly Segment[], endOffset: number): Coroutine<ProducerState> {
    const { producers, offset } = this.#load(segments[0]?.baseOffset ?? endOffset, endOffset)
    for (let index = segmentIndexFor(segments, offset); index < segments.length; index++) {
      const segment = segments[index]!
      if (Math.max(segment.baseOffset, offset) >= endOffset) break
      yield* replay(segment, producers, offset, Math.min(endOffset, segments[index + 1]?.baseOffset ?? endOffset))
    }
    return producers
  }

  /**
   * The producers of the log's last MAX_RECALLED_SIZE bytes, without transactions, to find the batches that a snapshot
   * does not keep. A producer's batches in flight are seldom further back.
   */
  recent(segments: readonly Segment[]): ProducerState {
    const producers = new ProducerState(this.#environment.producerLimit)
    let first = segments.length - 1
    let left = MAX_RECALLED_SIZE - (segments[first]?.writtenSize ?? 0)
    while (first > 0 && left > 0) left -= segments[--first]!.writtenSize
    for (let index = first; index < segments.length; index++) {
      const segment = segments[index]!
      // Only the end of a segment that is too large is replayed: from an index entry, or not at all.
      const skipped = index === first ? Math.max(0, -left) : 0
      const start = skipped > 0 ? segment.indexes.offset.positionAtOrAfter(skipped) : 0
      if (start !== null) replayHeaders(segment, producers, start)
    }
    return producers
  }

  #load(beginOffset: number, endOffset: number): { producers: ProducerState; offset: number } {
    const { logger } = this.#environment.host
    for (let index = this.#offsets.length - 1; index >= 0; index--) {
      const offset = this.#offsets[index]!
      if (offset > endOffset || offset < beginOffset) continue
      const producers = this.#read(offset)
      if (typeof producers !== 'string') return { producers, offset }
      logger.warn('producer snapshot is not used', { path: this.#path(offset), reason: producers })
      this.#offsets.splice(index, 1)
      this.#remove(offset)
    }
    return { producers: new ProducerState(this.#environment.producerLimit), offset: beginOffset }
  }

  #path(offset: number): string {
    return join(this.#directory, segmentFileName(offset, SNAPSHOT_SUFFIX))
  }

  #remove(offset: number): void {
    this.#environment.host.disk.remove(this.#path(offset))
  }
}

/** `to` is at most the segment's end. Damaged batches are passed over, which only `producers` notes. */
function* replay(segment: Segment, producers: ProducerState, from: number, to: number): Coroutine {
  const { writtenSize, damage } = segment
  for (const { offset, nextOffset } of damage) if (offset < to && nextOffset > from) producers.skipTo(nextOffset)
  if (writtenSize === 0) return
  // A scan reads ahead, and must not reach into an unreadable sector or past the end of a shortened file.
  const avoided = damage.filter((one) => one.isUnreadable || one.offset >= to || one.endPosition >= writtenSize)
  // A segment that is damaged as a whole is not opened, because its file may be gone.
  if (avoided[0]?.position === 0 && avoided[0].endPosition >= writtenSize) return
  const usesIndex = from > segment.baseOffset && avoided.length === 0
  const isIndexSound = usesIndex && (yield* checkEntry(segment, from, null)) === null
  let start: Boundary | null = { position: isIndexSound ? segment.positionFor(from) : 0, offset: segment.baseOffset }
  while (start !== null) {
    const endPosition = avoided[0]?.position ?? writtenSize
    const range = { from: start, endPosition, endOffset: Number.POSITIVE_INFINITY }
    const end: ScanEnd = yield* scanSound(segment, range, (batch) => {
      if (batch.lastOffset < from) return true
      if ((statedBaseOffset(batch.view, batch.at) ?? batch.lastOffset) >= to) return false
      producers.apply(batch.bytes, batch.view, batch.at)
      return true
    })
    start = end.reason === null ? null : yield* findSound(segment, end, endPosition, to - 1)
    const resumeOffset = start?.offset ?? Math.min(to, avoided[0]?.nextOffset ?? to)
    if (end.reason !== null && end.offset < to && resumeOffset > from) producers.skipTo(resumeOffset)
    const next = start === null ? avoided.shift() : undefined
    if (next !== undefined && next.nextOffset < to) start = { position: next.endPosition, offset: next.nextOffset }
  }
}

function replayHeaders(segment: Segment, producers: ProducerState, from: number): void {
  const size = segment.writtenSize
  if (from < 0 || from >= size) return
  const scanner = new SegmentScanner(segment.file(), from, size)
  while (scanner.next()) {
    if (isControl(scanner.view, scanner.at)) continue
    producers.apply(scanner.bytes, scanner.view, scanner.at)
  }
  scanner.close()
}

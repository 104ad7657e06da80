// The start offset of each leader epoch (KIP-101, KIP-279), by which a follower finds where its log diverges from the
// leader's.
//
//   epoch   0        3            4
//   offset  0 ······ 120 ········ 200 ····· log end        epochs and start offsets both rise
//
// Stored in leader-epoch-checkpoint, one `epoch startOffset` per line. The file is written with the fsync of a rolled
// segment and at a clean shutdown. After an unclean one, recovery adds the epochs of the batches that it scans. Source:
// LeaderEpochFileCache.
//
// Kafka's format has no checksum, so a replicated log keeps one in a second file. That file is not fsynced, and other
// brokers do not update it: a mismatch only makes the next start read the epochs from the batches (epoch-check.ts).

import type { Disk } from '../../../host/disk.ts'
import type { Host, Logger } from '../../../host/host.ts'
import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { lastPassing } from '../../../protocol/binary-search.ts'
import { differsInOneByte } from '../../../protocol/records/crc32c.ts'
import { NO_LEADER_EPOCH } from '../../../protocol/records/layout.ts'
import {
  checkpointText,
  checksumOf,
  EMPTY_CHECKPOINT,
  readCheckpoint,
  readFile,
  readTextFile,
  TMP_SUFFIX,
  writeFile,
} from '../../checkpoint.ts'
import { syncOfDirectory, syncOfPath } from '../../durability/sync-files.ts'
import { join, LEADER_EPOCH_CHECKPOINT } from '../../file-names.ts'
import { StorageFault } from '../../storage-fault.ts'

const UNDEFINED_OFFSET = -1
const NO_ENTRIES = checkpointText([])
const NEXT_SUFFIX = '.next'
const CHECKSUM_FILE = `${LEADER_EPOCH_CHECKPOINT}.crc`
const CHECKSUM_VERSION = 0

export interface EpochEntry {
  readonly epoch: number
  readonly startOffset: number
}

/** A checkpoint in a temporary file, neither fsynced nor renamed yet. */
export interface NextCheckpoint {
  readonly path: string
  /** After the fsync: renames the file, unless it is out of date. Throws DiskError. */
  commit(): void
}

export class LeaderEpochCache {
  readonly #disk: Disk
  readonly #directory: string
  #entries: EpochEntry[] = []
  /** The last known contents of the file. */
  #writtenText = NO_ENTRIES
  #next: NextCheckpoint | null = null
  readonly #keepsChecksum: boolean
  #isIntact = true
  #isDamaged = false

  /** Throws DiskError. The file is read at once, so that no later look-up can fail. */
  constructor(host: Pick<Host, 'disk' | 'logger'>, directory: string, keepsChecksum = false) {
    this.#keepsChecksum = keepsChecksum
    this.#disk = host.disk
    this.#directory = directory
    this.#read(host.logger)
  }

  get entries(): readonly EpochEntry[] {
    return this.#entries
  }

  /** False if the file was malformed when it was read, or did not match its checksum. */
  get isIntact(): boolean {
    return this.#isIntact
  }

  /** The file missed its checksum by one byte. A checksum that is merely stale seldom comes so close. */
  get isDamaged(): boolean {
    return this.#isDamaged
  }

  get latestEpoch(): number {
    return this.#entries.at(-1)?.epoch ?? NO_LEADER_EPOCH
  }

  /** Records that `epoch` starts at `startOffset`. */
  assign(epoch: number, startOffset: number): void {
    addEpoch(this.#entries, epoch, startOffset)
  }

  /**
   * The end of `epoch` in this log: the start of the next higher epoch, or `logEndOffset` for the latest. For an epoch
   * that is not here, the next lower one and its end. Both are -1 if the epoch is unknown.
   */
  endOffsetFor(epoch: number, logEndOffset: number): { epoch: number; endOffset: number } {
    const entries = this.#entries
    if (epoch === NO_LEADER_EPOCH) return { epoch: NO_LEADER_EPOCH, endOffset: UNDEFINED_OFFSET }
    if (epoch === this.latestEpoch) return { epoch, endOffset: logEndOffset }
    const higher = entries.findIndex((entry) => entry.epoch > epoch)
    if (higher < 0) return { epoch: NO_LEADER_EPOCH, endOffset: UNDEFINED_OFFSET }
    const next = entries[higher]!
    // An epoch older than all known ones ended where this log starts.
    if (higher === 0) return { epoch, endOffset: next.startOffset }
    return { epoch: entries[higher - 1]!.epoch, endOffset: next.startOffset }
  }

  epochForOffset(offset: number): number {
    const entries = this.#entries
    for (let index = entries.length - 1; index >= 0; index--) {
      if (entries[index]!.startOffset <= offset) return entries[index]!.epoch
    }
    return NO_LEADER_EPOCH
  }

  /** Removes the epochs that start at or after `endOffset`. */
  truncateFromEnd(endOffset: number): void {
    const entries = this.#entries
    while (entries.length > 0 && entries[entries.length - 1]!.startOffset >= endOffset) entries.pop()
  }

  /** The log starts at `startOffset`, and so does the epoch that covers that offset. */
  truncateFromStart(startOffset: number): void {
    const entries = this.#entries
    const index = entryIndex(entries, startOffset)
    if (index >= 0) entries.splice(0, index + 1, { epoch: entries[index]!.epoch, startOffset })
  }

  /** Keeps of `entries` what lies within the log. */
  replace(entries: readonly EpochEntry[], logStartOffset: number, logEndOffset: number): void {
    this.clear()
    for (const { epoch, startOffset } of entries) this.assign(epoch, startOffset)
    this.truncateFromStart(logStartOffset)
    this.truncateFromEnd(logEndOffset)
  }

  clear(): void {
    this.#entries.length = 0
  }

  /** Whether the file has entries that are no longer in the log. */
  hasStaleEntries(logEndOffset: number): boolean {
    const text = this.#changedText(logEndOffset)
    return text !== null && !body(text).startsWith(body(this.#writtenText))
  }

  /** Writes the checkpoint durably, if it has changed. */
  *flush(logEndOffset: number): Coroutine {
    this.#next = null
    const text = this.#changedText(logEndOffset)
    if (text === null) return
    const path = join(this.#directory, LEADER_EPOCH_CHECKPOINT + TMP_SUFFIX)
    this.#writeWithChecksum(path, text)
    yield syncOfPath(this.#disk, path)
    this.commit()
    yield syncOfDirectory(this.#disk, this.#directory)
    this.#writtenText = text
  }

  /**
   * As `flush`, for an fsync in the thread pool: writes the epochs below `endOffset` to a temporary file. Returns null
   * if nothing has changed. Any other write of the checkpoint makes the result out of date. Throws DiskError.
   */
  writeNext(endOffset: number): NextCheckpoint | null {
    const text = this.#changedText(endOffset)
    if (text === null) return null
    const target = join(this.#directory, LEADER_EPOCH_CHECKPOINT)
    const path = target + NEXT_SUFFIX
    this.#writeWithChecksum(path, text)
    const next = {
      path,
      commit: () => {
        if (this.#next !== next) return
        this.#next = null
        this.#disk.rename(path, target)
        this.#writtenText = text
      },
    }
    this.#next = next
    return next
  }

  /**
   * As `flush`, for the shutdown of many logs: writes a temporary file, and returns its path to fsync before `commit`.
   * Returns null if nothing has changed.
   */
  prepare(logEndOffset: number): string | null {
    this.#next = null
    const text = this.#changedText(logEndOffset)
    if (text === null) return null
    const path = join(this.#directory, LEADER_EPOCH_CHECKPOINT + TMP_SUFFIX)
    this.#writeWithChecksum(path, text)
    this.#writtenText = text
    return path
  }

  commit(): void {
    const path = join(this.#directory, LEADER_EPOCH_CHECKPOINT)
    this.#disk.rename(path + TMP_SUFFIX, path)
  }

  /** Throws DiskError. */
  writeChecksum(text = this.#writtenText): void {
    if (this.#keepsChecksum) writeFile(this.#disk, join(this.#directory, CHECKSUM_FILE), checksumText(text))
  }

  #writeWithChecksum(path: string, text: string): void {
    writeFile(this.#disk, path, text)
    this.writeChecksum(text)
  }

  /**
   * An epoch without a batch need not be stored: the next leader starts its own there. So a broker that stops after
   * becoming the leader of thousands of idle logs writes nothing.
   */
  #changedText(logEndOffset: number): string | null {
    const lasting = this.#entries.filter((entry) => entry.startOffset < logEndOffset)
    const text = textOf(lasting)
    return text === this.#writtenText ? null : text
  }

  #read(logger: Logger): void {
    const path = join(this.#directory, LEADER_EPOCH_CHECKPOINT)
    const checksum = this.#keepsChecksum ? readTextFile(this.#disk, join(this.#directory, CHECKSUM_FILE)) : null
    try {
      this.#entries = readEntries(this.#disk, path)
    } catch (error) {
      if (!(error instanceof StorageFault)) throw error
      // Without the epochs, followers truncate a little more than necessary. That is better than not serving the log.
      // Kafka leaves the file empty in a follower that has no records yet.
      const level = error.reason === EMPTY_CHECKPOINT ? 'debug' : 'warn'
      logger[level]('a damaged leader epoch checkpoint is ignored', { path, reason: error.reason })
      this.#isIntact = false
    }
    this.#writtenText = textOf(this.#entries)
    if (checksum !== null && checksum !== checksumText(this.#writtenText)) {
      this.#isIntact = false
      const bytes = readFile(this.#disk, path)
      this.#isDamaged = bytes !== null && differsInOneByte(bytes, Number.parseInt(checksum.split(' ')[1] ?? '0', 16))
    }
  }
}

/** The last entry that starts at or below `offset`; -1 if there is none. */
export function entryIndex(entries: readonly EpochEntry[], offset: number): number {
  return lastPassing(entries.length, (index) => entries[index]!.startOffset <= offset)
}

function readEntries(disk: Disk, path: string): EpochEntry[] {
  const entries: EpochEntry[] = []
  for (const line of readCheckpoint(disk, path) ?? []) {
    const [epoch, startOffset, ...rest] = line.split(' ').map(Number)
    if (!Number.isSafeInteger(epoch) || !Number.isSafeInteger(startOffset) || rest.length > 0) {
      throw new StorageFault(path, `has the malformed line '${line}'`)
    }
    entries.push({ epoch: epoch!, startOffset: startOffset! })
  }
  return entries
}

/** Does nothing if `epoch` is the latest already. */
export function addEpoch(entries: EpochEntry[], epoch: number, startOffset: number): void {
  if (epoch < 0 || entries.at(-1)?.epoch === epoch) return
  // Entries that contradict the new one come from deposed leaders, whose offsets are no longer in the log.
  while (entries.length > 0 && contradicts(entries[entries.length - 1]!, epoch, startOffset)) entries.pop()
  entries.push({ epoch, startOffset })
}

function textOf(entries: readonly EpochEntry[]): string {
  return entries.length === 0
    ? NO_ENTRIES
    : checkpointText(entries.map(({ epoch, startOffset }) => `${epoch} ${startOffset}`))
}

function checksumText(text: string): string {
  return `${CHECKSUM_VERSION} ${checksumOf(text)}\n`
}

/** The text without the version and the count. */
function body(text: string): string {
  return text.slice(text.indexOf('\n', text.indexOf('\n') + 1) + 1)
}

function contradicts(entry: EpochEntry, epoch: number, startOffset: number): boolean {
  return entry.epoch >= epoch || entry.startOffset >= startOffset
}

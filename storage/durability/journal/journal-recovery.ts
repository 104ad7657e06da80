// The journal during a start: reads its files after an unclean stop, reports damage, and tracks which logs still need
// their entries. Damage is always logged, because after a power loss the journal may hold the only copy of an
// acknowledged record. journal-replay.ts decides which entries go back into a log.

import type { Logger } from '../../../host/host.ts'
import type { BatchEnd } from './batch-ends.ts'
import { type FormerLog, headOfRecords, JournalContents, type JournalEntry } from './journal-contents.ts'
import type { JournalFile } from './journal-file.ts'
import type { JournalFiles } from './journal-files.ts'
import { SECTOR_SIZE } from './journal-layout.ts'
import { firstOffset } from './journal-replay.ts'

export class JournalRecovery {
  readonly #contents = new JournalContents()
  /** Logs that have entries and are not open yet. If one never opens, its entries must outlive this run. */
  readonly #unopened = new Set<string>()

  /** Throws DiskError. */
  read(files: JournalFiles, logger: Logger): void {
    for (const file of files.all) if (file.exists && !file.hasHead) restoreHead(file, logger)
    files.selectNewest()
    // Both files are created together, so one alone means that the other was removed, or never reached the disk.
    const missing = files.all.filter((file) => !file.exists)
    if (missing.length === 1) logger.warn('a journal file is missing', { path: missing[0]!.path })
    for (const file of files.oldestFirst) this.#readFile(file, logger)
  }

  #readFile(file: JournalFile<unknown>, logger: Logger): void {
    const { path } = file
    if (file.size % SECTOR_SIZE !== 0) logger.warn('a journal file is truncated', { path, size: file.size })
    if (!file.isInUse) return
    const bytes = file.readAll()
    const { end, damaged } = this.#contents.addFile(bytes, file)
    file.continueAt(end, bytes)
    if (damaged.length === 0) return
    const fields = { path, count: damaged.length, at: damaged[0]! }
    logger.warn('journal records are torn or damaged, and are skipped', fields)
  }

  get logs(): FormerLog[] {
    return this.#contents.logs
  }

  entriesOf(topicId: string, partition: number): readonly JournalEntry[] {
    return this.#contents.entriesOf(topicId, partition)
  }

  batchEndsOf(topicId: string, partition: number): readonly BatchEnd[] {
    return this.#contents.batchEndsOf(topicId, partition)
  }

  opening(topicId: string, partition: number): void {
    // Entries that a truncation has cancelled are never replayed.
    const hasBatches = firstOffset(this.entriesOf(topicId, partition)) !== null
    if (hasBatches || this.batchEndsOf(topicId, partition).length > 0) this.#unopened.add(`${topicId}-${partition}`)
  }

  opened(topicId: string, partition: number): void {
    if (this.#unopened.size > 0) this.#unopened.delete(`${topicId}-${partition}`)
  }

  get unopenedCount(): number {
    return this.#unopened.size
  }

  /** Frees the memory of the entries. */
  clear(): void {
    this.#contents.clear()
  }
}

/** A lost head can be rebuilt, because every record repeats the generation and the salt under its own checksum. */
function restoreHead(file: JournalFile<unknown>, logger: Logger): void {
  const { path } = file
  const bytes = file.readAll()
  const head = headOfRecords(bytes)
  if (head === null) {
    const isUsed = Buffer.compare(bytes, new Uint8Array(bytes.length)) !== 0
    if (isUsed) logger.warn('a journal file is torn or damaged, and is not replayed', { path })
    return
  }
  logger.warn('the head of a journal file is damaged: its records are replayed', { path, generation: head.generation })
  file.adoptHead(head)
}

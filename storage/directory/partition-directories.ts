// The partition directories of a log directory: finding them at startup, renaming them to -delete or -stray, and
// removing the deleted ones. Source: LogManager.asyncDelete.

import { type Disk, DiskError } from '../../host/disk.ts'
import { type Coroutine, runBlocking } from '../../host/scheduling/coroutines.ts'
import { replaceFile } from '../checkpoint.ts'
import { batchesOf, bytesOf, firstOffset } from '../durability/journal/journal-replay.ts'
import {
  join,
  LOG_SUFFIX,
  METADATA_LOG,
  PARTITION_METADATA,
  type PartitionDirectoryName,
  parsePartitionDirectory,
  partitionDirectoryName,
  withoutNumber,
} from '../file-names.ts'
import { Log } from '../log/log.ts'
import type { LogConfig } from '../log/log-config.ts'
import { readTopicId, removeUnreadableTopicId, topicIdText } from '../log/partition-metadata.ts'
import { completeBatches } from '../log/recovery/batch-completion.ts'
import { JOURNALED_BATCHES, lowerNotedCleanedOffset, STRAY_NOTE, writeStrayNote } from '../set-aside/stray-log.ts'
import { isForeign } from './claimed-directory.ts'
import type { DirectoryState } from './directory-state.ts'
import type { StagedLogs } from './staged-logs.ts'

export class PartitionDirectories {
  readonly #state: DirectoryState
  readonly #dropDeletedEndOffsets: () => Promise<void>
  /** The names of the stray logs that have returned. They may have been set aside without a recovery. */
  readonly returned = new Set<string>()

  constructor(state: DirectoryState, dropDeletedEndOffsets: () => Promise<void>) {
    this.#state = state
    this.#dropDeletedEndOffsets = dropDeletedEndOffsets
  }

  /** Registers the partitions and future logs on disk, and resumes the removal of deleted partitions. */
  scan(staged: StagedLogs): void {
    const { environment, path, names, partitions, checkpoints, wasCleanShutdown } = this.#state
    // After a kill, a power failure could still undo the renames that this start is about to rely on.
    if (!wasCleanShutdown) environment.host.disk.syncDirectory(path)
    const deleted = new Set<string>()
    const copies = new Map<string, PartitionDirectoryName>()
    for (const entry of environment.host.disk.list(path)) {
      // As in Kafka, the metadata log is not one of the directory's logs.
      if (!entry.isDirectory || entry.name === METADATA_LOG) continue
      const parsed = parsePartitionDirectory(entry.name)
      if (parsed === null) continue
      if (parsed.kind === 'partition') {
        const name = withoutNumber(entry.name)
        names.found(name, entry.name, partitions.has(name))
        partitions.set(name, null)
      } else if (parsed.kind === 'delete') {
        deleted.add(partitionDirectoryName(parsed.topic, parsed.partition))
        this.#removeLater(join(path, entry.name), 0)
      } else if (parsed.kind === 'future') copies.set(entry.name, parsed)
      else this.#state.setAside.found(join(path, entry.name))
    }
    for (const [name, parsed] of copies) staged.found(join(path, name), parsed)
    // A crash may come between the deletion of a log and that of its checkpoint lines.
    const wasDeleted = (name: string): boolean => !wasCleanShutdown && deleted.has(name)
    // The lines of a move's copy are written before it gets its name.
    const hasCopy = (parsed: PartitionDirectoryName | null) =>
      !!parsed && staged.hasLeftover(parsed.topic, parsed.partition)
    checkpoints.retain((name) => partitions.has(name) || hasCopy(parsePartitionDirectory(name)), wasDeleted)
  }

  unopened(): PartitionDirectoryName[] {
    const found: PartitionDirectoryName[] = []
    for (const [name, log] of this.#state.partitions) {
      const parsed = log === null ? parsePartitionDirectory(name) : null
      if (parsed !== null && !this.#isForeign(name)) found.push(parsed)
    }
    return found
  }

  holdsLog(topic: string, topicId: string, partition: number): boolean {
    if (firstOffset(this.#state.journal.entriesOf(topicId, partition)) === 0) return true
    const hasSegment = (disk: Disk, path: string) => disk.list(path).some(({ name }) => name.includes(LOG_SUFFIX))
    return this.#test(topic, partition, hasSegment) ?? true
  }

  holdsOtherTopic(topic: string, topicId: string, partition: number): boolean {
    return this.#test(topic, partition, (disk, path) => (readTopicId(disk, path) ?? topicId) !== topicId) ?? false
  }

  /** False without a folder. null if it cannot be read, which the opening of its log will report. */
  #test(topic: string, partition: number, holds: (disk: Disk, path: string) => boolean): boolean | null {
    const { environment, names, partitions } = this.#state
    const name = partitionDirectoryName(topic, partition)
    try {
      return partitions.has(name) && holds(environment.host.disk, names.pathOf(name))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      return null
    }
  }

  #isForeign(name: string): boolean {
    const { environment, names } = this.#state
    try {
      return isForeign(environment.host.disk, names.pathOf(name))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // A directory that cannot be listed may be a partition that still needs recovery.
      return false
    }
  }

  delete(log: Log, mayReturn: boolean): void {
    const state = this.#state
    const name = partitionDirectoryName(log.topic, log.partition)
    if (state.partitions.get(name) !== log) throw new Error(`assertion: ${name} is not open in ${state.path}`)
    log.abandon()
    state.visits.remove(log)
    // Before the rename: recovery would take journal entries without a directory for the whole of a new log.
    if (mayReturn) state.cancelJournalEntries(log)
    if (!log.hasDirectory) {
      state.forget(log.topic, log.partition)
      state.names.release(name)
      return
    }
    state.partitions.set(name, null)
    state.attempt(`deletion of ${name}`, () =>
      this.deleteFolder(log.topic, log.partition, log.config.fileDeleteDelayMs),
    )
  }

  /** For a log that is not open. It may spend the reserve, so that a full disk can be freed. Throws DiskError. */
  deleteFolder(topic: string, partition: number, delayMs: number): void {
    const { environment, path } = this.#state
    const renamed = environment.space.spendOn(path, 'checkpoint', () => this.#rename(topic, partition, 'delete'))
    this.#removeLater(renamed, delayMs)
  }

  markStray(topic: string, partition: number, mayReturn: boolean): void {
    const state = this.#state
    const name = partitionDirectoryName(topic, partition)
    if (state.log(topic, partition) !== null) throw new Error(`assertion: ${name} is marked stray while it is open`)
    removeUnreadableTopicId(state.environment.host.disk, state.names.pathOf(name))
    state.attempt(`copy of the journal's entries of ${name}`, () => this.#copyJournalEntries(name, partition))
    const { host } = state.environment
    const lines = state.checkpoints.all.filter((one) => one.has(topic, partition))
    const checkpoints = Object.fromEntries(lines.map((one) => [one.name, one.offset(topic, partition)]))
    const note = { topic, createdAtMs: host.clock.now(), checkpoints, mayReturn }
    if (!this.#isForeign(name)) writeStrayNote(host, state.names.pathOf(name), note)
    state.setAside.found(this.#rename(topic, partition, 'stray'))
  }

  /** Throws DiskError. */
  *takingBack(topic: string, topicId: string, partition: number, config: LogConfig): Coroutine {
    const state = this.#state
    const { environment, setAside, checkpoints, partitions, names } = state
    const { disk, logger } = environment.host
    const name = partitionDirectoryName(topic, partition)
    const stray = setAside.returnable(topicId, partition)
    if (stray === undefined) return
    if (this.holdsOtherTopic(topic, topicId, partition)) this.markStray(topic, partition, true)
    if (partitions.has(name)) return
    yield* stray.log.measuring()
    // Without its lines, a recovery would take the gaps of compaction for damage, and bring deleted records back.
    for (const checkpoint of checkpoints.all) {
      const offset = stray.note.checkpoints[checkpoint.name]
      if (offset !== undefined) checkpoint.set(topic, partition, offset)
      checkpoint.write(state.logs())
    }
    if (stray.log.needsJournal) {
      // After a kill, a power failure could still undo an earlier start's change to the stray log's note.
      disk.syncDirectory(stray.path)
      // The log is completed while it is still stray, so that the next start can repeat that after a crash.
      const known = { ...checkpoints.of(topic, partition), journaled: stray.log.journalEntries() }
      const options = { ...known, environment, directory: stray.path, topic, topicId, partition, config, setAside }
      const beforeAppendAt = (offset: number): void => {
        // After an interruption, the next start copies the note's offsets into the checkpoints again.
        stray.note = lowerNotedCleanedOffset(disk, stray.path, stray.note, offset)
        state.lowerCleanedOffset(topic, partition, offset)
      }
      const log = yield* Log.opening({ ...options, beforeAppendAt })
      try {
        log.close()
      } catch (error) {
        log.abandon()
        throw error
      }
    }
    const directory = names.pathOf(name)
    disk.rename(stray.path, directory)
    setAside.returned(stray)
    partitions.set(name, null)
    this.returned.add(name)
    disk.syncDirectory(state.path)
    for (const file of [STRAY_NOTE, JOURNALED_BATCHES]) disk.remove(join(directory, file))
    logger.info('a partition that was set aside is in use again', { directory })
  }

  /** The journal is about to be emptied, and may have acknowledged records that the stray log lacks. */
  #copyJournalEntries(name: string, partition: number): void {
    const { environment, names, journal } = this.#state
    const { disk } = environment.host
    const directory = names.pathOf(name)
    const topicId = readTopicId(disk, directory)
    if (topicId === null) return
    const batches = [...batchesOf(journal.entriesOf(topicId, partition))]
    if (batches.length > 0) replaceFile(disk, directory, JOURNALED_BATCHES, bytesOf(batches))
    runBlocking(completeBatches(disk, directory, journal.batchEndsOf(topicId, partition)))
  }

  /**
   * A power loss may take the folder of a young log, or the topic id in it, so that only the journal has its records.
   * The journal knows no names, so the stray log is named by the topic's id.
   */
  keepJournaledLogs(isReplica: (topicId: string, partition: number) => boolean): void {
    const state = this.#state
    for (const { topicId, partition } of state.journal.formerLogs) {
      if (isReplica(topicId, partition) || state.setAside.returnable(topicId, partition) !== undefined) continue
      const error = state.attempt("copy of the journal's entries", () => this.#keepJournaled(topicId, partition))
      // The journal then keeps the entries for the next start.
      if (error !== null) state.journal.opening(topicId, partition)
    }
  }

  #keepJournaled(topicId: string, partition: number): void {
    const state = this.#state
    const { environment, journal, setAside } = state
    const { disk, clock, logger } = environment.host
    const batches = [...batchesOf(journal.entriesOf(topicId, partition))]
    if (batches.length === 0) return
    const path = state.uniquePath(topicId, partition, 'stray')
    disk.makeDirectory(path)
    replaceFile(disk, path, PARTITION_METADATA, topicIdText(topicId))
    replaceFile(disk, path, JOURNALED_BATCHES, bytesOf(batches))
    disk.syncDirectory(state.path)
    const note = { topic: topicId, createdAtMs: clock.now(), checkpoints: {}, mayReturn: true }
    writeStrayNote(environment.host, path, note)
    setAside.found(path)
    logger.warn('a partition that no topic has is set aside', { topicId, partition, in: state.path })
  }

  #rename(topic: string, partition: number, kind: 'delete' | 'stray'): string {
    const state = this.#state
    const { disk } = state.environment.host
    const name = partitionDirectoryName(topic, partition)
    const path = state.uniquePath(topic, partition, kind)
    disk.rename(state.names.pathOf(name), path)
    state.forget(topic, partition)
    state.names.release(name)
    // If a crash undoes the rename, the partition becomes stray.
    state.syncAfterTurn()
    return path
  }

  #removeLater(path: string, delayMs: number): void {
    const { host, removals } = this.#state.environment
    const isWanted = (): boolean => !this.#state.isClosed
    const removal = { path, isDirectory: true, what: 'a deleted partition', isWanted }
    // Until the checkpoints are rewritten, only this directory tells the next start that the log was not lost.
    host.timers.after(delayMs, () => {
      if (isWanted()) void this.#dropDeletedEndOffsets().then(() => removals.add(removal))
    })
    this.#state.journal.eraseLater(delayMs)
  }
}

// What the parts of a log directory share: the registry of its logs, its checkpoints and journal, and whether it has
// failed. Only the files of this folder see it; everybody else goes through `LogDirectory`.

import { asDiskError, DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import { Journal } from '../durability/journal/journal.ts'
import type { StorageEnvironment } from '../environment.ts'
import { partitionDirectoryName } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import { LogVisits } from '../log/log-visits.ts'
import { readTopicId } from '../log/partition-metadata.ts'
import { SetAside } from '../set-aside/set-aside.ts'
import type { DirectoryNames } from './directory-names.ts'
import { LogCheckpoints } from './log-checkpoints.ts'
import { randomHex } from './meta-properties.ts'

export class DirectoryState {
  readonly environment: StorageEnvironment
  readonly path: string
  readonly wasCleanShutdown: boolean
  readonly names: DirectoryNames
  /** Logs by `<topic>-<partition>`; null for a directory that has not been opened. */
  readonly partitions = new Map<string, Log | null>()
  readonly visits: LogVisits
  readonly checkpoints: LogCheckpoints
  readonly journal: Journal
  readonly setAside: SetAside
  isClosed = false
  readonly #onOffline: (error: DiskError) => void
  #fault: DiskError | null = null
  /** What waits for the directory fsync at the end of this turn; null if none is scheduled. */
  #afterSync: (() => void)[] | null = null

  constructor(
    environment: StorageEnvironment,
    path: string,
    names: DirectoryNames,
    wasCleanShutdown: boolean,
    onOffline: (error: DiskError) => void,
  ) {
    this.environment = environment
    this.path = path
    this.names = names
    this.wasCleanShutdown = wasCleanShutdown
    this.#onOffline = onOffline
    this.visits = new LogVisits(environment.host.clock)
    this.checkpoints = new LogCheckpoints(environment.host, path, wasCleanShutdown)
    this.setAside = new SetAside(this)
    this.journal = new Journal(environment, path, wasCleanShutdown, (error) => this.goOffline(error))
  }

  /** Why the directory is offline; null while it is not. */
  get fault(): DiskError | null {
    return this.#fault
  }

  log(topic: string, partition: number): Log | null {
    return this.partitions.get(partitionDirectoryName(topic, partition)) ?? null
  }

  *logs(): IterableIterator<Log> {
    for (const log of this.partitions.values()) if (log !== null) yield log
  }

  /** For a checkpoint, in which a log that has been deleted or replaced must not get a line again. */
  ifOpen(log: Log): Log[] {
    return this.log(log.topic, log.partition) === log ? [log] : []
  }

  uniquePath(topic: string, partition: number, kind: 'delete' | 'stray' | 'future'): string {
    return this.names.suffixedPath(topic, partition, randomHex(this.environment.host.random), kind)
  }

  topicIdIn(path: string): string | null {
    return readTopicId(this.environment.host.disk, path)
  }

  /** Removes a partition from the registry and the checkpoints. */
  forget(topic: string, partition: number): void {
    const log = this.log(topic, partition)
    if (log !== null) this.visits.remove(log)
    this.partitions.delete(partitionDirectoryName(topic, partition))
    this.checkpoints.forget(topic, partition)
  }

  /**
   * Must precede any append at `offset` to a log that is being opened. If damage has cut the compacted part, what the
   * journal or a leader puts back there is not compacted, and a value that passed for compacted would outlive its
   * tombstone. Durable on return. Throws DiskError.
   */
  lowerCleanedOffset(topic: string, partition: number, offset: number): void {
    const { cleanedOffsets } = this.checkpoints
    this.environment.space.spendOn(this.path, 'checkpoint', () => cleanedOffsets.lower(topic, partition, offset))
  }

  /** For a deleted log whose partition may return. */
  cancelJournalEntries({ topicId, partition }: Log): void {
    if (topicId !== null) this.attempt('journal truncation', () => this.journal.cancelFormerLog(topicId, partition))
  }

  /** Runs a disk operation unless the directory is offline. Returns its error, which has been reported, or null. */
  attempt(operation: string, run: () => void): DiskError | null {
    if (this.#fault !== null) return this.#fault
    try {
      run()
      return null
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.reportFailure(operation, error)
      return error
    }
  }

  /** As `attempt`, but throws the error. The steps are repeated if the reserve can free space for them. */
  *attempting(operation: string, steps: () => Coroutine): Coroutine {
    const freeSpaceFor = this.environment.space.spender(this.path, 'checkpoint')
    while (this.#fault === null) {
      try {
        return yield* steps()
      } catch (error) {
        if (freeSpaceFor(error)) continue
        this.reportFailure(operation, asDiskError(error))
        throw error
      }
    }
    throw this.#fault
  }

  /** For a step that can be neither undone nor left half done. Throws DiskError, and the directory is then offline. */
  orGoOffline<Result>(run: () => Result): Result {
    try {
      if (this.#fault === null) return run()
    } catch (error) {
      this.goOffline(asDiskError(error))
    }
    throw this.#fault
  }

  /** One fsync in the thread pool covers all renames of a turn. `onSynced` is not called if it fails. */
  syncAfterTurn(onSynced: () => void = () => {}): void {
    const { disk, timers } = this.environment.host
    if (this.#afterSync !== null) return void this.#afterSync.push(onSynced)
    const waiting = [onSynced]
    this.#afterSync = waiting
    timers.endOfTurn(() => {
      this.#afterSync = null
      if (this.isClosed) return
      disk.syncDirectoryLater(this.path, (error) => {
        if (error === null) for (const run of waiting) run()
        else if (!this.isClosed) this.reportFailure('directory fsync', error)
      })
    })
  }

  /** A full disk or a lack of file descriptors is transient. Any other error takes the directory offline. */
  reportFailure(operation: string, error: DiskError): void {
    const transient = error.reason === 'full' || error.reason === 'exhausted'
    this.environment.host.logger.error(`${operation} failed`, { directory: this.path, error: error.message, transient })
    if (!transient) this.goOffline(error)
  }

  goOffline(error: DiskError): void {
    if (this.#fault !== null) return
    this.#fault = error
    // Logs that stayed online would acknowledge changes that no checkpoint can record.
    for (const log of this.logs()) log.goOffline(error)
    this.#onOffline(error)
  }
}

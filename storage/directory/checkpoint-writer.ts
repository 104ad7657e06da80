// When the checkpoints of a log directory are written, and what a failure to write one means.

import type { DiskError } from '../../host/disk.ts'
import type { Coroutine } from '../../host/scheduling/coroutines.ts'
import type { Log } from '../log/log.ts'
import type { DirectoryCheckpoint } from './directory-checkpoint.ts'
import type { DirectoryState } from './directory-state.ts'

export class CheckpointWriter {
  readonly #state: DirectoryState
  readonly #syncNewLogs: () => Promise<DiskError | null>
  #isLogStartScheduled = false
  readonly #scheduled = new Map<DirectoryCheckpoint, Promise<DiskError | null>>()

  /** `syncNewLogs` makes the directories of new logs durable: a checkpoint line without a directory is dropped. */
  constructor(state: DirectoryState, syncNewLogs: () => Promise<DiskError | null>) {
    this.#state = state
    this.#syncNewLogs = syncNewLogs
  }

  /** Writes a checkpoint on the event loop, if it has changed. Returns null once it is durable. */
  write(checkpoint: DirectoryCheckpoint): DiskError | null {
    return this.#state.attempt('checkpoint', () => checkpoint.write(this.#state.logs()))
  }

  /** If the logs are not known to be fsynced, the last recovery points stay. */
  writeAll(areLogsSynced: boolean): void {
    const { all, recoveryPoints } = this.#state.checkpoints
    for (const checkpoint of all) if (areLogsSynced || checkpoint !== recoveryPoints) this.write(checkpoint)
  }

  /** Writes a checkpoint in the thread pool. Nobody waits for it. Only the lines of `logs` are updated. */
  writeLater(checkpoint: DirectoryCheckpoint, logs: Iterable<Log>): void {
    const state = this.#state
    if (state.fault === null) checkpoint.writeLater(logs, (error) => state.reportFailure('checkpoint', error))
  }

  /** One write covers all log start offsets that move in the same event-loop turn. */
  scheduleLogStartOffsets(): void {
    if (this.#isLogStartScheduled) return
    this.#isLogStartScheduled = true
    this.#state.environment.host.timers.endOfTurn(() => {
      this.#isLogStartScheduled = false
      if (!this.#state.isClosed) void this.persistLogStartOffsets()
    })
  }

  async persistLogStartOffsets(): Promise<DiskError | null> {
    const state = this.#state
    const syncError = await this.#syncNewLogs()
    if (state.fault !== null) return state.fault
    const freeSpaceFor = state.environment.space.spender(state.path, 'checkpoint')
    const persist = () => state.checkpoints.logStartOffsets.persist(state.logs())
    let error = syncError ?? (await persist())
    while (syncError === null && !state.isClosed && freeSpaceFor(error)) error = await persist()
    if (error !== null) state.reportFailure('checkpoint', error)
    return error
  }

  /** Before a truncation. A failed write is reported, and does not stop the truncation, which may free a full disk. */
  *tryToLowerEnds(topic: string, partition: number): Coroutine {
    const { recoveryPoints, highWatermarks } = this.#state.checkpoints
    for (const checkpoint of [recoveryPoints, highWatermarks]) yield* this.#lowering(checkpoint, topic, partition)
  }

  /** After a truncation, so that no checkpointed offset of the log stays too high. Throws DiskError. */
  *lowerCheckpoints(topic: string, partition: number): Coroutine {
    for (const checkpoint of this.#state.checkpoints.all) {
      const error = yield* this.#lowering(checkpoint, topic, partition)
      if (error !== null) throw error
    }
  }

  /** A partition that returns after a crash would take the lines of its deleted log for proof of lost records. */
  async dropDeletedEndOffsets(): Promise<void> {
    const { recoveryPoints, highWatermarks } = this.#state.checkpoints
    const outdated = [recoveryPoints, highWatermarks].filter(({ hasDeletedLines }) => hasDeletedLines)
    await Promise.all(outdated.map((checkpoint) => this.#persistAfterTurn(checkpoint)))
  }

  persistRecoveryPoint(log: Log): Promise<DiskError | null> {
    return this.#persist(this.#state.checkpoints.recoveryPoints, this.#state.ifOpen(log))
  }

  /** Writes the checkpoint if it may exceed the log's offset. Returns the error, which has been reported, or null. */
  *#lowering(checkpoint: DirectoryCheckpoint, topic: string, partition: number): Coroutine<DiskError | null> {
    const log = this.#state.log(topic, partition)
    if (log === null || !checkpoint.mayExceed(log)) return null
    let error: DiskError | null = null
    yield {
      inLoop: () => {
        error = this.write(checkpoint)
      },
      inPool: (done) =>
        void this.#persistAfterTurn(checkpoint).then((failure) => {
          error = failure
          done(null)
        }),
    }
    return error
  }

  /** One write covers all calls of an event-loop turn. */
  #persistAfterTurn(checkpoint: DirectoryCheckpoint): Promise<DiskError | null> {
    const { timers } = this.#state.environment.host
    let persisted = this.#scheduled.get(checkpoint)
    persisted ??= new Promise<void>((resolve) => timers.endOfTurn(resolve)).then(() => {
      this.#scheduled.delete(checkpoint)
      return this.#persist(checkpoint, this.#state.logs())
    })
    this.#scheduled.set(checkpoint, persisted)
    return persisted
  }

  async #persist(checkpoint: DirectoryCheckpoint, logs: Iterable<Log>): Promise<DiskError | null> {
    const state = this.#state
    const error = await checkpoint.persist(logs)
    if (error !== null) state.reportFailure('checkpoint', error)
    return error
  }
}

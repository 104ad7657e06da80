// The partitions that the periodic checks of lag and health have to visit. A partition leaves the set when nothing in
// it waits for the disk or for a follower, and returns with its next change, or when a follower's session falls silent.

import type { Host } from '../../host/host.ts'
import type { LiveSession } from './leader/isr.ts'
import type { Partition } from './partition.ts'

export class ActivePartitions {
  readonly #host: Pick<Host, 'verify'>
  readonly #all: () => Iterable<Partition>
  readonly #active = new Set<Partition>()
  /** The sessions of followers that have idle partitions. */
  readonly #sessions = new Set<LiveSession>()

  constructor(host: Pick<Host, 'verify'>, all: () => Iterable<Partition>) {
    this.#host = host
    this.#all = all
  }

  add(partition: Partition): void {
    if (!partition.isClosed) this.#active.add(partition)
  }

  /** For a partition that has been closed. */
  delete(partition: Partition): void {
    this.#active.delete(partition)
  }

  list(): Partition[] {
    this.#host.verify?.(() => this.#verify())
    for (const partition of this.#active) {
      if (!isIdle(partition)) continue
      this.#active.delete(partition)
      partition.whenActive(() => this.add(partition))
    }
    return [...this.#active]
  }

  watchSession(session: LiveSession): void {
    this.#sessions.add(session)
  }

  wakeSessionsSilentSince(sinceMs: number): void {
    for (const session of this.#sessions) {
      if (session.lastFetchMs >= sinceMs) continue
      this.#sessions.delete(session)
      session.wakeAll()
    }
  }

  #verify(): void {
    for (const partition of this.#all()) {
      if (this.#active.has(partition) || isIdle(partition)) continue
      throw new Error(`assertion: the periodic checks have missed a change of ${partition.log.directory}`)
    }
  }
}

function isIdle({ log, leader }: Partition): boolean {
  const waitsForDisk = log.isSyncing || log.writtenEndOffset < log.logEndOffset
  return !waitsForDisk && !log.isOffline && log.writeFailure === null && (leader?.isIdle ?? true)
}

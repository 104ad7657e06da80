// The logs of followers that have copied compacted records since they were last in the ISR, each with the leader epoch
// in which it did so (broker/replication/gap-guard.ts). An entry that outlives its use only costs a new copy.

import type { Host } from '../../host/host.ts'
import { partitionDirectoryName } from '../file-names.ts'
import type { Log } from '../log/log.ts'
import type { LogList } from './log-list.ts'

type LogName = Pick<Log, 'topic' | 'partition'>

export class CopiedGaps {
  readonly #host: Host
  readonly #list: LogList
  readonly #isClosed: () => boolean
  #isWriteQueued = false

  constructor(host: Host, list: LogList, isClosed: () => boolean) {
    this.#host = host
    this.#list = list
    this.#isClosed = isClosed
  }

  epochOf({ topic, partition }: LogName): number | null {
    return this.#list.get(partitionDirectoryName(topic, partition)) ?? null
  }

  /** Returns whether the entry is durable. If not, one write at the end of the turn covers all entries. */
  set({ topic, partition }: LogName, leaderEpoch: number | null): boolean {
    const name = partitionDirectoryName(topic, partition)
    if (leaderEpoch === null) this.#list.delete(name)
    else this.#list.set(name, leaderEpoch)
    if (this.#list.isWritten(name)) return true
    this.#queueWrite()
    return false
  }

  #queueWrite(): void {
    if (this.#isWriteQueued) return
    this.#isWriteQueued = true
    this.#host.timers.endOfTurn(() => {
      this.#isWriteQueued = false
      if (!this.#isClosed()) this.#list.write()
    })
  }
}

// Lists the logs that have left a directory of this broker for another broker or directory. Metadata from before such
// a move names the old place, where the lack of a folder must not pass for an empty log.
//
// For a move between directories, the entry is also the note that decides it. It then names the target and the copy:
//
//   TOPIC-ID/INDEX END-OFFSET DIRECTORY-ID FOLDER
//
// The note binds for as long as the copy has that name, so it need not be removed durably once the copy is renamed.

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import { LogList } from '../../../storage/directory/log-list.ts'
import type { MoveNote } from '../../../storage/directory/log-swap.ts'
import { join } from '../../../storage/file-names.ts'
import type { Log } from '../../../storage/log/log.ts'

const FILE = '.milena-moved-logs'

export class MovedLogs {
  readonly #host: Host
  readonly #lists: ReadonlyMap<LogDirectory, LogList>

  constructor(host: Host, directories: readonly LogDirectory[]) {
    this.#host = host
    this.#lists = new Map(directories.map((one) => [one, new LogList(host, one.path, FILE)]))
  }

  has(topicId: string, index: number): boolean {
    return [...this.#lists.values()].some((list) => list.get(`${topicId}/${index}`) !== undefined)
  }

  /** For a log that has moved to another broker. */
  add(topicId: string, index: number, endOffset: number): void {
    for (const list of this.#lists.values()) list.raise(`${topicId}/${index}`, endOffset)
    this.#writeAfterTurn()
  }

  /** The log has been opened again, or its topic has been deleted. */
  delete(topicId: string, index: number): void {
    if (!this.has(topicId, index)) return
    for (const list of this.#lists.values()) list.delete(`${topicId}/${index}`)
    this.#writeAfterTurn()
  }

  /** The note of a move whose copy is complete. */
  noteOf({ topicId, partition, logEndOffset, directory }: Log, source: LogDirectory, target: LogDirectory): MoveNote {
    const folder = directory.slice(target.path.length + 1)
    // A log that is empty now may have records by the next start.
    const endOffset = Math.max(1, logEndOffset)
    return {
      path: join(source.path, FILE),
      writing: () => this.#lists.get(source)!.setting(`${topicId}/${partition}`, endOffset, target.directoryId, folder),
      withdraw: () => this.withdraw(topicId!, partition),
    }
  }

  isDecided(topicId: string, index: number): boolean {
    return this.#notesOf(`${topicId}/${index}`).length > 0
  }

  /** The copy has been renamed. */
  settle(topicId: string, index: number): void {
    const name = `${topicId}/${index}`
    for (const [, list] of this.#notesOf(name)) list.set(name, list.get(name)!)
  }

  /** Before a log takes records in place of a copy that is out of reach, and may return. Throws DiskError. */
  withdraw(topicId: string, index: number): void {
    const name = `${topicId}/${index}`
    for (const [{ path, space }, list] of this.#notesOf(name)) {
      space.spendOn(path, 'checkpoint', () => list.removeWords(name))
    }
  }

  /** Completes a move that an earlier run has decided, if its copy is within reach. */
  finish(topic: string, topicId: string, index: number): void {
    const name = `${topicId}/${index}`
    for (const [source, list] of this.#notesOf(name)) {
      const [targetId, folder = ''] = list.wordsOf(name)
      const target = [...this.#lists.keys()].find(({ directoryId }) => directoryId === targetId)
      if (target === undefined || target.hasLog(topic, index)) continue
      // No clean stop leaves a decided move, so Kafka or an earlier release has served the old log since.
      if (source.wasCleanShutdown && source.hasLog(topic, index)) continue
      const future = join(target.path, folder)
      if (!this.#host.disk.exists(future)) continue
      try {
        target.swap.finishMove(source.swap, topic, index, future)
        this.settle(topicId, index)
        this.#host.logger.info('a log has moved', { topic, partition: index, from: source.path, to: target.path })
      } catch (error) {
        // The directory has reported the error. The log is now looked for as if there were no copy.
        if (!(error instanceof DiskError)) throw error
      }
    }
  }

  #notesOf(name: string): [LogDirectory, LogList][] {
    return [...this.#lists].filter(([, list]) => list.wordsOf(name).length > 0)
  }

  #writeAfterTurn(): void {
    for (const list of this.#lists.values()) this.#host.timers.endOfTurn(() => list.write())
  }
}

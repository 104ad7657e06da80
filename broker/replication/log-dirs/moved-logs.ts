// Lists the logs that this broker has deleted because their replicas moved to another broker or directory. Metadata
// from before such a move names the old place, where the lack of a folder must not pass for an empty log.

import type { Host } from '../../../host/host.ts'
import { LogList } from '../../../storage/directory/log-list.ts'

export class MovedLogs {
  readonly #host: Host
  /** By directory. The entries are named `topicId/index`, and have the end offset that each log had. */
  readonly #lists: ReadonlyMap<string, LogList>

  constructor(host: Host, directories: readonly { readonly path: string }[]) {
    this.#host = host
    this.#lists = new Map(directories.map(({ path }) => [path, new LogList(host, path, '.milena-moved-logs')]))
  }

  has(topicId: string, index: number): boolean {
    return [...this.#lists.values()].some((list) => list.get(`${topicId}/${index}`) !== undefined)
  }

  /** For a log that has moved to another broker. */
  add(topicId: string, index: number, endOffset: number): void {
    for (const list of this.#lists.values()) list.raise(`${topicId}/${index}`, endOffset)
    this.#writeAfterTurn()
  }

  /** For a log that is about to leave the directory at `path` for another one. Throws DiskError. */
  addDurably(topicId: string, index: number, endOffset: number, path: string): void {
    // A log that is empty now may have records by the next start.
    this.#lists.get(path)!.setDurably(`${topicId}/${index}`, Math.max(1, endOffset))
  }

  /** The log has been opened again, or its topic has been deleted. */
  delete(topicId: string, index: number): void {
    if (!this.has(topicId, index)) return
    for (const list of this.#lists.values()) list.delete(`${topicId}/${index}`)
    this.#writeAfterTurn()
  }

  #writeAfterTurn(): void {
    for (const list of this.#lists.values()) this.#host.timers.endOfTurn(() => list.write())
  }
}

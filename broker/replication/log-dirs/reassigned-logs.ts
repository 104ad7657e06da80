// Lists the logs that this broker has deleted because their replicas moved to another broker or directory. Metadata
// from before such a move names the old place, where the lack of a folder must not pass for an empty log.

import type { Host } from '../../../host/host.ts'
import { LogList } from '../../../storage/directory/log-list.ts'

export class ReassignedLogs {
  readonly #host: Host
  /** By `topicId/index`, with the end offset that each log had. Every log directory has the whole list. */
  readonly #lists: readonly LogList[]

  constructor(host: Host, directories: readonly { readonly path: string }[]) {
    this.#host = host
    this.#lists = directories.map(({ path }) => new LogList(host, path, '.milena-reassigned-logs'))
  }

  has(topicId: string, index: number): boolean {
    return this.#lists.some((list) => list.get(`${topicId}/${index}`) !== undefined)
  }

  add(topicId: string, index: number, endOffset: number): void {
    for (const list of this.#lists) list.raise(`${topicId}/${index}`, endOffset)
    this.#writeAfterTurn()
  }

  /** The log has been opened again, or its topic has been deleted. */
  delete(topicId: string, index: number): void {
    if (!this.has(topicId, index)) return
    for (const list of this.#lists) list.delete(`${topicId}/${index}`)
    this.#writeAfterTurn()
  }

  #writeAfterTurn(): void {
    for (const list of this.#lists) this.#host.timers.endOfTurn(() => list.write())
  }
}

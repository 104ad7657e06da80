// Keeps a controller in touch with the voters: it polls them for a newer list, and tells them where it is. A voter
// tells each other voter's process once. An observer keeps telling, because the voters hold its address only in memory.

import type { Host } from '../../../../../host/host.ts'
import { NetworkError } from '../../../../../host/network.ts'
import { Task } from '../../../../../host/scheduling/task.ts'
import { OutageLog } from '../../../../metadata/outage-log.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import type { Announcement, Description } from '../calls.ts'
import { type KnownVoters, POLL_INTERVAL_MS, responsesIn } from '../known-voters.ts'
import { withDirectory } from './edits.ts'
import { voterIn } from './list.ts'
import type { ListStore } from './list-store.ts'

export interface AnnouncerOptions {
  readonly host: Host
  readonly known: KnownVoters
  readonly store: ListStore
  /** null while the node has no place to announce. */
  readonly announcement: () => Promise<Announcement | null>
  readonly isServing: () => boolean
}

export class Announcer {
  readonly #options: AnnouncerOptions
  readonly #task: Task
  readonly #outage: OutageLog
  /** By node id: the process that has accepted this voter's address. */
  readonly #accepted = new Map<number, string>()
  #wasRefused = false

  constructor(options: AnnouncerOptions) {
    this.#options = options
    this.#task = new Task(options.host, () => this.#step())
    this.#outage = new OutageLog(options.host, {
      failing: 'the voters do not accept this node',
      recovered: 'the voters accept this node',
    })
  }

  wake(): void {
    this.#task.wake()
  }

  stop(): void {
    this.#task.stop()
  }

  async #step(): Promise<number> {
    const { known, announcement } = this.#options
    if (known.quorum === null) return POLL_INTERVAL_MS
    const responses = responsesIn(await known.poll())
    // A stop ends the poll, and an announcement reads the disk and may run etcd for its version.
    const own = this.#task.isStopped ? null : await announcement()
    if (own === null || this.#task.isStopped) return POLL_INTERVAL_MS
    const voters = responses.filter(({ nodeId, nonce }) => nonce === null && known.otherIds.includes(nodeId))
    const joinsAt = voters.find(({ isServing }) => isServing)
    const told = voters.map((voter) => this.#tell(voter, { ...own, wantsToJoin: own.wantsToJoin && voter === joinsAt }))
    const refusal = (await Promise.all([...told, this.#storeDirectory(own)])).find((one) => one !== null)
    if (refusal === undefined) this.#outage.succeeded()
    // A voter that has just found this node down refuses once, until it connects again.
    else if (this.#wasRefused && !this.#task.isStopped) this.#outage.failed(refusal)
    this.#wasRefused = refusal !== undefined
    return POLL_INTERVAL_MS
  }

  /** Resolves to the refusal, if any. */
  async #tell({ nodeId, processId }: Description, own: Announcement): Promise<string | null> {
    const { known } = this.#options
    const isListed = voterIn(known.quorum!.list, own.nodeId) !== undefined
    if (isListed && this.#accepted.get(nodeId) === processId) return null
    try {
      await known.clientOf(nodeId).announce(own)
    } catch (error) {
      if (!(error instanceof NetworkError)) throw error
      // The list of problems has the voters that do not respond.
      return error.code === 'refused' ? error.message : null
    }
    if (isListed) this.#accepted.set(nodeId, processId)
    return null
  }

  /** Only the process whose member serves writes this, so a replaced machine never does. */
  async #storeDirectory({ nodeId, directoryId }: Announcement): Promise<null> {
    const { host, known, store, isServing } = this.#options
    const listed = voterIn(known.quorum!.list, nodeId)
    if (directoryId === null || listed === undefined || listed.directoryId === directoryId || !isServing()) return null
    try {
      await store.change((list) => withDirectory(list, nodeId, directoryId))
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      host.logger.debug("this voter's directory id is stored later", { error: error.message })
    }
    return null
  }
}

// Does for a voter's own etcd member what the operator of a separate etcd would: it discards old revisions, and
// gives their space back if the database is large or full. Source: etcd's guide to maintenance.

import type { Host } from '../../../../../host/host.ts'
import { Task } from '../../../../../host/scheduling/task.ts'
import type { EtcdAdmin, MemberStatus } from '../../etcd/admin.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import { isForTrials } from './versions.ts'

const POLL_MS = 1000
/** No read names a revision, so the history is of no use. */
const COMPACT_INTERVAL_MS = 60_000
/** A member serves nothing while it is defragmented, so a smaller gain is not worth it. The quota is 2 GiB. */
const MIN_UNUSED_SIZE = 256 * 1024 * 1024
/** A database that is full of live data fills again at once. */
const HEAL_INTERVAL_MS = 10_000

export interface MaintenanceOptions {
  readonly host: Host
  /** Calls only the voter's own member. */
  readonly admin: EtcdAdmin
  readonly version: string
  readonly isServing: () => boolean
  readonly onDefragmented: () => void
}

export class Maintenance {
  isDefragmenting = false
  readonly #options: MaintenanceOptions
  readonly #host: Host
  readonly #admin: EtcdAdmin
  readonly #task: Task
  #compacted: { readonly revision: string; readonly atMs: number }
  #healedMs = Number.NEGATIVE_INFINITY

  constructor(options: MaintenanceOptions) {
    const { host, admin } = options
    this.#options = options
    this.#host = host
    this.#admin = admin
    this.#compacted = { revision: '', atMs: host.clock.monotonic() }
    this.#task = new Task(host, () => this.#step(), {
      job: "shrinking the voter's database",
      retry: { firstMs: POLL_MS, maxMs: POLL_MS },
      log: (error) => host.logger.warn("the voter's database cannot be shrunk for now", { error: String(error) }),
    })
    this.#task.wake()
  }

  stop(): void {
    this.#task.stop()
    this.#admin.close()
  }

  async #step(): Promise<number> {
    const { isServing, version } = this.#options
    if (!isServing()) return POLL_MS
    const status = await this.#admin.status().catch((error: unknown) => {
      // Every node's status poll of the voters reports this one.
      if (error instanceof EtcdError) return null
      throw error
    })
    if (status === null) return POLL_MS
    const nowMs = this.#host.clock.monotonic()
    // An old etcd must not receive a snapshot meanwhile. It gets none while it is up to date and nothing is written.
    const isWasteful = status.size - status.usedSize >= MIN_UNUSED_SIZE && !isForTrials(version)
    const needsRoom = status.isFull || isWasteful
    const isHistoryOld = nowMs - this.#compacted.atMs >= COMPACT_INTERVAL_MS
    if (needsRoom && nowMs - this.#healedMs >= HEAL_INTERVAL_MS) await this.#heal(status)
    else if (status.isLeader && isHistoryOld && status.revision !== this.#compacted.revision)
      await this.#compact(status)
    return POLL_MS
  }

  async #compact({ revision }: MemberStatus): Promise<void> {
    await this.#admin.compact(revision)
    this.#compacted = { revision, atMs: this.#host.clock.monotonic() }
  }

  /** The alarm may be that of a member which is down. One that runs and is still full raises it again. */
  async #heal(status: MemberStatus): Promise<void> {
    this.#healedMs = this.#host.clock.monotonic()
    await this.#compact(status)
    this.isDefragmenting = true
    await this.#admin.defragment().finally(() => {
      this.isDefragmenting = false
    })
    await this.#admin.clearSpaceAlarms()
    this.#options.onDefragmented()
    this.#host.logger.info("the voter's database has been shrunk", { formerSize: status.size, wasFull: status.isFull })
  }
}

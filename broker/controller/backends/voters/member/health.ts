// Keeps testing whether a voter's own member serves (check.ts), and examines one that does not (hang-watch.ts).

import type { Host } from '../../../../../host/host.ts'
import type { Connection } from '../../../../../host/network.ts'
import { Task } from '../../../../../host/scheduling/task.ts'
import type { EtcdEndpoint } from '../../../../config/etcd.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import { atMember, checkVoter, checkVoters } from './check.ts'
import type { HangWatch, Symptoms } from './hang-watch.ts'

const POLL_MS = 1000
const STARTING_POLL_MS = 50
const STATUS_TIMEOUT_MS = 3000

/** The members of a quorum, as one voter reaches them. */
export interface Members {
  readonly own: EtcdEndpoint
  others(): readonly EtcdEndpoint[]
  /** To the socket that a voter's member has for other members. Rejects with NetworkError. */
  connectAsPeer(nodeId: number): Promise<Connection>
}

export interface HealthOptions {
  readonly host: Host
  readonly members: Members
  readonly hangs: HangWatch
  readonly localSymptoms: () => Promise<Pick<Symptoms, 'isOpen' | 'isDefragmenting' | 'isResponsive'>>
  readonly onHang: (reason: string) => void
}

export class Health {
  isServing = false
  readonly #options: HealthOptions
  readonly #checks: Task
  /** Apart from the checks, because a dead voter makes it slow. */
  readonly #examinations: Task

  constructor(options: HealthOptions) {
    this.#options = options
    this.#checks = new Task(options.host, () => this.#check())
    this.#examinations = new Task(options.host, () => this.#examine())
    this.#checks.wake()
  }

  stop(): void {
    this.isServing = false
    this.#checks.stop()
    this.#examinations.stop()
  }

  async #check(): Promise<number> {
    const { host, members, hangs } = this.#options
    const { problem } = await checkVoter(host, members.own)
    this.isServing = problem === null && !this.#checks.isStopped
    if (this.isServing) hangs.onServed()
    else this.#examinations.schedule(POLL_MS)
    return this.isServing ? POLL_MS : STARTING_POLL_MS
  }

  async #examine(): Promise<number | null> {
    const { host, hangs, onHang } = this.#options
    const symptoms = this.isServing ? null : await this.#symptoms()
    if (symptoms === null || this.isServing || this.#examinations.isStopped) return null
    const reason = hangs.observe(symptoms, host.clock.monotonic())
    if (reason !== null) onHang(reason)
    return POLL_MS
  }

  async #symptoms(): Promise<Symptoms> {
    const { host, members, localSymptoms } = this.#options
    const local = await localSymptoms()
    if (!local.isResponsive) return { ...local, othersServe: false, appliedIndex: null }
    const [others, status] = await Promise.all([
      checkVoters(host, members.others()),
      atMember(host, members.own, (admin) => admin.status(STATUS_TIMEOUT_MS)),
    ])
    const othersServe = 2 * others.filter(({ problem }) => problem === null).length > others.length + 1
    return { ...local, othersServe, appliedIndex: status instanceof EtcdError ? null : status.appliedIndex }
  }
}

// Runs a voter's etcd member, one process after another, and owns the local sockets through which it is reached. How
// the member gets its place in the quorum is the voter's concern (../voter.ts).

import type { Host } from '../../../../../host/host.ts'
import type { EtcdProgram, LocalEtcd, SocketDirectory } from '../../../../../host/local-etcd.ts'
import { type Connection, NetworkError } from '../../../../../host/network.ts'
import { Backoff } from '../../../../../host/scheduling/backoff.ts'
import { sleep } from '../../../../../host/scheduling/sleep.ts'
import type { BrokerConfig } from '../../../../config/broker-config.ts'
import type { VoterEntry } from '../../../../config/controllers.ts'
import type { EtcdEndpoint } from '../../../../config/etcd.ts'
import { EtcdAdmin } from '../../etcd/admin.ts'
import { endpointOf } from '../access.ts'
import type { Tunnels } from '../tunnels.ts'
import { Maintenance } from './maintenance.ts'
import { CLIENT_SOCKET, type MemberEnd, MemberProcess, peerSocket } from './member-process.ts'

const START_POLL_MS = 20
const RESTART = { firstMs: 100, maxMs: 5000 }
/** A member that has run for this long is restarted at once, and its earlier failures no longer count. */
const STABLE_MS = 30_000
/** A member is replaced when this many runs in a row have found it unusable. */
const MAX_UNUSABLE_RUNS = 3

/** The voters as the supervisor needs them. Each function is called at the time of use, because voters change. */
export interface Voters {
  own(): VoterEntry
  others(): readonly VoterEntry[]
  /** To that voter's member. Rejects with NetworkError. */
  openTunnel(nodeId: number, isPeer: boolean): Promise<Connection>
}

export interface SupervisorOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly etcd: LocalEtcd
  readonly program: EtcdProgram
  readonly sockets: SocketDirectory
  readonly tunnels: Tunnels
  readonly dataPath: string
  readonly voters: Voters
}

export interface Run {
  /** These three count only at a first start. */
  readonly memberIds: readonly number[]
  readonly foundingId: string
  readonly isFounder: boolean
  /** The voters with whose members the member may talk before it has opened its log. */
  readonly earlyIds: readonly number[]
  /** Called when the member has opened its log, and before it talks to any other voter. */
  readonly onOpened: () => void
}

export class Supervisor {
  /** The delays between the runs. */
  readonly restarts = new Backoff(RESTART)
  readonly #options: SupervisorOptions
  readonly #listening = new Set<number>()
  #member: { readonly child: MemberProcess; readonly maintenance: Maintenance } | null = null
  /** The voters with whose members the member may talk: all, or during a first start only these. */
  #allowedIds: 'all' | readonly number[] = []
  #lastEnd: string | null = null
  #unusableRuns = 0
  #isStopped = false

  constructor(options: SupervisorOptions) {
    this.#options = options
  }

  /** The member runs, and knows a leader. */
  get isServing(): boolean {
    return this.#member?.maintenance.isServing === true
  }

  /** The member runs, and has opened its log. */
  get isOpen(): boolean {
    return this.#allowedIds === 'all'
  }

  /** The member is damaged, or the quorum has removed it, so the voter needs a new one. */
  get isUnusable(): boolean {
    return this.#unusableRuns >= MAX_UNUSABLE_RUNS
  }

  /** Why the member does not serve; null if it does, or has not run yet. */
  get problem(): string | null {
    if (this.isServing) return null
    if (this.isOpen) return 'it has no contact with a majority of the voters'
    return this.#lastEnd && `its etcd process has stopped (${this.#lastEnd})`
  }

  get endpoint(): EtcdEndpoint {
    return endpointOf(this.#options.voters.own(), () => this.connect(false))
  }

  /** Opens the member's socket for each other voter that has none yet. Rejects with NetworkError. */
  async listen(): Promise<void> {
    const { sockets, tunnels, voters } = this.#options
    for (const { nodeId } of voters.others()) {
      if (this.#listening.has(nodeId)) continue
      await sockets.listen(peerSocket(nodeId), (local) => {
        if (this.#allowedIds !== 'all' && !this.#allowedIds.includes(nodeId)) local.destroy()
        else tunnels.forward(local, voters.openTunnel(nodeId, true))
      })
      this.#listening.add(nodeId)
    }
  }

  /** To the member's socket for other members, or to that for clients. Rejects with NetworkError. */
  async connect(isPeer: boolean): Promise<Connection> {
    const { config, etcd, sockets } = this.#options
    if (!this.isOpen) throw new NetworkError('refused', `it does not vote (${this.problem ?? 'it is starting'})`)
    return etcd.connect(`${sockets.path}/${isPeer ? peerSocket(config.nodeId) : CLIENT_SOCKET}`)
  }

  /** The member's data has been set aside, so what was known of it no longer holds. */
  onReplaced(): void {
    this.#unusableRuns = 0
  }

  /** Resolves when the process has ended. Rejects with DiskError, or with what `onOpened` throws. */
  async run(run: Run): Promise<void> {
    const { host, sockets } = this.#options
    const startMs = host.clock.monotonic()
    const child = new MemberProcess({ ...this.#options, ...run, socketPath: sockets.path })
    const maintenance = new Maintenance(host, new EtcdAdmin(host, this.endpoint))
    this.#member = { child, maintenance }
    this.#allowedIds = run.earlyIds
    try {
      while (child.isRunning && !(await child.hasOpenedLog())) await sleep(host.timers, START_POLL_MS)
      if (child.isRunning && !this.#isStopped) {
        run.onOpened()
        this.#allowedIds = 'all'
      }
      this.#onEnd(await child.ended, host.clock.monotonic() - startMs)
    } finally {
      this.#allowedIds = []
      maintenance.stop()
      await child.stop()
      this.#member = null
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#member?.child.stop()
  }

  #onEnd({ reason, isUnusable }: MemberEnd, runMs: number): void {
    if (this.#isStopped) return
    if (runMs >= STABLE_MS || reason !== this.#lastEnd) {
      this.#options.host.logger.error("the voter's etcd process has stopped, and is started again", { reason })
    }
    if (runMs >= STABLE_MS) this.restarts.reset()
    this.#unusableRuns = isUnusable && runMs < STABLE_MS ? this.#unusableRuns + 1 : 0
    this.#lastEnd = reason
  }
}

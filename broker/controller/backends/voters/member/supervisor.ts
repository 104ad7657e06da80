// Runs a voter's etcd member, one process after another, and owns the local sockets through which it is reached. How
// the member gets its place in the quorum is the voter's concern (../voter.ts).
//
//   before a run   program-choice.ts   an etcd that fits the quorum
//                  lost-snapshot.ts    the database that a power failure has displaced
//   during it      health.ts           whether the member serves, and the end of one that hangs
//                  comparison.ts       the end of one whose data is damaged
//                  maintenance.ts      the size of its database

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
import { Comparison } from './comparison.ts'
import { HangWatch } from './hang-watch.ts'
import { Health } from './health.ts'
import { installLostSnapshot } from './lost-snapshot.ts'
import { Maintenance } from './maintenance.ts'
import { CLIENT_SOCKET, type MemberEnd, MemberProcess, peerSocket } from './member-process.ts'
import { ProgramChoice } from './program-choice.ts'

const START_POLL_MS = 20
const RESTART = { firstMs: 100, maxMs: 5000 }
/** A member that has run for this long is restarted at once, and its earlier failures no longer count. */
const STABLE_MS = 30_000
/** A member is replaced when this many runs in a row have found it unusable. */
const MAX_UNUSABLE_RUNS = 3
/** The limits on a hang double, up to this factor, with each run that has hung before it served. */
const MAX_PATIENCE = 16

/** The voters as the supervisor needs them. Each function is called at the time of use, because voters change. */
export interface Voters {
  own(): VoterEntry
  others(): readonly VoterEntry[]
  /** To that voter's member. Rejects with NetworkError. */
  openTunnel(nodeId: number, isPeer: boolean): Promise<Connection>
  /** As that voter describes itself; empty if it does not. */
  etcdVersionOf(nodeId: number): Promise<string>
  /** Why this voter's member is not open, for its callers. */
  waitReason(): string
}

export interface SupervisorOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly etcd: LocalEtcd
  /** The first one that was found. */
  readonly program: EtcdProgram
  readonly sockets: SocketDirectory
  readonly tunnels: Tunnels
  readonly dataPath: string
  readonly voters: Voters
}

export interface Run {
  /** These three count only at a first start. */
  readonly memberIds: readonly number[]
  readonly quorumId: string
  readonly isInitialVoter: boolean
  /** The voters with whose members the member may talk before it has opened its log. */
  readonly earlyIds: readonly number[]
  /** Called when the member has opened its log, and before it talks to any other voter. */
  readonly onOpened: () => void
  /** Whether the voter is being removed, so that the end of its member is no fault. */
  readonly isLeaving: () => boolean
}

export class Supervisor {
  /** The delays between the runs. */
  readonly restarts = new Backoff(RESTART)
  readonly #options: SupervisorOptions
  readonly #listening = new Set<number>()
  readonly #choice: ProgramChoice
  #member: { readonly child: MemberProcess; readonly health: Health; readonly comparison: Comparison } | null = null
  /** The voters with whose members the member may talk: all, or during a first start only these. */
  #allowedIds: 'all' | readonly number[] = []
  #lastEnd: string | null = null
  #unusableRuns = 0
  #isDamaged = false
  /** The member has replaced a damaged one, and has not been equal to the others yet. Another copy would not help. */
  #isSecondCopy = false
  #patience = 1
  #isStopped = false
  /** The voter has ended the current run on purpose. */
  #isRunEnded = false

  constructor(options: SupervisorOptions) {
    this.#options = options
    this.#choice = new ProgramChoice(options)
  }

  /** The member serves reads through the quorum. */
  get isServing(): boolean {
    return this.#member?.health.isServing === true
  }

  /** The member has a process. */
  get isStarted(): boolean {
    return this.#member !== null
  }

  /** The member runs, and has opened its log. */
  get isOpen(): boolean {
    return this.#allowedIds === 'all'
  }

  /** The member is damaged, or the quorum has removed it, so the voter needs a new one. */
  get isUnusable(): boolean {
    return this.#isDamaged || this.#unusableRuns >= MAX_UNUSABLE_RUNS
  }

  /** Why the member does not serve; null if it does, or has not run yet. */
  get problem(): string | null {
    if (this.isServing) return null
    if (this.isOpen) return 'it has no contact with a majority of the voters'
    if (this.#member !== null && this.#lastEnd === null) return 'it is loading its data'
    return this.#lastEnd && `its etcd process has stopped (${this.#lastEnd})`
  }

  get etcdVersion(): string {
    return this.#choice.program.version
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
        else tunnels.forward(local, voters.openTunnel(nodeId, true), true)
      })
      this.#listening.add(nodeId)
    }
  }

  /** To the member's socket for other members, or to that for clients. Rejects with NetworkError. */
  async connect(isPeer: boolean): Promise<Connection> {
    const { config, etcd, sockets, voters } = this.#options
    if (!this.isOpen) throw new NetworkError('refused', `it does not vote (${voters.waitReason()})`)
    return etcd.connect(`${sockets.path}/${isPeer ? peerSocket(config.nodeId) : CLIENT_SOCKET}`)
  }

  /**
   * Has to precede each run, and any change of the quorum's members that is made for it. Rejects with EtcdError if no
   * etcd on this machine fits the quorum, or with DiskError.
   */
  chooseProgram(): Promise<void> {
    return this.#choice.choose()
  }

  /** The member's data has been set aside, so what was known of it no longer holds. */
  onReplaced(): void {
    this.#isSecondCopy ||= this.#isDamaged
    this.#unusableRuns = 0
    this.#lastEnd = null
  }

  /** Resolves when the process has ended. Rejects with DiskError, or with what `onOpened` throws. */
  async run(run: Run): Promise<void> {
    const { host, sockets, dataPath } = this.#options
    if (this.#isStopped) return
    installLostSnapshot(host, dataPath)
    const startMs = host.clock.monotonic()
    const child = new MemberProcess({
      ...this.#options,
      ...run,
      program: this.#choice.program,
      socketPath: sockets.path,
    })
    // A damaged member that runs again is compared again, because the others may have come to need it.
    this.#isDamaged = false
    this.#isRunEnded = false
    this.#allowedIds = run.earlyIds
    const stopWatching = this.#watch(child)
    try {
      while (child.isRunning && !(await child.isResponsive())) await sleep(host.timers, START_POLL_MS)
      if (child.isRunning && !this.#isStopped) {
        run.onOpened()
        this.#allowedIds = 'all'
      }
      const end = await child.ended
      this.#onEnd(end, host.clock.monotonic() - startMs, run.isLeaving())
    } finally {
      this.#allowedIds = []
      stopWatching()
      await child.stop()
      this.#member = null
    }
  }

  compareNow(): void {
    this.#member?.comparison.wake()
  }

  /** Ends the process of the current run, if there is one. */
  async endRun(): Promise<void> {
    this.#isRunEnded = true
    await this.#member?.child.stop()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#member?.child.stop()
  }

  /** Returns the function that ends the watch. */
  #watch(child: MemberProcess): () => void {
    const { host, config, voters } = this.#options
    const members = {
      own: this.endpoint,
      others: () => voters.others().map((voter) => endpointOf(voter, () => voters.openTunnel(voter.nodeId, false))),
      connectAsPeer: (id: number) => (id === config.nodeId ? this.connect(true) : voters.openTunnel(id, true)),
    }
    const hangs = new HangWatch(this.#patience)
    const health = new Health({
      host,
      members,
      hangs,
      localSymptoms: async () => ({
        isOpen: this.isOpen,
        isDefragmenting: maintenance.isDefragmenting,
        isResponsive: this.isOpen && (await child.isResponsive()) && child.hasClientSocket,
      }),
      onHang: (reason) => {
        health.stop()
        this.#patience = hangs.hasServed ? 1 : Math.min(2 * this.#patience, MAX_PATIENCE)
        void child.stop(`it was ended, because ${reason}`)
      },
    })
    const shared = { host, isServing: () => health.isServing }
    const comparison = new Comparison({
      ...shared,
      members,
      admin: new EtcdAdmin(host, members.own),
      onEqual: () => {
        this.#isSecondCopy = false
      },
      onDamaged: (detail) => {
        if (this.#isSecondCopy) return
        this.#isDamaged = true
        void child.stop(`its copy of the metadata is damaged: ${detail}`)
      },
    })
    const maintenance = new Maintenance({
      ...shared,
      admin: new EtcdAdmin(host, members.own),
      version: this.etcdVersion,
      onDefragmented: () => comparison.wake(),
    })
    this.#member = { child, health, comparison }
    return () => {
      for (const part of [health, comparison, maintenance]) part.stop()
    }
  }

  #onEnd({ reason, isUnusable }: MemberEnd, runMs: number, isLeaving: boolean): void {
    if (this.#isStopped || this.#isRunEnded) return
    if (runMs >= STABLE_MS || reason !== this.#lastEnd) {
      // A service manager may send SIGTERM to all processes of the node, and reach this one first.
      const level = isLeaving || /SIGTERM|exit code 143/.test(reason) ? 'info' : 'error'
      this.#options.host.logger[level]("the voter's etcd process has stopped, and is started again", { reason })
    }
    if (runMs >= STABLE_MS) this.restarts.reset()
    this.#unusableRuns = isUnusable && runMs < STABLE_MS ? this.#unusableRuns + 1 : 0
    this.#lastEnd = reason
  }
}

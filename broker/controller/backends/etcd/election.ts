// Which node is the controller. Every node polls the `leader` key, points its channel at the holder, and takes over
// when there is none, or when the holder's port refuses connections. There is no watch: a failed request to the
// controller prompts a poll at once, and etcd's watches lost events until 2025.
//
//   standby ── key vacant ──▶ claim the key ──▶ read the log ──▶ move `head` ──▶ controller
//      ▲                                                                            │
//      └──────── lease lost, key or `head` changed, most brokers silent ◀───────────┘

import type { Host } from '../../../../host/host.ts'
import type { Address } from '../../../../host/network.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { Task } from '../../../../host/scheduling/task.ts'
import { nameOfAll } from '../../../config/etcd.ts'
import type { LogPosition } from '../../../metadata/controller-channel.ts'
import type { BrokersImage } from '../../../metadata/image.ts'
import { OutageLog } from '../../../metadata/outage-log.ts'
import { Probe } from '../../brokers/probes.ts'
import type { Controller, Tenure } from '../../controller.ts'
import type { VoterAccess } from '../voters/access.ts'
import type { EtcdChannel } from './channel.ts'
import type { EtcdClient } from './client.ts'
import { ControllerInquiry, type Peers } from './controller-inquiry.ts'
import { EtcdError } from './etcd-error.ts'
import { EtcdQuorum } from './etcd-quorum.ts'
import type { EtcdSlowdown } from './etcd-slowdown.ts'
import { isSameLeader, type LeaderRecord } from './layout.ts'
import { Lease, MIN_TTL_SECONDS } from './lease.ts'
import { LeaseBackoff } from './lease-backoff.ts'
import type { ClusterState, LogStore } from './store.ts'
import { UnreachabilityReports } from './unreachability-reports.ts'

const POLL_MS = 250
/** While another node is about to become the controller. */
const HANDOVER_POLL_MS = 25
/** A node that cannot be reached yet lets running nodes take over first. */
const STARTING_GRACE_MS = 2 * POLL_MS
/**
 * A controller that has served this node no metadata fetch for this fraction of a lease counts as silent. The time is
 * counted in polls of etcd, so that a pause of this process is left out.
 */
const SILENT_LEASE_FRACTION = 0.5
/** A previous controller that was not silent has the rest of a lease to make contact, after this much is taken off. */
const GRACE_DEDUCTION_MS = 1000
/** After a take-over or a leadership that failed, so that another node gets its turn. */
const ABSTAIN_MS = 1000
/** Within this time after stepping down for silent brokers, a controller fences them instead. */
const STEP_DOWN_INTERVAL_MS = 30_000

export interface ElectionOptions {
  readonly host: Host
  readonly client: EtcdClient
  readonly store: LogStore
  readonly channel: EtcdChannel
  readonly nodeId: number
  readonly directoryId: string
  /** Where other nodes reach this one as the controller; null if it only follows the election. */
  readonly endpoint: (Address & { readonly name: string }) | null
  /** null unless voters run the etcd. Only a voter takes over, and each node reaches it where it knows it to be. */
  readonly voters: VoterAccess | null
  /** What Kafka's storage tool has written for a new cluster. */
  readonly bootstrapSnapshot: Uint8Array | null
  /** For how long a silent controller keeps its role. */
  readonly leaseMs: (slowdown: number) => number
  readonly slowdown: EtcdSlowdown
  readonly createController: (quorum: EtcdQuorum, tenure: Tenure) => Controller
  /** The name of the listener on which brokers reach each other, and the brokers as this node last saw them. */
  readonly listenerName: string
  readonly brokers: () => BrokersImage
  /** How far this node has applied the log. */
  readonly applied: () => LogPosition
  /** Reads the state. `applied` is for telling whether the response can be right. Rejects with EtcdError. */
  readonly readState: (applied: LogPosition) => Promise<ClusterState>
  /** False ends the election on this node. `applied` was taken before `state` was read. */
  readonly accepts: (state: ClusterState, applied: LogPosition) => boolean
}

/** From the grant of its lease on. */
interface Leadership {
  readonly claim: LeaderRecord
  readonly lease: Lease
  readonly sinceMs: number
  active: { readonly quorum: EtcdQuorum; readonly controller: Controller } | null
}

/** Another process that holds etcd's `leader` key. */
interface Holder {
  readonly leader: LeaderRecord
  readonly probe: Probe
  isDead: boolean
  /** The channel's fetchCount at the last poll, and the polls in a row that have found it unchanged. */
  fetchCount: number
  silentPolls: number
}

export class Election {
  /** Whether the listener at `endpoint` serves. */
  isReachable = false
  readonly #options: ElectionOptions
  readonly #outage: OutageLog
  readonly #backoff = new LeaseBackoff()
  readonly #inquiry: ControllerInquiry
  readonly #unreachabilityReports: UnreachabilityReports
  #leadership: Leadership | null = null
  /** The last holder of the key, if it is another process. */
  #holder: Holder | null = null
  #vacantSinceMs: number | null = null
  #abstainUntilMs = 0
  /** How long the last controller took to replay the log. No lease is renewed meanwhile. */
  #replayMs = 0
  #steppedDownMs = Number.NEGATIVE_INFINITY
  readonly #task: Task

  constructor(options: ElectionOptions) {
    this.#options = options
    this.#task = new Task(options.host, () => this.#pollOnce(), 'polling etcd')
    this.#inquiry = new ControllerInquiry(options.host.timers, (leader) => this.#followReported(leader))
    this.#unreachabilityReports = new UnreachabilityReports({ ...options, keys: options.store.keys })
    const etcd = nameOfAll(options.client.endpoints)
    this.#outage = new OutageLog(options.host, {
      failing: `${etcd} cannot be used: partitions are served, but metadata cannot change`,
      recovered: `${etcd} can be used again`,
    })
  }

  get controller(): Controller | null {
    return this.#leadership?.active?.controller ?? null
  }

  /** Why the last poll or take-over failed; null if it succeeded. */
  get problem(): string | null {
    return this.#outage.problem
  }

  usePeers(peers: Peers): void {
    this.#inquiry.use(peers)
  }

  /** Polls at once, or right after the poll in flight, and regularly from then on. */
  poll(): void {
    this.#task.wake()
  }

  /** Gives up the leadership, if any, for good. Idempotent. */
  async stop(): Promise<void> {
    this.#task.stop()
    this.#inquiry.end()
    this.#watch(null)
    await this.#resign(this.#leadership, null)
  }

  /** Returns the delay until the next poll. */
  async #pollOnce(): Promise<number> {
    const { readState, slowdown, applied, accepts } = this.#options
    this.#resizeLease()
    this.#inquiry.begin()
    try {
      const before = applied()
      const state = await slowdown.timed(() => readState(before))
      this.#inquiry.end()
      if (this.#task.isStopped) return 0
      if (accepts(state, before)) return await this.#act(state)
      await this.stop()
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      if (!this.#task.isStopped) this.#outage.failed(error.message)
      // A holder whose lease ended during an outage of etcd is not suspected.
      if (error.reason === 'unavailable') this.#watch(null)
    }
    return POLL_MS
  }

  async #act({ leader, leaderRevision, head }: ClusterState): Promise<number> {
    const { host, channel, voters } = this.#options
    const endpoint = voters?.mayLead === false ? null : this.#options.endpoint
    if (endpoint === null) void this.#resign(this.#leadership, null)
    if (this.#leadership !== null && this.#leadership.claim.writer !== leader?.writer) {
      void this.#resign(this.#leadership, leader === null ? 'its lease has expired' : `node ${leader.nodeId} took over`)
    }
    const other = leader === null || this.#isOwn(leader) ? null : this.#asKnownHere(leader)
    if (other !== null) this.#watch(other)
    if (other !== null && other.epoch > 0) this.#inquiry.latest = other
    if (this.#leadership !== null || (other !== null && this.#holder?.isDead === false)) {
      this.#vacantSinceMs = null
      if (other !== null) channel.follow(other.epoch > 0 ? other : null)
      if (other?.epoch === 0) return HANDOVER_POLL_MS
      if (this.#holder !== null) this.#countSilence(this.#holder)
      this.#reviewUnreachabilityReports()
      this.#outage.succeeded()
      return POLL_MS
    }
    if (endpoint === null) {
      // The holder may seem dead to this node alone, and then stays the controller.
      channel.follow(other !== null && other.epoch > 0 ? other : null)
      this.#outage.succeeded()
      return 2 * HANDOVER_POLL_MS
    }
    channel.follow(null)
    const nowMs = host.clock.monotonic()
    this.#vacantSinceMs ??= nowMs
    // Running nodes would have replaced a key of this node's previous process by now.
    const yields = !this.isReachable && head?.epoch !== 0 && (leader === null || other !== null)
    if (nowMs < this.#abstainUntilMs || (yields && nowMs < this.#vacantSinceMs + STARTING_GRACE_MS)) return POLL_MS / 2
    await this.#takeOver(leaderRevision, endpoint)
    return HANDOVER_POLL_MS
  }

  /** Another broker has named a newer controller. A take-over that is in progress is left to etcd to decide. */
  #followReported(leader: LeaderRecord): void {
    if (this.#isOwn(leader)) return
    if (this.#leadership?.active) void this.#resign(this.#leadership, `node ${leader.nodeId} took over`)
    this.#options.channel.follow(this.#asKnownHere(leader))
  }

  #asKnownHere(leader: LeaderRecord): LeaderRecord {
    return { ...leader, ...this.#options.voters?.voters.find(({ nodeId }) => nodeId === leader.nodeId) }
  }

  /** The lease that suits the load on this node and on etcd. */
  get #usualLeaseMs(): number {
    const { leaseMs, slowdown } = this.#options
    return Math.max(leaseMs(slowdown.factor), MIN_TTL_SECONDS * 1000)
  }

  get #leaseMs(): number {
    return Math.max(this.#backoff.leaseMs(this.#usualLeaseMs, this.#options.host.clock.monotonic()), 3 * this.#replayMs)
  }

  #resizeLease(): void {
    if (!this.#leadership?.active) return
    const { claim, lease, active } = this.#leadership
    const leader = { ...claim, epoch: active.quorum.leaderEpoch }
    void lease.resize(this.#leaseMs, (id) => this.#options.store.rebind(leader, id))
  }

  /** This process holds the directory's lock and the port, so the process that wrote the key has resigned or ended. */
  #isOwn(leader: LeaderRecord): boolean {
    const { nodeId, directoryId, endpoint } = this.#options
    const isSameNode = leader.nodeId === nodeId && leader.directoryId === directoryId
    return isSameNode && leader.host === endpoint?.host && leader.port === endpoint.port
  }

  #watch(leader: LeaderRecord | null): void {
    if (isSameLeader(this.#holder?.leader ?? null, leader)) return
    this.#holder?.probe.stop()
    this.#holder = null
    if (leader === null) return
    const probe = new Probe(this.#options.host, { host: leader.host, port: leader.port }, false, () => {
      holder.isDead = true
      this.poll()
    })
    const holder = { leader, probe, isDead: false, fetchCount: this.#options.channel.fetchCount, silentPolls: 0 }
    this.#holder = holder
  }

  #countSilence(holder: Holder): void {
    const { fetchCount } = this.#options.channel
    holder.silentPolls = fetchCount === holder.fetchCount ? holder.silentPolls + 1 : 0
    holder.fetchCount = fetchCount
    const isCutOff = holder.silentPolls * POLL_MS >= this.#usualLeaseMs
    if (isCutOff) this.#unreachabilityReports.report(holder.leader, this.#options.brokers())
  }

  #reviewUnreachabilityReports(): void {
    const leadership = this.#leadership
    if (!leadership?.active || !this.isReachable) return
    this.#unreachabilityReports.review(leadership.claim, leadership.active.controller.image.brokers, () =>
      this.#giveWay(leadership),
    )
  }

  async #takeOver(leaderRevision: string, endpoint: Address & { readonly name: string }): Promise<void> {
    const { host, client, store, slowdown, nodeId, directoryId, voters, bootstrapSnapshot } = this.#options
    const claim = { nodeId, directoryId, host: endpoint.host, port: endpoint.port, writer: randomUuid(host.random) }
    const onLost = (reason: string) => void this.#resign(leadership, reason)
    const sinceMs = host.clock.monotonic()
    const lease = await Lease.grant(host, client, this.#leaseMs, onLost)
    const leadership: Leadership = { claim: { ...claim, epoch: 0 }, lease, sinceMs, active: null }
    this.#leadership = leadership
    try {
      if (this.#task.isStopped || !(await store.claim(leadership.claim, lease.id, leaderRevision))) return
      const quorum = await EtcdQuorum.takeOver({
        host,
        store,
        claim: leadership.claim,
        lease: lease.id,
        listenerName: endpoint.name,
        voters,
        bootstrapSnapshot,
        slowdown: () => slowdown.factor,
        onFailed: (error) => onLost(error.message),
      })
      if (quorum !== null && this.#leadership === leadership) this.#activate(leadership, quorum)
    } catch (error) {
      this.#abstainUntilMs = host.clock.monotonic() + ABSTAIN_MS
      throw error
    } finally {
      if (leadership.active === null) void this.#resign(leadership, null)
    }
  }

  #activate(leadership: Leadership, quorum: EtcdQuorum): void {
    const { host, channel, createController } = this.#options
    const startMs = host.clock.monotonic()
    const leaseMs = this.#usualLeaseMs
    const wasSilent = (this.#holder?.silentPolls ?? 0) * POLL_MS >= SILENT_LEASE_FRACTION * leaseMs
    const controller = createController(quorum, {
      predecessorId: this.#holder?.leader.nodeId ?? null,
      predecessorGraceMs: wasSilent ? 0 : leaseMs - GRACE_DEDUCTION_MS,
      isReachable: () => this.isReachable,
      stepDown: () => this.#stepDown(leadership),
    })
    this.#replayMs = host.clock.monotonic() - startMs
    leadership.active = { quorum, controller }
    this.#inquiry.latest = { ...leadership.claim, epoch: quorum.leaderEpoch }
    this.#watch(null)
    this.#outage.succeeded()
    host.logger.info('this node is the controller', { epoch: quorum.leaderEpoch, endOffset: quorum.logEndOffset })
    channel.lead(controller)
  }

  #stepDown(leadership: Leadership): boolean {
    const nowMs = this.#options.host.clock.monotonic()
    if (nowMs - this.#steppedDownMs < STEP_DOWN_INTERVAL_MS) return false
    this.#steppedDownMs = nowMs
    this.#giveWay(leadership)
    return true
  }

  #giveWay(leadership: Leadership): void {
    this.#abstainUntilMs = this.#options.host.clock.monotonic() + ABSTAIN_MS
    void this.#resign(leadership, 'most brokers do not reach it')
  }

  /** `reason` is null for an orderly end. */
  async #resign(leadership: Leadership | null, reason: string | null): Promise<void> {
    if (leadership === null || leadership !== this.#leadership) return
    const { host, channel } = this.#options
    const { active, lease } = leadership
    this.#leadership = null
    if (reason !== null) this.#backoff.onLost(leadership.sinceMs, host.clock.monotonic())
    if (active !== null) {
      if (reason !== null) host.logger.warn('this node is no longer the controller', { reason })
      active.quorum.close()
      channel.follow(null)
      active.controller.close()
    }
    await lease.release()
    this.poll()
  }
}

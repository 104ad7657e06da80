// The channel of a broker whose controller is elected in etcd: method calls while this node is the controller, and the
// network otherwise. Requests wait while there is no controller, and go on to the next one if that is safe.

import type { PeerSecurity } from '../../../../client/connection/peer-security.ts'
import type { Host } from '../../../../host/host.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import {
  type ControllerApi,
  type ControllerChannel,
  type ControllerSendOptions,
  ControllerUnavailable,
  EnvelopeRefused,
  type FetchedMetadata,
  IDEMPOTENT,
  type LogPosition,
  NotCommitted,
  NotDelivered,
  type SnapshotPart,
} from '../../../metadata/controller-channel.ts'
import { RemoteChannel } from '../../../network/peers/remote-channel.ts'
import { LocalChannel } from '../../channel.ts'
import type { Controller } from '../../controller.ts'
import { isSameLeader, type LeaderRecord } from './layout.ts'

const DEFAULT_TIMEOUT_MS = 30_000
/** Longer than an election, so that a fetch fails, and is logged, only when something is wrong. */
const FETCH_LIMIT_MS = 3000
const RETRY_MS = 50

export interface EtcdChannelOptions {
  readonly host: Host
  readonly nodeId: number
  readonly clusterId: string
  readonly requestTimeoutMs: number
  readonly security: PeerSecurity
  /** Called when a fetch from the controller has failed, since there may be a new one. */
  readonly onFailure: () => void
  /** What is wrong with etcd, if anything. */
  readonly problem: () => string | null
}

export class EtcdChannel implements ControllerChannel {
  fault: string | null = null
  /** Fetches that any controller has served. An idle one serves about two per second. */
  fetchCount = 0
  readonly #options: EtcdChannelOptions
  readonly #waiting = new Set<() => void>()
  #target: LocalChannel | RemoteChannel | null = null
  /** The leadership that a remote target belongs to. */
  #leader: LeaderRecord | null = null

  constructor(options: EtcdChannelOptions) {
    this.#options = options
  }

  get controllerId(): number {
    return this.#target?.controllerId ?? -1
  }

  get committedOffset(): number | null {
    return this.#target?.committedOffset ?? null
  }

  get privateCall(): ControllerChannel['privateCall'] {
    return this.#target instanceof RemoteChannel ? this.#target.privateCall : undefined
  }

  lead(controller: Controller): void {
    this.#switchTo(new LocalChannel(this.#options.host, controller), null)
  }

  /** null: there is no controller. */
  follow(leader: LeaderRecord | null): void {
    if (leader === null) this.#switchTo(null, null)
    else if (!isSameLeader(leader, this.#leader) && this.fault === null) {
      const controllers = [{ host: leader.host, port: leader.port, nodeId: leader.nodeId }]
      const known = { clusterId: this.#options.clusterId, leaderEpoch: leader.epoch }
      this.#switchTo(new RemoteChannel({ ...this.#options, controllers, known }), leader)
    }
  }

  /** Fails all requests from here on. */
  close(reason: string): void {
    this.fault ??= reason
    this.#switchTo(null, null)
    this.#wake()
  }

  async send<Name extends ControllerApi>(
    name: Name,
    request: RequestOf<Name>,
    options: ControllerSendOptions = {},
  ): Promise<ResponseInputOf<Name>> {
    const { clock } = this.#options.host
    const deadline = clock.monotonic() + (options.timeoutMs ?? DEFAULT_TIMEOUT_MS)
    let problem = this.#noController
    while (this.fault === null && clock.monotonic() < deadline) {
      const target = this.#target
      try {
        if (target !== null) {
          return await target.send(name, request, { ...options, timeoutMs: deadline - clock.monotonic() })
        }
        problem = this.#noController
      } catch (error) {
        if (!(error instanceof NotCommitted) || error instanceof EnvelopeRefused) throw error
        problem = error.message
        if (!(error instanceof NotDelivered) && !IDEMPOTENT.has(name)) break
      }
      await this.#beforeRetry(target, deadline)
    }
    throw new ControllerUnavailable(this.fault ?? problem)
  }

  /** A fetch that a change of controller interrupts goes on to the new one. */
  async fetch(position: LogPosition, highWatermark: number, wait: boolean): Promise<FetchedMetadata> {
    const { host, onFailure } = this.#options
    let deadline: number | undefined
    for (let problem: string | null = null; this.fault === null;) {
      const target = this.#target
      try {
        const leadershipId = this.#leader?.writer ?? null
        if (target !== null) {
          const fetched = await target.fetch(position, highWatermark, wait)
          this.fetchCount++
          return { ...fetched, leadershipId }
        }
      } catch (error) {
        if (!(error instanceof NotCommitted)) throw error
        if (problem === null) onFailure()
        problem = error.message
      }
      // Only the loader's own loop waits for a controller.
      deadline ??= host.clock.monotonic() + (wait ? FETCH_LIMIT_MS : RETRY_MS)
      if (host.clock.monotonic() >= deadline) {
        throw new ControllerUnavailable(target === null || problem === null ? this.#noController : problem)
      }
      await this.#beforeRetry(target, deadline)
    }
    throw new ControllerUnavailable(this.fault)
  }

  async fetchSnapshot(id: LogPosition, position: number): Promise<SnapshotPart> {
    if (this.#target === null) throw new ControllerUnavailable(this.#noController)
    return this.#target.fetchSnapshot(id, position)
  }

  get #noController(): string {
    return this.#options.problem() ?? 'no controller is elected'
  }

  #switchTo(target: LocalChannel | RemoteChannel | null, leader: LeaderRecord | null): void {
    const previous = this.#target
    this.#target = target
    this.#leader = leader
    if (previous instanceof RemoteChannel) previous.close()
    if (target !== null) this.#wake()
  }

  #wake(): void {
    for (const wake of [...this.#waiting]) wake()
  }

  /** Waits for another controller than `tried`; but only briefly if there is one to try again. */
  async #beforeRetry(tried: ControllerChannel | null, deadline: number): Promise<void> {
    if (tried !== this.#target || this.fault !== null) return
    const limitMs = tried === null ? deadline - this.#options.host.clock.monotonic() : RETRY_MS
    await new Promise<void>((resolve) => {
      const wake = () => {
        timer.cancel()
        this.#waiting.delete(wake)
        resolve()
      }
      const timer = this.#options.host.timers.after(limitMs, wake)
      this.#waiting.add(wake)
    })
  }
}

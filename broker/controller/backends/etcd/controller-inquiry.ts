// How a node that cannot use etcd learns of a new controller: it asks the other brokers. Without that it could not
// send its heartbeats there, and would be fenced although it serves.

import type { Timer, Timers } from '../../../../host/host.ts'
import { every } from '../../../../host/scheduling/every.ts'
import { int32, string, versions } from '../../../../protocol/schema.ts'
import { type PrivateCalls, privateCall } from '../../../network/peers/private-calls.ts'
import type { LeaderRecord } from './layout.ts'

/** How long etcd may take to respond before the other brokers are asked. */
const FIRST_MS = 500
const INTERVAL_MS = 200
const BROKERS_PER_ROUND = 2
const TIMEOUT_MS = 3000

const leader = {
  nodeId: int32(),
  directoryId: string(),
  host: string(),
  port: int32(),
  writer: string(),
  epoch: int32(),
}
const FindController = privateCall('FindController', versions(0, 0, { flexible: 0 }), {}, leader)
const UNKNOWN: LeaderRecord = { nodeId: -1, directoryId: '', host: '', port: 0, writer: '', epoch: 0 }

export interface Peers {
  readonly calls: PrivateCalls
  /** The other brokers that are not fenced. */
  readonly brokerIds: () => readonly number[]
}

export class ControllerInquiry {
  /** The last controller that this node has learnt of. */
  latest = UNKNOWN
  readonly #timers: Timers
  readonly #onNewer: (leader: LeaderRecord) => void
  /** The brokers to which a call is in flight. */
  readonly #asked = new Set<number>()
  #peers: Peers | null = null
  #timer: Timer | null = null
  #roundRobin = 0

  constructor(timers: Timers, onNewer: (leader: LeaderRecord) => void) {
    this.#timers = timers
    this.#onNewer = onNewer
  }

  use(peers: Peers): void {
    this.#peers = peers
    peers.calls.serve(FindController, () => this.latest)
  }

  /** Soon asks again and again, until `end`. Idempotent. */
  begin(): void {
    this.#timer ??= every(this.#timers, INTERVAL_MS, () => this.#askSome(), FIRST_MS)
  }

  end(): void {
    this.#timer?.cancel()
    this.#timer = null
  }

  #askSome(): void {
    if (this.#peers === null) return
    const brokerIds = this.#peers.brokerIds()
    for (let count = 0; count < Math.min(BROKERS_PER_ROUND, brokerIds.length); count++) {
      void this.#ask(this.#peers.calls, brokerIds[this.#roundRobin++ % brokerIds.length]!)
    }
  }

  async #ask(calls: PrivateCalls, brokerId: number): Promise<void> {
    if (this.#asked.has(brokerId)) return
    this.#asked.add(brokerId)
    const found = await calls.toBroker(brokerId, FindController, {}, TIMEOUT_MS)
    this.#asked.delete(brokerId)
    if (found === null || this.#timer === null || found.epoch <= this.latest.epoch) return
    this.latest = found
    this.#onNewer(found)
  }
}

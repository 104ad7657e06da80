// Whether each voter's member of etcd works, and how full it is. A member works if it serves a linearizable read to
// this node.

import type { Clock } from '../../../../host/host.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import { comparisonKey } from '../voters/member/copies.ts'
import type { EtcdClient, MemberMetrics } from './client.ts'
import { EtcdError } from './etcd-error.ts'
import { diskFaultBetween } from './member-disk.ts'

/** Before release 3.6 only etcd's metrics tell its quota, and they are over 100 kB. */
const METRICS_INTERVAL_MS = 300_000
/** A read that fails sooner than this was refused, and has not waited for a disk. */
const STALLED_READ_MS = 4000
/** For the metrics of a member whose read has timed out. A dead machine delays the poll by this much more. */
const STALLED_METRICS_MS = 1000

export interface MemberState {
  /** The URL of its endpoint. */
  readonly address: string
  /** Of the voter that runs it. */
  readonly voterId?: number
  /** Why it does not serve; null if it does. */
  readonly problem: string | null
  /** Set if its disk seems to be why it does not serve. */
  readonly diskFault?: string
  readonly alarms: readonly string[]
  /** How the voters' copies differ, as its voter has last found; empty if they do not. */
  readonly difference?: string
  /** Of its database. Both are NaN if it does not tell them. */
  readonly size: number
  readonly quota: number
}

export class EtcdStatusPoll {
  /** Empty until the first poll has ended. */
  members: readonly MemberState[] = []
  /** By endpoint, when it has last served a read, in epoch milliseconds. */
  readonly servedAtMs = new Map<string, number>()
  readonly #clock: Clock
  readonly #client: EtcdClient
  readonly #key: string
  readonly #metrics = new Map<EtcdEndpoint, MemberMetrics & { readonly atMs: number }>()
  /** The last metrics of each member whose reads time out. */
  readonly #stalled = new Map<EtcdEndpoint, MemberMetrics | null>()
  #running: Promise<void> | null = null

  /** This node must be allowed to read `key`. */
  constructor(clock: Clock, client: EtcdClient, key: string) {
    this.#clock = clock
    this.#client = client
    this.#key = key
  }

  /** Takes seconds if a member does not respond. */
  refresh(): Promise<void> {
    this.#running ??= this.#poll().finally(() => {
      this.#running = null
    })
    return this.#running
  }

  async #poll(): Promise<void> {
    const probes = this.#client.endpoints.map(async (endpoint) => {
      const { voterId } = endpoint
      return { ...(await this.#probe(endpoint)), ...(voterId !== undefined && { voterId }) }
    })
    this.members = await Promise.all(probes)
  }

  async #probe(endpoint: EtcdEndpoint): Promise<MemberState> {
    const address = endpoint.url
    const startMs = this.#clock.monotonic()
    try {
      const { voterId } = endpoint
      const key = voterId === undefined ? this.#key : comparisonKey(voterId)
      const value = await this.#client.readAt(endpoint, key)
      this.servedAtMs.set(address, this.#clock.now())
      this.#stalled.delete(endpoint)
      // Some releases tell their status only to etcd's root user.
      const status = await this.#client.statusAt(endpoint).catch(asUnknown)
      const { size, quota } = await this.#metricsAt(endpoint)
      const served = { address, problem: null, alarms: status?.alarms ?? [], size: status?.size ?? size, quota }
      return voterId === undefined ? served : { ...served, difference: value }
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      // It may come back with another quota.
      this.#metrics.delete(endpoint)
      const failed = { address, problem: error.message, alarms: [], size: NaN, quota: NaN }
      const diskFault = await this.#diskFaultAt(endpoint, this.#clock.monotonic() - startMs >= STALLED_READ_MS)
      return diskFault === null ? failed : { ...failed, diskFault }
    }
  }

  async #diskFaultAt(endpoint: EtcdEndpoint, isStalled: boolean): Promise<string | null> {
    const after = isStalled ? await this.#client.metricsAt(endpoint, STALLED_METRICS_MS).catch(asUnknown) : null
    const before = this.#stalled.get(endpoint)
    this.#stalled.set(endpoint, after)
    return before && after ? diskFaultBetween(before, after) : null
  }

  async #metricsAt(endpoint: EtcdEndpoint): Promise<Pick<MemberMetrics, 'size' | 'quota'>> {
    const atMs = this.#clock.monotonic()
    const known = this.#metrics.get(endpoint)
    if (known !== undefined && atMs - known.atMs < METRICS_INTERVAL_MS) return known
    const metrics = await this.#client.metricsAt(endpoint).catch(asUnknown)
    if (metrics !== null) this.#metrics.set(endpoint, { ...metrics, atMs })
    return metrics ?? { size: NaN, quota: NaN }
  }
}

function asUnknown(error: unknown): null {
  if (error instanceof EtcdError) return null
  throw error
}

// Whether each member of etcd works, how full it is, and when its certificate expires. A member works if it serves a
// linearizable read to this node.
//
// etcd's own list says which members exist, because milena.etcd.endpoints may also name former and future ones.
// Behind a load balancer a node cannot choose the member. There, one works if the member that responds is connected to
// it. No address that etcd advertises is ever called, because the call would carry this node's password.

import { expiryOf } from '../../../../host/certificate-chain.ts'
import type { Clock } from '../../../../host/host.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import { comparisonKey } from '../voters/member/copies.ts'
import type { EtcdClient, ListedMember, MemberMetrics } from './client.ts'
import { EtcdError } from './etcd-error.ts'
import { diskFaultBetween } from './member-disk.ts'

/** Before release 3.6 only etcd's metrics tell its quota, and they are over 100 kB. */
const METRICS_INTERVAL_MS = 300_000
/** For a load balancer, whose metrics also tell which members work. */
const PEERS_INTERVAL_MS = 15_000
const CERTIFICATE_INTERVAL_MS = 30_000
/** A read that fails sooner than this was refused, and has not waited for a disk. */
const STALLED_READ_MS = 4000
/** For the metrics of a member whose read has timed out. A dead machine delays the poll by this much more. */
const STALLED_METRICS_MS = 1000
/** Fewer members do not survive the loss of one. */
const REDUNDANT_COUNT = 3

export interface MemberState {
  /** Its URL in milena.etcd.endpoints, or behind a load balancer the one that it advertises. */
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
  /** Of its database. Both are NaN if it does not tell them, and -1 if those of a load balancer stand for them. */
  readonly size: number
  readonly quota: number
  /** When the last certificate that it has shown expires, in epoch milliseconds. */
  readonly expiresAtMs?: number | undefined
}

interface Probed extends MemberState {
  readonly id: string | null
}

export class EtcdStatusPoll {
  /** Empty until the first poll has ended. */
  members: readonly MemberState[] = []
  /** The members that no endpoint of this node leads to. */
  unreached: readonly string[] = []
  /** By endpoint, when it has last served a read, in epoch milliseconds. */
  readonly servedAtMs = new Map<string, number>()
  readonly #clock: Clock
  readonly #client: EtcdClient
  readonly #key: string
  readonly #metrics = new Map<EtcdEndpoint, MemberMetrics & { readonly atMs: number }>()
  readonly #certificates = new Map<EtcdEndpoint, { readonly readMs: number; readonly expiresAtMs: number }>()
  /** The last metrics of each member whose reads time out. */
  readonly #stalled = new Map<EtcdEndpoint, MemberMetrics | null>()
  #listed: readonly ListedMember[] | null = null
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
    const client = this.#client
    const probes = Promise.all(
      client.endpoints.map(async (endpoint) => {
        const probed = await this.#probe(endpoint)
        if (endpoint.voterId !== undefined) return { ...probed, voterId: endpoint.voterId }
        return endpoint.isTls ? { ...probed, expiresAtMs: this.#certificates.get(endpoint)?.expiresAtMs } : probed
      }),
    )
    const [probed, listed] = await Promise.all([probes, client.members().catch(asUnknown)])
    this.#listed = listed ?? this.#listed
    const failed = probed.filter(({ problem }) => problem !== null)
    const missing = this.#listed?.filter(({ id }) => !probed.some((one) => one.id === id)) ?? []
    // A member may advertise another address than the one by which this node knows it.
    const unmatched = missing.filter((member) => !failed.some((one) => isAt(member, one)))
    const spare = failed.filter((one) => !missing.some((member) => isAt(member, one)))
    const areAllFound = unmatched.length === 0 && (this.#listed?.length ?? 0) >= REDUNDANT_COUNT
    const unreached = unmatched.length > spare.length ? unmatched : []
    const balanced = unreached.length > 0 ? await this.#behindBalancer(probed, this.#listed!) : []
    // The endpoints of voters come from their list, so one without a member is a voter that has yet to join.
    const isShown = (one: Probed) => one.voterId !== undefined || !spare.includes(one)
    this.members = areAllFound ? probed.filter(isShown) : [...probed, ...balanced]
    this.unreached = balanced.length > 0 ? [] : unreached.map(({ urls, id }) => urls[0] ?? id)
  }

  /** The members without an endpoint of their own. Empty unless an endpoint that is no member's own tells of them. */
  async #behindBalancer(probed: readonly Probed[], listed: readonly ListedMember[]): Promise<MemberState[]> {
    // All members may advertise the balancer's address too.
    const isOwn = (address: string) => listed.filter((member) => isAt(member, { address })).length === 1
    const balancer = this.#client.endpoints.find(({ url }, index) => probed[index]!.problem === null && !isOwn(url))
    const connectedIds = balancer ? (await this.#metricsAt(balancer, PEERS_INTERVAL_MS)).connectedIds : []
    if (connectedIds.length === 0) return []
    return listed
      .filter((member) => !probed.some((one) => isOwn(one.address) && isAt(member, one)))
      .map(({ id, urls, isLearner }) => {
        const absence = connectedIds.includes(id) ? null : 'the member that responds has no connection to it'
        const problem = isLearner ? 'it is a learner' : absence
        return { address: urls.find(isOwn) ?? BigInt(id).toString(16), problem, alarms: [], size: -1, quota: -1 }
      })
  }

  async #probe(endpoint: EtcdEndpoint): Promise<Probed> {
    const address = endpoint.url
    const startMs = this.#clock.monotonic()
    try {
      const { voterId } = endpoint
      const key = voterId === undefined ? this.#key : comparisonKey(voterId)
      const { id, value } = await this.#client.readAt(endpoint, key)
      this.servedAtMs.set(address, this.#clock.now())
      this.#stalled.delete(endpoint)
      // Some releases tell their status only to etcd's root user.
      const status = await this.#client.statusAt(endpoint).catch(asUnknown)
      const { size, quota } = await this.#metricsAt(endpoint, METRICS_INTERVAL_MS)
      if (endpoint.isTls) await this.#readCertificate(endpoint)
      const served = { id, address, problem: null, alarms: status?.alarms ?? [], size: status?.size ?? size, quota }
      return voterId === undefined ? served : { ...served, difference: value }
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error
      // It may come back with another quota.
      this.#metrics.delete(endpoint)
      const failed = { id: null, address, problem: error.message, alarms: [], size: NaN, quota: NaN }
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

  async #readCertificate(endpoint: EtcdEndpoint): Promise<void> {
    const readMs = this.#clock.monotonic()
    if (readMs - (this.#certificates.get(endpoint)?.readMs ?? -Infinity) < CERTIFICATE_INTERVAL_MS) return
    const certificate = await this.#client.certificateAt(endpoint).catch(asUnknown)
    if (certificate !== null) this.#certificates.set(endpoint, { readMs, expiresAtMs: expiryOf([certificate], []) })
  }

  async #metricsAt(
    endpoint: EtcdEndpoint,
    maxAgeMs: number,
  ): Promise<Pick<MemberMetrics, 'size' | 'quota' | 'connectedIds'>> {
    const atMs = this.#clock.monotonic()
    const known = this.#metrics.get(endpoint)
    if (known !== undefined && atMs - known.atMs < maxAgeMs) return known
    const metrics = await this.#client.metricsAt(endpoint).catch(asUnknown)
    if (metrics !== null) this.#metrics.set(endpoint, { ...metrics, atMs })
    return metrics ?? { size: NaN, quota: NaN, connectedIds: [] }
  }
}

const isAt = ({ urls }: ListedMember, { address }: { address: string }) => urls.includes(address.replace(/\/$/, ''))

function asUnknown(error: unknown): null {
  if (error instanceof EtcdError) return null
  throw error
}

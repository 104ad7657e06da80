// Compares the data of a voter's member with that of the others (copies.ts), when it starts and then regularly.
//
// Each comparison begins with a write, and hashes each member's data up to the revision that this write has there. That
// shows a member whose revisions have drifted, and avoids the hashes that etcd keeps from its last compactions.

import type { Host } from '../../../../../host/host.ts'
import { Task } from '../../../../../host/scheduling/task.ts'
import type { EtcdEndpoint } from '../../../../config/etcd.ts'
import type { EtcdAdmin } from '../../etcd/admin.ts'
import { EtcdClient } from '../../etcd/client.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import { endOf, Keys } from '../../etcd/layout.ts'
import { parseObject } from '../../etcd/response.ts'
import { LogStore } from '../../etcd/store.ts'
import { atMember } from './check.ts'
import { comparisonKey, type Fingerprint, judge, type Verdict } from './copies.ts'
import type { Members } from './health.ts'
import { getFromMember } from './peer-http.ts'

const INTERVAL_MS = 60_000
/** Hashing delays a member's writes, so a large database is compared less often: each MB adds this much. */
const INTERVAL_MS_PER_MB = 1000
const RETRY_MS = 5000
const POLL_MS = 500
const CLUSTERS = '/milena/'

export interface ComparisonOptions {
  readonly host: Host
  readonly members: Members
  /** Calls only the voter's own member. */
  readonly admin: EtcdAdmin
  readonly isServing: () => boolean
  readonly onEqual: () => void
  /** This member is damaged, and the others can do without it. */
  readonly onDamaged: (detail: string) => void
}

export class Comparison {
  readonly #options: ComparisonOptions
  readonly #task: Task
  /** What the last comparison has found; empty if the copies were equal. */
  #difference = ''

  constructor(options: ComparisonOptions) {
    const { host } = options
    this.#options = options
    this.#task = new Task(host, () => this.#step(), {
      job: "comparing the voters' copies of the metadata",
      retry: { firstMs: POLL_MS, maxMs: INTERVAL_MS },
      // An election fails the first attempts.
      logFromMs: RETRY_MS,
      log: (error) => host.logger.warn("the voters' copies cannot be compared for now", { error: String(error) }),
    })
    this.#task.wake()
  }

  wake(): void {
    this.#task.wake()
  }

  stop(): void {
    this.#task.stop()
    this.#options.admin.close()
  }

  async #step(): Promise<number> {
    const { host, admin, isServing, onEqual, onDamaged } = this.#options
    if (!isServing()) return POLL_MS
    const verdict = await this.#compare()
    if (verdict.is === 'inconclusive') return RETRY_MS
    const earlier = this.#difference
    this.#difference = verdict.is === 'different' ? verdict.detail : ''
    // The next comparison publishes a change. It also confirms it, because a late write can fake one difference.
    if (this.#difference !== earlier) return POLL_MS
    const intervalMs = INTERVAL_MS + (INTERVAL_MS_PER_MB * (await admin.status()).usedSize) / 1e6
    if (verdict.is !== 'different') {
      onEqual()
      return intervalMs
    }
    const { detail, witnessId } = verdict
    host.logger.warn("a voter's copy of the metadata is damaged", { detail })
    if (witnessId === null || (await this.#isBetterThan(witnessId))) return intervalMs / 4
    // The checksums take a while, during which another voter may have stopped.
    const last = await this.#compare()
    if (last.is === 'different' && last.witnessId === witnessId && !this.#task.isStopped) onDamaged(detail)
    return intervalMs / 4
  }

  async #compare(): Promise<Verdict> {
    const { members, admin } = this.#options
    const ownId = members.own.voterId!
    const key = comparisonKey(ownId)
    await admin.put(key, this.#difference)
    const ask = async (endpoint: EtcdEndpoint) => {
      const found = await this.#fingerprintAt(endpoint, key)
      if (found instanceof EtcdError && endpoint === members.own) throw found
      return [endpoint.voterId!, found instanceof EtcdError ? null : found] as const
    }
    return judge(ownId, new Map(await Promise.all([members.own, ...members.others()].map(ask))))
  }

  /** The JSON gateway of etcd 3.4 has no way to this hash, so it is asked for as a member would. */
  async #fingerprintAt(endpoint: EtcdEndpoint, key: string): Promise<Fingerprint | EtcdError> {
    const { host, members } = this.#options
    const revision = await atMember(host, endpoint, (admin) => admin.revisionOf(key))
    if (revision instanceof EtcdError) return revision
    const request = JSON.stringify({ revision: Number(revision) })
    const response = await getFromMember(host, members.connectAsPeer(endpoint.voterId!), '/members/hashkv', request)
    const found = parseObject(response ?? '')
    if (found === null) return new EtcdError('unavailable', `no hash of the data: ${response?.trim() ?? 'no response'}`)
    return { revision, hash: String(found.hash ?? 0), compactRevision: String(found.compact_revision ?? 0) }
  }

  /**
   * A majority can be wrong, because a new member may have copied a damaged one. So the checksums of the metadata
   * decide: this copy stays if the log of any cluster, or of a dedicated instance, is intact only here.
   */
  async #isBetterThan(witnessId: number): Promise<boolean> {
    const { members, admin } = this.#options
    const witness = members.others().find(({ voterId }) => voterId === witnessId)
    if (witness === undefined) return true
    for (let from = CLUSTERS; ;) {
      const key = await admin.firstKey(from, endOf(CLUSTERS))
      if (key === null) return false
      const name = key.split('/')[2]!
      if (!(await this.#isIntact(witness, name)) && (await this.#isIntact(members.own, name))) return true
      const next = endOf(new Keys(name).prefix)
      // Only a damaged key sorts before the place at which it was found.
      if (next <= from) return false
      from = next
    }
  }

  async #isIntact(endpoint: EtcdEndpoint, clusterName: string): Promise<boolean> {
    const client = new EtcdClient(this.#options.host, [endpoint])
    try {
      if ((await new LogStore(client, clusterName).load({ mayGrow: true })) !== null) return true
      throw new EtcdError('unavailable', 'the metadata has got a new snapshot while it was read')
    } catch (error) {
      if (error instanceof EtcdError && error.reason === 'damaged') return false
      throw error
    } finally {
      client.close()
    }
  }
}

// etcd's calls for membership and maintenance, at one member. Milena uses them only on the members that voters run.

import { isObject } from '../../../../protocol/json.ts'
import type { EtcdEndpoint } from '../../../config/etcd.ts'
import { ABSENT, alarmsIn, base64, objectsIn, stringsIn } from './client.ts'
import { EtcdError } from './etcd-error.ts'
import { Gateway } from './gateway.ts'
import type { EtcdHost } from './member.ts'
import type { Json } from './response.ts'

const TIMEOUT_MS = 10_000
/** For calls that read or write the whole database. */
const LONG_TIMEOUT_MS = 120_000
/** A member counts as hung if it serves nothing after this, so it allows for a slow disk. */
const DEFRAGMENT_TIMEOUT_MS = 600_000

export interface MemberStatus {
  readonly memberId: string
  readonly isLearner: boolean
  readonly isLeader: boolean
  readonly revision: string
  readonly appliedIndex: string
  /** Of the database's file, and of the pages in it that hold data. */
  readonly size: number
  readonly usedSize: number
  /** Some member has reached its quota, so all refuse writes. */
  readonly isFull: boolean
}

/** Every method rejects with EtcdError. No call is sent twice. */
export class EtcdAdmin {
  readonly #endpoint: EtcdEndpoint
  readonly #gateway: Gateway

  constructor(host: EtcdHost, endpoint: EtcdEndpoint) {
    this.#endpoint = endpoint
    this.#gateway = new Gateway(host, [endpoint], {})
  }

  async status(timeoutMs?: number): Promise<MemberStatus> {
    const status = await this.#call('maintenance/status', {}, timeoutMs)
    const { header, leader, raftAppliedIndex, dbSize, dbSizeInUse, errors } = status
    const { member_id, revision }: Json = isObject(header) ? header : {}
    return {
      memberId: String(member_id),
      isLearner: status.isLearner === true,
      isLeader: leader === member_id,
      revision: String(revision),
      appliedIndex: String(raftAppliedIndex),
      size: Number(dbSize),
      usedSize: Number(dbSizeInUse),
      isFull: alarmsIn(errors).includes('NOSPACE'),
    }
  }

  /** A read through the quorum. Resolves to the revision at which the key was last changed. */
  async revisionOf(key: string, timeoutMs?: number): Promise<string> {
    const { kvs } = await this.#call('kv/range', { key: base64(key) }, timeoutMs)
    return String(objectsIn(kvs)[0]?.mod_revision ?? ABSENT)
  }

  /** The first key from `from` up to but not including `to`. */
  async firstKey(from: string, to: string): Promise<string | null> {
    const request = { key: base64(from), range_end: base64(to), limit: '1', keys_only: true }
    const [found] = objectsIn((await this.#call('kv/range', request)).kvs)
    return found === undefined ? null : Buffer.from(String(found.key), 'base64').toString()
  }

  async put(key: string, value: string): Promise<void> {
    await this.#call('kv/put', { key: base64(key), value: base64(value) })
  }

  /** As far as this member has applied the log. */
  async members(): Promise<{ id: string; peerUrl: string; isLearner: boolean }[]> {
    return objectsIn((await this.#call('cluster/member/list')).members).map(({ ID, peerURLs, isLearner }) => ({
      id: String(ID),
      peerUrl: stringsIn(peerURLs)[0] ?? '',
      isLearner: isLearner === true,
    }))
  }

  /** The new member gets a new id. */
  async addLearner(peerUrl: string): Promise<void> {
    await this.#call('cluster/member/add', { peerURLs: [peerUrl], isLearner: true })
  }

  /** etcd refuses this until the learner has caught up. */
  async promote(memberId: string): Promise<void> {
    await this.#call('cluster/member/promote', { ID: memberId })
  }

  async removeMember(memberId: string): Promise<void> {
    await this.#call('cluster/member/remove', { ID: memberId })
  }

  /** This member has to be the leader. */
  async handOverTo(memberId: string): Promise<void> {
    await this.#call('maintenance/transfer-leadership', { targetID: memberId })
  }

  async compact(revision: string): Promise<void> {
    await this.#call('kv/compaction', { revision, physical: true }, LONG_TIMEOUT_MS).catch((error: unknown) => {
      if (!(error instanceof EtcdError) || !error.message.includes('has been compacted')) throw error
    })
  }

  async defragment(): Promise<void> {
    await this.#call('maintenance/defragment', {}, DEFRAGMENT_TIMEOUT_MS)
  }

  async clearSpaceAlarms(): Promise<void> {
    for (const { memberID, alarm } of objectsIn((await this.#call('maintenance/alarm', { action: 'GET' })).alarms)) {
      if (alarm === 'NOSPACE') await this.#call('maintenance/alarm', { action: 'DEACTIVATE', memberID, alarm })
    }
  }

  close(): void {
    this.#gateway.close()
  }

  #call(path: string, request: Json = {}, timeoutMs = TIMEOUT_MS): Promise<Json> {
    const body = JSON.stringify(request)
    return this.#gateway.callAt(this.#endpoint, timeoutMs, (member, attempt) =>
      member.call(`/v3/${path}`, body, attempt),
    )
  }
}

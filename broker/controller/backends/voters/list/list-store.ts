// The record with the list of voters, in their etcd. It lies outside every cluster's prefix, because a node needs it
// before any metadata. It is absent until the first change, and every voter knows the initial list.

import { tryJson } from '../../../../../protocol/json.ts'
import { ABSENT, type EtcdClient } from '../../etcd/client.ts'
import { EtcdError } from '../../etcd/etcd-error.ts'
import { damaged } from '../../etcd/layout.ts'
import type { KnownVoters } from '../known-voters.ts'
import { type Edited, isRefusal } from './edits.ts'
import { listFromJson, listToJson, type VoterList } from './list.ts'

const KEY = '/milena-voters'
/** Each conflict means that another change has succeeded, and each voter makes only a few. */
const MAX_CONFLICTS = 20

/** Every method rejects with EtcdError. */
export class ListStore {
  readonly #client: EtcdClient
  readonly #known: KnownVoters

  constructor(client: EtcdClient, known: KnownVoters) {
    this.#client = client
    this.#known = known
  }

  /** A read through the quorum. */
  async read(): Promise<{ list: VoterList; revision: string }> {
    const { bootstrap, list: first } = this.#known.quorum!
    const entry = (await this.#client.txn([], [{ get: KEY }])).found.get(KEY)
    if (entry === undefined) return { list: first, revision: ABSENT }
    const list = listFromJson(tryJson(entry.value.toString()))
    if (list === null) throw damaged(KEY, 'is damaged, or of a later release')
    this.#known.adopt(bootstrap.id, list)
    return { list, revision: entry.modRevision }
  }

  /** Calls `edit` again after a conflict. A write can seem to conflict with itself, so `edit` has to be idempotent. */
  async change(edit: (list: VoterList) => Edited | Promise<Edited>): Promise<Edited> {
    for (let count = 0; count < MAX_CONFLICTS; count++) {
      const { list, revision } = await this.read()
      const edited = await edit(list)
      if (edited === list || isRefusal(edited)) return edited
      const { bootstrap, list: newest } = this.#known.quorum!
      const next = { ...edited, epoch: Math.max(list.epoch, newest.epoch) + 1 }
      const put = { put: KEY, value: JSON.stringify(listToJson(next)) }
      if (!(await this.#client.txn([{ key: KEY, modRevision: revision }], [put])).succeeded) continue
      this.#known.adopt(bootstrap.id, next)
      // The poll takes the list to the other voters at once.
      void this.#known.poll()
      return next
    }
    throw new EtcdError('unavailable', 'the list of voters keeps changing')
  }
}

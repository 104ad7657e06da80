// What a member makes of the committed entries: the keys and leases, and the membership.

import { crc32 } from 'node:zlib'
import { ModelStore, Refusal } from '../../etcd/model-store.ts'
import type { Command, Request } from './raft.ts'

export interface Listed {
  readonly url: string
  readonly isLearner: boolean
}

/** The first entry of every log. Its request has the URLs of the first members, by their ids. */
export const BOOTSTRAP = 'bootstrap'
/** A member proposes this at each start, and serves no client before it has applied it. */
export const PUBLISH = 'publish'

export class StateMachine {
  readonly store: ModelStore
  readonly members = new Map<string, Listed>()
  readonly removedIds = new Set<string>()
  /** By revision, a checksum of the commands that have led to it. */
  readonly hashes = [0, 0]

  constructor(nowMs: () => number) {
    this.store = new ModelStore(nowMs)
  }

  /** Returns the fields of the response. Throws Refusal. */
  apply({ path, request }: Command): object {
    const response = this.#execute(path, request)
    this.hashes[this.store.revision] ??= crc32(JSON.stringify(request), this.hashes.at(-1))
    return response
  }

  /** Throws Refusal. */
  memberOf(id: string): Listed {
    const member = this.members.get(id)
    if (member === undefined) throw new Refusal(5, 404, 'member not found')
    return member
  }

  /** Throws Refusal. */
  learnerOf(id: string): Listed {
    const member = this.memberOf(id)
    if (!member.isLearner) throw new Refusal(9, 400, 'can only promote a learner member')
    return member
  }

  #execute(path: string, request: Request): object {
    const { store, members } = this
    switch (path) {
      case '/v3/kv/txn':
        return store.txn(request)
      case '/v3/kv/put':
        store.txn({ compare: [], success: [{ request_put: request }], failure: [] })
        break
      case '/v3/lease/grant':
        return store.grant(Number(request.TTL))
      case '/v3/lease/revoke':
        return store.revoke(request.ID)
      case '/v3/cluster/member/add':
        this.#add(request.ID, { url: request.peerURLs[0], isLearner: request.isLearner === true })
        break
      case '/v3/cluster/member/promote':
        members.set(request.ID, { ...this.learnerOf(request.ID), isLearner: false })
        break
      case '/v3/cluster/member/remove':
        this.memberOf(request.ID)
        members.delete(request.ID)
        this.removedIds.add(request.ID)
        break
      case BOOTSTRAP:
        for (const [id, url] of Object.entries<string>(request)) members.set(id, { url, isLearner: false })
        break
      case PUBLISH:
      case '/v3/kv/compaction':
        break
      default:
        throw new Error(`the model of a member does not serve ${path}`)
    }
    return {}
  }

  #add(id: string, added: Listed): void {
    const others = [...this.members.values()]
    if (others.some(({ url }) => url === added.url)) throw new Refusal(9, 400, 'Peer URLs already exists')
    if (added.isLearner && others.some(({ isLearner }) => isLearner)) {
      throw new Refusal(9, 400, 'too many learner members in cluster')
    }
    this.members.set(id, added)
  }
}

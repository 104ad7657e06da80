// Refuses the late requests of a broker that acts for the whole cluster, such as the catalog's leader. A request can
// wait in a frozen process or in TCP's retransmissions, and arrive when its successor has done something else.
//
// The sender puts a fencing token into the client id, which reaches the receiver through every kind of forwarding. A
// receiver that does not know these tokens, such as Kafka's controller, handles the request as any other.
//
//   milena-fence:SCOPE:EPOCH:ATTEMPT[:TOPIC_ID]

import { BROKER_PRINCIPAL } from '../../protocol/acl.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import type { MetadataImage } from './image.ts'

export interface FencingToken {
  /** `catalog`: the epoch is the catalog's leader epoch. `instance`: it is the revision of an instance's definition. */
  readonly scope: 'catalog' | 'instance'
  readonly epoch: number
  /** Grows within an epoch whenever the sender gives up waiting for a response. */
  readonly attempt: number
  /** For a request that names a topic: the topic that is meant, which must still exist. */
  readonly topicId?: string | undefined
}

const TOKEN = /^milena-fence:(catalog|instance):(\d{1,15}):(\d{1,15})(?::([\w-]{22}))?$/

export function fencedClientId({ scope, epoch, attempt, topicId }: FencingToken): string {
  return `milena-fence:${scope}:${epoch}:${attempt}${topicId === undefined ? '' : `:${topicId}`}`
}

/** The request has had no effect. */
export class Superseded extends Error {
  override readonly name = 'Superseded'

  constructor() {
    super('the sender of the request has been replaced, or has given up on it')
  }
}

export class SenderFence {
  /** By scope. A successor's request can arrive before the metadata that names it. */
  readonly #highest = new Map<string, { readonly epoch: number; readonly attempt: number }>()

  /** The caller must act on the request without yielding. Only brokers have tokens, so no client can fence them. */
  admits(image: MetadataImage, principal: string, clientId: string | null): boolean {
    const token = principal === BROKER_PRINCIPAL ? TOKEN.exec(clientId ?? '') : null
    if (token === null) return true
    const [scope, epoch, attempt, topicId] = [token[1]!, Number(token[2]), Number(token[3]), token[4]]
    const highest = this.#highest.get(scope) ?? { epoch, attempt }
    if (scope === 'catalog' && epoch < (image.topics.partition(CATALOG_TOPIC, 0)?.leaderEpoch ?? 0)) return false
    if (epoch < highest.epoch || (epoch === highest.epoch && attempt < highest.attempt)) return false
    this.#highest.set(scope, { epoch, attempt })
    return topicId === undefined || image.topics.byId(topicId) !== undefined
  }
}

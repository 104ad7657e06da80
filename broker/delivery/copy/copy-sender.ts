// Takes copies to their target's leader. Kafka issues no idempotency tokens, so where it leads, a copy is an ordinary
// produce, which keeps to the topic's limits, and which a crash can repeat.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { parseToken } from '../../../protocol/copy-token.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Fields } from '../../../protocol/field.ts'
import { NO_TOKEN } from '../../../protocol/share-record-state.ts'
import { appendAtLeader, PRODUCE_TIMEOUT_MS } from '../../data/produce/produce-to-leader.ts'
import { isMilena } from '../../metadata/features.ts'
import { type Body, type PrivateCall, UNKNOWN_CALL } from '../../network/peers/private-calls.ts'
import { AppendCopy, CloseToken, type CopyResult, copyResult, IssueToken, SEARCH_ENDED } from './calls.ts'
import { type CopyParts, CopyTarget, WAIT_MS } from './target.ts'

const CALL_TIMEOUT_MS = WAIT_MS + 2000

export interface Copy {
  readonly topic: string
  readonly index: number
  /** Without a producer id. */
  readonly batch: Uint8Array
  /** The topic's limits on the size of messages do not apply. */
  readonly isOversized: boolean
}

export class CopySender {
  readonly #parts: CopyParts

  constructor(parts: CopyParts) {
    this.#parts = parts
    new CopyTarget(parts)
  }

  /** Resolves to a token, which may be NO_TOKEN, or to an error code. */
  async issue(copy: Pick<Copy, 'topic' | 'index'>): Promise<string | number> {
    const place = this.#placeOf(copy)
    const response = await this.#call(place, IssueToken, place)
    if (response === UNKNOWN_CALL) return NO_TOKEN
    return response === null ? ErrorCode.NOT_LEADER_OR_FOLLOWER : response.errorCode || response.token
  }

  /** After an error, only `close` can tell whether the batch is stored. */
  async append(token: string, copy: Copy): Promise<CopyResult> {
    const { topic, batch, isOversized } = copy
    if (token !== NO_TOKEN) {
      const response = await this.#call(this.#placeOf(copy), AppendCopy, { token, batch, isOversized })
      return response === null || response === UNKNOWN_CALL ? copyResult(ErrorCode.NOT_LEADER_OR_FOLLOWER) : response
    }
    return await appendAtLeader(this.#parts, { topic, ...this.#placeOf(copy) }, batch, PRODUCE_TIMEOUT_MS)
  }

  /** Resolves to whether the token's batch is stored, or to null if the target cannot tell at present. */
  async close(text: string): Promise<boolean | null> {
    const { metadata, host } = this.#parts
    const token = parseToken(text)
    if (token === null) return false
    const isDeleted = () => metadata.image.topics.byId(token.topicId)?.partitions[token.index] === undefined
    if (isDeleted()) return (await metadata.catchUp(WAIT_MS)) && isDeleted() ? false : null
    for (let from = token.offset; ;) {
      const response = await this.#call(token, CloseToken, { token: text, from })
      if (response === UNKNOWN_CALL) return false
      if (response?.errorCode !== ErrorCode.NONE) return null
      if (response.next === SEARCH_ENDED) return response.isStored
      from = response.next
      await new TimeBudget(host, 'bulk', 'search for a copied message').next()
    }
  }

  #placeOf({ topic, index }: Pick<Copy, 'topic' | 'index'>) {
    return { topicId: this.#parts.metadata.image.topics.byName(topic)?.id ?? '', index }
  }

  async #call<Request extends Fields, Response extends Fields>(
    { topicId, index }: { readonly topicId: string; readonly index: number },
    call: PrivateCall<Request, Response>,
    body: Body<Request>,
  ): Promise<Body<Response> | null | typeof UNKNOWN_CALL> {
    const { topics, brokers } = this.#parts.metadata.image
    const leader = brokers.get(topics.byId(topicId)?.partitions[index]?.leader ?? -1)
    if (leader === undefined) return null
    return isMilena(leader) ? await this.#parts.calls.attempt(leader.id, call, body, CALL_TIMEOUT_MS) : UNKNOWN_CALL
  }
}

// Writes one batch of the broker's own, such as dead letters, to a partition wherever it is led, with acks=all.

import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isReservedTopic } from '../../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import type { PeerRouter } from '../../network/peers/router.ts'
import { ACKS_ALL } from '../../replication/leader/leader.ts'
import { Produce, type ProduceContext } from './produce.ts'
import { confirmGaps } from './sequence-gaps.ts'

export const PRODUCE_TIMEOUT_MS = 20_000

export interface ProduceRoute extends ProduceContext {
  readonly router: PeerRouter
  readonly metadata: { readonly image: MetadataImage }
}

export interface Appended {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly baseOffset: number
}

/** Resolves to an error code. After an error the batch may have been appended all the same. */
export async function produceToLeader(route: ProduceRoute, topic: string, index: number, records: Uint8Array) {
  const topicId = route.metadata.image.topics.byName(topic)?.id ?? ZERO_UUID
  return (await appendAtLeader(route, { topic, topicId, index }, records, PRODUCE_TIMEOUT_MS)).errorCode
}

export async function appendAtLeader(
  route: ProduceRoute,
  { topic: name, topicId, index }: { readonly topic: string; readonly topicId: string; readonly index: number },
  records: Uint8Array,
  timeoutMs: number,
): Promise<Appended> {
  const topicData = [{ name, topicId, partitionData: [{ index, records }] }]
  const request = { transactionalId: null, acks: ACKS_ALL, timeoutMs, topicData }
  return route.router.toLeader(name, index, {
    api: 'Produce',
    mayBeRelayed: true,
    local: () => new Promise<Appended>((resolve) => new LocalProduce(route, resolve).start(request)),
    request: (peerId) => ({ ...request, transactionalId: proofFor(route, name, peerId) }),
    result: resultOf,
    unavailable: () => failure(ErrorCode.NOT_LEADER_OR_FOLLOWER),
  })
}

/** Another broker accepts a write to a reserved topic only with this broker's proof. */
function proofFor({ router }: ProduceRoute, topic: string, peerId: number): string | null {
  return isReservedTopic(topic) ? router.proofs.proofFor(peerId) : null
}

class LocalProduce extends Produce {
  readonly #context: ProduceContext
  readonly #done: (result: Appended) => void

  constructor(context: ProduceContext, done: (result: Appended) => void) {
    super(context, ACKS_ALL, apis.Produce.maxVersion)
    this.#context = context
    this.#done = done
  }

  protected override mayWriteInternal(topic: string): boolean {
    return isReservedTopic(topic)
  }

  protected override onDone(): void {
    confirmGaps(this.#context, this.responses, () => this.#done(resultOf(this)))
  }

  protected override onBug(): void {
    this.#done(failure(ErrorCode.UNKNOWN_SERVER_ERROR))
  }
}

interface PartitionResult {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly baseOffset: number | bigint
}

function resultOf(response: { readonly responses: readonly { partitionResponses: readonly PartitionResult[] }[] }) {
  const result = response.responses[0]?.partitionResponses[0]
  if (result === undefined) return failure(ErrorCode.UNKNOWN_SERVER_ERROR)
  const { errorCode, errorMessage } = result
  return { errorCode, errorMessage, baseOffset: errorCode === ErrorCode.NONE ? Number(result.baseOffset) : -1 }
}

function failure(errorCode: number): Appended {
  return { errorCode, errorMessage: null, baseOffset: -1 }
}
